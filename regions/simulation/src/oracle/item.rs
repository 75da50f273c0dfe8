//! The item model derives the visible values and conflicts of any data type from its operations.
//!
//! It judges simulated regions and real processes. A resolver's kind only picks the rule: the model calls no resolver.

#![warn(clippy::wildcard_enum_match_arm)]

use std::collections::{BTreeMap, BTreeSet};

use tombolo_causality::{CollectFew as _, Dot, VersionVector};
use tombolo_datatypes::{
    DataType, Element, JsonText, Operation, Outcome, SettleAction, Settlement,
};
use tombolo_resolvers::ResolverKind;

use super::cell::{CellValue, ModelWrite, OracleCell, Time, WinnerRule};

/// The dot, time and causal context of a write.
#[derive(Clone, Debug)]
pub struct WriteContext {
    /// The write's change.
    pub dot: Dot,
    /// Its stamp, replica and sequence, which order all writes.
    pub time: Time,
    /// The changes that its author had applied.
    pub seen: VersionVector,
    /// The version in the write's condition, which it replaces.
    pub if_match: Option<VersionVector>,
    /// The author's collection horizon. Versions no longer include tombstones below it.
    pub horizon: VersionVector,
    /// The collection horizon when a rewritten change arrived. Tombstones below it are gone everywhere and
    /// cannot win, even if the author had not seen them.
    pub arrival_horizon: VersionVector,
}

/// All writes to one item, from all regions.
#[derive(Clone, Debug)]
pub struct ModelItem {
    data_type: DataType,
    rule: WinnerRule,
    /// The cell of a register or flag.
    whole: OracleCell,
    /// The cells of a set.
    elements: BTreeMap<Element, OracleCell>,
    /// The writes that make a counter or set exist.
    exists: OracleCell,
    increments: Vec<(Dot, i64)>,
    /// The deletions of a counter, each with the vector that it had seen.
    resets: Vec<(Dot, VersionVector)>,
}

impl ModelItem {
    /// Returns an item without writes.
    pub fn new(data_type: DataType, resolver: ResolverKind) -> Self {
        let rule = match resolver {
            ResolverKind::FirstWriteWins => WinnerRule::First,
            ResolverKind::Siblings | ResolverKind::Custom => WinnerRule::All,
            ResolverKind::Max => WinnerRule::Largest,
            ResolverKind::Min => WinnerRule::Smallest,
            ResolverKind::AddWins | ResolverKind::EnableWins => WinnerRule::Side(true),
            ResolverKind::RemoveWins | ResolverKind::DisableWins => WinnerRule::Side(false),
            ResolverKind::LastWriteWins | ResolverKind::Merge => WinnerRule::Last,
        };
        Self {
            data_type,
            rule,
            whole: OracleCell::new(rule),
            elements: BTreeMap::new(),
            exists: OracleCell::new(WinnerRule::All),
            increments: Vec::new(),
            resets: Vec::new(),
        }
    }

    /// Returns the visible values as JSON, siblings earliest first. Empty if the item is absent.
    pub fn visible(&self, seen: &VersionVector) -> Vec<String> {
        let exists = !self.exists.live(seen).is_empty();
        match self.data_type {
            DataType::Counter if exists => vec![self.sum(seen).to_string()],
            // A deletion also discards concurrent increments. The model never creates such a counter again.
            DataType::BoundedCounter
                if exists && !self.resets.iter().any(|(dot, _)| seen.contains(dot)) =>
            {
                vec![self.sum(seen).to_string()]
            }
            DataType::Set if exists => {
                let present = self.elements.iter().filter(|(_, cell)| is_on(cell, seen));
                let present = Element::distinct(present.map(|(element, _)| element.clone()));
                let texts: Vec<_> = present.iter().map(|e| e.text().as_str()).collect();
                vec![format!("[{}]", texts.join(","))]
            }
            DataType::Flag => {
                let winner = self.whole.winner(seen);
                winner
                    .map(|write| (write.wrote != CellValue::Nothing).to_string())
                    .into_iter()
                    .collect()
            }
            DataType::Register => {
                let mut winner = match self.rule {
                    WinnerRule::All => self.whole.live(seen),
                    WinnerRule::Last
                    | WinnerRule::First
                    | WinnerRule::Largest
                    | WinnerRule::Smallest
                    | WinnerRule::Side(_) => self.whole.winner(seen).into_iter().collect(),
                };
                winner.sort_by_key(|write| write.time);
                winner.into_iter().filter_map(|write| text(&write.wrote)).collect()
            }
            DataType::Counter
            | DataType::Set
            | DataType::Document
            | DataType::Revisions
            | DataType::Redis
            | DataType::Text
            | DataType::BoundedCounter => Vec::new(),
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

    /// Returns the cells that can have conflicts: those of a set's elements, and that of the whole item.
    pub fn cells(&self) -> impl Iterator<Item = (Option<&Element>, &OracleCell)> {
        let elements = self.elements.iter().map(|(element, cell)| (Some(element), cell));
        elements.chain([(None, &self.whole)])
    }

    /// Returns the element, dot and outcome of every conflict.
    pub(crate) fn records(
        &self,
        seen: &VersionVector,
    ) -> BTreeSet<(Option<Element>, Dot, Outcome)> {
        let records = self.cells().flat_map(|(element, cell)| {
            let records = cell.records(seen).into_iter();
            records.map(move |(write, outcome)| (element.cloned(), write.dot, outcome))
        });
        records.collect_few()
    }

    /// Applies an accepted operation.
    pub fn apply(&mut self, author: &WriteContext, operation: &Operation) {
        for cell in self.elements.values_mut().chain([&mut self.whole]) {
            let buried = cell.permanently_covered(&author.seen);
            if !buried.is_empty() {
                cell.writes.push(replacement(author, buried));
            }
        }
        match operation {
            Operation::Put(value) => match self.data_type {
                DataType::Set => self.put_elements(author, value),
                DataType::Flag => self.switch(author, value.as_str() == "true"),
                DataType::Register
                | DataType::Counter
                | DataType::Document
                | DataType::Revisions
                | DataType::Redis
                | DataType::Text
                | DataType::BoundedCounter => {
                    write(&mut self.whole, author, Some(value.clone()));
                }
            },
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
            Operation::Patch(_)
            | Operation::Load(_)
            | Operation::Revise(_)
            | Operation::Redis(_)
            | Operation::Text(_)
            | Operation::Check
            | Operation::Transfer(_) => {
                unreachable!("the oracle models no documents and no checks")
            }
        }
    }

    fn switch(&mut self, author: &WriteContext, on: bool) {
        if on {
            write(&mut self.whole, author, None);
        } else {
            remove(&mut self.whole, author);
        }
    }

    /// Replaces a set, removing the visible elements that are not listed. A respelled number loses its old
    /// spelling.
    fn put_elements(&mut self, author: &WriteContext, value: &JsonText) {
        let listed = value.elements().unwrap_or_default();
        let listed = Element::distinct(listed.iter().filter_map(Element::new));
        let shown = self.elements.iter().filter(|(_, cell)| is_on(cell, &author.seen));
        let removed = shown.map(|(element, _)| element.clone());
        let removed = removed.filter(|element| !listed.contains(element)).collect();
        self.touch(author, listed.into_iter().collect(), removed);
    }

    /// Adds a number in its stored spellings, or as given if it has none. Removes it in both.
    fn change_elements(&mut self, author: &WriteContext, added: &[Element], removed: &[Element]) {
        let added = self.in_stored_spellings(added.iter().cloned(), author);
        let spellings = |element: &Element| self.spellings(element, &author.seen);
        let removed = removed.iter().flat_map(spellings).chain(removed.iter().cloned()).collect();
        self.touch(author, added, removed);
    }

    fn in_stored_spellings(
        &self,
        elements: impl Iterator<Item = Element>,
        author: &WriteContext,
    ) -> Vec<Element> {
        let in_own = Element::distinct(elements).into_iter().flat_map(|element| {
            let spellings = self.spellings(&element, &author.seen);
            if spellings.is_empty() { vec![element] } else { spellings }
        });
        in_own.collect()
    }

    /// Returns the spellings in which a number has a live add.
    fn spellings(&self, element: &Element, seen: &VersionVector) -> Vec<Element> {
        let is_added =
            |cell: &OracleCell| cell.live(seen).iter().any(|w| w.wrote != CellValue::Nothing);
        let exists = !self.exists.live(seen).is_empty();
        let all = self.elements.iter().filter(|(other, _)| exists && other.is_same(element));
        all.filter(|(_, cell)| is_added(cell)).map(|(other, _)| other.clone()).collect()
    }

    fn touch(&mut self, author: &WriteContext, added: Vec<Element>, removed: Vec<Element>) {
        let rule = self.rule;
        let removed: BTreeSet<_> = removed.into_iter().filter(|e| !added.contains(e)).collect();
        for element in added {
            let cell = self.elements.entry(element).or_insert_with(|| OracleCell::new(rule));
            write(cell, author, None);
        }
        for element in removed {
            let cell = self.elements.entry(element).or_insert_with(|| OracleCell::new(rule));
            remove(cell, author);
        }
        write(&mut self.exists, author, None);
    }

    fn delete(&mut self, author: &WriteContext) {
        match self.data_type {
            DataType::Register
            | DataType::Document
            | DataType::Revisions
            | DataType::Redis
            | DataType::Text => {
                remove(&mut self.whole, author);
            }
            // Deleting a flag also removes its open and settled conflicts.
            DataType::Flag => {
                let left = self.whole.unreplaced(&author.seen);
                let left = left.iter().map(|write| write.dot).collect();
                self.whole.writes.push(replacement(author, left));
            }
            DataType::Counter | DataType::BoundedCounter => {
                self.resets.push((author.dot, author.seen.clone()));
            }
            DataType::Set => {
                for cell in self.elements.values_mut().filter(|cell| is_on(cell, &author.seen)) {
                    remove(cell, author);
                }
            }
        }
        let replaced = self.exists.replaced_by_next(&author.seen);
        self.exists.writes.push(replacement(author, replaced));
    }

    fn settle(&mut self, author: &WriteContext, Settlement { element, dot, action }: &Settlement) {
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
        let removes_nothing = lost == CellValue::Nothing
            && self.data_type == DataType::Register
            && cell.winner(&author.seen).is_none_or(|write| write.wrote == CellValue::Nothing);
        let settling = match action {
            SettleAction::Restore if removes_nothing => settling(author, *dot, Outcome::Restored),
            SettleAction::Restore => restoring(cell, author, *dot, lost),
            SettleAction::Dismiss => settling(author, *dot, Outcome::Dismissed),
            SettleAction::Undo => undoing(cell, author, *dot),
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

fn text(wrote: &CellValue) -> Option<String> {
    match wrote {
        CellValue::Value(Some(value)) => Some(value.as_str().to_owned()),
        CellValue::Value(_) | CellValue::Nothing => None,
    }
}

fn is_on(cell: &OracleCell, seen: &VersionVector) -> bool {
    cell.winner(seen).is_some_and(|write| write.wrote != CellValue::Nothing)
}

fn write(cell: &mut OracleCell, author: &WriteContext, value: Option<JsonText>) {
    cell.writes.push(written(cell, author, CellValue::Value(value)));
}

fn remove(cell: &mut OracleCell, author: &WriteContext) {
    cell.writes.push(written(cell, author, CellValue::Nothing));
}

fn written(cell: &OracleCell, author: &WriteContext, wrote: CellValue) -> ModelWrite {
    let mut replaces = cell.replaced_by_next(&author.seen);
    if let Some(if_match) = &author.if_match {
        let is_collected = |write: &ModelWrite| {
            write.wrote == CellValue::Nothing && author.horizon.contains(&write.dot)
        };
        let mut live = cell.live(&author.seen);
        live.retain(|write| if_match.contains(&write.dot) || is_collected(write));
        replaces = live.into_iter().map(|write| write.dot).collect();
    }
    let arrival_horizon = |write: &&ModelWrite| {
        write.wrote == CellValue::Nothing && author.arrival_horizon.contains(&write.dot)
    };
    replaces.extend(cell.writes.iter().filter(arrival_horizon).map(|write| write.dot));
    let replaces = cell.with_covered(replaces, &author.seen);
    let generation = cell.winner(&author.seen).and_then(ModelWrite::generation);
    ModelWrite { wrote, generation, only_replaces: false, ..replacement(author, replaces) }
}

/// Builds a write that only replaces others.
fn replacement(author: &WriteContext, replaces: BTreeSet<Dot>) -> ModelWrite {
    ModelWrite {
        dot: author.dot,
        time: author.time,
        wrote: CellValue::Nothing,
        replaces,
        only_replaces: true,
        settles: BTreeMap::new(),
        generation: None,
    }
}

/// Builds a write that only settles `lost`.
fn settling(author: &WriteContext, lost: Dot, outcome: Outcome) -> ModelWrite {
    ModelWrite { settles: [(lost, outcome)].into(), ..replacement(author, BTreeSet::new()) }
}

/// Builds a write that restores `lost`. It covers the writes in effect until it is undone.
fn restoring(cell: &OracleCell, author: &WriteContext, lost: Dot, wrote: CellValue) -> ModelWrite {
    let replaced = cell.replaced_by_next(&author.seen);
    let live = cell.live(&author.seen).iter().map(|write| write.dot).collect();
    let covered = (&replaced & &live).into_iter().map(|dot| (dot, Outcome::Covered));
    let settles = covered.chain([(lost, Outcome::Restored)]).collect_few();
    ModelWrite { settles, replaces: &replaced - &live, ..written(cell, author, wrote) }
}

/// Builds a write that reopens `lost`. It removes any restore still in effect and uncovers the writes below.
fn undoing(cell: &OracleCell, author: &WriteContext, lost: Dot) -> ModelWrite {
    let mut undoing = settling(author, lost, Outcome::Open);
    let live = cell.live(&author.seen).into_iter().map(|write| write.dot);
    for by in live.filter(|by| cell.restored(*by, &author.seen) == Some(lost)) {
        undoing.replaces.insert(by);
        let covered = cell.covered(&author.seen).into_iter().filter(|(_, other)| *other == by);
        undoing.settles.extend(covered.map(|(dot, _)| (dot, Outcome::Open)));
    }
    undoing
}
