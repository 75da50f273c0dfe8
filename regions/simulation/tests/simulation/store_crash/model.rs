//! The model lists every change in order and tracks which must survive.

use std::{collections::BTreeMap, sync::Arc};

use tombolo_causality::{Dot, ReplicaId};
use tombolo_datatypes::ItemState;
use tombolo_replication::{ItemKey, SealedChange};

use super::{check::are_same, failure::Failure, reference::Reference};

/// A change, with its increment if the item is an increment-only counter.
#[derive(Clone, Debug)]
pub(crate) struct ModelChange {
    pub(crate) sealed: SealedChange,
    pub(crate) added: Option<(ItemKey, i64)>,
}

/// A closed group.
#[derive(Clone, Copy, Debug)]
struct ModelGroup {
    /// The number of changes up to the group's end.
    end: usize,
    /// Its journal segment, once the append has returned.
    segment: Option<u64>,
}

/// The expected content of the store.
#[derive(Debug, Default)]
pub(crate) struct StoreModel {
    /// Everything staged and not known to be lost.
    changes: Vec<ModelChange>,
    groups: Vec<ModelGroup>,
    /// The number of changes that must survive: acknowledged, or returned by a recovery.
    acknowledged: usize,
    /// Journal segments before this one may be gone.
    released_before: u64,
    /// The state after all `changes`.
    newest: Reference,
}

impl StoreModel {
    pub(crate) fn acknowledged(&self) -> usize {
        self.acknowledged
    }

    pub(crate) fn first(&self, count: usize) -> &[ModelChange] {
        &self.changes[..count]
    }

    /// Returns the state after the first `count` changes.
    pub(crate) fn at(&self, count: usize) -> Result<Reference, Failure> {
        let mut reference = Reference::default();
        self.first(count).iter().try_for_each(|written| reference.join(&written.sealed))?;
        Ok(reference)
    }

    /// Groups the first `count` changes by stream.
    pub(crate) fn streams(&self, count: usize) -> BTreeMap<ReplicaId, Vec<&SealedChange>> {
        let mut streams: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for ModelChange { sealed, .. } in self.first(count) {
            streams.entry(sealed.change.dot.replica).or_default().push(sealed);
        }
        streams
    }

    /// Returns true if `count` is a group boundary.
    pub(crate) fn is_between_groups(&self, count: usize) -> bool {
        count == 0 || self.groups.iter().any(|group| group.end == count)
    }

    /// Returns true if the journal may have released this change.
    pub(crate) fn may_be_released(&self, dot: Dot) -> bool {
        let at = self.changes.iter().position(|written| written.sealed.change.dot == dot);
        let group = at.and_then(|at| self.groups.iter().find(|group| group.end > at));
        group.and_then(|group| group.segment).is_some_and(|segment| segment < self.released_before)
    }

    /// Records a staged change and checks the resulting `states`.
    pub(crate) fn staged(
        &mut self,
        written: ModelChange,
        states: &[(ItemKey, Arc<ItemState>)],
    ) -> Result<(), Failure> {
        self.newest.join(&written.sealed)?;
        self.changes.push(written);
        for (item, state) in states {
            let newest = self.newest.states.get(item);
            Failure::unless(newest.is_some_and(|newest| are_same(newest, state)), || {
                format!("{item:?} was decided upon another state than its newest")
            })?;
        }
        Ok(())
    }

    /// Closes the staged changes as a group.
    pub(crate) fn closed(&mut self) {
        self.groups.push(ModelGroup { end: self.changes.len(), segment: None });
    }

    /// Records the segment of the last closed group, which is not yet synced.
    pub(crate) fn appended(&mut self, segment: u64) {
        if let Some(group) = self.groups.iter_mut().find(|group| group.segment.is_none()) {
            group.segment = Some(segment);
        }
    }

    /// Marks the appended group as durable and acknowledged.
    pub(crate) fn acknowledge(&mut self) {
        let appended = self.groups.iter().rev().find(|group| group.segment.is_some());
        self.acknowledged = appended.map_or(0, |group| group.end);
    }

    /// Records the release of the segments below `before`.
    pub(crate) fn released(&mut self, before: u64) {
        self.released_before = self.released_before.max(before);
    }

    /// Resets the model to a recovery of `count` changes whose journal ends in `segment`.
    pub(crate) fn recovered(&mut self, count: usize, segment: u64) -> Result<(), Failure> {
        self.changes.truncate(count);
        self.groups.retain(|group| group.end <= count);
        for group in &mut self.groups {
            group.segment.get_or_insert(segment);
        }
        self.acknowledged = count;
        self.newest = self.at(count)?;
        Ok(())
    }
}
