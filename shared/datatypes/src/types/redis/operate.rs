//! An edit becomes a delta. It removes the data of every other kind, and leaves lost values for the conflict log.

use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, ReplicaId};

use super::clearing::Removal;
use super::draft::{ElementEdit, packed};
use super::path::COUNTER;
use super::{
    Action, Amount, Bytes, Edit, ElementWrite, KeyWrite, Kind, LeafRole, RedisDelta, RedisState,
    Spared,
};
use crate::json::string;
use crate::{
    Basis, CellDelta, CellDeltas, Content, DataType, Delta, ItemLimits, ItemState, Live, Operation,
    OperationError, Path, Presence, Work,
};

/// The lengths of more elements are not summed, because their count makes the work long already.
const MEASURED_ELEMENTS: usize = 1_024;

type Touched = CellDeltas<ElementWrite>;

impl Edit {
    /// Converts an operation. A put is `SET`, and a deletion `DEL`.
    pub(super) fn of(operation: Operation, basis: &Basis) -> Result<Arc<Self>, OperationError> {
        let data_type = DataType::Redis;
        let deletion = || Self { clears: true, ..Self::default() };
        if let Operation::Redis(edit) = operation {
            Ok(edit)
        } else if let Operation::Put(json) = operation {
            let value = string(json.as_str()).ok_or(OperationError::WrongValue { data_type })?;
            let string = Some(value.as_bytes().into());
            Ok(Arc::new(Self { kind: Some(Kind::String), string, ..deletion() }))
        } else if operation == Operation::Delete {
            basis.is_visible.then(|| Arc::new(deletion())).ok_or(OperationError::NoSuchItem)
        } else {
            Err(operation.unsupported_by(data_type))
        }
    }

    /// `SADD` costs by its members, but `SET` may remove a whole collection. So the work of an edit depends on the stored key.
    pub(crate) fn work(&self, state: Option<&ItemState>) -> Work {
        let mut bytes = self.string.as_ref().map_or(0, |value| value.len());
        for (name, element) in self.elements.iter().take(MEASURED_ELEMENTS) {
            bytes += name.len() + element.base().map_or(0, |value| value.len());
        }
        bytes += self.blocks.values().map(|levels| levels.planes().len()).sum::<usize>();
        let removed = state.filter(|state| self.is_removal() || state.has_hidden_data());
        Work::of_cells(self.written_elements())
            + Work::of_bytes(bytes)
            + removed.map_or(Work::NONE, ItemState::removal_work)
    }

    /// True if it removes elements without naming them.
    fn is_removal(&self) -> bool {
        self.clears || self.has_expired || self.spared.is_some()
    }
}

impl Operation {
    /// True if it is [drafted](Self::is_drafted), and [`ItemLimits::with_short_removals`] may shorten its delta.
    pub fn removes_leaves_of(&self, state: &ItemState) -> bool {
        matches!(self, Self::Redis(edit) if edit.is_removal()) && state.leaf_count() > 0
    }

    /// Returns the length of the longest string or element that it writes or extends, if it is [drafted](Self::is_drafted).
    pub fn longest_drafted_bytes(&self) -> usize {
        let Self::Redis(edit) = self else { return 0 };
        let values = edit.elements.values().filter_map(ElementEdit::base);
        let strings = edit.string.iter().chain(edit.elements.keys()).chain(values);
        let ends = edit.blocks.iter().map(|(id, levels)| id.start() / 8 + levels.width());
        strings.map(|string| string.len()).chain(ends).max().unwrap_or(0)
    }
}

impl ItemState {
    /// True if the item holds data that a concurrent write of another kind hides, as a string can hide a hash.
    pub fn has_hidden_data(&self) -> bool {
        self.redis().is_some_and(RedisState::hides_kinds)
    }

    /// Returns the delta that removes the item's [hidden data](Self::has_hidden_data), if it has any.
    pub fn clear_hidden_data(&self, limits: &ItemLimits) -> Option<Delta> {
        if !self.has_hidden_data() {
            return None;
        }
        let key = self.redis()?;
        let spared = key.kind().map_or(Spared::Nothing, Spared::Kind);
        let Removal { touched, clears } = key.removal(&spared, limits);
        let mut delta = Delta::new(Vec::new(), RedisDelta { key: None, clears, touched }.into());
        self.complete_clearing(&mut delta);
        Some(delta)
    }
}

impl RedisState {
    pub(super) fn delta_of(
        &self,
        author: ReplicaId,
        edit: &Edit,
        limits: &ItemLimits,
    ) -> Result<Delta, OperationError> {
        let kept = if edit.clears || edit.has_expired { None } else { self.kind() };
        let spared = match kept {
            Some(kind) => edit.spared.clone().unwrap_or(Spared::Kind(kind)),
            None => Spared::Nothing,
        };
        // The removal must leave room for the new string.
        let string_bytes = edit.string.as_ref().map_or(0, |string| string.len());
        let value_bytes_max = limits.value_bytes_max.max(string_bytes);
        let Removal { mut touched, clears } =
            self.removal(&spared, &ItemLimits { value_bytes_max, ..*limits });
        if let Some(counter) = &edit.counter {
            self.edit_counter(author, counter.by, kept, &mut touched);
        }
        // A `BTreeMap` searches its nodes from the front, so descending paths take the fewest comparisons.
        for (name, element) in edit.elements.iter().rev() {
            let kind = edit.kind.ok_or(OperationError::NoSuchItem)?;
            let kept = kept.filter(|kept| spared.contains(*kept, name));
            self.edit_element(author, kind, name, element, kept, &mut touched);
        }
        for (id, levels) in &edit.blocks {
            touched.insert(id.path(), self.write_block(*id, levels, kept));
        }
        self.check_size(&touched, clears.as_ref().map(|_| &spared), limits)?;
        let touched = packed(touched);
        let action = match &edit.string {
            Some(value) => Action::Set(value.clone()),
            None if edit.evicts && kept.is_none() => Action::Evict,
            None if edit.clears => Action::Delete,
            None if edit.sets_deadline => {
                let winner = kept.and_then(|kind| self.winner_as(kind));
                let stamp = winner.map(|winner| winner.stamp).unwrap_or_default();
                if edit.evicts { Action::ExpireEarly(stamp) } else { Action::Expire(stamp) }
            }
            None => Action::Update,
        };
        let deleted =
            if action == Action::Delete { HybridTimestamp::default() } else { self.deleted() };
        // The format has no deadline 0.
        let deadline = edit.deadline.map(|at_ms| at_ms.max(1));
        let kind = if edit.evicts { kept } else { edit.kind };
        let key = Some(Box::new(KeyWrite { action, kind, deadline, deleted }));
        Ok(Delta::new(self.replaced_by(edit, kept), RedisDelta { key, clears, touched }.into()))
    }

    /// Returns the writes of the root cell that `edit` replaces.
    fn replaced_by(&self, edit: &Edit, kept: Option<Kind>) -> Vec<Dot> {
        if let Some(only) = self.root.sole()
            && (only.value.action == Action::Update || edit.clears && only.wins_alone())
        {
            return vec![only.dot];
        }
        let base = self.base();
        let is_hidden = base.is_some() && self.kind() != Some(Kind::String);
        self.root.dots_of(&|entry| match entry.value.value() {
            Some(value) => {
                edit.has_expired
                    || is_hidden
                    || edit.clears && entry.is_in_effect() && Some(value) == base
            }
            None => edit.sets_deadline || !kept.is_some_and(|kind| self.sets_deadline(entry, kind)),
        })
    }

    fn edit_counter(
        &self,
        author: ReplicaId,
        by: Amount,
        kept: Option<Kind>,
        touched: &mut Touched,
    ) {
        let empty = Live::default();
        let cell = self.elements.cells.get(&COUNTER).unwrap_or(&empty);
        let increments = match kept {
            Some(_) => Some(cell.increment(Kind::String, author, by)),
            None => cell.reset(Some(by)),
        };
        if let Some(increments) = increments {
            touched.insert(COUNTER.clone(), increments);
        }
    }

    fn edit_element(
        &self,
        author: ReplicaId,
        kind: Kind,
        name: &Bytes,
        edit: &ElementEdit,
        kept: Option<Kind>,
        touched: &mut Touched,
    ) {
        let role = if edit.assigns { LeafRole::Values } else { LeafRole::Increments };
        let path = Path::redis(kind, name, role);
        let leaves = self.elements.leaves(path.stem());
        let empty = Live::default();
        let cell = leaves.increments.map_or(&empty, |(_, cell)| cell);
        let increments = match edit.by() {
            Some(by) if !edit.assigns && kept.is_some() => {
                let by = kind.difference(by, cell.rounded_off(kind, leaves.base()));
                Some(cell.increment(kind, author, by))
            }
            by => cell.reset(by),
        };
        if !edit.assigns {
            if let Some(increments) = increments {
                touched.insert(path, increments);
            }
            return;
        }
        if let Some(increments) = increments {
            touched.insert(Path::redis(kind, name, LeafRole::Increments), increments);
        }
        // Lost values would win after a removal, so they go with the element.
        let removes = edit.base().is_none() || kept.is_none();
        let replaced = leaves.values.unwrap_or(&empty).dots_of(&|entry| {
            removes || entry.is_in_effect() && entry.value.value() == leaves.base()
        });
        touched.insert(
            path,
            CellDelta { replaced, content: edit.base().cloned().map(ElementWrite::Value) },
        );
    }

    /// Refuses growth beyond the limits. `spared` is what the change's clearing leaves, if it has one.
    fn check_size(
        &self,
        touched: &Touched,
        spared: Option<&Spared>,
        limits: &ItemLimits,
    ) -> Result<(), OperationError> {
        let ItemLimits { item_bytes_max, redis_bytes_max, .. } = *limits;
        if touched.is_empty() {
            return Ok(());
        }
        if self.outgrows(redis_bytes_max, touched, spared) {
            if redis_bytes_max == item_bytes_max {
                return Err(OperationError::ItemTooLarge { bytes_max: item_bytes_max });
            }
            return Err(OperationError::CollectionTooLarge { bytes_max: redis_bytes_max });
        }
        Ok(())
    }

    /// Concurrent writes may have oversized the key, so only growth counts.
    fn outgrows(&self, bytes_max: usize, touched: &Touched, spared: Option<&Spared>) -> bool {
        let cells = &self.elements.cells;
        let bytes = |path: &Path, write: &ElementWrite| {
            if write.is_removal() { 0 } else { path.bytes() + write.json_bytes() }
        };
        let added: usize = touched
            .iter()
            .filter_map(|(path, touch)| Some(bytes(path, touch.content.as_ref()?)))
            .sum();
        let present = cells.present_bytes(Presence::Added);
        let room = bytes_max.saturating_sub(present);
        if added <= room {
            return false;
        }
        let held = |path: &Path| Some(bytes(path, &cells.get(path)?.latest()?.value));
        let removed = match spared {
            None => touched.keys().filter_map(held).sum(),
            Some(spared) => {
                let paths = self.spared_leaves(spared).into_iter().map(|(path, _)| path);
                let untouched = paths.filter(|path| !touched.contains_key(path));
                present.saturating_sub(untouched.filter_map(held).sum())
            }
        };
        added > room + removed
    }
}
