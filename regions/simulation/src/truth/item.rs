//! The item model derives the visible values and conflicts of any data type from its operations.

use std::collections::{BTreeMap, BTreeSet};

use tombolo_causality::{Dot, VersionVector};
use tombolo_datatypes::{DataType, Element, JsonText, Operation, Outcome, Settlement, Verdict};
use tombolo_resolvers::ResolverKind;

use super::cell::{Cell, Rule, Time, Write, Wrote};

/// The dot, time and causal context of a write.
#[derive(Clone, Debug)]
pub(crate) struct Author {
    pub(crate) dot: Dot,
    pub(crate) time: Time,
    pub(crate) seen: VersionVector,
    /// The version in the write's condition, which it replaces.
    pub(crate) named: Option<VersionVector>,
    /// The author's collection horizon. Versions no longer include tombstones below it.
    pub(crate) forgotten: VersionVector,
    /// The collection horizon when a rewritten change arrived. Tombstones below it are gone everywhere and
    /// cannot win, even if the author had not seen them.
    pub(crate) outlived: VersionVector,
}

/// The model of one item.
#[derive(Clone, Debug)]
pub(crate) struct Item {
    data_type: DataType,
    rule: Rule,
    /// The cell of a register or flag.
    whole: Cell,
    /// The cells of a set.
    elements: BTreeMap<Element, Cell>,
    /// The writes that make a counter or set exist.
    exists: Cell,
    increments: Vec<(Dot, i64)>,
    /// The deletions of a counter, each with the vector that it had seen.
    resets: Vec<(Dot, VersionVector)>,
}

impl Item {
    pub(crate) fn new(data_type: DataType, resolver: ResolverKind) -> Self {
        let rule = match resolver {
            ResolverKind::FirstWriteWins => Rule::First,
            ResolverKind::Siblings => Rule::All,
            ResolverKind::Max => Rule::Largest,
            ResolverKind::Min => Rule::Smallest,
            ResolverKind::AddWins | ResolverKind::EnableWins => Rule::Side(true),
            ResolverKind::RemoveWins | ResolverKind::DisableWins => Rule::Side(false),
            _ => Rule::Last,
        };
        Self {
            data_type,
            rule,
            whole: Cell::new(rule),
            elements: BTreeMap::new(),
            exists: Cell::new(Rule::All),
            increments: Vec::new(),
            resets: Vec::new(),
        }
    }

    /// Returns the visible values as JSON, siblings earliest first. Empty if the item is absent.
    pub(crate) fn shown(&self, seen: &VersionVector) -> Vec<String> {
        let exists = !self.exists.live(seen).is_empty();
        match self.data_type {
            DataType::Counter if exists => vec![self.sum(seen).to_string()],
            DataType::Set if exists => {
                let present = self.elements.iter().filter(|(_, cell)| is_on(cell, seen));
                let present = Element::each_once(present.map(|(element, _)| element.clone()));
                let texts: Vec<_> = present.iter().map(|e| e.text().as_str()).collect();
                vec![format!("[{}]", texts.join(","))]
            }
            DataType::Flag => {
                let stands = self.whole.stands(seen);
                stands
                    .map(|write| (write.wrote != Wrote::Nothing).to_string())
                    .into_iter()
                    .collect()
            }
            DataType::Register => {
                let mut stands = match self.rule {
                    Rule::All => self.whole.live(seen),
                    _ => self.whole.stands(seen).into_iter().collect(),
                };
                stands.sort_by_key(|write| write.time);
                stands.into_iter().filter_map(|write| text(&write.wrote)).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Sums the increments that no deletion has seen.
    fn sum(&self, seen: &VersionVector) -> i128 {
        let resets = || self.resets.iter().filter(|(dot, _)| seen.contains(dot));
        let counts = |(dot, _): &&(Dot, i64)| {
            seen.contains(dot) && !resets().any(|(_, had_seen)| had_seen.contains(dot))
        };
        self.increments.iter().filter(counts).map(|(_, by)| i128::from(*by)).sum()
    }

    /// Returns the element, dot and outcome of every conflict.
    pub(crate) fn records(
        &self,
        seen: &VersionVector,
    ) -> BTreeSet<(Option<Element>, Dot, Outcome)> {
        let elements = self.elements.iter().map(|(element, cell)| (Some(element), cell));
        let cells = elements.chain([(None, &self.whole)]);
        let records = cells.flat_map(|(element, cell)| {
            let records = cell.records(seen).into_iter();
            records.map(move |(write, outcome)| (element.cloned(), write.dot, outcome))
        });
        records.collect()
    }

    /// Applies an accepted operation.
    pub(crate) fn apply(&mut self, author: &Author, operation: &Operation) {
        for cell in self.elements.values_mut().chain([&mut self.whole]) {
            let buried = cell.buried(&author.seen);
            if !buried.is_empty() {
                cell.writes.push(ending(author, buried));
            }
        }
        match operation {
            Operation::Put(value) if self.data_type == DataType::Set => {
                self.put_elements(author, value);
            }
            Operation::Put(value) if self.data_type == DataType::Flag => {
                self.switch(author, value.as_str() == "true");
            }
            Operation::Put(value) => write(&mut self.whole, author, Some(value.clone())),
            Operation::Switch(on) => self.switch(author, *on),
            Operation::Increment(by) => {
                self.increments.push((author.dot, *by));
                write(&mut self.exists, author, None);
            }
            Operation::Elements { added, removed } => {
                self.change_elements(author, added, removed);
            }
            Operation::Delete => self.delete(author),
            Operation::Settle(settlement) => self.settle(author, settlement),
        }
    }

    fn switch(&mut self, author: &Author, on: bool) {
        if on {
            write(&mut self.whole, author, None);
        } else {
            remove(&mut self.whole, author);
        }
    }

    /// Replaces a set, removing the visible elements that are not listed. A respelled number loses its old
    /// spelling.
    fn put_elements(&mut self, author: &Author, value: &JsonText) {
        let listed = value.elements().unwrap_or_default();
        let listed = Element::each_once(listed.iter().filter_map(Element::new));
        let shown = self.elements.iter().filter(|(_, cell)| is_on(cell, &author.seen));
        let removed = shown.map(|(element, _)| element.clone());
        let removed = removed.filter(|element| !listed.contains(element)).collect();
        self.touch(author, listed.into_iter().collect(), removed);
    }

    /// Adds a number in its stored spellings, or as given if it has none. Removes it in both.
    fn change_elements(&mut self, author: &Author, added: &[Element], removed: &[Element]) {
        let added = self.in_own_digits(added.iter().cloned(), author);
        let digits = |element: &Element| self.digits(element, &author.seen);
        let removed = removed.iter().flat_map(digits).chain(removed.iter().cloned()).collect();
        self.touch(author, added, removed);
    }

    fn in_own_digits(
        &self,
        elements: impl Iterator<Item = Element>,
        author: &Author,
    ) -> Vec<Element> {
        let in_own = Element::each_once(elements).into_iter().flat_map(|element| {
            let digits = self.digits(&element, &author.seen);
            if digits.is_empty() { vec![element] } else { digits }
        });
        in_own.collect()
    }

    /// Returns the spellings in which a number has a live add.
    fn digits(&self, element: &Element, seen: &VersionVector) -> Vec<Element> {
        let is_added = |cell: &Cell| cell.live(seen).iter().any(|w| w.wrote != Wrote::Nothing);
        let exists = !self.exists.live(seen).is_empty();
        let all = self.elements.iter().filter(|(other, _)| exists && other.is_same(element));
        all.filter(|(_, cell)| is_added(cell)).map(|(other, _)| other.clone()).collect()
    }

    fn touch(&mut self, author: &Author, added: Vec<Element>, removed: Vec<Element>) {
        let rule = self.rule;
        let removed: BTreeSet<_> = removed.into_iter().filter(|e| !added.contains(e)).collect();
        for element in added {
            let cell = self.elements.entry(element).or_insert_with(|| Cell::new(rule));
            write(cell, author, None);
        }
        for element in removed {
            let cell = self.elements.entry(element).or_insert_with(|| Cell::new(rule));
            remove(cell, author);
        }
        write(&mut self.exists, author, None);
    }

    fn delete(&mut self, author: &Author) {
        match self.data_type {
            DataType::Register => remove(&mut self.whole, author),
            // Deleting a flag also removes its open and settled conflicts.
            DataType::Flag => {
                let left = self.whole.unreplaced(&author.seen);
                let left = left.iter().map(|write| write.dot).collect();
                self.whole.writes.push(ending(author, left));
            }
            DataType::Counter => self.resets.push((author.dot, author.seen.clone())),
            DataType::Set => {
                for cell in self.elements.values_mut().filter(|cell| is_on(cell, &author.seen)) {
                    remove(cell, author);
                }
            }
        }
        let replaced = self.exists.replaced_by_next(&author.seen);
        self.exists.writes.push(ending(author, replaced));
    }

    fn settle(&mut self, author: &Author, Settlement { element, dot, verdict }: &Settlement) {
        let cell = match element {
            None => Some(&mut self.whole),
            Some(element) => self.elements.get_mut(element),
        };
        let Some(cell) = cell else { return };
        let Some(lost) = cell.unreplaced(&author.seen).into_iter().find(|write| write.dot == *dot)
        else {
            return;
        };
        let lost = lost.wrote.clone();
        let removes_nothing = lost == Wrote::Nothing
            && self.data_type == DataType::Register
            && cell.stands(&author.seen).is_none_or(|write| write.wrote == Wrote::Nothing);
        let settling = match verdict {
            Verdict::Restore if removes_nothing => settling(author, *dot, Outcome::Restored),
            Verdict::Restore => restoring(cell, author, *dot, lost),
            Verdict::Dismiss => settling(author, *dot, Outcome::Dismissed),
            Verdict::Undo => undoing(cell, author, *dot),
        };
        let writes = !settling.only_replaces;
        cell.writes.push(settling);
        if self.data_type == DataType::Set && writes {
            write(&mut self.exists, author, None);
        }
    }

    /// Erases a change that was lost everywhere.
    pub(crate) fn forget(&mut self, dot: Dot) {
        let cells = self.elements.values_mut().chain([&mut self.whole, &mut self.exists]);
        cells.for_each(|cell| cell.writes.retain(|write| write.dot != dot));
        self.increments.retain(|(other, _)| *other != dot);
        self.resets.retain(|(other, _)| *other != dot);
    }
}

fn text(wrote: &Wrote) -> Option<String> {
    match wrote {
        Wrote::Value(Some(value)) => Some(value.as_str().to_owned()),
        _ => None,
    }
}

fn is_on(cell: &Cell, seen: &VersionVector) -> bool {
    cell.stands(seen).is_some_and(|write| write.wrote != Wrote::Nothing)
}

fn write(cell: &mut Cell, author: &Author, value: Option<JsonText>) {
    cell.writes.push(written(cell, author, Wrote::Value(value)));
}

fn remove(cell: &mut Cell, author: &Author) {
    cell.writes.push(written(cell, author, Wrote::Nothing));
}

fn written(cell: &Cell, author: &Author, wrote: Wrote) -> Write {
    let mut replaces = cell.replaced_by_next(&author.seen);
    if let Some(named) = &author.named {
        let is_forgotten =
            |write: &Write| write.wrote == Wrote::Nothing && author.forgotten.contains(&write.dot);
        let mut live = cell.live(&author.seen);
        live.retain(|write| named.contains(&write.dot) || is_forgotten(write));
        replaces = live.into_iter().map(|write| write.dot).collect();
    }
    let outlived =
        |write: &&Write| write.wrote == Wrote::Nothing && author.outlived.contains(&write.dot);
    replaces.extend(cell.writes.iter().filter(outlived).map(|write| write.dot));
    let replaces = cell.with_covered(replaces, &author.seen);
    let generation = cell.stands(&author.seen).and_then(Write::generation);
    Write { wrote, generation, only_replaces: false, ..ending(author, replaces) }
}

/// Builds a write that only replaces others.
fn ending(author: &Author, replaces: BTreeSet<Dot>) -> Write {
    Write {
        dot: author.dot,
        time: author.time,
        wrote: Wrote::Nothing,
        replaces,
        only_replaces: true,
        settles: BTreeMap::new(),
        generation: None,
    }
}

/// Builds a write that only settles `lost`.
fn settling(author: &Author, lost: Dot, outcome: Outcome) -> Write {
    Write { settles: [(lost, outcome)].into(), ..ending(author, BTreeSet::new()) }
}

/// Builds a write that restores `lost`. It covers the writes in effect until it is undone.
fn restoring(cell: &Cell, author: &Author, lost: Dot, wrote: Wrote) -> Write {
    let replaced = cell.replaced_by_next(&author.seen);
    let live = cell.live(&author.seen).iter().map(|write| write.dot).collect();
    let covered = (&replaced & &live).into_iter().map(|dot| (dot, Outcome::Covered));
    let settles = covered.chain([(lost, Outcome::Restored)]).collect();
    Write { settles, replaces: &replaced - &live, ..written(cell, author, wrote) }
}

/// Builds a write that reopens `lost`. It removes any restore still in effect and uncovers the writes below.
fn undoing(cell: &Cell, author: &Author, lost: Dot) -> Write {
    let mut undoing = settling(author, lost, Outcome::Open);
    let live = cell.live(&author.seen).into_iter().map(|write| write.dot);
    for by in live.filter(|by| cell.restored(*by, &author.seen) == Some(lost)) {
        undoing.replaces.insert(by);
        let covered = cell.covered(&author.seen).into_iter().filter(|(_, other)| *other == by);
        undoing.settles.extend(covered.map(|(dot, _)| (dot, Outcome::Open)));
    }
    undoing
}
