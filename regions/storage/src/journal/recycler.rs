//! The recycler creates the next segment and retires released ones, off the append path.
//!
//! ```text
//!   released n.log ──▶ n.spare ──▶ (next).log ready      or, without a spare, a new file of zeros
//!          └─ too many spares, or of another size ──▶ removed
//! ```
//!
//! Each step handles one file. An append that finds no segment ready waits for at most one running step, then
//! runs steps itself.
//!
//! Recovery relies on this order:
//!
//! - A segment's name and zeros are durable before it is handed out.
//! - A segment is prepared only after its predecessor has durably started.
//! - Released segments are retired oldest first, each durably, so a crash leaves no gap. A crash that undoes
//!   a release only retains the segment longer.
//!
//! A copy-on-write file system can also fill up in the middle of a segment. Prepared and spare files are then
//! removed to free space for the current write.

use std::{
    collections::VecDeque,
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use parking_lot::Mutex;

use super::{
    AppendError,
    segment::{FOLDER, FileKind, fill_zeros},
};
use crate::disk::exhausted::is_full;
use crate::disk::{Disk, DiskFile, SYNC_CHUNK_BYTES};

/// The space kept free beside a new segment on a copy-on-write file system.
const HEADROOM_BYTES: u64 = 1 << 20;

/// A handle that prepares and retires segments on any thread.
#[derive(Clone, Debug)]
pub struct Recycler {
    work: Arc<dyn Recycling>,
}

/// The background work of a journal.
pub(super) trait Recycling: Send + Sync + core::fmt::Debug {
    fn has_work(&self) -> bool;

    /// Does one step. Returns false if none was left.
    fn step(&self) -> Result<bool, AppendError>;
}

impl Recycler {
    pub(super) fn new(work: Arc<dyn Recycling>) -> Self {
        Self { work }
    }

    /// Returns true if [`Self::run`] has work. Cheap enough to call after every append, sync and release.
    pub fn has_work(&self) -> bool {
        self.work.has_work()
    }

    /// Runs all pending steps. May be retried after [exhaustion](AppendError::exhausted) or
    /// [`AppendError::Prepare`].
    pub fn run(&self) -> Result<(), AppendError> {
        while self.work.step()? {}
        Ok(())
    }
}

impl Recycling for SegmentPool {
    fn has_work(&self) -> bool {
        let queue = self.queue.lock();
        queue.ready.is_none() || !queue.released.is_empty()
    }

    fn step(&self) -> Result<bool, AppendError> {
        self.step()
    }
}

/// A durable, full-size segment file without frames of its own.
#[derive(Clone, Debug)]
pub(super) struct PreparedSegment {
    pub(super) number: u64,
    pub(super) file: Arc<dyn DiskFile>,
    pub(super) file_bytes: u64,
}

/// The segment files that the journal and the recycler share.
#[derive(Debug)]
pub(super) struct SegmentPool {
    disk: Arc<dyn Disk>,
    segment_bytes: u64,
    spares_max: usize,
    /// Set by any failed write or sync, and never cleared.
    poisoned: AtomicBool,
    /// True once a write inside a segment has hit a full disk, which implies copy-on-write.
    copies_on_write: AtomicBool,
    /// Held for one step of disk work. Lock it before `queue`, never after.
    spares: Mutex<VecDeque<u64>>,
    /// The queue of segments. Its lock is held only briefly.
    queue: Mutex<SegmentQueue>,
}

#[derive(Debug)]
struct SegmentQueue {
    /// The number of the next segment, prepared or not.
    next: u64,
    ready: Option<PreparedSegment>,
    /// The number and size of each segment to retire, oldest first.
    released: VecDeque<(u64, u64)>,
}

impl SegmentPool {
    pub(super) fn new(
        disk: Arc<dyn Disk>,
        (segment_bytes, spares_max): (u64, usize),
        next: u64,
        spares: Vec<u64>,
    ) -> Self {
        let queue = SegmentQueue { next, ready: None, released: VecDeque::new() };
        Self {
            disk,
            segment_bytes,
            spares_max,
            poisoned: AtomicBool::new(false),
            copies_on_write: AtomicBool::new(false),
            spares: Mutex::new(spares.into()),
            queue: Mutex::new(queue),
        }
    }

    /// Returns the next segment, preparing it if needed. Returns the same one until it has
    /// [started](Self::mark_started).
    pub(super) fn next(&self) -> Result<PreparedSegment, AppendError> {
        loop {
            if let Some(ready) = self.queue.lock().ready.clone() {
                return Ok(ready);
            }
            self.step()?;
        }
    }

    /// Records that a segment has durably started, so that its successor may be prepared.
    pub(super) fn mark_started(&self, number: u64) {
        let mut queue = self.queue.lock();
        queue.ready = None;
        queue.next = number + 1;
    }

    /// Queues segments for retirement. Readers must no longer be able to locate them.
    pub(super) fn release(&self, segments: impl IntoIterator<Item = (u64, u64)>) {
        self.queue.lock().released.extend(segments);
    }

    /// Frees disk space by removing one prepared or spare file other than segment `wanted`. Returns false if
    /// none is left.
    pub(super) fn free_space(&self, wanted: u64) -> Result<bool, AppendError> {
        self.copies_on_write.store(true, Ordering::Relaxed);
        let mut spares = self.spares.lock();
        self.check()?;
        let ready = {
            let mut queue = self.queue.lock();
            queue.ready.take_if(|ready| ready.number != wanted)
        };
        let name = match (ready, spares.pop_front()) {
            (Some(ready), spare) => {
                spares.extend(spare);
                FileKind::Log(ready.number).name()
            }
            (None, Some(spare)) => FileKind::Spare(spare).name(),
            (None, None) => return Ok(false),
        };
        self.classify(&name, self.disk.remove(&name))?;
        self.sync_folder()?;
        Ok(true)
    }

    pub(super) fn check(&self) -> Result<(), AppendError> {
        if self.poisoned.load(Ordering::Acquire) { Err(AppendError::Poisoned) } else { Ok(()) }
    }

    pub(super) fn poison(&self, name: String, source: io::Error) -> AppendError {
        self.poisoned.store(true, Ordering::Release);
        AppendError::Failed { name, source }
    }

    /// Prepares or retires one file. Returns false if there was no work.
    ///
    /// Preparing comes first because an append may be waiting, unless a released segment can be reused or
    /// must free space.
    fn step(&self) -> Result<bool, AppendError> {
        let mut spares = self.spares.lock();
        self.check()?;
        let (next, is_ready, released) = {
            let queue = self.queue.lock();
            (queue.next, queue.ready.is_some(), queue.released.front().copied())
        };
        let keeps = released.is_some_and(|(_, file_bytes)| {
            file_bytes == self.segment_bytes && spares.len() < self.spares_max
        });
        let prepared = if is_ready {
            None
        } else if let Some(spare) = spares.pop_front() {
            let reused = self.reuse(spare, next);
            if matches!(reused, Err(AppendError::OutOfDescriptors { .. })) {
                spares.push_front(spare);
            }
            // Any other failure abandons the spare, so that an unusable file cannot block progress.
            Some(reused?)
        } else if keeps {
            None
        } else {
            match self.create(next) {
                Err(AppendError::DiskFull { .. }) if released.is_some() => None,
                created => Some(created?),
            }
        };
        if prepared.is_some() {
            self.queue.lock().ready = prepared;
            return Ok(true);
        }
        let Some((number, _)) = released else { return Ok(false) };
        self.retire(number, keeps)?;
        self.queue.lock().released.pop_front();
        if keeps {
            spares.push_back(number);
        }
        Ok(true)
    }

    fn retire(&self, number: u64, keep: bool) -> Result<(), AppendError> {
        let name = FileKind::Log(number).name();
        if keep {
            self.classify(&name, self.disk.rename(&name, &FileKind::Spare(number).name()))?;
        } else {
            self.classify(&name, self.disk.remove(&name))?;
        }
        self.sync_folder()
    }

    fn reuse(&self, spare: u64, number: u64) -> Result<PreparedSegment, AppendError> {
        let spare = FileKind::Spare(spare).name();
        let name = FileKind::Log(number).name();
        let file = self.classify(&spare, self.disk.open_log(&spare))?;
        self.classify(&spare, self.disk.rename(&spare, &name))?;
        self.sync_folder()?;
        Ok(PreparedSegment { number, file, file_bytes: self.segment_bytes })
    }

    fn create(&self, number: u64) -> Result<PreparedSegment, AppendError> {
        let name = FileKind::Log(number).name();
        let file = match self.disk.create(&name) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                self.remove_unstarted(&name, number)?;
                self.disk.create(&name)
            }
            created => created,
        };
        let file = self.classify(&name, file)?;
        if let Err(error) = self.fill(&name, &*file, number) {
            // Free the space. If this fails too, the next attempt removes the file.
            drop(self.disk.remove(&name));
            return Err(error);
        }
        self.sync_folder()?;
        // Direct I/O is only an optimization: fall back to the ordinary handle.
        let file = self.disk.open_log(&name).unwrap_or(file);
        Ok(PreparedSegment { number, file, file_bytes: self.segment_bytes })
    }

    /// Removes a segment left by a failed attempt. Some file systems need space even for that, so a failure
    /// counts as a full disk.
    fn remove_unstarted(&self, name: &str, number: u64) -> Result<(), AppendError> {
        self.disk.remove(name).map_err(|error| {
            tracing::warn!(%error, name, "cannot remove an unfinished journal segment; retrying later");
            AppendError::DiskFull { segment: number }
        })
    }

    fn fill(&self, name: &str, file: &dyn DiskFile, number: u64) -> Result<(), AppendError> {
        let mut at = 0;
        while at < self.segment_bytes {
            let end = self.segment_bytes.min(at + SYNC_CHUNK_BYTES);
            self.classify(name, fill_zeros(file, at, end))?;
            self.sync_filled(name, file, number)?;
            at = end;
        }
        if self.copies_on_write.load(Ordering::Relaxed) {
            // Check for headroom. If this segment took the last space, the next write would remove it again.
            let headroom = self.segment_bytes.min(HEADROOM_BYTES);
            self.classify(name, fill_zeros(file, 0, headroom))?;
            self.sync_filled(name, file, number)?;
        }
        Ok(())
    }

    /// Syncs the zeros. Some file systems allocate only on writeback. A full disk then loses no data, because
    /// the file is discarded.
    fn sync_filled(&self, name: &str, file: &dyn DiskFile, number: u64) -> Result<(), AppendError> {
        file.sync_data().map_err(|source| {
            if is_full(&source) {
                AppendError::DiskFull { segment: number }
            } else {
                self.poison(name.to_owned(), source)
            }
        })
    }

    fn sync_folder(&self) -> Result<(), AppendError> {
        self.disk.sync_dir(FOLDER).map_err(|source| self.poison(FOLDER.to_owned(), source))
    }

    fn classify<T>(&self, name: &str, result: io::Result<T>) -> Result<T, AppendError> {
        result.map_err(|source| self.failed(name, source))
    }

    /// Classifies a failure that left durable data intact.
    fn failed(&self, name: &str, source: io::Error) -> AppendError {
        AppendError::recoverable(name, self.queue.lock().next, source)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::RealDisk;
    use crate::disk::failing::FailingDisk;

    /// ZFS refuses removals on a full pool.
    #[test]
    fn an_unremovable_partial_segment_counts_as_a_full_disk() {
        let directory = tempfile::tempdir().unwrap();
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(directory.path()).unwrap());
        disk.create_folder(FOLDER).unwrap();
        // Creating the file succeeds, but filling it fails.
        let full = Arc::new(FailingDisk::after(disk, 1));
        let pool = SegmentPool::new(full.clone(), (4096, 1), 2, Vec::new());
        for attempt in 0..3 {
            let refused = pool.next().unwrap_err();
            assert!(
                matches!(refused, AppendError::DiskFull { segment: 2 }),
                "{attempt}: {refused}"
            );
        }
        full.allow(usize::MAX);
        assert_eq!(pool.next().unwrap().number, 2);
    }
}
