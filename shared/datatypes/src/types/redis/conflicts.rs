//! A Redis key has three kinds of conflict: a value that another has beaten, increments or registers that do not fit
//! their value, and the data of a kind that another hides. The latest write of that kind stands for all its data.

use super::{
    Action, BlockKind, ElementWrite, KeyWrite, Kind, LeafRole, RedisDelta, RedisState, Value,
};
use crate::{
    CellConflict, CellDelta, CellEntry, CellWrite, ConflictReason, Delta, Effect, Live, Outcome,
    Path, Presence, Settlement, VisibleValue,
};

impl RedisState {
    /// Counts the open conflicts, without visiting the elements.
    pub(super) fn conflict_count(&self) -> usize {
        let cells = &self.elements.cells;
        let mut of_key = self.conflicts(0);
        of_key.retain(|conflict| conflict.outcome == Outcome::Open);
        let of_counter = self.unadded_counter().map_or(0, |_| self.counter().open_shares());
        of_key.len()
            + cells.loser_count(Presence::Added)
            + self.elements.unadded_shares
            + of_counter
            + self.lost_registers().map(|(_, cell)| cell.len()).sum::<usize>()
    }

    /// Returns the conflicts of the key, and then those of its first `leaves_max` contested leaves.
    pub(super) fn conflicts(&self, leaves_max: usize) -> Vec<CellConflict<'_>> {
        let mut conflicts = Vec::new();
        let Some(key) = self.shown() else { return conflicts };
        let mut add = |lost, kept, outcome, loses: bool| {
            if outcome != Outcome::Covered && (outcome != Outcome::Open || loses) {
                conflicts.push(CellConflict {
                    lost,
                    kept,
                    reason: ConflictReason::Concurrent,
                    outcome,
                });
            }
        };
        let base = if self.kind() == Some(Kind::String) { self.base() } else { None };
        for (entry, outcome) in self.root.outcomes() {
            match (entry.value.value(), entry.value.kind) {
                (Some(value), _) => add(entry.at(None), key, outcome, Some(value) != base),
                (None, Some(kind)) if self.len(kind) > 0 => {
                    let loses = self.kind() != Some(kind) && self.latest_of(kind) == Some(entry);
                    add(showing(entry.at(None), Value::Key(kind, self)), key, outcome, loses);
                }
                (None, _) => {}
            }
        }
        for (path, cell) in self.contested_leaves().take(leaves_max) {
            let leaves = self.elements.leaves(path.stem());
            let removal = CellWrite { effect: Effect::Removal, ..key };
            let winner =
                leaves.values.and_then(Live::latest).map_or(removal, |entry| entry.at(Some(path)));
            let kept = if path.kind() == Kind::String { key } else { winner };
            for (entry, outcome) in cell.outcomes() {
                if let Some(share) = entry.share() {
                    let lost = Value::Increments(path.kind(), share, cell.reset_of(entry));
                    add(showing(entry.at(Some(path)), lost), kept, outcome, self.is_unadded(path));
                } else if let Some(value) = entry.value.value() {
                    add(entry.at(Some(path)), kept, outcome, Some(value) != leaves.base());
                } else if entry.value.block().is_some() {
                    add(entry.at(Some(path)), kept, outcome, self.has_lost_registers());
                }
            }
        }
        conflicts
    }

    /// True if there is a conflict that no single cell shows.
    pub(super) fn may_have_lost(&self) -> bool {
        if self.has_lost_string() || self.elements.unadded.len() > 0 {
            return true;
        }
        if self.elements.cells.is_empty() {
            return false;
        }
        self.unadded_counter().is_some() || self.has_lost_registers() || self.hides_kinds()
    }

    fn has_lost_string(&self) -> bool {
        if let Some(only) = self.root.sole() {
            return only.value.value().is_some() && !only.wins_alone();
        }
        let base = self.base();
        self.root.iter().filter_map(|entry| entry.value.value()).any(|value| Some(value) != base)
    }

    /// True if it has data of a kind that does not show.
    pub(super) fn hides_kinds(&self) -> bool {
        let is_string = self.root.sole().is_some_and(|only| only.value.kind == Some(Kind::String));
        if is_string && self.elements.index.len() == 0 {
            return false;
        }
        let all = self.elements.index.len() + self.len(Kind::String);
        all > self.kind().map_or(0, |kind| self.len(kind))
    }

    /// Returns the delta that writes a lost value again. It removes no data, so that it can be undone.
    pub(super) fn restore(&self, Settlement { element, dot, .. }: &Settlement) -> Option<Delta> {
        let mut delta = RedisDelta::default();
        let mut ctx = Vec::new();
        if let Some(path) = element {
            let kind = self.kind();
            if path.role() != LeafRole::Values
                || path.block().is_some()
                || kind != Some(path.kind())
            {
                return None;
            }
            let cell = self.elements.cells.get(path)?;
            // Without a write to the root cell, a concurrent deletion would hide the element for good.
            let deadline = self.deadline();
            let deleted = self.deleted();
            delta.key =
                Some(Box::new(KeyWrite { action: Action::Update, kind, deadline, deleted }));
            ctx = self.root.dots(|write| write.action == Action::Update && write.kind == kind);
            let winner = cell.latest().map(|entry| &entry.value);
            let lost = cell.find(dot)?.value.clone();
            delta.touched.insert(
                path.clone(),
                CellDelta {
                    replaced: cell.dots(|write| Some(write) == winner),
                    content: Some(lost),
                },
            );
        } else {
            let lost = &self.root.find(dot)?.value;
            let action = lost.value().cloned().map_or(Action::Update, Action::Set);
            if let (Some(_), Some(base)) = (lost.value(), self.base()) {
                ctx = self.root.dots(|write| write.value() == Some(base));
            }
            delta.key =
                Some(Box::new(KeyWrite { action, deadline: self.deadline(), ..lost.clone() }));
        }
        Some(Delta::new(ctx, delta.into()))
    }

    /// Returns the key's value, with the write that wins.
    fn shown(&self) -> Option<CellWrite<'_>> {
        let Some(kind) = self.kind() else {
            return Some(CellWrite {
                effect: Effect::Removal,
                ..self.root.all().next_back()?.at(None)
            });
        };
        let winner = self.winner_as(kind).or_else(|| self.latest_of(kind))?;
        Some(showing(winner.at(None), Value::Key(kind, self)))
    }

    fn latest_of(&self, kind: Kind) -> Option<&CellEntry<KeyWrite>> {
        self.root.all().rfind(|entry| entry.value.kind == Some(kind))
    }

    fn unadded_counter(&self) -> Option<&Path> {
        let base = self.base()?;
        let (path, cell) = self.counter().increments?;
        cell.added_to(Kind::String, Some(base)).is_none().then_some(path)
    }

    fn is_unadded(&self, path: &Path) -> bool {
        self.elements.unadded.get(path).is_some() || self.unadded_counter() == Some(path)
    }

    /// Returns the blocks of registers, if they have met a value that is no HyperLogLog.
    fn lost_registers(&self) -> impl Iterator<Item = (&Path, &Live<ElementWrite>)> {
        let kind = BlockKind::Registers;
        let numbers = if self.has_lost_registers() { kind.numbers() } else { 0..0 };
        self.elements.cells.blocks(kind, numbers)
    }

    fn contested_leaves(&self) -> impl Iterator<Item = (&Path, &Live<ElementWrite>)> {
        let cells = &self.elements.cells;
        let unadded = self.elements.unadded.keys().chain(self.unadded_counter());
        let unadded = unadded.filter_map(|path| Some((path, cells.get(path)?)));
        let unfit = unadded.chain(self.lost_registers());
        cells.marked().chain(unfit.filter(|(_, cell)| !cell.is_marked()))
    }
}

fn showing<'a>(write: CellWrite<'a>, value: Value<'a>) -> CellWrite<'a> {
    CellWrite { effect: Effect::Value(VisibleValue::Redis(value)), ..write }
}
