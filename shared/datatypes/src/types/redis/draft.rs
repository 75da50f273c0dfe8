//! `HSET k a 1` and then `HLEN k` may run before any change is made, and the second must see the first.
//!
//! So commands read and change a key through a draft. It shows their writes at once, and sums them up in one edit.

mod blocks;
mod counter;

use core::ops::Range;
use std::collections::BTreeMap;
use std::sync::Arc;

use super::clearing::REBUILT_PER_REMOVED;
use super::elements::ValueChange;
use super::{Amount, BlockId, Bytes, Element, Kind, LeafRole, Levels, RedisState, Spared};
use crate::ordered_map::OrderedMap;
use crate::{ItemState, Operation, Path};

/// A bound on the element in which a stream keeps its counters.
const STREAM_HEADER_BYTES_MAX: usize = 256;

/// The effect of commands on one key. It is valid only on the state of its [`Draft`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the effects are independent")]
pub struct Edit {
    /// True if the state has expired, with its conflicts.
    pub(super) has_expired: bool,
    /// True if the edit is an eviction. It has either expired, or sets the deadline.
    pub(super) evicts: bool,
    /// True if the key is deleted or set before the elements change.
    pub(super) clears: bool,
    /// The stored elements that stay, if all others are removed before the elements change.
    pub(super) spared: Option<Spared>,
    pub(super) sets_deadline: bool,
    pub(super) kind: Option<Kind>,
    pub(super) deadline: Option<u64>,
    /// The value of a `SET`.
    pub(super) string: Option<Bytes>,
    /// The increments to the string, after any `SET`.
    pub(super) counter: Option<Box<CounterEdit>>,
    /// The changed elements of a collection.
    pub(super) elements: BTreeMap<Bytes, ElementEdit>,
    /// The new levels of a string's blocks.
    pub(super) blocks: BTreeMap<BlockId, Levels>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ElementEdit {
    /// True if [`Self::base`] takes the place of the earlier value and increments.
    pub(super) assigns: bool,
    /// The box keeps the edits of a long `SADD` small.
    increment: Option<Box<ElementIncrement>>,
    result: Option<Bytes>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct ElementIncrement {
    base: Option<Bytes>,
    by: Amount,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct CounterEdit {
    pub(super) by: Amount,
    result: Bytes,
}

impl Edit {
    /// Returns true if it stores no value: it removes the key or some elements, or moves the deadline.
    pub(crate) fn only_removes(&self, state: &ItemState) -> bool {
        let mut written = self
            .elements
            .iter()
            .filter_map(|(name, element)| Some(name.len() + element.result.as_ref()?.len()));
        let adds_no_element = match (written.next(), written.next()) {
            (None, _) => true,
            // A stream notes each removal in its header.
            (Some(..=STREAM_HEADER_BYTES_MAX), None) => {
                state.redis().is_some_and(|key| key.kind() == Some(Kind::Stream))
                    && self.kind == Some(Kind::Stream)
                    && !self.has_expired
                    && (self.spared.is_some() || self.elements.len() > 1)
            }
            _ => false,
        };
        adds_no_element && self.string.is_none() && self.counter.is_none() && self.blocks.is_empty()
    }

    /// Counts the written or removed elements and blocks.
    pub(super) fn written_elements(&self) -> usize {
        usize::from(self.counter.is_some()) + self.elements.len() + self.blocks.len()
    }
}

impl ElementEdit {
    fn assignment(result: Option<Bytes>) -> Self {
        Self { assigns: true, increment: None, result }
    }

    /// Returns the value that the edit assigns.
    pub(super) fn base(&self) -> Option<&Bytes> {
        self.increment.as_ref().map_or(&self.result, |increment| &increment.base).as_ref()
    }

    /// Returns the sum of the increments after the assignment.
    pub(super) fn by(&self) -> Option<Amount> {
        self.increment.as_ref().map(|increment| increment.by)
    }
}

/// Rebuilds a large map with full nodes. Insertions leave them half empty.
pub(super) fn packed<K: Ord, V>(map: BTreeMap<K, V>) -> BTreeMap<K, V> {
    const LARGE_ENTRIES: usize = 1 << 14;
    if map.len() < LARGE_ENTRIES { map } else { map.into_iter().collect() }
}

/// A key as commands see it. A write to an element must name the key's kind, if the key exists.
#[derive(Clone, Debug, Default)]
pub struct Draft {
    /// The state that shows beneath the edit.
    pub(super) state: Option<Arc<ItemState>>,
    edit: Edit,
    is_changed: bool,
    len: usize,
    /// The elements in order, from the rank `start` on.
    index: OrderedMap<Element>,
    start: usize,
    /// The changes that the index lacks, by name. Most commands never read it.
    unindexed: Vec<(Bytes, ValueChange)>,
}

impl Operation {
    /// True if it comes from a [`Draft`], and so from Redis commands.
    pub fn is_drafted(&self) -> bool {
        matches!(self, Self::Redis(_))
    }
}

impl Draft {
    /// Opens a key at the time `now_ms`.
    pub fn new(state: Option<Arc<ItemState>>, now_ms: u64) -> Self {
        let mut draft = Self::default();
        let Some(key) = state.as_deref().and_then(ItemState::redis) else { return draft };
        let deadline = key.deadline();
        draft.edit.has_expired = deadline.is_some_and(|at_ms| at_ms <= now_ms);
        if let Some(kind) = key.kind()
            && !draft.edit.has_expired
        {
            draft.edit.kind = Some(kind);
            draft.edit.deadline = deadline;
            let ranks = if kind == Kind::String { 0..1 } else { key.elements.ranks(kind) };
            draft.len = ranks.len();
            draft.start = ranks.start;
            draft.index = key.elements.index.clone();
            draft.state = state;
        }
        draft
    }

    /// Returns the operation with the effect of all writes, if there were any.
    pub fn into_operation(mut self) -> Option<Operation> {
        drop(self.unindexed);
        self.edit.elements = packed(self.edit.elements);
        self.is_changed.then(|| Operation::Redis(Arc::new(self.edit)))
    }

    /// True if a command has written the key.
    pub fn is_changed(&self) -> bool {
        self.is_changed
    }

    /// True if a stored key exists, and no command has deleted or replaced it.
    pub fn shows_stored(&self) -> bool {
        self.state.is_some()
    }

    /// Counts the elements and blocks that commands have written or removed.
    pub fn written_elements(&self) -> usize {
        self.edit.written_elements()
    }

    /// Returns the kind, or `None` if the key does not exist.
    pub fn kind(&self) -> Option<Kind> {
        self.edit.kind
    }

    /// Returns the number of elements.
    pub fn len(&self) -> usize {
        self.len
    }

    /// True if the key does not exist.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns the deadline, in ms since 1970.
    pub fn deadline(&self) -> Option<u64> {
        self.edit.deadline
    }

    /// Returns the value of an element. A string has the empty name.
    pub fn get(&self, name: &[u8]) -> Option<Bytes> {
        if self.has_blocks() { self.string_parts().whole() } else { self.element(name) }
    }

    /// Does [`Self::get`], but leaves out the blocks of a string.
    fn element(&self, name: &[u8]) -> Option<Bytes> {
        if let Some(counter) = &self.edit.counter {
            return Some(counter.result.clone());
        }
        match self.edit.elements.get(name) {
            Some(edit) => edit.result.clone(),
            None => self.edit.string.clone().or_else(|| self.stored(name)),
        }
    }

    /// Returns the value that shows beneath the edit.
    fn stored(&self, name: &[u8]) -> Option<Bytes> {
        if self.spares(name) { self.key()?.get(self.kind()?, name) } else { None }
    }

    /// Returns the elements of a collection with these ranks. They sort by score, and then by name.
    pub fn range(&mut self, ranks: Range<usize>) -> impl DoubleEndedIterator<Item = &Element> {
        self.update_index();
        let start = self.start + ranks.start.min(self.len);
        let end = self.start + ranks.end.min(self.len);
        self.index.range(start..end).map(|(element, ())| element)
    }

    /// Counts the leading elements of a collection, for which `is_before` holds.
    pub fn rank(&mut self, is_before: &dyn Fn(&Element) -> bool) -> usize {
        self.update_index();
        let Some(kind) = self.kind() else { return 0 };
        let precedes =
            |element: &Element| element.kind < kind || element.kind == kind && is_before(element);
        self.index.rank(&precedes) - self.start
    }

    /// Returns the names of the stored elements from `first` on, in an order that no write changes. Some may be
    /// removed. Returns `None` unless it [shows the stored key](Self::shows_stored).
    pub fn stored_names(
        &self,
        first: Option<&[u8]>,
    ) -> Option<impl Iterator<Item = Bytes> + use<'_>> {
        let kind = self.kind()?;
        let start = Path::redis(kind, first.unwrap_or_default(), LeafRole::Values);
        // The empty name is not the first in this order.
        let skips_names = first.is_some();
        let is_before = move |path: &Path| *path < start && (skips_names || path.kind() != kind);
        let paths = self.key()?.elements.cells.seek_present(is_before).map(|(path, _)| path);
        let mut last_stem = None;
        let names = paths
            .take_while(move |path| path.kind() == kind)
            .filter(move |path| last_stem.replace(path.stem()) != Some(path.stem()))
            .map(|path| path.redis_parts().1);
        Some(names)
    }

    /// Deletes the key. Returns true if it existed.
    pub fn delete(&mut self) -> bool {
        let existed = self.kind().is_some();
        if existed {
            self.clear();
        }
        existed
    }

    /// Replaces a key of any kind by a string.
    pub fn set(&mut self, value: Bytes, deadline: Option<u64>) {
        self.clear();
        self.edit.kind = Some(Kind::String);
        self.edit.string = Some(value);
        self.edit.deadline = deadline;
        self.len = 1;
    }

    /// Sets or removes the deadline, if the key exists.
    pub fn set_deadline(&mut self, deadline: Option<u64>) {
        if self.kind().is_some() {
            self.edit.deadline = deadline;
            self.edit.sets_deadline = true;
            self.is_changed = true;
        }
    }

    /// Sets an element, and keeps the deadline. Returns its earlier value.
    pub fn insert(&mut self, kind: Kind, name: Bytes, value: Bytes) -> Option<Bytes> {
        if kind == Kind::String {
            let old = self.get(&name);
            self.set(value, self.deadline());
            return old;
        }
        let edit = ElementEdit::assignment(Some(value.clone()));
        let old = match self.edit.elements.insert(name.clone(), edit) {
            Some(earlier) => earlier.result,
            None => self.stored(&name),
        };
        self.record(kind, name, ValueChange { old: old.clone(), new: Some(value) });
        old
    }

    /// Takes a number to `result` by an increment, which adds to concurrent ones. Beyond the range of increments, and
    /// beneath bits that would hide them, it works like [`Self::insert`].
    pub fn increment(&mut self, kind: Kind, name: Bytes, result: Bytes) {
        if kind == Kind::String {
            return self.increment_string(result);
        }
        let old = self.get(&name);
        let before = old.as_ref().map_or(Some(Amount::default()), |old| kind.amount_of(old));
        let Some((before, after)) = before.zip(kind.amount_of(&result)) else {
            self.insert(kind, name, result);
            return;
        };
        let edit = self.edit.elements.entry(name.clone()).or_default();
        let base = edit.base().cloned();
        let by = kind.sum(edit.by().unwrap_or_default(), kind.difference(after, before));
        edit.increment = Some(Box::new(ElementIncrement { base, by }));
        edit.result = Some(result.clone());
        self.record(kind, name, ValueChange { old, new: Some(result) });
    }

    /// Removes an element and returns its value. The key ends with its last element.
    pub fn remove(&mut self, name: &Bytes) -> Option<Bytes> {
        let kind = self.kind()?;
        let old = self.get(name)?;
        if self.len == 1 {
            self.clear();
        } else {
            self.edit.elements.insert(name.clone(), ElementEdit::assignment(None));
            self.record(kind, name.clone(), ValueChange { old: Some(old.clone()), new: None });
        }
        Some(old)
    }

    /// True if [`Self::retain`] is faster than `count` calls of [`Self::remove`].
    pub fn is_large_part(&self, count: usize) -> bool {
        count * REBUILT_PER_REMOVED >= self.len.saturating_sub(count)
    }

    /// Removes all elements of a collection but those with these ranks, which ascend. It visits only those.
    pub fn retain(&mut self, kept: &[Range<usize>]) {
        let Some(kind) = self.kind() else { return };
        let mut elements = Vec::new();
        for ranks in kept {
            elements.extend(self.range(ranks.clone()).map(|element| (element.clone(), ())));
        }
        if elements.is_empty() {
            return self.clear();
        }
        let mut names: Vec<_> = elements.iter().map(|(element, ())| element.name.clone()).collect();
        names.sort_unstable();
        self.edit.elements.retain(|name, _| names.binary_search(name).is_ok());
        // An element that has returned after an earlier call must not regain its stored writes.
        names.retain(|name| self.spares(name));
        self.edit.spared = Some(Spared::Elements(kind, names.into()));
        self.len = elements.len();
        self.index = OrderedMap::from_entries(elements);
        self.start = 0;
        self.is_changed = true;
    }

    /// Removes a stream's elements with these ranks, and names only the first and the last. It visits those that stay.
    pub fn remove_range(&mut self, ranks: Range<usize>) {
        debug_assert_eq!(self.kind(), Some(Kind::Stream));
        let first = self.range(ranks.clone()).next().map(|element| element.name.clone());
        let last = self.range(ranks.clone()).next_back().map(|element| element.name.clone());
        let Some((first, last)) = first.zip(last) else { return };
        // An edit has only one range, so a second removal names what stays.
        let is_first = self.edit.spared.is_none();
        let removed: Vec<_> =
            self.edit.elements.extract_if(.., |_, edit| edit.result.is_none()).collect();
        self.retain(&[0..ranks.start, ranks.end..self.len]);
        if is_first && let Some(spared) = &mut self.edit.spared {
            *spared = Spared::Outside(Arc::new(first..=last));
            // Earlier removals outside the range must still be named.
            self.edit.elements.extend(removed);
        }
    }

    /// True unless [`Self::retain`] has removed the stored element of that name.
    fn spares(&self, name: &[u8]) -> bool {
        let spared = self.edit.spared.as_ref().zip(self.kind());
        spared.is_none_or(|(spared, kind)| spared.contains(kind, name))
    }

    fn key(&self) -> Option<&RedisState> {
        self.state.as_deref()?.redis()
    }

    /// Deletes a key that is known to exist. The draft need not have its state.
    pub fn clear(&mut self) {
        if self.is_changed {
            self.edit = Edit { has_expired: self.edit.has_expired, ..Edit::default() };
            self.unindexed = Vec::new();
        }
        self.state = None;
        self.index = OrderedMap::default();
        self.start = 0;
        self.len = 0;
        self.edit.kind = None;
        self.edit.deadline = None;
        self.edit.clears = true;
        self.is_changed = true;
    }

    /// Updates the length and the index for the edit of an element.
    fn record(&mut self, kind: Kind, name: Bytes, ValueChange { old, new }: ValueChange) {
        debug_assert!(self.kind().is_none_or(|own| own == kind));
        self.edit.kind = Some(kind);
        self.is_changed = true;
        self.len = self.len + usize::from(new.is_some()) - usize::from(old.is_some());
        if old != new {
            self.unindexed.push((name, ValueChange { old, new }));
        }
    }

    fn update_index(&mut self) {
        let Some(kind) = self.kind() else { return };
        for (name, change) in self.unindexed.drain(..) {
            self.index.change(kind, name, change);
        }
    }
}
