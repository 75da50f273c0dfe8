//! A blocked client repeats its command when a key can serve it. One element serves one `BLPOP`, but one entry serves
//! every `XREAD`. So a command tells what it awaits of each key.

use tombolo_datatypes::redis::stream::{StreamId, StreamSection};
use tombolo_datatypes::redis::{Draft, Kind};
use tombolo_resp::Bytes;

/// The wait of a blocking command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blocking {
    /// Any of these keys can serve it.
    pub keys: Vec<(Bytes, Awaited)>,
    /// The longest wait, if there is one.
    pub timeout_ms: Option<u64>,
}

/// The state of a key that ends a wait.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Awaited {
    /// It has this kind, and so an element to pop.
    Element(Kind),
    /// It is a stream with a later entry.
    EntryAfter(StreamId),
    /// The request has `$`. The caller must put the stream's last id in its place, before it waits.
    NextEntry,
    /// It has a new entry for a group, or no longer has the group.
    Delivery {
        /// The group's name.
        group: Bytes,
    },
}

impl Blocking {
    pub(crate) fn pop(keys: &[Bytes], kind: Kind, timeout_ms: Option<u64>) -> Self {
        let keys = keys.iter().map(|key| (key.clone(), Awaited::Element(kind))).collect();
        Self { keys, timeout_ms }
    }
}

impl Awaited {
    /// Returns how many clients with this wait `key` can answer.
    pub fn supply(&self, key: &mut Draft) -> usize {
        let is_stream = key.kind() == Some(Kind::Stream);
        match self {
            Self::Element(kind) if key.kind() == Some(*kind) => key.len(),
            Self::EntryAfter(id) if is_stream => {
                if key.after(&StreamSection::ENTRIES, *id).is_empty() { 0 } else { usize::MAX }
            }
            Self::Delivery { .. } if !is_stream => usize::MAX,
            Self::Delivery { group } => match key.group(group) {
                Some(position) => key.after(&StreamSection::ENTRIES, position.last).len(),
                None => usize::MAX,
            },
            _ => 0,
        }
    }
}
