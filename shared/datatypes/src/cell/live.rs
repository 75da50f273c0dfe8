//! An entry is live until another write replaces it, even if settling a conflict puts it out of effect.
//!
//! The entries form a dot store as in "Delta State Replicated Data Types" (Almeida, Shoker, Baquero, 2018).
//! Each replica's changes arrive in order, so an item's context can be a plain version vector.

use core::iter::Peekable;
use core::slice;
use std::collections::BTreeMap;

use tombolo_causality::{Dot, HybridTimestamp, VersionVector};

use crate::{
    CellDelta, ConflictDecision, Content, DeltaHeader, Outcome, Path, Presence, StoredDecision,
    memory,
};

/// A write's stamp and dot. It sorts by stamp, then by dot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WriteId {
    /// The author's hybrid time.
    pub stamp: HybridTimestamp,
    /// The change.
    pub dot: Dot,
}

impl WriteId {
    /// Passes the write to a digest.
    pub(crate) fn digest(self, part: &mut dyn FnMut(&[u8])) {
        part(self.dot.to_string().as_bytes());
        part(&self.stamp.to_bits().to_be_bytes());
    }
}

/// One live write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CellEntry<T> {
    /// The change that made the write.
    pub dot: Dot,
    /// The author's hybrid time.
    pub stamp: HybridTimestamp,
    /// The written value.
    pub value: T,
    /// The latest conflict decision about the write, if any.
    pub settled: Option<Box<ConflictDecision>>,
}

impl<T> CellEntry<T> {
    /// Creates an entry with no decision.
    pub fn new(written: WriteId, value: T) -> Self {
        let WriteId { stamp, dot } = written;
        Self { dot, stamp, value, settled: None }
    }

    /// Returns the write's stamp and dot.
    pub fn written(&self) -> WriteId {
        WriteId { stamp: self.stamp, dot: self.dot }
    }

    /// Returns the outcome of the latest decision.
    pub fn outcome(&self) -> Outcome {
        self.settled.as_ref().map_or(Outcome::Open, |settled| settled.outcome)
    }

    /// True unless a decision has put the write out of effect.
    pub fn is_in_effect(&self) -> bool {
        self.outcome() == Outcome::Open
    }

    /// Returns the write and the change that last decided about it.
    pub(crate) fn write_ids(&self) -> impl Iterator<Item = WriteId> {
        [Some(self.written()), self.settled.as_ref().map(|settled| settled.by)]
            .into_iter()
            .flatten()
    }

    /// Returns the later stamp of the write and its decision.
    pub(crate) fn latest_stamp(&self) -> HybridTimestamp {
        self.settled.as_ref().map_or(self.stamp, |settled| settled.by.stamp.max(self.stamp))
    }

    fn record_decision(&mut self, settled: ConflictDecision) {
        if self.settled.as_ref().is_none_or(|known| known.by < settled.by) {
            self.settled = Some(Box::new(settled));
        }
    }
}

/// The live entries, sorted by (stamp, dot): the last one is the latest write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Live<T>(Vec<CellEntry<T>>);

impl<T> Default for Live<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T> Live<T> {
    /// Builds the store from entries in any order.
    pub fn from_entries(mut entries: Vec<CellEntry<T>>) -> Self {
        // This sorts only the keys, so all types of content share its code.
        entries.sort_by_cached_key(CellEntry::written);
        Self(entries)
    }

    /// Returns the entries in effect, earliest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &CellEntry<T>> + Clone {
        self.0.iter().filter(|entry| entry.is_in_effect())
    }

    /// Returns all entries, including those out of effect, earliest first.
    pub fn all(&self) -> slice::Iter<'_, CellEntry<T>> {
        self.0.iter()
    }

    /// Returns the latest entry in effect.
    pub fn latest(&self) -> Option<&CellEntry<T>> {
        self.iter().next_back()
    }

    /// Returns the entry of a cell that has no other, and no decision. Most cells are such.
    pub(crate) fn sole(&self) -> Option<&CellEntry<T>> {
        let [only] = &*self.0 else { return None };
        only.settled.is_none().then_some(only)
    }

    /// True if no entry is in effect.
    pub fn is_empty(&self) -> bool {
        self.latest().is_none()
    }

    /// Returns the number of entries in effect.
    pub fn len(&self) -> usize {
        self.iter().count()
    }

    /// True if the entry of `dot` is in effect.
    pub fn holds(&self, dot: &Dot) -> bool {
        self.find(dot).is_some_and(CellEntry::is_in_effect)
    }

    /// True if any entry is out of effect.
    pub fn has_settled(&self) -> bool {
        self.0.iter().any(|entry| !entry.is_in_effect())
    }

    pub(crate) fn find(&self, dot: &Dot) -> Option<&CellEntry<T>> {
        self.0.iter().find(|entry| entry.dot == *dot)
    }

    /// Returns the changes behind all entries and their decisions.
    pub(crate) fn write_ids(&self) -> impl Iterator<Item = WriteId> {
        self.0.iter().flat_map(CellEntry::write_ids)
    }

    /// Returns the sorted dots of the matching entries in effect: a `ctx` that replaces them.
    pub fn dots(&self, predicate: impl Fn(&T) -> bool) -> Vec<Dot> {
        self.dots_of(&|entry| entry.is_in_effect() && predicate(&entry.value))
    }

    /// Returns the sorted dots of the matching entries, in effect or not.
    pub(crate) fn dots_of(&self, predicate: &dyn Fn(&CellEntry<T>) -> bool) -> Vec<Dot> {
        // A delta keeps such a list for each cell, and `collect` would give it room for four.
        let mut dots = Vec::with_capacity(self.0.len());
        for entry in self.all().filter(|entry| predicate(entry)) {
            dots.push(entry.dot);
        }
        dots.sort_unstable();
        dots
    }

    /// Removes the entries in the sorted list `replaced`, including those out of effect.
    pub fn remove(&mut self, replaced: &[Dot]) {
        self.0.retain(|entry| replaced.binary_search(&entry.dot).is_err());
    }

    pub(crate) fn retain(&mut self, keep: impl FnMut(&CellEntry<T>) -> bool) {
        self.0.retain(keep);
    }

    /// Removes the entries that a change replaces, and adds its write if it has one.
    pub(crate) fn write(&mut self, header: &DeltaHeader<'_>, content: Option<T>) {
        let Some(content) = content else { return self.remove(header.ctx) };
        let entry = CellEntry::new(WriteId { stamp: header.stamp, dot: header.dot }, content);
        if self.is_only(header.ctx) {
            self.0[0] = entry;
        } else {
            self.remove(header.ctx);
            self.insert(entry);
        }
    }

    /// True if `dots` names just the [sole](Self::sole) entry.
    fn is_only(&self, dots: &[Dot]) -> bool {
        matches!((self.sole(), dots), (Some(only), [dot]) if only.dot == *dot)
    }

    /// Frees the room of removed entries.
    pub(crate) fn shrink(&mut self) {
        self.0.shrink_to_fit();
    }

    /// Gives the latest entry the later id `written`, if it has the dot `provisional`. Returns true then.
    pub(crate) fn rename_write(&mut self, provisional: Dot, written: WriteId) -> bool {
        let Some(latest) = self.0.last_mut().filter(|latest| latest.dot == provisional) else {
            return false;
        };
        latest.dot = written.dot;
        latest.stamp = written.stamp;
        true
    }

    /// Adds a live entry.
    pub fn insert(&mut self, entry: CellEntry<T>) {
        let key = entry.written();
        let at = self.0.partition_point(|other| other.written() < key);
        // Most cells hold one entry for good, and an item may have 100,000 cells.
        self.0.reserve_exact(1);
        self.0.insert(at, entry);
    }
}

impl<T: Content> Live<T> {
    /// Returns a leaf as it is after a change.
    pub(crate) fn after(&self, header: &DeltaHeader<'_>, delta: &CellDelta<T>) -> Self {
        if self.0.is_empty() || self.is_only(&delta.replaced) {
            let Some(content) = delta.content.clone() else { return Self::default() };
            let written = WriteId { stamp: header.stamp, dot: header.dot };
            return Self(vec![CellEntry::new(written, content)]);
        }
        let mut cell = self.clone();
        cell.write(&DeltaHeader { ctx: &delta.replaced, ..*header }, delta.content.clone());
        cell
    }

    /// Returns the latest entry in effect on the side `wins`, or else on the other side.
    pub fn winner(&self, wins: Presence) -> Option<&CellEntry<T>> {
        self.iter().rfind(|entry| entry.value.side() == wins).or_else(|| self.latest())
    }

    pub(crate) fn winning_side(&self, wins: Presence) -> Option<Presence> {
        self.winner(wins).map(|winner| winner.value.side())
    }

    /// True if an add wins, given that the side `wins` wins conflicts.
    pub(crate) fn is_present(&self, wins: Presence) -> bool {
        self.winning_side(wins) == Some(Presence::Added)
    }

    /// True if the entries in effect disagree, or a conflict was settled.
    pub(crate) fn is_contested(&self) -> bool {
        if self.sole().is_some() {
            return false;
        }
        let mut contents = self.iter().map(|entry| &entry.value);
        self.has_settled()
            || contents.next().is_some_and(|first| contents.any(|it| !it.agrees_with(first)))
    }

    /// True if the cell is contested or holds a decision. No other cell can have a conflict.
    pub(crate) fn is_marked(&self) -> bool {
        self.sole().is_none() && (self.is_contested() || self.has_decisions())
    }

    pub(crate) fn has_decisions(&self) -> bool {
        self.0.iter().any(|entry| entry.settled.is_some())
    }

    /// True if the cell holds only tombstones and no conflict. A covered tombstone counts, because it takes effect
    /// again once nothing covers it.
    pub(crate) fn is_removed(&self) -> bool {
        let is_collectable = |outcome| matches!(outcome, Outcome::Open | Outcome::Covered);
        self.0.iter().all(|entry| entry.value.is_removal() && is_collectable(entry.outcome()))
    }

    /// True if `vector` covers all entries and their decisions.
    pub(crate) fn is_within(&self, vector: &VersionVector) -> bool {
        self.write_ids().all(|written| vector.contains(&written.dot))
    }

    /// Counts the open writes that disagree with the winner.
    pub(crate) fn loser_count(&self, wins: Presence) -> usize {
        let Some(winner) = self.winner(wins) else { return 0 };
        let open = self.outcomes().filter(|(_, outcome)| *outcome == Outcome::Open);
        open.filter(|(entry, _)| !entry.value.agrees_with(&winner.value)).count()
    }

    /// Returns the memory of the entries.
    pub(crate) fn memory_bytes(&self) -> usize {
        let held = self.0.iter().map(|entry| {
            let decision = entry.settled.as_deref().map_or(0, size_of_val);
            entry.value.heap_bytes() + memory::allocated(decision)
        });
        memory::allocated(size_of_val(&*self.0)) + held.sum::<usize>()
    }

    /// Consumes the leading `decisions` that match these entries in order.
    pub(crate) fn load_decisions(
        &mut self,
        path: Option<&Path>,
        decisions: &mut Peekable<impl Iterator<Item = StoredDecision>>,
    ) {
        for entry in self.0.iter_mut().filter(|_| T::CAN_LOSE) {
            let is_about = |(at, dot, _): &StoredDecision| at.as_ref() == path && *dot == entry.dot;
            if let Some((_, _, settled)) = decisions.next_if(is_about) {
                entry.settled = Some(Box::new(settled));
            }
        }
    }

    /// Records a decision about the entry of `dot`. Returns true if the entry exists and can lose.
    pub(crate) fn settle(&mut self, dot: &Dot, settled: ConflictDecision) -> bool {
        let entry = self.0.iter_mut().find(|entry| T::CAN_LOSE && entry.dot == *dot);
        entry.map(|entry| entry.record_decision(settled)).is_some()
    }

    /// Joins another state's entries. An entry that one side has seen but no longer holds was replaced.
    pub fn join(&mut self, seen: &VersionVector, other: &Self, other_seen: &VersionVector) {
        // Index by dot, because a peer's state may have any number of entries.
        let mut places = BTreeMap::<Dot, usize>::new();
        places.extend(other.0.iter().map(|entry| entry.dot).zip(0..));
        self.0.retain_mut(|entry| match places.get(&entry.dot).map(|at| &other.0[*at]) {
            Some(theirs) => {
                theirs.settled.iter().for_each(|settled| entry.record_decision(**settled));
                true
            }
            None => !other_seen.contains(&entry.dot),
        });
        let new = other.all().filter(|entry| !seen.contains(&entry.dot));
        self.0.reserve_exact(new.clone().count());
        self.0.extend(new.cloned());
        self.0.sort_by_cached_key(CellEntry::written);
    }
}
