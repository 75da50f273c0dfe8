//! An index lists the elements that the leaves resolve to, by kind, score and name.
//!
//! The latest value of an element wins, and its increments add to it.

use core::cmp::Ordering;
use core::ops::{Deref, DerefMut, Range};
use std::sync::LazyLock;

use super::path::COUNTER;
use super::{Bytes, ElementWrite, Kind, LeafRole, score_of};
use crate::ordered_map::OrderedMap;
use crate::{CellDeltas, CellMap, DeltaHeader, Live, Path};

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
    counts: [usize; Kind::ALL.len()],
    /// True if the string has increments.
    pub(super) is_counter: bool,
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
        match path.part() {
            LeafRole::Values => self.values = Some(cell),
            LeafRole::Increments => self.increments = Some((path, cell)),
        }
    }

    pub(super) fn base(self) -> Option<&'a Bytes> {
        self.values?.latest()?.value.value()
    }

    /// Adds the increments to `base`. Also returns their path if it is no number.
    pub(super) fn resolve(self, base: Option<&Bytes>) -> (Option<Bytes>, Option<&'a Path>) {
        let Some((path, cell)) = self.increments.filter(|(_, cell)| cell.has_shares()) else {
            return (base.cloned(), None);
        };
        cell.added_to(path.kind(), base).map_or_else(
            || (base.cloned(), Some(path)),
            |sum| (Some(path.kind().value_of(sum)), None),
        )
    }

    pub(super) fn value(self) -> Option<Bytes> {
        self.resolve(self.base()).0
    }
}

impl Elements {
    pub(super) fn new(cells: CellMap<ElementWrite>) -> Self {
        let mut elements = Self::default();
        let mut index = Vec::new();
        let mut rest = cells.iter().filter(|(path, _)| path.kind() != Kind::String).peekable();
        while let Some(&(first, _)) = rest.peek() {
            let mut leaves = Leaves::default();
            while let Some((path, cell)) = rest.next_if(|(path, _)| path.stem() == first.stem()) {
                leaves.add(path, cell);
            }
            let (value, unadded) = leaves.resolve(leaves.base());
            let (kind, name, _) = first.redis_parts();
            elements.counts[kind as usize] += usize::from(value.is_some());
            index.extend(value.map(|value| (Element::new(kind, name, value), ())));
            if let Some(path) = unadded {
                elements.unadded.add(path.clone());
            }
        }
        drop(rest);
        index.sort_unstable();
        (elements.cells, elements.index) = (cells, OrderedMap::from_entries(index));
        elements.update_counter();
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

    /// Returns the leaf of the string's increments.
    pub(super) fn counter(&self) -> Leaves<'_> {
        Leaves { values: None, increments: self.cells.get(&COUNTER).map(|cell| (&*COUNTER, cell)) }
    }

    fn update_counter(&mut self) {
        self.is_counter = self.cells.get(&COUNTER).is_some_and(Live::has_shares);
    }

    pub(super) fn apply(&mut self, header: &DeltaHeader<'_>, touched: &CellDeltas<ElementWrite>) {
        let before = self.cells.clone();
        self.cells.apply(header, touched);
        if touched.len() > self.cells.len() {
            *self = Self::new(core::mem::take(&mut self.cells));
            return;
        }
        let mut done = "";
        for path in touched.keys() {
            if path.kind() == Kind::String {
                self.update_counter();
            } else if core::mem::replace(&mut done, path.stem()) != path.stem() {
                self.update(path, leaves(&before, done));
            }
        }
    }

    fn update(&mut self, path: &Path, before: Leaves<'_>) {
        let after = leaves(&self.cells, path.stem());
        let ((old, was_unadded), (new, unadded)) =
            (before.resolve(before.base()), after.resolve(after.base()));
        if let Some(path) = was_unadded {
            self.unadded.remove(path);
        }
        if let Some(path) = unadded {
            self.unadded.add(path.clone());
        }
        if old != new {
            let (kind, name, _) = path.redis_parts();
            self.counts[kind as usize] += usize::from(new.is_some());
            self.counts[kind as usize] -= usize::from(old.is_some());
            self.index.change(kind, name, [old, new]);
        }
    }
}

fn leaves<'a>(cells: &'a CellMap<ElementWrite>, stem: &str) -> Leaves<'a> {
    let mut leaves = Leaves::default();
    let found =
        cells.seek(|path| path.text().as_str() < stem).take_while(|(path, _)| path.stem() == stem);
    found.for_each(|(path, cell)| leaves.add(path, cell));
    leaves
}

impl OrderedMap<Element> {
    /// Takes an element from its `old` value to its `new` one.
    pub(super) fn change(&mut self, kind: Kind, name: Bytes, [old, new]: [Option<Bytes>; 2]) {
        if let Some(old) = old.filter(|_| new.is_none() || kind == Kind::SortedSet) {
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
