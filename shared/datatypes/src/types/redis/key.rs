//! These rules derive a key's kind, string and deadline from its root cell.
//!
//! In other data types, a concurrent write without a deadline keeps the item. Here an `INCR` that has missed an
//! `EXPIRE` would then lock a rate limiter for ever. So Redis keys have their own rule, in which the `EXPIRE` decides.

use tombolo_causality::HybridTimestamp;

use super::elements::Leaves;
use super::{Action, Amount, Bytes, KeyWrite, Kind, RedisState};
use crate::CellEntry;

/// The deadline of a write that does not expire. It outlasts all others.
const NEVER: u64 = u64::MAX;

impl CellEntry<KeyWrite> {
    /// True if it is a `SET` that wins as the only write of its key.
    pub(super) fn wins_alone(&self) -> bool {
        self.value.value().is_some() && self.stamp >= self.value.deleted
    }
}

impl RedisState {
    /// Returns the kind of the latest write whose data is left, or `None` if the key does not exist.
    pub fn kind(&self) -> Option<Kind> {
        if let Some(only) = self.root.sole() {
            return only.value.kind.filter(|kind| only.wins_alone() || self.len(*kind) > 0);
        }
        // The increments that came with a lost `SET` outlast its dismissal.
        let sets = self.root.all().filter(|entry| entry.value.value().is_some());
        let mut kinds = self.root.iter().rev().chain(sets).filter_map(|entry| entry.value.kind);
        kinds.find(|kind| self.len(*kind) > 0)
    }

    /// Returns the number of elements of `kind`.
    pub(super) fn len(&self, kind: Kind) -> usize {
        if kind == Kind::String {
            usize::from(self.has_string_leaves() || self.winner().is_some())
        } else {
            self.elements.ranks(kind).len()
        }
    }

    /// Returns the value of an element. That of a string lacks its blocks.
    pub(super) fn get(&self, kind: Kind, name: &[u8]) -> Option<Bytes> {
        if kind == Kind::String {
            return self.plain_string();
        }
        self.elements.get(kind, name)
    }

    /// Returns the stamp of the latest deletion.
    pub(super) fn deleted(&self) -> HybridTimestamp {
        let stamp = |entry: &CellEntry<KeyWrite>| {
            if entry.value.action == Action::Delete { entry.stamp } else { entry.value.deleted }
        };
        self.root.all().map(stamp).max().unwrap_or_default()
    }

    /// Returns the latest `SET`, unless a deletion is later.
    pub(super) fn winner(&self) -> Option<&CellEntry<KeyWrite>> {
        if let Some(only) = self.root.sole() {
            return only.wins_alone().then_some(only);
        }
        let latest = self.root.iter().rfind(|entry| entry.value.value().is_some())?;
        (latest.stamp >= self.deleted()).then_some(latest)
    }

    /// Returns the winning `SET` of a key of `kind`. Only a string has one.
    pub(super) fn winner_as(&self, kind: Kind) -> Option<&CellEntry<KeyWrite>> {
        if kind == Kind::String { self.winner() } else { None }
    }

    pub(super) fn base(&self) -> Option<&Bytes> {
        self.winner()?.value.value()
    }

    pub(super) fn counter(&self) -> Leaves<'_> {
        if self.is_counter() { self.elements.counter() } else { Leaves::default() }
    }

    pub(super) fn is_counter(&self) -> bool {
        self.elements.is_counter
    }

    fn has_string_leaves(&self) -> bool {
        self.is_counter() || self.elements.has_blocks()
    }

    /// Returns the string without its blocks.
    pub(super) fn plain_string(&self) -> Option<Bytes> {
        self.counter().resolve(self.base()).value
    }

    /// Returns the number that [`Self::plain_string`] shows, if it has increments and can take more.
    pub(super) fn counted(&self) -> Option<Amount> {
        let (_, cell) = self.counter().increments?;
        cell.added_to(Kind::String, self.base()).filter(|sum| sum.is_decimal())
    }

    /// True if `entry` sets the deadline of a key of `kind`. One that has missed the winning `SET` does not.
    pub(super) fn sets_deadline(&self, entry: &CellEntry<KeyWrite>, kind: Kind) -> bool {
        let set_stamp = match entry.value.action {
            Action::Expire(stamp) => stamp,
            // After a deletion that the eviction has missed, the key is a new one, and may have no deadline.
            Action::ExpireEarly(stamp) if entry.value.deleted == self.deleted() => stamp,
            Action::ExpireEarly(_)
            | Action::Set(_)
            | Action::Delete
            | Action::Update
            | Action::Evict => return false,
        };
        if !entry.is_in_effect() || entry.value.kind != Some(kind) {
            return false;
        }
        match self.winner_as(kind) {
            Some(winner) => winner.stamp == set_stamp,
            None => entry.stamp > self.deleted(),
        }
    }

    /// True if the key has the deadline that an eviction gave it.
    pub(super) fn expires_early(&self) -> bool {
        self.root.all().any(|entry| {
            matches!(entry.value.action, Action::ExpireEarly(_))
                && self.kind().is_some_and(|kind| self.sets_deadline(entry, kind))
                && entry.value.deadline == self.deadline()
        })
    }

    /// Returns the time at which the key expires, in ms since 1970. A deleted key has that of its lost values.
    pub(super) fn deadline(&self) -> Option<u64> {
        if self.root.all().all(|entry| entry.value.deadline.is_none()) {
            return None;
        }
        let deadline = match self.kind() {
            Some(kind) => self.deadline_as(kind)?,
            None => self.latest_deadline(&|entry| entry.value.value().is_some())?,
        };
        (deadline != NEVER).then_some(deadline)
    }

    /// Returns the deadline of a key of `kind`. An `EXPIRE` decides first, then the winning `SET`, then other writes.
    fn deadline_as(&self, kind: Kind) -> Option<u64> {
        let winner = self.winner_as(kind).map(|winner| winner.dot);
        let is_update = |entry: &CellEntry<KeyWrite>| {
            entry.value.kind == Some(kind) && entry.value.value().is_none()
        };
        let deadline = self
            .latest_deadline(&|entry| self.sets_deadline(entry, kind))
            .or_else(|| self.latest_deadline(&|entry| Some(entry.dot) == winner))
            .or_else(|| self.latest_deadline(&is_update))
            .or_else(|| self.latest_deadline(&|entry| entry.value.kind == Some(kind)))?;
        if kind == Kind::String && !self.has_string_leaves() {
            return Some(deadline);
        }
        // An element that was written after the deadline must not expire with it: its author knew another.
        let later =
            self.latest_deadline(&|entry| is_update(entry) && entry.stamp.millis() >= deadline);
        later.max(Some(deadline))
    }

    /// Returns the latest deadline among the writes that `counts` accepts, if there are any.
    fn latest_deadline(&self, counts: &dyn Fn(&CellEntry<KeyWrite>) -> bool) -> Option<u64> {
        let entries = self.root.all().filter(|entry| counts(entry));
        entries.map(|entry| entry.value.deadline.unwrap_or(NEVER)).max()
    }
}
