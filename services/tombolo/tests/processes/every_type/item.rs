//! Models an item of any type: its operations, its visible value and its conflicts.

use std::collections::BTreeMap;

use super::cell::{
    ChangeIndex, ReferenceCell, ReferenceWrite, ResolutionRule, SeenChanges, SettledAs,
};
use super::settlement::PlannedSettlement;

/// The elements that are put into sets, in the order of JSON, each with its path.
pub(super) const ELEMENTS: [(&str, &str); 5] = [
    ("null", "/null"),
    ("7", "/7"),
    ("7.0", "/7.0"),
    ("\"x\"", "/\"x\""),
    ("\"y/~z\"", "/\"y~1~0z\""),
];

/// The indexes of the elements that are numerically equal, and so count as one.
pub(super) const NUMBER: [usize; 2] = [1, 2];

/// The first value of a bounded counter. No region runs out of its share.
pub(super) const STOCK: i64 = 1_000_000_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Type {
    Register,
    Counter,
    BoundedCounter,
    Set,
    Flag,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ReferenceOperation {
    /// A register's or a flag's whole value.
    Put(String),
    /// A set's elements, by their place in [`ELEMENTS`].
    PutSet(Vec<usize>),
    Change {
        added: Vec<usize>,
        removed: Vec<usize>,
    },
    Increment(i64),
    Delete,
    Settle(PlannedSettlement),
}

/// The expected status, with a code for a refusal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ExpectedStatus {
    Done(u16),
    Refused(u16, &'static str),
}

/// A conflict's path, losing write, settlement state and winning write.
#[derive(Debug)]
pub(super) struct ReferenceConflict<'a> {
    pub(super) path: &'a str,
    pub(super) lost: &'a ReferenceWrite,
    pub(super) state: SettledAs,
    pub(super) kept: &'a ReferenceWrite,
}

#[derive(Debug, Clone)]
pub(super) struct ReferenceItem {
    pub(super) data_type: Type,
    /// By path: one for a register or a flag, one for each element of a set.
    pub(super) cells: BTreeMap<&'static str, ReferenceCell>,
    /// The writes that make a counter or a set exist.
    pub(super) exists: ReferenceCell,
    increments: Vec<(ChangeIndex, i64)>,
    /// The deletions of a counter, and what each had seen.
    resets: Vec<(ChangeIndex, SeenChanges)>,
}

/// A write's change number, region and applied changes.
#[derive(Debug, Clone, Copy)]
pub(super) struct Author<'a> {
    pub(super) change: ChangeIndex,
    pub(super) region: &'static str,
    pub(super) seen: &'a SeenChanges,
}

impl Author<'_> {
    pub(super) fn write(&self, cell: &ReferenceCell, value: Option<String>) -> ReferenceWrite {
        ReferenceWrite {
            change: self.change,
            region: self.region,
            generation: cell.winner(self.seen).and_then(|write| match write.value {
                Some(_) => write.generation,
                None => Some(write.change),
            }),
            value,
            replaces: cell.replaced_transitively(self.seen),
            only_replaces: false,
            settles: Vec::new(),
        }
    }

    pub(super) fn replace_only(&self, replaces: SeenChanges) -> ReferenceWrite {
        ReferenceWrite {
            change: self.change,
            region: self.region,
            value: None,
            replaces,
            only_replaces: true,
            settles: Vec::new(),
            generation: None,
        }
    }
}

impl ReferenceItem {
    pub(super) fn new(data_type: Type, rule: ResolutionRule) -> Self {
        let paths: &[_] = match data_type {
            Type::Register | Type::Flag => &[""],
            Type::Counter | Type::BoundedCounter => &[],
            Type::Set => &ELEMENTS.map(|(_, path)| path),
        };
        let cells = paths.iter().map(|path| (*path, ReferenceCell::new(rule))).collect();
        let exists = ReferenceCell::new(ResolutionRule::All);
        Self { data_type, cells, exists, increments: Vec::new(), resets: Vec::new() }
    }

    /// Returns the visible value as JSON, if any, or all siblings, earliest first.
    pub(super) fn visible(&self, seen: &SeenChanges) -> Vec<String> {
        let exists = !self.exists.live(seen).is_empty();
        match self.data_type {
            Type::Counter if exists => vec![self.sum(seen).to_string()],
            Type::BoundedCounter if !self.resets.iter().any(|(it, _)| seen.contains(it)) => {
                vec![(STOCK + self.sum(seen)).to_string()]
            }
            Type::Set if exists => {
                let present = 0..ELEMENTS.len();
                let present = present.filter(|nth| self.has(ELEMENTS[*nth].1, seen)).collect();
                let elements: Vec<_> =
                    deduplicate(present).into_iter().map(|nth| ELEMENTS[nth].0).collect();
                vec![format!("[{}]", elements.join(","))]
            }
            Type::Counter | Type::BoundedCounter | Type::Set => Vec::new(),
            Type::Register | Type::Flag => {
                let cell = &self.cells[""];
                let winners = match cell.rule {
                    ResolutionRule::All => cell.live(seen),
                    _ => cell.winner(seen).into_iter().collect(),
                };
                winners.into_iter().filter_map(|write| write.value.clone()).collect()
            }
        }
    }

    fn has(&self, path: &str, seen: &SeenChanges) -> bool {
        self.cells[path].winner(seen).is_some_and(|write| write.value.is_some())
            && !self.exists.live(seen).is_empty()
    }

    /// Returns the spellings of a number that have a live addition.
    fn spellings(&self, nth: usize, seen: &SeenChanges) -> Vec<usize> {
        let exists = !self.exists.live(seen).is_empty();
        let ways = NUMBER.into_iter().filter(|other| exists && is_same(nth, *other));
        let is_added = |nth: &usize| {
            self.cells[ELEMENTS[*nth].1].live(seen).iter().any(|write| write.value.is_some())
        };
        ways.filter(is_added).collect()
    }

    /// The increments that no deletion has seen.
    fn sum(&self, seen: &SeenChanges) -> i64 {
        let resets = || self.resets.iter().filter(|(change, _)| seen.contains(change));
        let counts = |(change, _): &&(ChangeIndex, i64)| {
            seen.contains(change) && !resets().any(|(_, had_seen)| had_seen.contains(change))
        };
        self.increments.iter().filter(counts).map(|(_, by)| by).sum()
    }

    /// Returns all conflicts, settled or not, earliest first.
    pub(super) fn conflicts<'a>(&'a self, seen: &SeenChanges) -> Vec<ReferenceConflict<'a>> {
        let cells = self.cells.iter().flat_map(|(path, cell)| {
            let kept = cell.winner(seen);
            let lost = cell.records(seen).into_iter();
            lost.filter_map(move |(lost, state)| {
                Some(ReferenceConflict { path, lost, state, kept: kept? })
            })
        });
        let mut conflicts: Vec<_> = cells.collect();
        conflicts.sort_by_key(|conflict| conflict.lost.change);
        conflicts
    }

    /// Applies or refuses an operation.
    pub(super) fn apply(
        &mut self,
        author: Author<'_>,
        operation: &ReferenceOperation,
    ) -> ExpectedStatus {
        let is_visible = !self.visible(author.seen).is_empty();
        let rule = self.cells.get("").map(|cell| cell.rule);
        match operation {
            ReferenceOperation::Put(_) if rule == Some(ResolutionRule::First) && is_visible => {
                return ExpectedStatus::Refused(409, "already_written");
            }
            ReferenceOperation::Delete if rule == Some(ResolutionRule::First) => {
                return ExpectedStatus::Refused(422, "immutable");
            }
            ReferenceOperation::Delete if !is_visible => {
                return ExpectedStatus::Refused(404, "no_such_item");
            }
            ReferenceOperation::Increment(_)
                if self.data_type == Type::BoundedCounter && !is_visible =>
            {
                return ExpectedStatus::Refused(404, "no_such_item");
            }
            ReferenceOperation::Put(value) => self.write(author, "", Some(value.clone())),
            ReferenceOperation::PutSet(listed) => {
                let listed = deduplicate(listed.clone());
                let unlisted = (0..ELEMENTS.len()).filter(|nth| !listed.contains(nth));
                let removed = unlisted.filter(|nth| self.has(ELEMENTS[*nth].1, author.seen));
                let removed = removed.collect();
                self.change(author, listed, removed);
            }
            ReferenceOperation::Change { added, removed } => {
                let spellings = |nth: &usize| self.spellings(*nth, author.seen);
                let added = deduplicate(added.clone()).into_iter().flat_map(|nth| {
                    let spellings = spellings(&nth);
                    if spellings.is_empty() { vec![nth] } else { spellings }
                });
                let added: Vec<_> = added.collect();
                let mut removed: Vec<_> =
                    removed.iter().flat_map(spellings).chain(removed.iter().copied()).collect();
                removed.sort_unstable();
                removed.dedup();
                self.change(author, added, removed);
                return ExpectedStatus::Done(200);
            }
            ReferenceOperation::Increment(by) => {
                self.increments.push((author.change, *by));
                self.exists.writes.push(author.write(&self.exists, None));
                return ExpectedStatus::Done(200);
            }
            ReferenceOperation::Delete => {
                self.delete(author);
                return ExpectedStatus::Done(204);
            }
            ReferenceOperation::Settle(settlement) => return self.settle(author, settlement),
        }
        ExpectedStatus::Done(if is_visible { 200 } else { 201 })
    }

    fn write(&mut self, author: Author<'_>, path: &str, value: Option<String>) {
        let cell = self.cells.get_mut(path).unwrap();
        cell.writes.push(author.write(cell, value));
    }

    fn change(&mut self, author: Author<'_>, added: Vec<usize>, removed: Vec<usize>) {
        for (nth, is_added) in
            added.into_iter().map(|n| (n, true)).chain(removed.into_iter().map(|n| (n, false)))
        {
            let (element, path) = ELEMENTS[nth];
            self.write(author, path, is_added.then(|| element.to_owned()));
        }
        self.exists.writes.push(author.write(&self.exists, None));
    }

    fn delete(&mut self, author: Author<'_>) {
        match self.data_type {
            Type::Register => self.write(author, "", None),
            // Deleting a flag also removes its lost and settled writes.
            Type::Flag => {
                let live = self.cells[""].unreplaced(author.seen);
                let live = live.into_iter().map(|write| write.change).collect();
                self.cells.get_mut("").unwrap().writes.push(author.replace_only(live));
            }
            Type::Counter | Type::BoundedCounter => {
                self.resets.push((author.change, author.seen.clone()));
            }
            Type::Set => {
                let shown = ELEMENTS.iter().filter(|(_, path)| self.has(path, author.seen));
                let shown: Vec<_> = shown.map(|(_, path)| *path).collect();
                for path in shown {
                    self.write(author, path, None);
                }
            }
        }
        let ending = author.replace_only(self.exists.replaced_by_next(author.seen));
        self.exists.writes.push(ending);
    }
}

pub(super) fn is_same(one: usize, other: usize) -> bool {
    one == other || NUMBER.contains(&one) && NUMBER.contains(&other)
}

/// Keeps only the first spelling of each number.
fn deduplicate(mut elements: Vec<usize>) -> Vec<usize> {
    elements.sort_unstable();
    elements.dedup_by(|later, earlier| is_same(*later, *earlier));
    elements
}
