//! Awareness is each client's passing state, such as its name and cursor. It is never stored.
//!
//! A client counts its states with a clock. The higher clock wins, and at equal clocks a removal. Clients repeat
//! what they receive, so a state belongs to the editor that brought it first, and a removal is kept for a while.

use core::time::Duration;
use std::collections::BTreeMap;

use tokio::time::Instant;
use tombolo_text::AwarenessState;

use crate::budget::Reservation;
use crate::close::Close;
use crate::inbox::EditorId;
use crate::message::Message;

/// One client's state.
const AWARENESS_STATE_BYTES_MAX: usize = 60 << 10;
/// All states of a room.
const AWARENESS_BYTES_MAX: usize = 1 << 20;
/// The time that a state lasts. Clients renew theirs in half of it.
const AWARENESS_AGE_MAX: Duration = Duration::from_secs(30);
/// The memory of an entry beside its state.
const ENTRY_BYTES: usize = 128;

pub(super) struct Awareness {
    entries: BTreeMap<u64, Entry>,
    bytes: usize,
    memory: Reservation,
}

struct Entry {
    clock: u64,
    /// `None` once the client is removed.
    json: Option<Box<str>>,
    /// `None` for a client of another region.
    editor: Option<EditorId>,
    changed: Instant,
    bytes: usize,
}

/// The clients that a message has concerned.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Merged {
    pub(super) changed: Vec<u64>,
    /// The sender does not know of their removal. A client that hears of its own raises its clock, and so
    /// reappears at once after a reconnect.
    pub(super) removed: Vec<u64>,
}

impl Awareness {
    pub(super) fn new(memory: Reservation) -> Self {
        Self { entries: BTreeMap::new(), bytes: 0, memory }
    }

    /// Takes the newer states of a valid message, as far as they fit.
    pub(super) fn merge(
        &mut self,
        message: &[u8],
        editor: Option<EditorId>,
        now: Instant,
    ) -> Result<Merged, Close> {
        if message.len() > AWARENESS_BYTES_MAX {
            return Err(Close::TooLarge { what: "awareness", bytes_max: AWARENESS_BYTES_MAX });
        }
        let states = AwarenessState::decode(message)?;
        let mut merged = Merged::default();
        if states.iter().filter_map(|it| it.json).any(|it| it.len() > AWARENESS_STATE_BYTES_MAX) {
            return Err(Close::TooLarge {
                what: "awareness state",
                bytes_max: AWARENESS_STATE_BYTES_MAX,
            });
        }
        for AwarenessState { client, clock, json } in states {
            let known = self.entries.get(&client);
            if let Some(known) =
                known.filter(|it| (it.clock, it.json.is_none()) >= (clock, json.is_none()))
            {
                merged.removed.extend((known.json.is_none() && json.is_some()).then_some(client));
                continue;
            }
            let bytes = ENTRY_BYTES + json.map_or(0, str::len);
            let total = self.bytes + bytes - known.map_or(0, |it| it.bytes);
            if total <= AWARENESS_BYTES_MAX && self.memory.resize(total).is_ok() {
                self.bytes = total;
                self.entries.insert(
                    client,
                    Entry { clock, json: json.map(Box::from), editor, changed: now, bytes },
                );
                merged.changed.push(client);
            }
        }
        // A message may name one client many times.
        for clients in [&mut merged.changed, &mut merged.removed] {
            clients.sort_unstable();
            clients.dedup();
        }
        Ok(merged)
    }

    /// Lists the clients that have a state, by their editors.
    pub(super) fn present(&self, is_wanted: impl Fn(Option<EditorId>) -> bool) -> Vec<u64> {
        let present =
            self.entries.iter().filter(|(_, it)| it.json.is_some() && is_wanted(it.editor));
        present.map(|(client, _)| *client).collect()
    }

    /// Removes and returns an editor's clients.
    pub(super) fn remove_editor(&mut self, editor: EditorId, now: Instant) -> Vec<u64> {
        self.remove(now, |entry| entry.editor == Some(editor))
    }

    /// Removes and returns the clients that were not renewed, such as those of a region that has vanished.
    pub(super) fn expire(&mut self, now: Instant) -> Vec<u64> {
        let is_old = |entry: &Entry| now >= entry.changed + AWARENESS_AGE_MAX;
        self.entries.retain(|_, entry| entry.json.is_some() || !is_old(entry));
        self.remove(now, is_old)
    }

    fn remove(&mut self, now: Instant, is_due: impl Fn(&Entry) -> bool) -> Vec<u64> {
        let mut removed = Vec::new();
        for (client, entry) in &mut self.entries {
            if is_due(entry) && entry.json.take().is_some() {
                (entry.changed, entry.bytes) = (now, ENTRY_BYTES);
                removed.push(*client);
            }
        }
        self.bytes = self.entries.values().map(|entry| entry.bytes).sum();
        // Shrinking cannot fail.
        self.memory.resize(self.bytes).ok();
        removed
    }

    pub(super) fn message(&self, clients: &[u64]) -> Message {
        let states = clients.iter().filter_map(|&client| {
            let Entry { clock, json, .. } = self.entries.get(&client)?;
            Some(AwarenessState { client, clock: *clock, json: json.as_deref() })
        });
        Message::Awareness(AwarenessState::encode(&states.collect::<Vec<_>>()).into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::budget::Budget;

    fn start() -> (Awareness, Instant) {
        (Awareness::new(Budget::of(usize::MAX).reserve(0).unwrap()), Instant::now())
    }

    fn state(client: u64, json: &str) -> Vec<u8> {
        AwarenessState::encode(&[AwarenessState { client, clock: 1, json: Some(json) }])
    }

    #[test]
    fn a_repeated_state_neither_changes_its_editor_nor_revives_it() {
        let (mut awareness, now) = start();
        let state = state(7, "{}");
        assert_eq!(awareness.merge(&state, Some(EditorId(1)), now).unwrap().changed, [7]);
        assert_eq!(awareness.merge(&state, Some(EditorId(2)), now), Ok(Merged::default()));
        assert!(awareness.remove_editor(EditorId(2), now).is_empty());
        assert_eq!(awareness.remove_editor(EditorId(1), now), [7]);
        assert_eq!(
            awareness.merge(&state, None, now),
            Ok(Merged { changed: vec![], removed: vec![7] })
        );
    }

    #[test]
    fn the_awareness_of_a_silent_region_expires() {
        let (mut awareness, now) = start();
        awareness.merge(&state(7, "{}"), None, now).unwrap();
        assert!(awareness.expire(now + AWARENESS_AGE_MAX / 2).is_empty());
        assert_eq!(awareness.expire(now + AWARENESS_AGE_MAX), [7]);
        assert_eq!(awareness.message(&[7]).encode(), b"\x01\x08\x01\x07\x01\x04null");
        assert!(awareness.expire(now + 2 * AWARENESS_AGE_MAX).is_empty());
        assert_eq!(awareness.bytes, 0);
    }

    #[test]
    fn awareness_is_bounded_for_a_client_and_for_a_room() {
        let (mut awareness, now) = start();
        let largest = format!("{:?}", "a".repeat(AWARENESS_STATE_BYTES_MAX - 2));
        let refused = awareness.merge(&state(0, &format!("[{largest}]")), None, now);
        assert!(matches!(refused, Err(Close::TooLarge { .. })));
        for client in 0..20 {
            awareness.merge(&state(client, &largest), None, now).unwrap();
        }
        assert_eq!(awareness.present(|_| true).len(), 17);
    }
}
