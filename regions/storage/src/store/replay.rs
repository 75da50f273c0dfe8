//! Replay applies the journal to the overlay as the leader did.
//!
//! To start sooner, it leaves sealed layers to the materializer unless the overlay is full, or its pins overflow
//! the cache of large items. A layer with signs always waits, because the [detector](crate::Detector) must see them first.

use std::sync::Arc;

use tombolo_protocol::{
    JoinedItem, JournalFrame, JournalRecord, Protocols, RegionPosition, decode_catalog,
    decode_exceptions, decode_item_diff, decode_joined_item, decode_ledger_record, decode_position,
};
use tombolo_replication::idempotency::LedgerLimits;
use tombolo_replication::leader::{Applier, ApplyError};
use tombolo_replication::{Catalog, Exceptions, SealedChange};

use super::read_ahead::{self, ReadAheadWindow};
use super::{OverflowPolicy, OverlayOptions, StoreOptions};
use crate::journal::{JournalPosition, JournalReader, StoredFrame};
use crate::log::malformed;
use crate::materializer::{Materializer, SealedLayer};
use crate::overlay::{JoinRecord, Overlay};
use crate::state::{StateCheckpoint, StateSource, StateStore, ledger};
use crate::transfer::importer::large_join::diff_base;
use crate::{Prefetched, StorageError};

fn replay_from(
    materialized: &StateCheckpoint,
    reader: &JournalReader,
) -> Result<JournalPosition, StorageError> {
    let first = reader.first();
    let end = reader.end();
    match materialized.replay_from {
        // Without a checkpoint, the journal must still have its first segment.
        None if first.segment > 1 => Err(StorageError::Lost { what: "state" }),
        None => Ok(first),
        Some(from) if from > end => Err(StorageError::Lost { what: "journal" }),
        Some(from) if from.segment < first.segment => {
            let detail =
                format!("the state file ends at {from}, but the journal starts at {first}");
            Err(StorageError::Mismatched { detail })
        }
        Some(from) => Ok(from),
    }
}

/// Refuses the data of a newer release. Replay would skip its unknown records, and so lose them silently.
fn check_protocol(catalog: &Catalog) -> Result<(), StorageError> {
    let protocol = catalog.protocol();
    if protocol > Protocols::SUPPORTED.max {
        return Err(StorageError::ProtocolNewer { protocol });
    }
    Ok(())
}

#[derive(Debug)]
pub(super) struct Replay {
    pub(super) applier: Applier,
    pub(super) overlay: Overlay,
    pub(super) sealed: Option<SealedLayer>,
    pub(super) materialized: Option<JournalPosition>,
    /// Set by each record of a state transfer or a repair.
    pub(super) has_imported: bool,
}

impl Replay {
    /// Begins at the checkpoint of `state`. `find_start` gives its position in the journal.
    pub(super) fn open(
        mut state: Box<dyn StateStore>,
        options: &StoreOptions,
        find_start: impl FnOnce(&StateCheckpoint) -> Result<JournalPosition, StorageError>,
    ) -> Result<(Self, Materializer), StorageError> {
        let checkpoint = state.checkpoint()?;
        let from = find_start(&checkpoint)?;
        ledger::index_records(&mut *state, &checkpoint, options.requests)?;
        let (snapshot, _) = state.snapshot(&checkpoint.catalog)?;
        let materializer = Materializer::new(state, checkpoint.clone());
        let replay = Self::new(snapshot, checkpoint, from, (options.overlay, options.requests))?;
        Ok((replay, materializer))
    }

    pub(super) fn from_checkpoint(
        state: Box<dyn StateStore>,
        reader: &JournalReader,
        options: &StoreOptions,
        overflow: OverflowPolicy,
    ) -> Result<(Self, Materializer), StorageError> {
        let (mut replay, mut materializer) =
            Self::open(state, options, |checkpoint| replay_from(checkpoint, reader))?;
        let views = replay.overlay.views();
        let windows = read_ahead::windows(reader.frames(replay.overlay.durable_end()), &views);
        read_ahead::for_each(windows, options.has_state_thread, |window| {
            let writer = (overflow == OverflowPolicy::Materialize).then_some(&mut materializer);
            replay.apply_window(window, writer)
        })?;
        Ok((replay, materializer))
    }

    pub(super) fn new(
        snapshot: Arc<dyn StateSource>,
        checkpoint: StateCheckpoint,
        from: JournalPosition,
        (overlay, requests): (OverlayOptions, LedgerLimits),
    ) -> Result<Self, StorageError> {
        let StateCheckpoint { position, catalog, exceptions, .. } = &checkpoint;
        check_protocol(catalog)?;
        let applier =
            Applier::resume(position.streams.vector(), position.stamp_floor, catalog.clone())
                .with_exceptions(Exceptions::clone(exceptions));
        let materialized = checkpoint.replay_from;
        let mut overlay = Overlay::new(overlay, requests, snapshot, checkpoint, from);
        overlay.load_tentative()?;
        Ok(Self { applier, overlay, sealed: None, has_imported: false, materialized })
    }

    /// Applies the frames of a window. `materializer` writes a layer whenever the overlay is full.
    pub(super) fn apply_window(
        &mut self,
        ReadAheadWindow { frames, changes, prefetched }: ReadAheadWindow,
        mut materializer: Option<&mut Materializer>,
    ) -> Result<(), StorageError> {
        let mut changes = changes.into_iter();
        for frame in &frames {
            self.apply_frame(frame, &mut changes, &prefetched)?;
            let Some(materializer) = &mut materializer else { continue };
            while self.sealed.as_ref().is_some_and(|sealed| sealed.layer.signs().is_empty())
                && self.is_overflowing()
            {
                self.materialize(materializer)?;
            }
        }
        Ok(())
    }

    /// Returns true if the overlay needs the memory of a sealed layer.
    pub(super) fn is_overflowing(&self) -> bool {
        self.sealed.is_some() && (self.overlay.is_full() || self.overlay.pins_overflow())
    }

    /// Applies a frame. `changes` has its decoded changes next.
    fn apply_frame(
        &mut self,
        frame: &StoredFrame,
        changes: &mut impl Iterator<Item = SealedChange>,
        prefetched: &Prefetched,
    ) -> Result<(), StorageError> {
        for record in JournalFrame::decode(&frame.payload).map_err(malformed)?.records() {
            match record.map_err(malformed)? {
                JournalRecord::Change(_) => {
                    changes
                        .take(1)
                        .try_for_each(|sealed| self.apply_change(&sealed, prefetched))?;
                }
                JournalRecord::Joined(bytes) => self.apply_joined(bytes)?,
                JournalRecord::ItemDiff(bytes) => self.apply_diff(bytes)?,
                JournalRecord::Catalog(bytes) => {
                    self.has_imported = true;
                    let catalog = Arc::new(decode_catalog(bytes).map_err(malformed)?);
                    self.overlay.stage_catalog(&catalog)?;
                    self.applier.replace_catalog(catalog);
                }
                JournalRecord::Request(bytes) => {
                    self.overlay.stage_request(decode_ledger_record(bytes).map_err(malformed)?)?;
                }
                JournalRecord::Position(bytes) => {
                    let RegionPosition { streams, stamp_floor } =
                        decode_position(bytes).map_err(malformed)?;
                    self.overlay.stage_position(&streams, stamp_floor)?;
                    self.applier.adopt(&streams, stamp_floor);
                }
                JournalRecord::Exceptions(bytes) => {
                    let exceptions = decode_exceptions(bytes).map_err(malformed)?;
                    self.overlay.stage_exceptions(&exceptions)?;
                    self.applier.adopt_exceptions(&exceptions);
                }
                JournalRecord::Dropped(_) | JournalRecord::Unknown { .. } => {}
            }
        }
        check_protocol(self.applier.catalog())?;
        let Some(group) = self.overlay.close_group(self.applier.catalog())? else { return Ok(()) };
        if let Some(sealed) = self.overlay.publish(&group, frame.next) {
            self.sealed = Some(sealed);
        }
        Ok(())
    }

    fn apply_change(
        &mut self,
        sealed: &SealedChange,
        prefetched: &Prefetched,
    ) -> Result<(), StorageError> {
        let overlay = &self.overlay;
        let applied =
            self.applier.apply(&sealed.change, |item| overlay.latest_with(item, prefetched));
        let applied = applied.map_err(|error| match error {
            ApplyError::State(error) => error,
            other => StorageError::Mismatched { detail: other.to_string() },
        })?;
        if applied.is_new {
            self.overlay.replay_announcement(&sealed.change);
            self.overlay.stage_applied(sealed, None, applied, self.applier.catalog())?;
        }
        Ok(())
    }

    /// Replays a joined item. The record holds the result, so the join is not repeated.
    fn apply_joined(&mut self, bytes: &[u8]) -> Result<(), StorageError> {
        self.has_imported = true;
        let JoinedItem { item, state } = decode_joined_item(bytes).map_err(malformed)?;
        if self.applier.catalog().by_id(&item.table).is_some() {
            self.overlay.stage_encoded(&item, Arc::new(state), JoinRecord::Whole(bytes))?;
        }
        Ok(())
    }

    fn apply_diff(&mut self, bytes: &[u8]) -> Result<(), StorageError> {
        self.has_imported = true;
        let (item, diff) = decode_item_diff(bytes).map_err(malformed)?;
        let catalog = self.applier.catalog();
        let Some(table) = catalog.by_id(&item.table) else { return Ok(()) };
        let latest = self.overlay.latest(&item)?;
        let state =
            diff.apply_to(&diff_base(catalog, &item, latest.as_deref(), table.shape.data_type));
        self.overlay.stage_encoded(
            &item,
            Arc::new(state),
            JoinRecord::Diff { after: None, diff: bytes },
        )
    }

    pub(super) fn materialize(
        &mut self,
        materializer: &mut Materializer,
    ) -> Result<(), StorageError> {
        let Some(sealed) = self.sealed.take() else { return Ok(()) };
        let installed = materializer.materialize(&sealed)?;
        self.materialized = installed.replay_from;
        drop(self.overlay.install(installed));
        self.sealed = self.overlay.next_layer();
        Ok(())
    }
}
