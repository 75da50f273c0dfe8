//! `ZRANGE` needs elements by rank, but leaves sort by name and hold concurrent writes. So an index lists the elements
//! that the leaves resolve to, by kind, score and name.
//!
//! The latest value of an element wins, and its increments add to it.

use core::cmp::Ordering;
use core::ops::{Deref, DerefMut, Range};
use std::sync::LazyLock;

use super::path::COUNTER;
use super::{BlockKind, Bytes, ElementWrite, Kind, LeafRole, score_of};
use crate::cell::map::BULK_CELLS_MIN;
use crate::ordered_map::OrderedMap;
use crate::{CellDeltas, CellMap, Content, DeltaHeader, Footprint, Live, Outcome, Path, memory};

/// If a write repeats a value up to this size, the index keeps its earlier copy.
const SHORT_VALUE_BYTES: usize = 112;

/// A field, a member or an entry of a list. It compares by its place, not by its value.
#[derive(Clone, Debug)]
pub struct Element {
    pub(super) kind: Kind,
    /// The score in a sorted set, and otherwise 0.
    pub score: f64,
    /// The field, the member or the position.
    pub name: Bytes,
    /// The value.
    pub value: Bytes,
}

/// The leaves, and what derives from them. A string is in no index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Elements {
    pub(super) cells: CellMap<ElementWrite>,
    pub(super) index: OrderedMap<Element>,
    /// The leaves whose increments have met a value that is no number.
    pub(super) unadded: OrderedMap<Path>,
    /// The number of their open shares.
    pub(super) unadded_shares: usize,
    counts: [usize; Kind::ALL.len()],
    /// The memory of the names in the index. It shares the values with the leaves.
    name_bytes: usize,
    /// True if the string has increments.
    pub(super) is_counter: bool,
    /// True if the string has blocks of bits.
    pub(super) has_bits: bool,
    /// True if the string has blocks of registers.
    pub(super) has_registers: bool,
}

/// The elements of a key. A plain string has none, and so allocates nothing for them.
#[derive(Clone, Debug, Default, Eq)]
pub(super) struct BoxedElements(Option<Box<Elements>>);

/// The two leaves of one element.
#[derive(Clone, Copy, Default)]
pub(super) struct Leaves<'a> {
    pub(super) values: Option<&'a Live<ElementWrite>>,
    pub(super) increments: Option<(&'a Path, &'a Live<ElementWrite>)>,
}

/// The result of an element's writes.
pub(super) struct Resolved<'a> {
    pub(super) value: Option<Bytes>,
    /// The leaf of its increments, if they have met a value that is no number.
    pub(super) unadded: Option<&'a Path>,
}

/// The part of an element that the indexes hold.
struct Indexed {
    value: Option<Bytes>,
    /// The leaf of increments that have met no number, and its open shares.
    unadded: Option<(Path, usize)>,
}

/// An element's value before and after a write. An absent element has none.
#[derive(Clone, Debug)]
pub(super) struct ValueChange {
    pub(super) old: Option<Bytes>,
    pub(super) new: Option<Bytes>,
}

impl Element {
    pub(super) fn new(kind: Kind, name: Bytes, value: Bytes) -> Self {
        Self {
            kind,
            score: if kind == Kind::SortedSet { score_of(&value) } else { 0.0 },
            name,
            value,
        }
    }
}

impl<'a> Leaves<'a> {
    fn add(&mut self, path: &'a Path, cell: &'a Live<ElementWrite>) {
        match path.role() {
            LeafRole::Values => self.values = Some(cell),
            LeafRole::Increments => self.increments = Some((path, cell)),
        }
    }

    fn cell(self, role: LeafRole) -> Option<&'a Live<ElementWrite>> {
        match role {
            LeafRole::Values => self.values,
            LeafRole::Increments => self.increments.map(|(_, cell)| cell),
        }
    }

    pub(super) fn base(self) -> Option<&'a Bytes> {
        self.values?.latest()?.value.value()
    }

    /// Adds the increments to `base`.
    pub(super) fn resolve(self, base: Option<&Bytes>) -> Resolved<'a> {
        let Some((path, cell)) = self.increments.filter(|(_, cell)| cell.has_shares()) else {
            return Resolved { value: base.cloned(), unadded: None };
        };
        match cell.added_to(path.kind(), base) {
            Some(sum) => Resolved { value: Some(path.kind().value_of(sum)), unadded: None },
            None => Resolved { value: base.cloned(), unadded: Some(path) },
        }
    }

    /// Counts the shares that no decision has settled.
    pub(super) fn open_shares(self) -> usize {
        let writes = self.increments.into_iter().flat_map(|(_, cell)| cell.outcomes());
        writes
            .filter(|(entry, outcome)| *outcome == Outcome::Open && entry.share().is_some())
            .count()
    }

    fn indexed(self) -> Indexed {
        let Resolved { value, unadded } = self.resolve(self.base());
        Indexed { value, unadded: unadded.map(|path| (path.clone(), self.open_shares())) }
    }

    pub(super) fn value(self) -> Option<Bytes> {
        self.resolve(self.base()).value
    }
}

impl Elements {
    pub(super) fn new(cells: CellMap<ElementWrite>) -> Self {
        let mut elements = Self::default();
        let mut index = Vec::with_capacity(cells.present_len());
        let mut rest = cells.present().filter(|(path, _)| path.kind() != Kind::String).peekable();
        while let Some(&(first, _)) = rest.peek() {
            let mut leaves = Leaves::default();
            while let Some((path, cell)) = rest.next_if(|(path, _)| path.stem() == first.stem()) {
                leaves.add(path, cell);
            }
            let Resolved { value, unadded } = leaves.resolve(leaves.base());
            let (kind, name, _) = first.redis_parts();
            if let Some(value) = value {
                elements.counts[kind as usize] += 1;
                elements.name_bytes += memory::shared(name.len());
                index.push((Element::new(kind, name, value), ()));
            }
            if let Some(path) = unadded {
                elements.unadded.add(path.clone());
                elements.unadded_shares += leaves.open_shares();
            }
        }
        drop(rest);
        index.sort_unstable();
        elements.cells = cells;
        elements.index = OrderedMap::from_sorted(index);
        elements.update_counter();
        elements.update_blocks();
        elements
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Element> {
        self.index.keys()
    }

    /// Returns the ranks of the elements of `kind`.
    pub(super) fn ranks(&self, kind: Kind) -> Range<usize> {
        let start = self.counts[..kind as usize].iter().sum();
        start..start + self.counts[kind as usize]
    }

    /// Returns the leaves of the element whose paths have this [stem](Path::stem).
    pub(super) fn leaves(&self, stem: &str) -> Leaves<'_> {
        leaves(&self.cells, stem)
    }

    /// Returns the value of a collection's element.
    pub(super) fn get(&self, kind: Kind, name: &[u8]) -> Option<Bytes> {
        if kind == Kind::SortedSet {
            return self.leaves(Path::redis(kind, name, LeafRole::Values).stem()).value();
        }
        // Without scores the index sorts by name, and needs no path.
        let order = |other: &Element| other.kind.cmp(&kind).then_with(|| (*other.name).cmp(name));
        self.index.get_by(order).map(|(element, ())| element.value.clone())
    }

    /// Returns the leaf of the string's increments.
    pub(super) fn counter(&self) -> Leaves<'_> {
        Leaves { values: None, increments: self.cells.get(&COUNTER).map(|cell| (&*COUNTER, cell)) }
    }

    fn update_counter(&mut self) {
        self.is_counter = self.cells.get(&COUNTER).is_some_and(Live::has_shares);
    }

    pub(super) fn has_blocks(&self) -> bool {
        self.has_bits || self.has_registers
    }

    fn update_blocks(&mut self) {
        self.has_bits = self.cells.has_blocks(BlockKind::Bits);
        self.has_registers = self.cells.has_blocks(BlockKind::Registers);
    }

    pub(super) fn apply(&mut self, header: &DeltaHeader<'_>, touched: &CellDeltas<ElementWrite>) {
        if touched.len() > BULK_CELLS_MIN && self.keeps_little(touched) {
            self.cells.apply(header, touched);
            *self = Self::new(core::mem::take(&mut self.cells));
            return;
        }
        let empty = Live::default();
        let mut last = None;
        for (path, delta) in touched {
            if path.kind() == Kind::String {
                let cell = self.cells.get(path).unwrap_or(&empty).after(header, delta);
                last = self.cells.replace(path, cell, last.as_ref());
                self.update_string(path);
                continue;
            }
            let mut leaves = self.leaves(path.stem());
            let old = leaves.indexed();
            let cell = leaves.cell(path.role()).unwrap_or(&empty).after(header, delta);
            leaves.add(path, &cell);
            let new = leaves.indexed();
            last = self.cells.replace(path, cell, last.as_ref());
            self.reindex(path, old, new);
        }
    }

    /// True if there are no leaves yet, or a change removes at least half of them. New indexes are faster then.
    fn keeps_little(&self, touched: &CellDeltas<ElementWrite>) -> bool {
        let removals =
            touched.values().filter(|delta| delta.content.as_ref().is_none_or(Content::is_removal));
        let half = self.cells.present_len().div_ceil(2);
        touched.len() >= half && removals.count() >= half
    }

    /// Does [`Self::update`] for `paths`, which ascend.
    pub(super) fn update_all<'a>(
        &mut self,
        paths: impl ExactSizeIterator<Item = &'a Path>,
        before: &CellMap<ElementWrite>,
    ) {
        if paths.len() > self.cells.present_len() {
            *self = Self::new(core::mem::take(&mut self.cells));
            return;
        }
        // The two leaves of an element are adjacent, and need one update.
        let mut last_stem = "";
        for path in paths {
            if path.stem() != last_stem {
                last_stem = path.stem();
                self.update(path, before);
            }
        }
    }

    /// Indexes the element of `path` again. The index still describes it as in the leaves `before`.
    pub(super) fn update(&mut self, path: &Path, before: &CellMap<ElementWrite>) {
        if path.kind() == Kind::String {
            return self.update_string(path);
        }
        let old = leaves(before, path.stem()).indexed();
        self.reindex(path, old, self.leaves(path.stem()).indexed());
    }

    fn update_string(&mut self, path: &Path) {
        match path.role() {
            LeafRole::Values => self.update_blocks(),
            LeafRole::Increments => self.update_counter(),
        }
    }

    fn reindex(&mut self, path: &Path, before: Indexed, after: Indexed) {
        if let Some((path, shares)) = before.unadded {
            self.unadded.remove(&path);
            self.unadded_shares -= shares;
        }
        if let Some((path, shares)) = after.unadded {
            self.unadded.add(path);
            self.unadded_shares += shares;
        }
        let old = before.value;
        let new = after.value;
        if new.as_ref().is_some_and(|new| new.len() > SHORT_VALUE_BYTES) || old != new {
            let (kind, name, _) = path.redis_parts();
            if old.is_none() {
                self.counts[kind as usize] += 1;
                self.name_bytes += memory::shared(name.len());
            } else if new.is_none() {
                self.counts[kind as usize] -= 1;
                self.name_bytes -= memory::shared(name.len());
            }
            self.index.change(kind, name, ValueChange { old, new });
        }
    }
}

fn leaves<'a>(cells: &'a CellMap<ElementWrite>, stem: &str) -> Leaves<'a> {
    let mut leaves = Leaves::default();
    for (path, cell) in cells.two_from(|path| path.text().as_str().cmp(stem)).iter().flatten() {
        if path.stem() == stem {
            leaves.add(path, cell);
        }
    }
    leaves
}

impl OrderedMap<Element> {
    /// Takes an element from its `old` value to its `new` one.
    pub(super) fn change(
        &mut self,
        kind: Kind,
        name: Bytes,
        ValueChange { old, new }: ValueChange,
    ) {
        // Only a score moves an element. Any other new value takes the place of the old one.
        if let Some(old) = old
            && (new.is_none() || kind == Kind::SortedSet)
        {
            self.remove(&Element::new(kind, name.clone(), old));
        }
        if let Some(new) = new {
            self.add(Element::new(kind, name, new));
        }
    }
}

impl BoxedElements {
    pub(super) fn new(cells: CellMap<ElementWrite>) -> Self {
        Self((!cells.is_empty()).then(|| Box::new(Elements::new(cells))))
    }

    /// Adds the memory of the leaves and their indexes to that of the `root` cell.
    pub(super) fn added_to(&self, root: Footprint) -> Footprint {
        let Some(elements) = self.0.as_deref() else { return root };
        let trees = elements.index.memory_bytes() + elements.unadded.memory_bytes();
        let cells = root.with_shared(elements.cells.memory_bytes());
        cells.with_box(elements).with_shared(trees + elements.name_bytes)
    }
}

impl Deref for BoxedElements {
    type Target = Elements;

    fn deref(&self) -> &Elements {
        static NONE: LazyLock<Elements> = LazyLock::new(Elements::default);
        self.0.as_deref().unwrap_or_else(|| &NONE)
    }
}

impl DerefMut for BoxedElements {
    fn deref_mut(&mut self) -> &mut Elements {
        self.0.get_or_insert_default()
    }
}

impl PartialEq for BoxedElements {
    fn eq(&self, other: &Self) -> bool {
        **self == **other
    }
}

impl Ord for Element {
    fn cmp(&self, other: &Self) -> Ordering {
        let place = self.kind.cmp(&other.kind).then(self.score.total_cmp(&other.score));
        place.then_with(|| self.name.cmp(&other.name))
    }
}

impl PartialOrd for Element {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Element {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Element {}
