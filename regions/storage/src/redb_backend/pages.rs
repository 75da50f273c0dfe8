//! A buffered file flushes redb's pages in batches.
//!
//! redb holds locks that its readers need while it writes. A full or stalled disk therefore blocks only syncs
//! and the start of the next [transaction](Pages::make_room); until then, writes stay in memory. This needs
//! the writer thread: without it, writes block.

use core::time::Duration;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError};

use super::Gathering;
use super::gathered::{Found, Gathered, Part};
use crate::disk::DiskFile;
use crate::exhausted::is_full;

/// The most sequential data written per sync. Clients wait for journal syncs, which queue behind it.
const PART_BYTES: usize = 1 << 20;

/// The disk counts as stalled if a flush takes longer than this.
const STALLED_AFTER: Duration = Duration::from_secs(1);

/// The buffer limit during a stall, as a multiple of its capacity. A materializer transaction dirties half a
/// capacity, and a commit flushes redb's own buffer, which is one more.
const ROOMS_MAX: usize = 3;

/// A file and its write buffer.
#[derive(Debug)]
pub(super) struct Pages {
    pub(super) file: Arc<dyn DiskFile>,
    /// The normal size limit of the buffer.
    room_bytes: usize,
    has_thread: bool,
    gathered: Mutex<Gathered>,
    /// Notified when the buffer is more than half full, and on shutdown.
    changed: Condvar,
    /// Notified when a batch has been written.
    has_left: Condvar,
    /// True if the disk has accepted no writes for a while.
    is_stalled: AtomicBool,
    /// Held while writing to the file. Lock it before `buffer`, never after.
    writing: Mutex<()>,
    /// The cause of the first failed write or sync. redb may see only a later failure.
    failure: OnceLock<io::ErrorKind>,
    has_ended: AtomicBool,
    /// True while writes that hit a full disk may stay buffered.
    may_stay: AtomicBool,
}

impl Pages {
    pub(super) fn new(file: Arc<dyn DiskFile>, gathering: Gathering) -> Self {
        let Gathering { room_bytes, has_thread } = gathering;
        Self {
            file,
            room_bytes,
            has_thread,
            gathered: Mutex::default(),
            changed: Condvar::new(),
            has_left: Condvar::new(),
            is_stalled: AtomicBool::new(false),
            writing: Mutex::default(),
            failure: OnceLock::new(),
            has_ended: AtomicBool::new(false),
            may_stay: AtomicBool::new(false),
        }
    }

    /// Runs `work`, whose writes must be safe to lose in a crash. On a full disk they stay in memory until
    /// the first sync after `work`.
    pub(super) fn without_room<T>(&self, work: impl FnOnce() -> T) -> T {
        self.may_stay.store(true, Ordering::Release);
        let done = work();
        self.may_stay.store(false, Ordering::Release);
        done
    }

    pub(super) fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let found = lock(&self.gathered).read(offset, out);
        match found {
            Found::Here => return Ok(()),
            Found::InFile => {}
            Found::InBoth => {
                self.sync()?;
                if lock(&self.gathered).read(offset, out) == Found::InBoth {
                    return Err(io::ErrorKind::StorageFull.into());
                }
            }
        }
        self.file.read_exact_at(out, offset)
    }

    /// Buffers a write. If that overfills the buffer, waits for a flush unless the disk is stalled.
    pub(super) fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.check()?;
        let mut gathered = lock(&self.gathered);
        gathered.put(offset, bytes);
        let gathered_bytes = gathered.bytes();
        if gathered_bytes > self.room_bytes / 2 {
            self.changed.notify_one();
        }
        if gathered_bytes <= self.room_bytes {
            return Ok(());
        }
        if self.has_thread && gathered_bytes <= ROOMS_MAX * self.room_bytes {
            self.wait_for_thread(gathered);
            return Ok(());
        }
        drop(gathered);
        self.write_part(&lock(&self.writing)).map(drop)
    }

    fn wait_for_thread(&self, gathered: MutexGuard<'_, Gathered>) {
        let waits = |gathered: &mut Gathered| {
            gathered.bytes() > self.room_bytes && !self.is_stalled.load(Ordering::Relaxed)
        };
        let waited = self.has_left.wait_timeout_while(gathered, STALLED_AFTER, waits);
        let (_gathered, waited) = waited.unwrap_or_else(PoisonError::into_inner);
        if waited.timed_out() {
            self.is_stalled.store(true, Ordering::Relaxed);
        }
    }

    /// Flushes until the buffer is within its capacity. Blocks on the disk, so redb must hold no lock.
    pub(super) fn make_room(&self) -> io::Result<()> {
        while lock(&self.gathered).bytes() > self.room_bytes {
            if !self.write_part(&lock(&self.writing))? {
                break;
            }
        }
        Ok(())
    }

    pub(super) fn set_len(&self, len_bytes: u64) -> io::Result<()> {
        let _writing = lock(&self.writing);
        lock(&self.gathered).forget(len_bytes, u64::MAX);
        self.file.set_len(len_bytes)
    }

    /// Flushes the buffer and makes the file's content and length durable.
    pub(super) fn sync(&self) -> io::Result<()> {
        let writing = lock(&self.writing);
        let mut parts = 0;
        while self.write_part(&writing)? {
            parts += 1;
        }
        // The last batch already synced the whole file.
        if parts > 0 { Ok(()) } else { self.try_to(|file| file.sync_data()) }
    }

    /// Flushes a batch whenever the buffer is more than half full, until [`Self::end`] or an error.
    pub(super) fn write_aside(&self) -> io::Result<()> {
        loop {
            let mut gathered = lock(&self.gathered);
            while gathered.bytes() <= self.room_bytes / 2 && !self.has_ended.load(Ordering::Relaxed)
            {
                gathered = self.changed.wait(gathered).unwrap_or_else(PoisonError::into_inner);
            }
            drop(gathered);
            if self.has_ended.load(Ordering::Relaxed) {
                return Ok(());
            }
            self.write_part(&lock(&self.writing))?;
        }
    }

    pub(super) fn end(&self) {
        let _gathered = lock(&self.gathered);
        self.has_ended.store(true, Ordering::Relaxed);
        self.changed.notify_all();
    }

    /// Writes and syncs the next batch. Returns false if none was written. A failed batch stays readable in
    /// memory.
    fn write_part(&self, _writing: &MutexGuard<'_, ()>) -> io::Result<bool> {
        self.check()?;
        let Some(part) = lock(&self.gathered).take_part(PART_BYTES) else { return Ok(false) };
        let is_written = self.try_to(|file| match write_out(file, &part) {
            Err(error) if is_full(&error) && self.may_stay.load(Ordering::Acquire) => Ok(false),
            written => written.and_then(|()| file.sync_data()).map(|()| true),
        })?;
        let mut gathered = lock(&self.gathered);
        if is_written {
            gathered.left();
            self.is_stalled.store(false, Ordering::Relaxed);
            self.has_left.notify_all();
        } else {
            gathered.stays();
        }
        Ok(is_written)
    }

    fn check(&self) -> io::Result<()> {
        match self.failure.get() {
            Some(kind) => {
                Err(io::Error::new(*kind, "a write or sync of the state has failed before"))
            }
            None => Ok(()),
        }
    }

    fn try_to<T>(&self, work: impl FnOnce(&dyn DiskFile) -> io::Result<T>) -> io::Result<T> {
        let mut failure = Failure { told: &self.failure, kind: io::ErrorKind::Other };
        let done = work(&*self.file).inspect_err(|error| failure.kind = error.kind())?;
        core::mem::forget(failure);
        Ok(done)
    }
}

/// A guard that records a failure if I/O ends in an error or a panic.
struct Failure<'a> {
    told: &'a OnceLock<io::ErrorKind>,
    kind: io::ErrorKind,
}

impl Drop for Failure<'_> {
    fn drop(&mut self) {
        self.told.get_or_init(|| self.kind);
    }
}

/// Writes a batch, coalescing adjacent extents.
fn write_out(file: &dyn DiskFile, part: &Part) -> io::Result<()> {
    let (mut at, mut run) = (part.first().map_or(0, |(offset, _)| *offset), Vec::new());
    for (offset, piece) in part.iter() {
        if at + run.len() as u64 != *offset {
            file.write_all_at(&run, at)?;
            run.clear();
            at = *offset;
        }
        run.extend_from_slice(piece);
    }
    file.write_all_at(&run, at)
}

/// Ignores lock poisoning: [`Failure`] records any I/O that a panic interrupts.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
