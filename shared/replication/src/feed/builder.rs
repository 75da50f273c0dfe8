//! 300 keystrokes in one text would give 300 entries, which all show its present value. The builder keeps one.
//!
//! A page of large items ends early, and its consumer goes on from there. So the entry moves to the item's last
//! change: at the first one, the next page would have it again.
//!
//! The positions in between then pass a change whose item the consumer has not seen. That is safe only if every region
//! has the later change, wherever the consumer resumes. Otherwise the entry stays, and its value covers that change.

use std::collections::BTreeMap;

use tombolo_causality::VersionVector;
use tombolo_datatypes::WriteId;

use super::{Changed, FeedBatch, FeedChange, OneEntry};
use crate::ItemKey;

/// The builder of one batch. The items of its entries must be read after it has finished.
#[derive(Debug)]
pub struct BatchBuilder {
    one_entry: OneEntry,
    /// The changes that every region is known to have.
    everywhere: VersionVector,
    limit: usize,
    start: VersionVector,
    position: VersionVector,
    /// The changes that have entries, by number, but without those entries.
    changes: BTreeMap<usize, FeedChange>,
    entries: BTreeMap<Place, Changed>,
    /// The entry of each item that gets only one.
    places: BTreeMap<ItemKey, Place>,
    has_repeats: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    change: usize,
    entry: usize,
}

impl BatchBuilder {
    /// Begins a batch at `start` for `limit` entries. Only a first change may exceed that.
    pub fn new(
        start: VersionVector,
        limit: usize,
        one_entry: OneEntry,
        everywhere: VersionVector,
    ) -> Self {
        Self {
            one_entry,
            everywhere,
            limit,
            position: start.clone(),
            start,
            changes: BTreeMap::new(),
            entries: BTreeMap::new(),
            places: BTreeMap::new(),
            has_repeats: false,
        }
    }

    /// Returns the changes that the batch has passed.
    pub fn position(&self) -> &VersionVector {
        &self.position
    }

    /// True if some entry covers several changes.
    pub fn has_repeats(&self) -> bool {
        self.has_repeats
    }

    pub(super) fn has_advanced(&self) -> bool {
        self.position != self.start
    }

    pub(super) fn restart(&mut self, start: VersionVector) {
        *self = Self::new(start, self.limit, self.one_entry, self.everywhere.clone());
    }

    /// Passes the changes up to `position`, which have no entries.
    pub fn skip_to(&mut self, position: &VersionVector) {
        self.position.join(position);
    }

    /// Passes the next change. Returns false, and does nothing, if its entries do not fit.
    pub fn push(&mut self, written: WriteId, changed: Vec<Changed>) -> bool {
        if !self.fits(&changed) {
            return false;
        }
        let is_wanted = !changed.is_empty();
        let change = self.changes.last_key_value().map_or(0, |(last, _)| last + 1);
        for (entry, changed) in changed.into_iter().enumerate() {
            self.add(Place { change, entry }, changed);
        }
        if self.has_entries(change) {
            let before = self.position.clone();
            let added = FeedChange { written, before, changed: Vec::new(), covered: None };
            self.changes.insert(change, added);
        } else if is_wanted && let Some(last) = self.changes.values_mut().next_back() {
            last.covered.insert(self.position.clone()).learn(written.dot);
        }
        self.position.learn(written.dot);
        true
    }

    /// Returns the batch.
    pub fn finish(mut self) -> FeedBatch {
        for (place, changed) in self.entries {
            self.changes.entry(place.change).and_modify(|change| change.changed.push(changed));
        }
        let changes = self.changes.into_values().inspect(FeedChange::assert_has_entry).collect();
        FeedBatch { start: self.start, changes, next: self.position }
    }

    /// A full batch goes on only while further changes of its items may follow.
    fn fits(&self, changed: &[Changed]) -> bool {
        let new = changed.iter().filter(|changed| self.place_of(changed).is_none()).count();
        self.entries.is_empty()
            || self.entries.len() + new.max(1) <= self.limit
            || (new == 0 && !self.places.is_empty())
    }

    fn add(&mut self, place: Place, changed: Changed) {
        if let Some(earlier) = self.place_of(&changed) {
            self.has_repeats = true;
            if !self.everywhere.contains(&changed.written.dot) {
                self.entries.insert(earlier, changed);
                return;
            }
            self.entries.remove(&earlier);
            if !self.has_entries(earlier.change) {
                self.changes.remove(&earlier.change);
            }
        }
        if let Some(item) = &changed.item
            && self.one_entry.applies_to(&changed)
        {
            self.places.insert(item.clone(), place);
        }
        self.entries.insert(place, changed);
    }

    fn place_of(&self, changed: &Changed) -> Option<Place> {
        self.places.get(changed.item.as_ref()?).copied()
    }

    fn has_entries(&self, change: usize) -> bool {
        let first = self.entries.range(Place { change, entry: 0 }..).next();
        first.is_some_and(|(place, _)| place.change == change)
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Dot, HybridTimestamp};

    use super::*;
    use crate::fixtures::replica;
    use crate::{Key, TableId, TableName};

    /// Each word of `changes` is one change, and each letter an item. A capital is a text.
    ///
    /// Returns each entry's key and last change, and after each change its position.
    fn built(changes: &str, limit: usize, one_entry: OneEntry, everywhere: u64) -> String {
        let author = replica("a");
        let everywhere = [(author, everywhere)].into_iter().collect();
        let mut builder = BatchBuilder::new(VersionVector::new(), limit, one_entry, everywhere);
        for (seq, keys) in (1..).zip(changes.split(' ')) {
            let written = WriteId { dot: Dot::new(author, seq), stamp: HybridTimestamp::ZERO };
            let items = keys.chars().map(|letter| {
                let key = Key::new(&letter.to_string()).unwrap();
                let item = Some(ItemKey { table: TableId(Dot::new(author, 1)), key });
                let table = TableName::new("t").unwrap();
                Changed { table, item, written, changes_by_keystroke: letter.is_uppercase() }
            });
            if !builder.push(written, items.collect()) {
                break;
            }
        }
        let mut words = Vec::new();
        for change in builder.finish().changes {
            for Changed { item, written, .. } in &change.changed {
                words.push(format!("{}{}", item.as_ref().unwrap().key.as_str(), written.dot.seq));
            }
            words.push(format!("@{}", change.after().get(&author)));
        }
        words.join(" ")
    }

    #[test]
    fn texts_or_all_items_get_one_entry() {
        assert_eq!(built("A b A b", 9, OneEntry::PerChange, 9), "A1 @1 b2 @2 A3 @3 b4 @4");
        assert_eq!(built("A b A b", 9, OneEntry::PerText, 9), "b2 @2 A3 @3 b4 @4");
        assert_eq!(built("A b A b", 9, OneEntry::PerItem, 9), "A3 @3 b4 @4");
    }

    #[test]
    fn an_entry_moves_only_to_a_change_that_every_region_has() {
        for (everywhere, expected) in
            [(1, "a5 b1 @1 c4 @5"), (3, "b1 @1 c4 @2 a5 @5"), (5, "b1 @1 c4 @4 a5 @5")]
        {
            assert_eq!(built("ab c a c a", 9, OneEntry::PerItem, everywhere), expected);
        }
    }

    #[test]
    fn the_limit_counts_an_item_once() {
        assert_eq!(built("a a  a ab a", 1, OneEntry::PerItem, 9), "a4 @4");
        assert_eq!(built("ab a c", 1, OneEntry::PerItem, 9), "b1 @1 a2 @2");
    }
}
