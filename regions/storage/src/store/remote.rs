//! The holder of a lease opens its region's store in the database.

use std::sync::Arc;

use tombolo_protocol::{RegionPosition, encode_position};

use super::replay::Replay;
use super::{OverflowPolicy, Store, StoreOptions, verification};
use crate::disk::Disk;
use crate::journal::RemoteJournal;
use crate::state::{OpenMode, RemoteState, StateStore as _};
use crate::{Lease, ReadAlarm, StorageError};

impl Store {
    /// Works like [`Self::open`], in the database of `lease`. `records` are its small files.
    pub fn open_leased(
        lease: &Arc<Lease>,
        records: &dyn Disk,
        mode: OpenMode,
        options: &StoreOptions,
    ) -> Result<Self, StorageError> {
        verification::refuse_half_restored(records)?;
        let disk_space = Arc::default();
        let collections = options.new_collection_cache();
        let state = RemoteState::open(lease, &disk_space, options.cache_bytes, &collections)?;
        if mode == OpenMode::Create {
            if !state.checkpoint()?.position.streams.vector().is_empty() {
                return Err(StorageError::Lost { what: "identity" });
            }
            RemoteJournal::create(lease, &encode_position(&RegionPosition::default())?)?;
        }
        let (journal, reader) = RemoteJournal::open(lease, &options.journal)?;
        // The last holder had as much in memory, and a takeover must not wait for a commit of the state.
        let (replay, materializer) =
            Replay::from_checkpoint(Box::new(state), &reader, options, OverflowPolicy::Keep)?;
        Ok(Self {
            overlay: replay.overlay,
            journal: Box::new(journal),
            materializer,
            sealed: replay.sealed,
            reader,
            recovered: replay.applier,
            materialized: replay.materialized,
            disk_space,
            alarm: ReadAlarm::default(),
            was_suspect: false,
            was_integrity_checked: false,
            is_marked: true,
            memory: options.memory.clone(),
        })
    }
}
