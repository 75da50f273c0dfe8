//! These rules derive a key's kind, string and deadline from its root cell.

use tombolo_causality::HybridTimestamp;

use super::elements::Leaves;
use super::{Action, Bytes, KeyWrite, Kind, LeafRole, RedisState};
use crate::{CellEntry, Path};

impl RedisState {
    /// Returns the kind of the latest write whose data is left, or `None` if the key does not exist.
    pub fn kind(&self) -> Option<Kind> {
        // The increments that came with a lost `SET` outlast its dismissal.
        let sets = self.root.all().filter(|entry| entry.value.value().is_some());
        let mut kinds = self.root.iter().rev().chain(sets).filter_map(|entry| entry.value.kind);
        kinds.find(|kind| self.len(*kind) > 0)
    }

    /// Returns the number of elements of `kind`.
    pub(super) fn len(&self, kind: Kind) -> usize {
        if kind == Kind::String {
            usize::from(self.winner().is_some() || self.is_counter())
        } else {
            self.elements.ranks(kind).len()
        }
    }

    pub(super) fn get(&self, kind: Kind, name: &[u8]) -> Option<Bytes> {
        if kind == Kind::String {
            return self.string();
        }
        self.elements.leaves(Path::redis(kind, name, LeafRole::Values).stem()).value()
    }

    /// Returns the stamp of the latest deletion.
    pub(super) fn deleted(&self) -> HybridTimestamp {
        let stamp = |it: &CellEntry<KeyWrite>| {
            if it.value.action == Action::Delete { it.stamp } else { it.value.deleted }
        };
        self.root.all().map(stamp).max().unwrap_or_default()
    }

    /// Returns the latest `SET`, unless a deletion is later.
    pub(super) fn winner(&self) -> Option<&CellEntry<KeyWrite>> {
        self.root
            .iter()
            .rfind(|it| it.value.value().is_some())
            .filter(|it| it.stamp >= self.deleted())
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

    pub(super) fn string(&self) -> Option<Bytes> {
        self.counter().resolve(self.base()).0
    }

    /// True if `entry` sets the deadline of a key of `kind`. One that has missed the winning `SET` does not.
    pub(super) fn sets_deadline(&self, entry: &CellEntry<KeyWrite>, kind: Kind) -> bool {
        let Action::Expire(of) = entry.value.action else { return false };
        let winner = self.winner().filter(|_| kind == Kind::String);
        entry.is_in_effect()
            && entry.value.kind == Some(kind)
            && winner.map_or_else(|| entry.stamp > self.deleted(), |winner| winner.stamp == of)
    }

    /// Returns the time at which the key expires, in ms since 1970. A deleted key has that of its lost values.
    pub(super) fn deadline(&self) -> Option<u64> {
        self.root.all().find(|entry| entry.value.deadline.is_some())?;
        let longest = |counts: &dyn Fn(&CellEntry<KeyWrite>) -> bool| {
            self.root
                .all()
                .filter(|it| counts(it))
                .map(|it| it.value.deadline.unwrap_or(u64::MAX))
                .max()
        };
        let Some(kind) = self.kind() else {
            return longest(&|it| it.value.value().is_some()).filter(|it| *it < u64::MAX);
        };
        let winner = self.winner().filter(|_| kind == Kind::String).map(|it| it.dot);
        let updates =
            |it: &CellEntry<KeyWrite>| it.value.kind == Some(kind) && it.value.value().is_none();
        let set = longest(&|it| self.sets_deadline(it, kind))
            .or_else(|| longest(&|it| Some(it.dot) == winner))
            .or_else(|| longest(&updates))
            .or_else(|| longest(&|it| it.value.kind == Some(kind)))?;
        // An element that was written after the deadline must not expire with it: its author knew another.
        let late = longest(&|it| updates(it) && it.stamp.millis() >= set);
        let late = late.filter(|_| kind != Kind::String || self.is_counter());
        late.max(Some(set)).filter(|it| *it < u64::MAX)
    }
}
