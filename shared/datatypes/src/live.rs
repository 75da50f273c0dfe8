//! An entry is live until another write replaces it, even if settling a conflict puts it out of effect.
//!
//! The entries form a dot store as in "Delta State Replicated Data Types" (Almeida, Shoker, Baquero, 2018).
//! Each replica's changes arrive in order, so an item's context can be a plain version vector.

use core::iter::Peekable;
use std::collections::BTreeMap;

use tombolo_causality::{Dot, HybridTimestamp, VersionVector};

use crate::{ConflictDecision, DecidedWrite, Element, Outcome, StoredDecision};

/// A write's stamp and dot. It sorts by stamp, then by dot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WriteId {
    /// The author's hybrid time.
    pub stamp: HybridTimestamp,
    /// The change.
    pub dot: Dot,
}

/// One live write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry<T> {
    /// The change that made the write.
    pub dot: Dot,
    /// The author's hybrid time.
    pub stamp: HybridTimestamp,
    /// The written value.
    pub value: T,
    /// The latest conflict decision about the write, if any.
    pub settled: Option<Box<ConflictDecision>>,
}

impl<T> Entry<T> {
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

    fn record_decision(&mut self, settled: ConflictDecision) {
        if self.settled.as_ref().is_none_or(|known| known.by < settled.by) {
            self.settled = Some(Box::new(settled));
        }
    }
}

/// The live entries, sorted by (stamp, dot): the last one is the latest write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Live<T>(Vec<Entry<T>>);

impl<T> Default for Live<T> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T> Live<T> {
    /// Builds the store from entries in any order.
    pub fn from_entries(mut entries: Vec<Entry<T>>) -> Self {
        entries.sort_by_key(Entry::written);
        Self(entries)
    }

    /// Returns the entries in effect, earliest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &Entry<T>> + Clone {
        self.0.iter().filter(|entry| entry.is_in_effect())
    }

    /// Returns all entries, including those out of effect, earliest first.
    pub fn all(&self) -> impl DoubleEndedIterator<Item = &Entry<T>> + ExactSizeIterator + Clone {
        self.0.iter()
    }

    /// Returns the latest entry in effect.
    pub fn latest(&self) -> Option<&Entry<T>> {
        self.iter().next_back()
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
        self.find(dot).is_some_and(Entry::is_in_effect)
    }

    /// True if any entry is out of effect.
    pub fn has_settled(&self) -> bool {
        self.0.iter().any(|entry| !entry.is_in_effect())
    }

    fn find(&self, dot: &Dot) -> Option<&Entry<T>> {
        self.0.iter().find(|entry| entry.dot == *dot)
    }

    pub(crate) fn outcome(&self, dot: &Dot) -> Option<Outcome> {
        self.find(dot).map(Entry::outcome)
    }

    /// Returns the entries that have a decision, labeled with `element` and sized by `bytes`.
    pub(crate) fn decisions<'a>(
        &'a self,
        element: Option<&'a Element>,
        bytes: impl Fn(&T) -> usize,
    ) -> impl Iterator<Item = DecidedWrite<'a>> {
        self.0.iter().filter_map(move |entry| {
            let (written, settled) = (entry.written(), **entry.settled.as_ref()?);
            Some(DecidedWrite { element, written, value_bytes: bytes(&entry.value), settled })
        })
    }

    /// Consumes the leading `decisions` that match these entries in order.
    pub(crate) fn load_decisions(
        &mut self,
        element: Option<&Element>,
        decisions: &mut Peekable<impl Iterator<Item = StoredDecision>>,
    ) {
        for entry in &mut self.0 {
            let is_about =
                |(at, dot, _): &StoredDecision| at.as_ref() == element && *dot == entry.dot;
            if let Some((_, _, settled)) = decisions.next_if(is_about) {
                entry.settled = Some(Box::new(settled));
            }
        }
    }

    /// Records a decision about the entry of `dot`. Returns true if the entry exists.
    pub(crate) fn settle(&mut self, dot: &Dot, settled: ConflictDecision) -> bool {
        let entry = self.0.iter_mut().find(|entry| entry.dot == *dot);
        entry.map(|entry| entry.record_decision(settled)).is_some()
    }

    /// Returns the sorted dots of the matching entries in effect: a `ctx` that replaces them.
    pub fn dots(&self, predicate: impl Fn(&T) -> bool) -> Vec<Dot> {
        let matching = self.iter().filter(|entry| predicate(&entry.value));
        let mut dots: Vec<_> = matching.map(|entry| entry.dot).collect();
        dots.sort_unstable();
        dots
    }

    /// Removes the entries in the sorted list `replaced`, including those out of effect.
    pub fn remove(&mut self, replaced: &[Dot]) {
        self.0.retain(|entry| replaced.binary_search(&entry.dot).is_err());
    }

    pub(crate) fn retain(&mut self, keep: impl FnMut(&Entry<T>) -> bool) {
        self.0.retain(keep);
    }

    /// Adds a live entry.
    pub fn insert(&mut self, entry: Entry<T>) {
        let key = entry.written();
        let at = self.0.partition_point(|other| other.written() < key);
        self.0.insert(at, entry);
    }
}

impl<T: Clone> Live<T> {
    /// Joins another state's entries. An entry that one side has seen but no longer holds was replaced.
    pub fn join(&mut self, seen: &VersionVector, other: &Self, other_seen: &VersionVector) {
        // Index by dot, because a peer's state may have any number of entries.
        let theirs: BTreeMap<_, _> = other.all().map(|entry| (entry.dot, entry)).collect();
        self.0.retain_mut(|entry| match theirs.get(&entry.dot) {
            Some(theirs) => {
                theirs.settled.iter().for_each(|settled| entry.record_decision(**settled));
                true
            }
            None => !other_seen.contains(&entry.dot),
        });
        let new = other.all().filter(|entry| !seen.contains(&entry.dot));
        self.0.extend(new.cloned());
        self.0.sort_by_key(Entry::written);
    }
}
