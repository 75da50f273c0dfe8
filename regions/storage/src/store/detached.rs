//! A detached state is a state file without a journal. It takes frames from elsewhere, as a start takes the journal's.
//!
//! Nothing recovers it after a crash, so it serves only as a scratch copy.

use std::sync::Arc;

use super::replay::Replay;
use super::{StoreOptions, read_ahead};
use crate::disk::Disk;
use crate::disk::space::WaitingDisk;
use crate::journal::{JournalPosition, StoredFrame};
use crate::state::{Compactor, OpenMode, StateDatabase, StateFile};
use crate::{Materializer, ReadAlarm, StorageError, View};

/// The position of every frame, since there is no journal.
const NO_POSITION: JournalPosition = JournalPosition { segment: 0, offset: 0 };

#[derive(Debug)]
pub(crate) struct DetachedState {
    replay: Replay,
    materializer: Materializer,
    has_thread: bool,
}

impl DetachedState {
    /// Opens the state file on `disk`.
    pub(crate) fn open(disk: &Arc<dyn Disk>, options: &StoreOptions) -> Result<Self, StorageError> {
        let has_thread = options.has_state_thread;
        let disk = WaitingDisk {
            disk: Arc::clone(disk),
            disk_space: Arc::default(),
            alarm: ReadAlarm::default(),
        };
        let state =
            StateDatabase::open(&disk, OpenMode::Existing, (options.cache_bytes, has_thread))?
                .with_collections(options.new_collection_cache());
        let file = Box::new(StateFile::new(&Arc::new(state), Compactor::new(disk), options));
        let (replay, materializer) = Replay::open(file, options, |_| Ok(NO_POSITION))?;
        Ok(Self { replay, materializer, has_thread })
    }

    /// Applies the payloads of journal frames, up to the first error. The overlay stays within its limits.
    pub(crate) fn apply(
        &mut self,
        payloads: impl Iterator<Item = Result<Vec<u8>, StorageError>> + Send,
    ) -> Result<(), StorageError> {
        let frame = |payload| StoredFrame { position: NO_POSITION, next: NO_POSITION, payload };
        let views = self.replay.overlay.views();
        let windows = read_ahead::windows(payloads.map(|payload| payload.map(frame)), &views);
        read_ahead::for_each(windows, self.has_thread, |window| {
            self.replay.apply_window(window, Some(&mut self.materializer))?;
            // A start keeps the layers with signs for the detector. None runs here.
            while self.replay.is_overflowing() {
                self.replay.materialize(&mut self.materializer)?;
            }
            Ok(())
        })
    }

    pub(crate) fn view(&self) -> Arc<View> {
        self.replay.overlay.views().load_full()
    }
}
