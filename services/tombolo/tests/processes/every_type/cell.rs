//! A cell models one concurrently written value and picks the winning write.
//!
//! The model shares no code with the product. It keeps every write and the writes that it saw. A register or
//! a flag is one cell; a set has one per element and one for its existence.

use std::cmp::{Ordering, Reverse};
use std::collections::BTreeSet;

/// A change's index in time. No two changes are simultaneous.
pub(super) type ChangeIndex = usize;
/// The changes that a region has applied.
pub(super) type SeenChanges = BTreeSet<ChangeIndex>;

/// The values for `max` and `min` tables, in JSON order. 1 and 1.0 are equal, so neither loses to the other.
pub(super) const ASCENDING: [&str; 16] = [
    "null",
    "false",
    "true",
    "-1e40",
    "-123456789012345678901234567891",
    "-123456789012345678901234567890",
    "0.5",
    "1",
    "1.0",
    "123456789012345678901234567890",
    "\"\"",
    "\"a\"",
    "\"b\"",
    "[1]",
    "[1,2]",
    "{\"x\":1}",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ResolutionRule {
    /// The latest unreplaced write.
    Last,
    /// The earliest ever.
    First,
    /// All unreplaced writes.
    All,
    /// The largest of the present generation, ever.
    Largest,
    /// The smallest of the present generation, ever.
    Smallest,
    /// This side if it has an unreplaced write; otherwise the other side.
    Side(bool),
}

/// The latest settlement of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SettledAs {
    Open,
    Restored,
    Dismissed,
    /// Hidden by a restored write.
    Covered,
}

/// One change's effect on a cell.
#[derive(Debug, Clone)]
pub(super) struct ReferenceWrite {
    pub(super) change: ChangeIndex,
    pub(super) region: &'static str,
    /// The written value; `None` for a removal.
    pub(super) value: Option<String>,
    /// The writes that were visible to its author, and that it replaces.
    pub(super) replaces: SeenChanges,
    /// True if it only replaces or settles other writes.
    pub(super) only_replaces: bool,
    /// Its settlements of other writes.
    pub(super) settles: Vec<(ChangeIndex, SettledAs)>,
    /// The deletion that it follows, under `max` and `min`.
    pub(super) generation: Option<ChangeIndex>,
}

/// All writes to one value, and the rule that resolves them.
#[derive(Debug, Clone)]
pub(super) struct ReferenceCell {
    pub(super) rule: ResolutionRule,
    pub(super) writes: Vec<ReferenceWrite>,
}

impl ReferenceWrite {
    /// Returns true if the write enables or adds.
    fn side(&self) -> bool {
        self.value.as_ref().is_some_and(|value| value != "false")
    }

    fn rank(&self) -> Option<usize> {
        let value = self.value.as_ref()?;
        ASCENDING.iter().position(|other| other == value)
    }

    /// A deletion opens a generation of its own.
    fn generation(&self) -> Option<ChangeIndex> {
        if self.value.is_some() { self.generation } else { Some(self.change) }
    }
}

impl ReferenceCell {
    pub(super) fn new(rule: ResolutionRule) -> Self {
        Self { rule, writes: Vec::new() }
    }

    fn all<'a>(&'a self, seen: &SeenChanges) -> impl Iterator<Item = &'a ReferenceWrite> {
        self.writes.iter().filter(|write| seen.contains(&write.change))
    }

    /// Returns the writes in `seen` that no write in `seen` replaces.
    pub(super) fn unreplaced(&self, seen: &SeenChanges) -> Vec<&ReferenceWrite> {
        let replaced =
            |write: &&ReferenceWrite| self.all(seen).any(|w| w.replaces.contains(&write.change));
        let writes = self.all(seen).filter(|write| !write.only_replaces);
        writes.filter(|write| !replaced(write)).collect()
    }

    /// Returns the unreplaced writes that are still in effect.
    pub(super) fn live(&self, seen: &SeenChanges) -> Vec<&ReferenceWrite> {
        let mut live = self.unreplaced(seen);
        live.retain(|write| self.settled(write.change, seen).1 == SettledAs::Open);
        live
    }

    /// Returns the change that last settled a write, and the resulting state.
    pub(super) fn settled(
        &self,
        change: ChangeIndex,
        seen: &SeenChanges,
    ) -> (Option<ChangeIndex>, SettledAs) {
        let decided = self.all(seen).filter_map(|by| {
            let settled = by.settles.iter().find(|(about, _)| *about == change);
            settled.map(|(_, state)| (Some(by.change), *state))
        });
        decided.max_by_key(|(by, _)| *by).unwrap_or((None, SettledAs::Open))
    }

    /// Returns the writes that the restore `by` covers.
    pub(super) fn covered(&self, by: ChangeIndex, seen: &SeenChanges) -> Vec<ChangeIndex> {
        let all = self.unreplaced(seen).into_iter().map(|write| write.change);
        all.filter(|write| self.settled(*write, seen) == (Some(by), SettledAs::Covered)).collect()
    }

    /// Returns the lost write that `by` restored, if it still exists. A later concurrent settlement does not
    /// change that. Among writes of equal value, the first settled counts.
    pub(super) fn restored(&self, by: ChangeIndex, seen: &SeenChanges) -> Option<ChangeIndex> {
        let left = self.unreplaced(seen);
        let settled = |write: &ReferenceWrite| self.settled(write.change, seen);
        if let Some(lost) = left.iter().find(|w| settled(w) == (Some(by), SettledAs::Restored)) {
            return Some(lost.change);
        }
        let by = left.iter().find(|write| write.change == by)?;
        let unaware = left.iter().filter(|write| {
            let (decider, state) = settled(write);
            let is_later = write.change < by.change && decider > Some(by.change);
            is_later && state != SettledAs::Covered && write.value == by.value
        });
        let lost = unaware.min_by_key(|write| settled(write).0)?;
        (!self.covered(by.change, seen).is_empty()).then_some(lost.change)
    }

    /// Returns the winning write, or the latest of several.
    pub(super) fn winner(&self, seen: &SeenChanges) -> Option<&ReferenceWrite> {
        let ever = self.all(seen).filter(|write| !write.only_replaces);
        let by = |order: fn(Ordering) -> Ordering| {
            move |one: &&ReferenceWrite, other: &&ReferenceWrite| {
                let generations = one.generation().cmp(&other.generation());
                // A deletion ranks below every write of its generation.
                let values = match (one.rank(), other.rank()) {
                    (Some(one), Some(other)) => order(one.cmp(&other)),
                    (one, other) => one.is_some().cmp(&other.is_some()),
                };
                let earliest = Reverse(one.change).cmp(&Reverse(other.change));
                generations.then(values).then(earliest)
            }
        };
        match self.rule {
            ResolutionRule::First => ever.min_by_key(|write| write.change),
            ResolutionRule::Largest => ever.max_by(by(|order| order)),
            ResolutionRule::Smallest => ever.max_by(by(Ordering::reverse)),
            ResolutionRule::Last | ResolutionRule::All => {
                self.live(seen).into_iter().max_by_key(|w| w.change)
            }
            ResolutionRule::Side(prevails) => {
                let winner = |write: &&ReferenceWrite| (write.side() == prevails, write.change);
                self.live(seen).into_iter().max_by_key(winner)
            }
        }
    }

    /// Returns the writes that a write after `seen` replaces: the visible ones, but no losers.
    pub(super) fn replaced_by_next(&self, seen: &SeenChanges) -> SeenChanges {
        let Some(winner) = self.winner(seen) else { return SeenChanges::new() };
        let live = self.live(seen).into_iter().filter(|write| self.also_wins(write, winner));
        live.map(|write| write.change).chain([winner.change]).collect()
    }

    /// Returns the replaced writes together with all writes that they cover.
    pub(super) fn replaced_transitively(&self, seen: &SeenChanges) -> SeenChanges {
        let mut replaced = self.replaced_by_next(seen);
        loop {
            let covered = replaced.iter().flat_map(|by| self.covered(*by, seen));
            let new: Vec<_> = covered.filter(|change| !replaced.contains(change)).collect();
            if new.is_empty() {
                return replaced;
            }
            replaced.extend(new);
        }
    }

    /// Returns the live writes that do not win.
    pub(super) fn lost(&self, seen: &SeenChanges) -> Vec<&ReferenceWrite> {
        let Some(winner) = self.winner(seen) else { return Vec::new() };
        self.live(seen).into_iter().filter(|write| !self.also_wins(write, winner)).collect()
    }

    /// Returns the losing writes with their settlement states.
    pub(super) fn records(&self, seen: &SeenChanges) -> Vec<(&ReferenceWrite, SettledAs)> {
        let live = self.live(seen).into_iter();
        let restored: SeenChanges = live.filter_map(|by| self.restored(by.change, seen)).collect();
        let is_restored = |write: &ReferenceWrite| restored.contains(&write.change);
        let lost = self.lost(seen).into_iter().filter(|write| !is_restored(write));
        let lost = lost.map(|write| (write, SettledAs::Open));
        let settled = self.unreplaced(seen).into_iter().map(|write| {
            let (_, state) = self.settled(write.change, seen);
            (write, if is_restored(write) { SettledAs::Restored } else { state })
        });
        let settled = settled
            .filter(|(_, state)| matches!(state, SettledAs::Restored | SettledAs::Dismissed));
        lost.chain(settled.filter(|_| self.winner(seen).is_some())).collect()
    }

    /// Returns true if a live write wins together with the winner.
    fn also_wins(&self, write: &ReferenceWrite, winner: &ReferenceWrite) -> bool {
        match self.rule {
            // Concurrent removals do not conflict.
            ResolutionRule::Last => {
                write.change == winner.change || (write.value.is_none() && winner.value.is_none())
            }
            ResolutionRule::First => write.change == winner.change,
            ResolutionRule::All => true,
            // Equal values do not conflict.
            ResolutionRule::Largest | ResolutionRule::Smallest => {
                let is_one = |value: &Option<String>| matches!(value.as_deref(), Some("1" | "1.0"));
                write.value == winner.value || is_one(&write.value) && is_one(&winner.value)
            }
            ResolutionRule::Side(_) => write.side() == winner.side(),
        }
    }
}
