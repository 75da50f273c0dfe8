//! The join of a million elements takes seconds, for which the leader must not stop.
//!
//! ```text
//! leader:  begin_join ── writes the item, and records its updates ── finish_join
//! beside:       └─▶ run: joins, encodes, applies the updates so far ──▶┘
//! ```
//!
//! The item is written meanwhile. Starting again after each write would never end on a busy queue, and a lock would
//! hold up every change behind that item's. So the other thread applies those updates to its result.
//!
//! The journal gets only the leaves that the join has changed. If those are many, it gets the whole item as the other
//! thread encoded it, and then the leaves that the updates have changed. The leader waits for that long write.

use std::sync::Arc;

use tombolo_causality::VersionVector;
use tombolo_datatypes::{DataType, ItemDiff, ItemState};
use tombolo_protocol::{encode_item_diff, encode_joined_item};
use tombolo_replication::leader::{ItemUpdate, JoinScope, Leader, StateJoinError};
use tombolo_replication::{Catalog, ItemKey};

use super::{JoinRule, StateImportError, StateImporter};
use crate::StorageError;
use crate::overlay::{JoinRecord, Recording};

/// A join that changes more leaves is journaled whole.
const DIFF_LEAVES: usize = 4_096;

/// The number of rounds in which the joining thread takes updates. Each is shorter, and the leader does the last.
const CATCH_UP_ROUNDS: usize = 16;

/// A join that the importer has left to its caller, with all that it needs from the leader.
///
/// It takes effect as of its beginning, however long it waits. The item may be deleted and collected meanwhile, and a
/// later join would bring the peer's copy back.
#[derive(Debug)]
pub struct LargeJoin {
    item: ItemKey,
    theirs: Arc<ItemState>,
    rule: JoinRule,
    ours: Option<Arc<ItemState>>,
    leader: Leader,
    recording: Arc<Recording>,
}

/// A joined state that lacks only the item's latest updates.
#[derive(Debug)]
pub struct JoinedState {
    /// The item.
    pub item: ItemKey,
    /// The changes that it may have seen.
    pub scope: JoinScope,
    state: Arc<ItemState>,
    whole: Option<EncodedState>,
    rule: JoinRule,
    leader: Leader,
    recording: Arc<Recording>,
}

#[derive(Debug)]
struct EncodedState {
    state: Arc<ItemState>,
    record: Vec<u8>,
}

impl LargeJoin {
    /// Joins the states, which takes long. Returns `None` if the item is unchanged.
    pub fn run(self) -> Result<Option<JoinedState>, StateImportError> {
        let Self { item, theirs, rule, ours, leader, recording } = self;
        let Some(state) = rule.join(&leader, &item, ours.as_ref(), theirs)? else {
            return Ok(None);
        };
        let catalog = leader.catalog();
        let mut whole = None;
        if diff(catalog, &item, ours.as_deref(), &state, DIFF_LEAVES).is_none() {
            let record = encode_joined_item(&item, &state).map_err(StorageError::from)?;
            whole = Some(EncodedState { state: Arc::clone(&state), record });
        }
        let scope = rule.scope;
        let mut joined = JoinedState { item, scope, state, whole, rule, leader, recording };
        for _ in 0..CATCH_UP_ROUNDS {
            joined.catch_up()?;
        }
        Ok(Some(joined))
    }
}

impl JoinedState {
    fn catch_up(&mut self) -> Result<(), StateImportError> {
        let updates = self.recording.take().ok_or(StateImportError::Overtaken)?;
        updates.into_iter().try_for_each(|update| self.apply(&update))
    }

    fn apply(&mut self, update: &ItemUpdate) -> Result<(), StateImportError> {
        let next = self.leader.repeat_update(&self.item, Arc::clone(&self.state), update);
        self.state =
            next.map_err(|error| StorageError::Mismatched { detail: error.to_string() })?;
        Ok(())
    }
}

impl StateImporter<'_> {
    /// Begins a join with the item's latest state `ours`, and records its updates until that is dropped or finished.
    pub(super) fn begin_join(
        &mut self,
        item: ItemKey,
        ours: Option<Arc<ItemState>>,
        theirs: Arc<ItemState>,
        rule: &JoinRule,
    ) -> LargeJoin {
        let recording = self.overlay.record_updates(&item);
        self.overlay.record_catalog(self.leader.catalog());
        let leader = self.leader.copy_for_join();
        LargeJoin { item, theirs, rule: rule.clone(), ours, leader, recording }
    }

    /// Returns true if a deletion may have been collected here since the peer read `theirs` at `read_at`. A large copy
    /// is on its way for long enough.
    pub(super) fn may_resurrect(
        &self,
        item: &ItemKey,
        ours: Option<&ItemState>,
        theirs: &ItemState,
        read_at: &VersionVector,
    ) -> bool {
        let horizon = self.leader.catalog().horizon_in(&item.table);
        if read_at.descends(horizon.vector) {
            return false;
        }
        let Some(ours) = ours else { return true };
        let mut collected = ours.committed().clone();
        collected.collect_for_decision(horizon);
        !collected.context().descends(theirs.context())
    }

    /// Applies the last updates, and stages the result. Stages nothing on error.
    pub fn finish_join(&mut self, mut joined: JoinedState) -> Result<(), StateImportError> {
        let catalog = self.leader.catalog();
        self.overlay.follow_catalog(catalog)?;
        joined.catch_up()?;
        let JoinedState { item, scope, state, whole, rule, .. } = joined;
        catalog.by_id(&item.table).ok_or(StateJoinError::NoSuchTable)?;
        // A cut may have arrived during the join.
        rule.check_cuts(catalog, &item, &state)?;
        self.stage_result(&item, state, whole.as_ref())?;
        if scope == JoinScope::Applied {
            self.overlay.add_unannounced(item);
        }
        Ok(())
    }

    fn stage_result(
        &mut self,
        item: &ItemKey,
        state: Arc<ItemState>,
        whole: Option<&EncodedState>,
    ) -> Result<(), StorageError> {
        let earlier = match whole {
            Some(whole) if Arc::ptr_eq(&whole.state, &state) => {
                return self.overlay.stage_encoded(item, state, JoinRecord::Whole(&whole.record));
            }
            Some(whole) => Some(Arc::clone(&whole.state)),
            None => self.overlay.latest(item)?,
        };
        let Some(diff) = diff(self.leader.catalog(), item, earlier.as_deref(), &state, usize::MAX)
        else {
            return self.overlay.stage_joined(item, state);
        };
        tracing::debug!(leaves = diff.paths.len(), "journaling a join as a diff");
        let after = whole.map(|whole| &whole.record[..]);
        let diff = &encode_item_diff(item, &diff)?;
        self.overlay.stage_encoded(item, state, JoinRecord::Diff { after, diff })
    }
}

/// Returns the diff that the journal can hold in place of `later`, if there is one.
fn diff(
    catalog: &Catalog,
    item: &ItemKey,
    earlier: Option<&ItemState>,
    later: &ItemState,
    paths_max: usize,
) -> Option<ItemDiff> {
    ItemDiff::between(&diff_base(catalog, item, earlier, later.data_type()), later, paths_max)
}

/// Returns `earlier` as a diff refers to it: without the tombstones that a sweep may remove before a replay.
pub(crate) fn diff_base(
    catalog: &Catalog,
    item: &ItemKey,
    earlier: Option<&ItemState>,
    data_type: DataType,
) -> ItemState {
    let mut base = earlier.map_or_else(|| ItemState::new(data_type), ItemState::clone);
    base.take_undo_log();
    base.collect_tombstones(catalog.horizon_in(&item.table));
    base
}
