//! Deadlines say when an item expires, whatever its data type. Only a write of a value moves one.
//!
//! Each replica in an item's context has the deadline of its latest write, or none. A write with a deadline
//! supersedes those of the writes that it has seen. The item's deadline is the latest of the rest, so a
//! concurrent write without one keeps the item. Nothing here reads a clock.
//!
//! A pruning, a dismissal and an undo write no value, and *keep* the deadlines. Say that Dublin prunes a cart while
//! Virginia shortens its TTL. If the pruning repeated the old deadline, that would win as the later one. So Dublin's
//! entry goes on naming its last write, which Virginia has seen and supersedes. Such a change still needs a mark:
//! a delta without one counts as a write that never expires, so that items without a TTL store nothing here.

use tombolo_causality::{Dot, ReplicaId, VersionVector};

use crate::{Delta, Effect, ItemState, Outcome};

/// The effect of a change on the deadlines of its item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Deadline {
    /// The time of expiry, in ms since 1970, which is not 0. It is `None` if the change writes no value.
    pub at_ms: Option<u64>,
    /// The writes whose deadlines it supersedes. A write of a value names all that its author had seen.
    pub seen: VersionVector,
}

/// The expiry of one write. Of two states of the same write, a join takes the greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Expiry {
    /// The write has no deadline.
    Never,
    /// The write expires at this time, in ms since 1970.
    At(u64),
    /// The write has no deadline, and keeps its merged value alive although a pruning or an undo has removed it.
    NeverAndRemoved,
    /// The write no longer counts, or the replica has made none.
    Superseded,
}

/// The expiry of a replica's latest write to an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredDeadline {
    /// The author.
    pub replica: ReplicaId,
    /// The sequence after which the replica's changes have kept the deadlines, or `None` if its latest is a write.
    pub kept_after: Option<u64>,
    /// The expiry.
    pub expiry: Expiry,
}

/// The stored deadlines, ascending by replica. A replica is absent if its latest change is a write that never expires.
pub type Deadlines = Vec<StoredDeadline>;

/// A replica's latest write, whether or not it is stored. A join takes the greater.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct LastWrite {
    seq: u64,
    expiry: Expiry,
}

impl LastWrite {
    /// Returns the entry of `replica`, whose latest change is `latest_seq`, if it needs one.
    fn stored(self, replica: ReplicaId, latest_seq: u64) -> Option<StoredDeadline> {
        let kept_after = (self.seq != latest_seq).then_some(self.seq);
        let is_implied = kept_after.is_none() && self.expiry == Expiry::Never;
        (!is_implied).then_some(StoredDeadline { replica, kept_after, expiry: self.expiry })
    }
}

impl Expiry {
    fn at_ms(self) -> Option<u64> {
        if let Self::At(at_ms) = self { Some(at_ms) } else { None }
    }
}

impl ItemState {
    /// Returns the stored deadlines.
    pub fn deadlines(&self) -> &Deadlines {
        &self.deadlines
    }

    /// Loads the output of [`Self::deadlines`].
    pub fn load_deadlines(&mut self, deadlines: Deadlines) {
        self.deadlines = deadlines;
    }

    /// Returns false if neither the item nor any of its writes expires.
    pub fn may_expire(&self) -> bool {
        self.deadlines.iter().any(|it| it.expiry.at_ms().is_some()) || self.own_deadline().is_some()
    }

    /// Returns the time at which all writes of the item have expired, or `None` if one never does.
    pub fn collectable_at(&self) -> Option<u64> {
        if self.deadlines.is_empty() {
            return self.own_deadline();
        }
        let mut latest = None;
        for (_, write) in self.last_writes() {
            if write.expiry != Expiry::Superseded {
                latest = latest.max(Some(write.expiry.at_ms()?));
            }
        }
        latest
    }

    /// Returns the deadline that the write `dot` set, or that of the item if a later write has superseded it.
    pub fn deadline_of(&self, dot: Dot) -> Option<u64> {
        self.expiry_of(dot).map_or_else(|| self.collectable_at(), Expiry::at_ms)
    }

    /// Returns the latest deadline of the writes that make the item exist. So a concurrent deletion, which has
    /// none, does not keep the item. A losing write goes on counting after a change that keeps the deadlines.
    pub fn merged_deadline(&self) -> Option<u64> {
        if let Some(at_ms) = self.collectable_at() {
            return Some(at_ms);
        }
        if self.deadlines.iter().any(|it| it.expiry == Expiry::NeverAndRemoved) {
            return None;
        }
        let mut latest = None;
        for (write, outcome) in self.root().writes(None) {
            let dot = write.written.dot;
            let counts = outcome == Outcome::Open
                || outcome == Outcome::Dismissed && self.is_kept_by_its_decision(dot);
            if counts && write.effect != Effect::Removal {
                latest = latest.max(Some(self.expiry_of(dot)?.at_ms()?));
            }
        }
        latest
    }

    /// Returns a register's losing writes that the `pruned` state lacks. No reader sees their deadlines, but they would
    /// keep the expired winner from being collected.
    pub fn unseen_deadlines(&self, pruned: &Self) -> VersionVector {
        let winner = self.register().and_then(|register| register.live.latest());
        if winner.and_then(|it| self.expiry_of(it.dot)).is_none() {
            return VersionVector::new();
        }
        let left = pruned.root().writes(None);
        let is_left = |dot: Dot| left.iter().any(|(write, _)| write.written.dot == dot);
        let counting = self.last_writes().filter(|(_, write)| write.expiry != Expiry::Superseded);
        let counting = counting.map(|(replica, write)| (replica, write.seq));
        counting.filter(|&(replica, seq)| !is_left(Dot::new(replica, seq))).collect()
    }

    /// Returns the deadline for a write on this state that expires at `at_ms`.
    pub fn next_deadline(&self, at_ms: u64) -> Box<Deadline> {
        Box::new(Deadline { at_ms: Some(at_ms.max(1)), seen: self.context.clone() })
    }

    /// Returns the last write of `replica`, given that its latest change is `latest_seq`.
    fn last_write(&self, replica: ReplicaId, latest_seq: u64) -> LastWrite {
        let Ok(at) = self.deadlines.binary_search_by_key(&replica, |it| it.replica) else {
            return LastWrite { seq: latest_seq, expiry: Expiry::Never };
        };
        let StoredDeadline { kept_after, expiry, .. } = self.deadlines[at];
        LastWrite { seq: kept_after.unwrap_or(latest_seq), expiry }
    }

    fn last_write_of(&self, replica: ReplicaId) -> LastWrite {
        self.last_write(replica, self.context.get(&replica))
    }

    fn last_writes(&self) -> impl Iterator<Item = (ReplicaId, LastWrite)> {
        self.context.iter().map(|(replica, seq)| (replica, self.last_write(replica, seq)))
    }

    /// Returns the expiry of the write `dot`, unless a later write has superseded it.
    fn expiry_of(&self, dot: Dot) -> Option<Expiry> {
        let write = self.last_write_of(dot.replica);
        (write.seq == dot.seq && write.expiry != Expiry::Superseded).then_some(write.expiry)
    }

    /// True if the change that has settled the write `dot` kept the deadlines, and its author has not written since.
    ///
    /// The dismissals of older releases count as writes. They keep that meaning, so an upgrade revives no flag.
    fn is_kept_by_its_decision(&self, dot: Dot) -> bool {
        self.root().decisions(None).iter().any(|decided| {
            let by = decided.settled.by.dot;
            decided.written.dot == dot && self.last_write_of(by.replica).seq < by.seq
        })
    }

    /// Records the deadline of the change `dot`, which the context already has. `previous_seq` is its author's
    /// change of the item before it, or 0.
    pub(crate) fn apply_deadline(&mut self, dot: Dot, previous_seq: u64, delta: &Delta) {
        let Some(Deadline { at_ms, seen }) = delta.deadline.as_deref() else {
            return self.deadlines.retain(|it| it.replica != dot.replica);
        };
        let authors = match at_ms {
            Some(at_ms) => LastWrite { seq: dot.seq, expiry: Expiry::At(*at_ms) },
            // Any earlier write of the author has been collected.
            None if previous_seq == 0 => LastWrite { seq: dot.seq - 1, expiry: Expiry::Superseded },
            None => self.last_write(dot.replica, previous_seq),
        };
        let removed: &[Dot] =
            if at_ms.is_none() && self.merges_deadlines() { &delta.ctx } else { &[] };
        let next = self.context.iter().filter_map(|(replica, latest_seq)| {
            let mut write =
                if replica == dot.replica { authors } else { self.last_write(replica, latest_seq) };
            let written = Dot::new(replica, write.seq);
            if seen.contains(&written) && written != dot {
                write.expiry = Expiry::Superseded;
            } else if write.expiry == Expiry::Never && removed.contains(&written) {
                write.expiry = Expiry::NeverAndRemoved;
            }
            write.stored(replica, latest_seq)
        });
        self.deadlines = next.collect();
    }

    /// Joins the deadlines of `other`, before the contexts are joined.
    pub(crate) fn join_deadlines(&mut self, other: &Self) {
        let mut replicas: Vec<_> =
            self.deadlines.iter().chain(&other.deadlines).map(|it| it.replica).collect();
        replicas.sort_unstable();
        replicas.dedup();
        let joined = replicas.into_iter().filter_map(|replica| {
            let write = self.last_write_of(replica).max(other.last_write_of(replica));
            write.stored(replica, self.context.get(&replica).max(other.context.get(&replica)))
        });
        self.deadlines = joined.collect();
    }

    /// Returns the deadlines that all regions share, whichever tombstones they have collected.
    pub(crate) fn compared_deadlines(&self) -> Deadlines {
        let expires = self.collectable_at().is_some();
        let deadlines = self.deadlines.iter().copied();
        deadlines.filter(|it| expires && it.expiry != Expiry::Superseded).collect()
    }
}

impl Delta {
    /// The first protocol that reads a delta which keeps the deadlines.
    pub const KEPT_DEADLINES_PROTOCOL_MIN: u8 = 6;

    /// Makes the write on `state` expire at `at_ms`.
    pub fn set_deadline(&mut self, state: &ItemState, at_ms: u64) {
        if !self.set_own_deadline(at_ms) {
            self.deadline = Some(state.next_deadline(at_ms));
        }
    }

    /// Makes a delta that writes no value leave all deadlines alone, except the [`unseen`](ItemState::unseen_deadlines)
    /// ones. A Redis key needs no mark, because its deadlines lie in its writes.
    pub fn keep_deadlines(&mut self, unseen: VersionVector) {
        if !self.has_own_deadlines() {
            self.deadline = Some(Box::new(Deadline { at_ms: None, seen: unseen }));
        }
    }

    /// True after [`Self::keep_deadlines`].
    pub fn keeps_deadlines(&self) -> bool {
        self.deadline.as_ref().is_some_and(|deadline| deadline.at_ms.is_none())
    }

    /// Returns the time at which the write expires, if it does.
    pub fn expires_at_ms(&self) -> Option<u64> {
        self.deadline.as_ref()?.at_ms
    }

    /// Returns the delta with the part of `state` within `horizon` added to the writes that its deadline
    /// supersedes, or `None` if that adds nothing.
    ///
    /// The author had applied the horizon. If it had also collected the item, it could not name those writes.
    pub fn superseding_collected(
        &self,
        state: &ItemState,
        horizon: &VersionVector,
    ) -> Option<Self> {
        let seen = &self.deadline.as_ref().filter(|deadline| deadline.at_ms.is_some())?.seen;
        let is_missing =
            |&(replica, seq): &_| seen.get(&replica) < seq && seq <= horizon.get(&replica);
        let writes = state.last_writes().map(|(replica, write)| (replica, write.seq));
        let missing: VersionVector = writes.filter(is_missing).collect();
        let mut delta = (!missing.is_empty()).then(|| self.clone())?;
        delta.deadline.as_mut()?.seen.join(&missing);
        Some(delta)
    }
}
