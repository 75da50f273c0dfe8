//! All attempts of one idempotency key in one region must reach the same *decider*: this region, or one peer.
//!
//! For example, a region that lags behind a session passes a write on to a peer, and catches up before the retry comes.
//! The peer's record of the key may still be on its way. So the region *notes* the peer before it passes the write
//! on, and retries follow that note. A key that this region decides needs no note, because its ledger has the record.
//! Never forwarding a keyed write would avoid the notes, but the read levels promise that a lagging region forwards.
//!
//! A note ends when no attempt can have been applied, when the key's life ends, or at [`Deciders::NOTES_MAX`].
//! A full list refuses no write, because it may stay full: an outsider never sees a record arrive, and while one member
//! is down no record is known to be everywhere. Each peer has its own list, so the notes of an absent peer stay.
//!
//! Notes serve REST, and they alone keep two regions from each deciding a client's retry, also after a restart.
//! Forwarded Redis commands use a [`Sending`](super::Sending), which refuses an attempt that arrives after a later one.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use tombolo_causality::RegionId;

use super::IdempotencyKeyHash;
use crate::leader::PerItem;

/// The time for which the leader may still hold the write of a client that has hung up.
const ABANDONED_MS: u64 = 60_000;

/// The region that decides an attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Decider {
    /// This region.
    Here,
    /// The peer that an earlier attempt may have reached.
    Peer(RegionId),
}

/// A note as it is stored. It replaces all earlier ones of its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredNote {
    /// The key.
    pub key: IdempotencyKeyHash,
    /// The peer, or `None` if the note has ended.
    pub peer: Option<RegionId>,
    /// The rest of its life. Only the time for which the region runs counts.
    pub life_s: u32,
}

/// One running attempt of a request. A part of a batch has one key for each table.
#[derive(Debug)]
pub struct Attempt {
    keys: PerItem<IdempotencyKeyHash>,
    life_ms: u64,
    /// True while this attempt keeps other attempts from being passed on.
    is_deciding: bool,
}

/// The deciders of one region's keys. All times are monotonic.
#[derive(Debug, Default)]
pub struct Deciders {
    running: BTreeMap<IdempotencyKeyHash, Running>,
    /// The abandoned attempts that still count as running, each with the time until which it does.
    abandoned: VecDeque<(u64, Attempt)>,
    notes: BTreeMap<IdempotencyKeyHash, Note>,
    /// The keys of each peer's notes, by their numbers.
    by_peer: BTreeMap<RegionId, BTreeMap<u64, IdempotencyKeyHash>>,
    last_number: u64,
    /// The keys whose notes have changed since they were last handed out.
    unstored: BTreeSet<IdempotencyKeyHash>,
    dropped: u64,
}

/// The running attempts of one key.
#[derive(Debug, Default)]
struct Running {
    attempts: u32,
    /// The number of running attempts that this region decides.
    deciding: u32,
    /// True if two attempts that this region decides have overlapped. One may then have written after the other has
    /// searched the ledger.
    has_overlap: bool,
}

#[derive(Clone, Copy, Debug)]
struct Note {
    peer: RegionId,
    /// The note's serial number. A later note has a higher one.
    number: u64,
    until_ms: u64,
    /// The attempts that the peer may have applied, or may still apply.
    attempts: u32,
}

impl Deciders {
    /// The most notes for one peer. A further one ends the oldest, whose record has had the longest time to spread.
    pub const NOTES_MAX: usize = 50_000;

    /// Restores the notes from all that were `stored`, in their order.
    pub fn resume(stored: impl IntoIterator<Item = StoredNote>, now_ms: u64) -> Self {
        let mut deciders = Self::default();
        for StoredNote { key, peer, life_s } in stored {
            match peer {
                Some(peer) => {
                    deciders.insert(key, peer, now_ms + u64::from(life_s) * 1_000, 1);
                }
                None => deciders.remove(key),
            }
        }
        deciders.unstored.clear();
        deciders
    }

    /// Returns the number of notes, including expired ones that are not removed yet.
    pub fn count(&self) -> usize {
        self.notes.len()
    }

    /// Returns the number of notes that [`Self::NOTES_MAX`] has ended within their keys' lives, since the start.
    pub fn dropped(&self) -> u64 {
        self.dropped
    }

    /// Returns the peer that is noted for `key`.
    pub fn peer_of(&self, key: IdempotencyKeyHash, now_ms: u64) -> Option<RegionId> {
        self.notes.get(&key).filter(|note| note.until_ms > now_ms).map(|note| note.peer)
    }

    /// Returns the peer that is noted for any key of `attempt`.
    pub fn peer(&self, attempt: &Attempt, now_ms: u64) -> Option<RegionId> {
        attempt.keys.iter().find_map(|key| self.peer_of(*key, now_ms))
    }

    /// Returns true if some note names `peer`.
    pub fn names(&self, peer: RegionId) -> bool {
        self.by_peer.contains_key(&peer)
    }

    /// Returns true if `key` has a note or a running attempt.
    pub fn knows(&self, key: IdempotencyKeyHash, now_ms: u64) -> bool {
        self.running.contains_key(&key) || self.peer_of(key, now_ms).is_some()
    }

    /// Begins an attempt with distinct `keys`. It must [end](Self::end), or be [abandoned](Self::abandon).
    pub fn begin(
        &mut self,
        keys: PerItem<IdempotencyKeyHash>,
        life_ms: u64,
        now_ms: u64,
    ) -> Attempt {
        while self.abandoned.front().is_some_and(|(until_ms, _)| *until_ms <= now_ms)
            && let Some((_, attempt)) = self.abandoned.pop_front()
        {
            self.end(attempt);
        }
        for key in &keys {
            self.running.entry(*key).or_default().attempts += 1;
        }
        Attempt { keys, life_ms, is_deciding: false }
    }

    /// Returns the decider of `attempt`. It counts as sent to a peer until it is [withdrawn](Self::withdraw).
    pub fn choose(&mut self, attempt: &mut Attempt, now_ms: u64) -> Decider {
        if let Some(peer) = self.peer(attempt, now_ms) {
            self.note(attempt, peer, now_ms);
            return Decider::Peer(peer);
        }
        self.start_deciding(attempt);
        Decider::Here
    }

    /// Works like [`Self::choose`] and returns true if this region decides. Otherwise it changes nothing.
    pub fn choose_here(&mut self, attempt: &mut Attempt, now_ms: u64) -> bool {
        let is_here = self.peer(attempt, now_ms).is_none();
        if is_here {
            self.start_deciding(attempt);
        }
        is_here
    }

    fn start_deciding(&mut self, attempt: &mut Attempt) {
        if !core::mem::replace(&mut attempt.is_deciding, true) {
            for key in &attempt.keys {
                let running = self.running.entry(*key).or_default();
                running.has_overlap = running.deciding > 0;
                running.deciding += 1;
            }
        }
    }

    /// Notes `peer` for an attempt that has chosen this region, and has then found no record in the ledger.
    /// Returns false, and notes nothing, if another attempt may have been decided here meanwhile.
    pub fn pass_on(&mut self, attempt: &mut Attempt, peer: RegionId, now_ms: u64) -> bool {
        let is_alone = |key| self.running.get(key).is_some_and(|running| !running.has_overlap);
        let may_pass = attempt.is_deciding && attempt.keys.iter().all(is_alone);
        if may_pass {
            self.note(attempt, peer, now_ms);
        }
        may_pass
    }

    /// Counts `attempt` as sent to `peer`, which takes the place of any other peer.
    pub fn note(&mut self, attempt: &mut Attempt, peer: RegionId, now_ms: u64) {
        self.stop_deciding(attempt);
        for key in &attempt.keys {
            let earlier = self.notes.get_mut(key).filter(|note| note.until_ms > now_ms);
            let attempts = match earlier {
                Some(note) if note.peer == peer => {
                    note.attempts = note.attempts.saturating_add(1);
                    continue;
                }
                Some(note) => note.attempts.saturating_add(1),
                None => 1,
            };
            let oldest = self.insert(*key, peer, now_ms.saturating_add(attempt.life_ms), attempts);
            self.dropped += u64::from(oldest.is_some_and(|note| note.until_ms > now_ms));
        }
    }

    /// Records that the peer has not applied `attempt`, and never will. The note ends if that holds for all attempts.
    pub fn withdraw(&mut self, attempt: &Attempt) {
        for key in &attempt.keys {
            match self.notes.get_mut(key) {
                Some(note) if note.attempts > 1 => note.attempts -= 1,
                _ => self.remove(*key),
            }
        }
    }

    /// Ends the notes of `attempt`, because their peer is no longer a member.
    pub fn forget(&mut self, attempt: &Attempt) {
        for key in &attempt.keys {
            self.remove(*key);
        }
    }

    /// Ends an attempt that has its answer.
    pub fn end(&mut self, attempt: Attempt) {
        for key in attempt.keys {
            let Entry::Occupied(mut running) = self.running.entry(key) else { continue };
            if running.get().attempts > 1 {
                running.get_mut().attempts -= 1;
                running.get_mut().deciding -= u32::from(attempt.is_deciding);
            } else {
                running.remove();
            }
        }
    }

    /// Ends an attempt whose client has hung up. Its write may still wait in the leader, where no lookup finds it.
    pub fn abandon(&mut self, attempt: Attempt, now_ms: u64) {
        if attempt.is_deciding {
            self.abandoned.push_back((now_ms + ABANDONED_MS, attempt));
        } else {
            self.end(attempt);
        }
    }

    /// Hands out the notes that have changed since the last call, or since [`Self::take_all`].
    pub fn take_changed(&mut self, now_ms: u64) -> Vec<StoredNote> {
        let changed = core::mem::take(&mut self.unstored);
        changed.into_iter().map(|key| self.stored(key, now_ms)).collect()
    }

    /// Removes the expired notes, and hands out all others. Those of each peer are in their order.
    pub fn take_all(&mut self, now_ms: u64) -> Vec<StoredNote> {
        let keys = self.by_peer.values().flat_map(BTreeMap::values);
        let all = keys.map(|key| self.stored(*key, now_ms));
        let (live, expired): (Vec<_>, Vec<_>) = all.partition(|note| note.peer.is_some());
        for note in expired {
            self.remove(note.key);
        }
        self.unstored.clear();
        live
    }

    fn stored(&self, key: IdempotencyKeyHash, now_ms: u64) -> StoredNote {
        let rest_ms = self.notes.get(&key).map_or(0, |note| note.until_ms.saturating_sub(now_ms));
        let life_s = u32::try_from(rest_ms.div_ceil(1_000)).unwrap_or(u32::MAX);
        StoredNote { key, peer: self.peer_of(key, now_ms), life_s }
    }

    fn stop_deciding(&mut self, attempt: &mut Attempt) {
        if core::mem::take(&mut attempt.is_deciding) {
            for key in &attempt.keys {
                self.running.entry(*key).and_modify(|running| running.deciding -= 1);
            }
        }
    }

    /// Adds a note. Returns the oldest of the same peer, if the limit has ended that.
    fn insert(
        &mut self,
        key: IdempotencyKeyHash,
        peer: RegionId,
        until_ms: u64,
        attempts: u32,
    ) -> Option<Note> {
        self.remove(key);
        self.last_number += 1;
        self.notes.insert(key, Note { peer, number: self.last_number, until_ms, attempts });
        self.unstored.insert(key);
        let of_peer = self.by_peer.entry(peer).or_default();
        of_peer.insert(self.last_number, key);
        // A restart evicts the same note, so that need not be stored.
        if of_peer.len() > Self::NOTES_MAX
            && let Some((_, oldest)) = of_peer.pop_first()
        {
            self.unstored.remove(&oldest);
            return self.notes.remove(&oldest);
        }
        None
    }

    fn remove(&mut self, key: IdempotencyKeyHash) {
        let Some(Note { peer, number, .. }) = self.notes.remove(&key) else { return };
        self.unstored.insert(key);
        let of_peer = self.by_peer.entry(peer).or_default();
        of_peer.remove(&number);
        if of_peer.is_empty() {
            self.by_peer.remove(&peer);
        }
    }
}

#[cfg(test)]
mod tests;
