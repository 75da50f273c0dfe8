//! The leader's journal commits each group with one write and one fdatasync.
//!
//! An error is fatal: the group may or may not be durable, a sync is never retried, and the process must
//! stop.
//!
//! A full disk and exhausted file descriptors are not fatal. They occur while the next segment is prepared; a
//! copy-on-write file system can also fill up during a write. The region then accepts nothing new, and an
//! unwritten group waits.

use core::time::Duration;
use std::sync::Arc;

use tombolo_storage::journal::{JournalPosition, JournalStore, Recycler};
use tombolo_storage::{CommitGroup, DiskShortage, DiskSpace, Exhausted, LogWriter, StorageError};

use crate::host::clock::instant;
use crate::status::health::RegionHealth;
use crate::status::metrics::RegionMetrics;

#[derive(Debug)]
pub(crate) struct LeaderJournal {
    store: Box<dyn JournalStore>,
    writer: LogWriter,
    metrics: Arc<RegionMetrics>,
    disk_space: Arc<DiskSpace>,
    pub(crate) health: Arc<RegionHealth>,
    is_recycling: bool,
    /// The duration of the last write with its sync.
    pub(super) last_sync: Duration,
    /// Set while a resource is exhausted.
    shortage: Option<DiskShortage>,
}

impl LeaderJournal {
    pub(crate) fn new(
        store: Box<dyn JournalStore>,
        disk_space: Arc<DiskSpace>,
        health: Arc<RegionHealth>,
        metrics: Arc<RegionMetrics>,
    ) -> Self {
        Self {
            store,
            writer: LogWriter::default(),
            metrics,
            disk_space,
            health,
            is_recycling: false,
            last_sync: Duration::ZERO,
            shortage: None,
        }
    }

    /// Makes a group durable, blocking on the disk. Returns the journal's new end, or the exhausted resource.
    pub(crate) fn append(
        &mut self,
        group: &CommitGroup,
    ) -> Result<Result<JournalPosition, Exhausted>, StorageError> {
        let began = instant();
        self.health.begin_commit();
        self.health.leader_time.end(began);
        let written = self.write(group);
        let ended = instant();
        self.health.leader_time.begin(ended);
        self.health.end_commit();
        match written {
            Ok(end) => {
                self.last_sync = ended - began;
                self.metrics.sync.observe(self.last_sync.as_secs_f64());
                Ok(Ok(end))
            }
            Err(error) => match error.exhausted() {
                Some(exhausted) if self.disk_space.waits() => Ok(Err(exhausted)),
                _ => Err(error),
            },
        }
    }

    fn write(&mut self, group: &CommitGroup) -> Result<JournalPosition, StorageError> {
        let stored_bytes = self.writer.append(&mut *self.store, group)?;
        self.store.sync()?;
        self.metrics.journal_bytes.inc_by(stored_bytes as u64);
        Ok(self.store.end())
    }

    pub(crate) fn is_synced(&self) -> bool {
        self.store.is_synced()
    }

    pub(crate) fn release_before(&mut self, segment: u64) {
        self.store.release_before(segment);
    }

    /// Returns the recycler to run on another thread, if it has work and is not running.
    pub(crate) fn begin_recycling(&mut self) -> Option<Recycler> {
        let recycler = self.store.recycler();
        let begins = !self.is_recycling && recycler.has_work();
        self.is_recycling |= begins;
        begins.then_some(recycler)
    }

    pub(crate) fn end_recycling(&mut self) {
        self.is_recycling = false;
    }

    pub(crate) fn is_recycling(&self) -> bool {
        self.is_recycling
    }

    /// Stops the region from accepting writes. Returns true if the shortage is new.
    pub(crate) fn begin_shortage(&mut self, resource: Exhausted) -> bool {
        let is_new = self.shortage.is_none();
        if is_new {
            self.shortage = Some(self.disk_space.shortage(resource));
        }
        is_new
    }

    pub(crate) fn end_shortage(&mut self) {
        self.shortage = None;
    }

    pub(crate) fn has_shortage(&self) -> bool {
        self.shortage.is_some()
    }
}
