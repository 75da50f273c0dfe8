//! A cell models one value that several regions write.
//!
//! It shares no logic with the code under test: it keeps all writes and their causal order, and applies each
//! rule in a line or two. A register or a flag is one cell. A set has one per element and one for its
//! existence.

use core::cmp::{Ordering, Reverse};
use std::collections::{BTreeMap, BTreeSet};

use tombolo_causality::{CollectFew as _, Dot, HybridTimestamp, ReplicaId, VersionVector};
use tombolo_datatypes::{JsonText, Outcome};

/// The total order of writes: by stamp, then by replica.
pub(crate) type Time = (HybridTimestamp, ReplicaId, u64);

/// The rule that picks the winning write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WinnerRule {
    /// The latest unreplaced write.
    Last,
    /// The earliest ever, of the latest epoch.
    First,
    /// All unreplaced writes.
    All,
    /// The largest of the present generation, ever.
    Largest,
    /// The smallest of the present generation, ever.
    Smallest,
    /// This side if it has an unreplaced write, otherwise the other.
    Side(bool),
}

/// The content of a write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CellValue {
    /// A value, or "on" for a flag or an element.
    Value(Option<JsonText>),
    /// A deletion, or "off" for a flag or an element.
    Nothing,
}

/// The effect of one change on a cell.
#[derive(Clone, Debug)]
pub struct ModelWrite {
    /// The change.
    pub dot: Dot,
    pub(crate) time: Time,
    pub(crate) wrote: CellValue,
    /// The writes that were visible to its author, which it replaces.
    pub(crate) replaces: BTreeSet<Dot>,
    /// True if it writes no value and only replaces or settles.
    pub(crate) only_replaces: bool,
    /// Its decisions about other writes.
    pub(crate) settles: BTreeMap<Dot, Outcome>,
    /// The deletion that it was written on top of, under `max` and `min`.
    pub(crate) generation: Option<Time>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LastDecision {
    /// The change that decided it.
    pub(crate) by: Dot,
    pub(crate) outcome: Outcome,
}

/// All writes to one value, and the rule that resolves them.
#[derive(Clone, Debug)]
pub struct OracleCell {
    pub(crate) rule: WinnerRule,
    pub(crate) writes: Vec<ModelWrite>,
}

impl ModelWrite {
    /// Returns true unless it deletes, disables or removes.
    pub fn is_on(&self) -> bool {
        self.wrote != CellValue::Nothing
    }

    /// Returns the value that it gives a register.
    pub fn value(&self) -> Option<&JsonText> {
        match &self.wrote {
            CellValue::Value(value) => value.as_ref(),
            CellValue::Nothing => None,
        }
    }

    /// A deletion opens a generation of its own.
    pub(crate) fn generation(&self) -> Option<Time> {
        if self.is_on() { self.generation } else { Some(self.time) }
    }
}

impl OracleCell {
    pub(crate) fn new(rule: WinnerRule) -> Self {
        Self { rule, writes: Vec::new() }
    }

    fn all<'a>(&'a self, seen: &VersionVector) -> impl Iterator<Item = &'a ModelWrite> {
        self.writes.iter().filter(|write| seen.contains(&write.dot))
    }

    /// Returns the unreplaced writes in `seen`.
    pub(crate) fn unreplaced(&self, seen: &VersionVector) -> Vec<&ModelWrite> {
        let replaced: BTreeSet<_> = self.all(seen).flat_map(|write| &write.replaces).collect();
        let writes = self.all(seen).filter(|write| !write.only_replaces);
        writes.filter(|write| !replaced.contains(&write.dot)).collect()
    }

    /// Returns the unreplaced writes that are still in effect.
    pub fn live(&self, seen: &VersionVector) -> Vec<&ModelWrite> {
        let settled = self.settled(seen);
        let mut live = self.unreplaced(seen);
        live.retain(|write| outcome(&settled, write) == Outcome::Open);
        live
    }

    /// Returns the latest decision about each settled write.
    pub(crate) fn settled(&self, seen: &VersionVector) -> BTreeMap<Dot, LastDecision> {
        let deciding = self.writes.iter().filter(|by| !by.settles.is_empty());
        let mut deciding: Vec<_> = deciding.filter(|by| seen.contains(&by.dot)).collect();
        deciding.sort_by_key(|by| by.time);
        let decided = deciding.into_iter().flat_map(|by| {
            let settles = by.settles.iter();
            settles.map(|(about, outcome)| (*about, LastDecision { by: by.dot, outcome: *outcome }))
        });
        decided.collect_few()
    }

    /// Returns the writes covered by a restore, each with the restoring change.
    pub(crate) fn covered(&self, seen: &VersionVector) -> BTreeMap<Dot, Dot> {
        let mut settled = self.settled(seen);
        settled.retain(|_, settled| settled.outcome == Outcome::Covered);
        if !settled.is_empty() {
            let unreplaced = self.unreplaced(seen);
            settled.retain(|dot, _| unreplaced.iter().any(|write| write.dot == *dot));
        }
        settled.into_iter().map(|(dot, settled)| (dot, settled.by)).collect_few()
    }

    /// Returns the covered writes that no remaining undo can uncover.
    pub(crate) fn permanently_covered(&self, seen: &VersionVector) -> BTreeSet<Dot> {
        let mut covered = self.covered(seen);
        if !covered.is_empty() {
            let left: BTreeSet<_> = self.unreplaced(seen).iter().map(|write| write.dot).collect();
            covered.retain(|_, by| !left.contains(by));
        }
        covered.into_keys().collect()
    }

    /// Returns the losing write that the change `by` restored, if it still exists.
    ///
    /// A later concurrent decision does not affect this. Among writes of equal value, the one settled first
    /// counts.
    pub fn restored(&self, by: Dot, seen: &VersionVector) -> Option<Dot> {
        let settled = self.settled(seen);
        let restored = LastDecision { by, outcome: Outcome::Restored };
        let left = self.unreplaced(seen);
        if let Some(lost) = left.iter().find(|write| settled.get(&write.dot) == Some(&restored)) {
            return Some(lost.dot);
        }
        let by = left.iter().find(|write| write.dot == by)?;
        let covers =
            |dot| settled.get(dot) == Some(&LastDecision { by: by.dot, outcome: Outcome::Covered });
        if !left.iter().any(|write| covers(&write.dot)) {
            return None;
        }
        let decided = |write: &ModelWrite| {
            let settled = settled.get(&write.dot).filter(|s| s.outcome != Outcome::Covered)?;
            self.all(seen).find(|decider| decider.dot == settled.by).map(|decider| decider.time)
        };
        let unaware = left.iter().filter(|write| {
            write.time < by.time && write.wrote == by.wrote && decided(write) > Some(by.time)
        });
        unaware.min_by_key(|write| decided(write)).map(|lost| lost.dot)
    }

    /// Returns the winning write, or the latest of several.
    pub fn winner(&self, seen: &VersionVector) -> Option<&ModelWrite> {
        let ever = self.all(seen).filter(|write| !write.only_replaces);
        match self.rule {
            WinnerRule::First => {
                ever.min_by_key(|write| (Reverse(write.time.0.epoch()), write.time))
            }
            WinnerRule::Largest => ever.max_by(|a, b| ranked(a, b, |order| order)),
            WinnerRule::Smallest => ever.max_by(|a, b| ranked(a, b, Ordering::reverse)),
            WinnerRule::Last | WinnerRule::All => {
                self.live(seen).into_iter().max_by_key(|w| w.time)
            }
            WinnerRule::Side(prevails) => {
                let winner = |write: &&ModelWrite| (write.is_on() == prevails, write.time);
                self.live(seen).into_iter().max_by_key(winner)
            }
        }
    }

    /// Returns the writes that a write on top of `seen` replaces: the visible ones, but no losers.
    pub(crate) fn replaced_by_next(&self, seen: &VersionVector) -> BTreeSet<Dot> {
        let Some(winner) = self.winner(seen) else { return BTreeSet::new() };
        let live = self.live(seen).into_iter().filter(|write| self.also_wins(write, winner));
        live.map(|write| write.dot).chain([winner.dot]).collect()
    }

    /// Extends `replaced` with the writes that it covers, transitively.
    pub(crate) fn with_covered(
        &self,
        mut replaced: BTreeSet<Dot>,
        seen: &VersionVector,
    ) -> BTreeSet<Dot> {
        let mut covered = self.covered(seen);
        loop {
            let goes = |_: &Dot, by: &mut Dot| replaced.contains(by);
            let going: Vec<_> = covered.extract_if(.., goes).map(|(dot, _)| dot).collect();
            if going.is_empty() {
                return replaced;
            }
            replaced.extend(going);
        }
    }

    /// Returns the conflicts with their outcomes: unreplaced writes that lose now, or lost when they were
    /// settled.
    pub fn records(&self, seen: &VersionVector) -> Vec<(&ModelWrite, Outcome)> {
        let Some(winner) = self.winner(seen) else { return Vec::new() };
        let settled = self.settled(seen);
        let all = self.unreplaced(seen).into_iter();
        let live = if settled.is_empty() { Vec::new() } else { self.live(seen) };
        let restored: BTreeSet<_> =
            live.into_iter().filter_map(|by| self.restored(by.dot, seen)).collect();
        let all = all.map(|write| {
            let is_restored = restored.contains(&write.dot);
            (write, if is_restored { Outcome::Restored } else { outcome(&settled, write) })
        });
        all.filter(|(write, outcome)| match outcome {
            Outcome::Open => !self.also_wins(write, winner),
            Outcome::Restored | Outcome::Dismissed => true,
            Outcome::Covered => false,
        })
        .collect()
    }

    /// Returns true if a live write wins together with the winner.
    fn also_wins(&self, write: &ModelWrite, winner: &ModelWrite) -> bool {
        match self.rule {
            // Two deletions do not conflict.
            WinnerRule::Last => write.dot == winner.dot || !(write.is_on() || winner.is_on()),
            WinnerRule::First => write.dot == winner.dot,
            WinnerRule::All => true,
            // Equal values do not conflict, even if a number is spelled differently.
            WinnerRule::Largest | WinnerRule::Smallest => match (write.value(), winner.value()) {
                (Some(one), Some(other)) => one.is_equivalent(other),
                (one, other) => one.is_none() && other.is_none(),
            },
            WinnerRule::Side(_) => write.is_on() == winner.is_on(),
        }
    }
}

/// Returns the latest decision about `write`, or `Open` if there is none.
fn outcome(settled: &BTreeMap<Dot, LastDecision>, write: &ModelWrite) -> Outcome {
    settled.get(&write.dot).map_or(Outcome::Open, |settled| settled.outcome)
}

/// Compares writes under `max`, or under `min` if `order` reverses.
fn ranked(one: &ModelWrite, other: &ModelWrite, order: fn(Ordering) -> Ordering) -> Ordering {
    let generations = one.generation().cmp(&other.generation());
    // A deletion ranks below every write on top of it.
    let values = match (one.value(), other.value()) {
        (Some(one), Some(other)) => order(one.cmp_value(other)),
        (one, other) => one.is_some().cmp(&other.is_some()),
    };
    generations.then(values).then(Reverse(one.time).cmp(&Reverse(other.time)))
}
