//! A buffered file flushes redb's pages in batches.
//!
//! redb holds locks that its readers need while it writes. A full or stalled disk therefore blocks only syncs
//! and the start of the next [transaction](BufferedFile::flush_excess); until then, writes stay in memory. This needs
//! the writer thread: without it, writes block.

use core::time::Duration;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::{Condvar, Mutex, MutexGuard};

use super::WriteBufferOptions;
use super::write_buffer::{BufferRead, FlushBatch, WriteBuffer};
use crate::disk::DiskFile;
use crate::disk::exhausted::is_full;

/// The most sequential data written per sync. Clients wait for journal syncs, which queue behind it.
const BATCH_BYTES: usize = 1 << 20;

/// The disk counts as stalled if a flush takes longer than this.
const STALLED_AFTER: Duration = Duration::from_secs(1);

/// The buffer limit during a stall, as a multiple of its capacity. A materializer transaction dirties half a
/// capacity, and a commit flushes redb's own buffer, which is one more.
const OVERFILL_FACTOR_MAX: usize = 3;

#[derive(Debug)]
pub(super) struct BufferedFile {
    pub(super) file: Arc<dyn DiskFile>,
    /// The normal size limit of the buffer.
    capacity_bytes: usize,
    pub(super) has_thread: bool,
    buffer: Mutex<WriteBuffer>,
    /// Notified when the buffer is more than half full, and on shutdown.
    changed: Condvar,
    flushed: Condvar,
    /// True if the disk has accepted no writes for a while.
    is_stalled: AtomicBool,
    /// Held while writing to the file. Lock it before `buffer`, never after.
    writing: Mutex<()>,
    /// The cause of the first failed write or sync. redb may see only a later failure.
    pub(super) failure: OnceLock<io::ErrorKind>,
    is_stopped: AtomicBool,
    /// True while writes that hit a full disk may stay buffered.
    tolerates_full_disk: AtomicBool,
}

impl BufferedFile {
    pub(super) fn new(file: Arc<dyn DiskFile>, options: WriteBufferOptions) -> Self {
        let WriteBufferOptions { capacity_bytes, has_thread } = options;
        Self {
            file,
            capacity_bytes,
            has_thread,
            buffer: Mutex::default(),
            changed: Condvar::new(),
            flushed: Condvar::new(),
            is_stalled: AtomicBool::new(false),
            writing: Mutex::default(),
            failure: OnceLock::new(),
            is_stopped: AtomicBool::new(false),
            tolerates_full_disk: AtomicBool::new(false),
        }
    }

    /// Runs `work`, whose writes must be safe to lose in a crash. On a full disk they stay in memory until
    /// the first sync after `work`.
    pub(super) fn tolerate_full_disk<T>(&self, work: impl FnOnce() -> T) -> T {
        self.tolerates_full_disk.store(true, Ordering::Release);
        let done = work();
        self.tolerates_full_disk.store(false, Ordering::Release);
        done
    }

    pub(super) fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let found = self.buffer.lock().read(offset, out);
        match found {
            BufferRead::Hit => return Ok(()),
            BufferRead::Miss => {}
            BufferRead::Partial => {
                self.sync()?;
                if self.buffer.lock().read(offset, out) == BufferRead::Partial {
                    return Err(io::ErrorKind::StorageFull.into());
                }
            }
        }
        self.file.read_exact_at(out, offset)
    }

    /// Buffers a write. If that overfills the buffer, waits for a flush unless the disk is stalled.
    pub(super) fn write(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.check()?;
        let mut buffer = self.buffer.lock();
        buffer.put(offset, bytes);
        let buffered_bytes = buffer.bytes();
        if buffered_bytes > self.capacity_bytes / 2 {
            self.changed.notify_one();
        }
        if buffered_bytes <= self.capacity_bytes {
            return Ok(());
        }
        if self.has_thread && buffered_bytes <= OVERFILL_FACTOR_MAX * self.capacity_bytes {
            self.wait_for_thread(buffer);
            return Ok(());
        }
        drop(buffer);
        self.flush_batch(&self.writing.lock()).map(drop)
    }

    fn wait_for_thread(&self, mut buffer: MutexGuard<'_, WriteBuffer>) {
        let waits = |buffer: &mut WriteBuffer| {
            buffer.bytes() > self.capacity_bytes && !self.is_stalled.load(Ordering::Relaxed)
        };
        if self.flushed.wait_while_for(&mut buffer, waits, STALLED_AFTER).timed_out() {
            self.is_stalled.store(true, Ordering::Relaxed);
        }
    }

    /// Flushes until the buffer is within its capacity. Blocks on the disk, so redb must hold no lock.
    pub(super) fn flush_excess(&self) -> io::Result<()> {
        while self.buffer.lock().bytes() > self.capacity_bytes {
            if !self.flush_batch(&self.writing.lock())? {
                break;
            }
        }
        Ok(())
    }

    pub(super) fn set_len(&self, len_bytes: u64) -> io::Result<()> {
        self.check()?;
        let _writing = self.writing.lock();
        self.buffer.lock().discard(len_bytes, u64::MAX);
        self.file.set_len(len_bytes)
    }

    /// Flushes the buffer and makes the file's content and length durable.
    pub(super) fn sync(&self) -> io::Result<()> {
        let writing = self.writing.lock();
        let mut batches = 0;
        while self.flush_batch(&writing)? {
            batches += 1;
        }
        // The last batch already synced the whole file.
        if batches > 0 { Ok(()) } else { self.guarded_io(|file| file.sync_data()) }
    }

    /// Flushes a batch whenever the buffer is more than half full, until [`Self::stop`] or an error.
    pub(super) fn run_writer(&self) -> io::Result<()> {
        loop {
            let mut buffer = self.buffer.lock();
            while buffer.bytes() <= self.capacity_bytes / 2
                && !self.is_stopped.load(Ordering::Relaxed)
            {
                self.changed.wait(&mut buffer);
            }
            drop(buffer);
            if self.is_stopped.load(Ordering::Relaxed) {
                return Ok(());
            }
            self.flush_batch(&self.writing.lock())?;
        }
    }

    pub(super) fn stop(&self) {
        let _buffer = self.buffer.lock();
        self.is_stopped.store(true, Ordering::Relaxed);
        self.changed.notify_all();
    }

    /// Writes and syncs the next batch. Returns false if none was written. A failed batch stays readable in
    /// memory.
    fn flush_batch(&self, _writing: &MutexGuard<'_, ()>) -> io::Result<bool> {
        self.check()?;
        let Some(batch) = self.buffer.lock().take_batch(BATCH_BYTES) else { return Ok(false) };
        let is_written = self.guarded_io(|file| match write_coalesced(file, &batch) {
            Err(error) if is_full(&error) && self.tolerates_full_disk.load(Ordering::Acquire) => {
                Ok(false)
            }
            written => written.and_then(|()| file.sync_data()).map(|()| true),
        })?;
        let mut buffer = self.buffer.lock();
        if is_written {
            buffer.complete_batch();
            self.is_stalled.store(false, Ordering::Relaxed);
            self.flushed.notify_all();
        } else {
            buffer.requeue_batch();
        }
        Ok(is_written)
    }

    fn check(&self) -> io::Result<()> {
        match self.failure.get() {
            Some(kind) => {
                Err(io::Error::new(*kind, "an earlier write or sync of the state file failed"))
            }
            None => Ok(()),
        }
    }

    fn guarded_io<T>(&self, work: impl FnOnce(&dyn DiskFile) -> io::Result<T>) -> io::Result<T> {
        let mut failure = PoisonOnDrop { slot: &self.failure, kind: io::ErrorKind::Other };
        let done = work(&*self.file).inspect_err(|error| failure.kind = error.kind())?;
        core::mem::forget(failure);
        Ok(done)
    }
}

/// A guard that records a failure if I/O ends in an error or a panic.
struct PoisonOnDrop<'a> {
    slot: &'a OnceLock<io::ErrorKind>,
    kind: io::ErrorKind,
}

impl Drop for PoisonOnDrop<'_> {
    fn drop(&mut self) {
        self.slot.get_or_init(|| self.kind);
    }
}

fn write_coalesced(file: &dyn DiskFile, batch: &FlushBatch) -> io::Result<()> {
    let mut at = batch.first().map_or(0, |(offset, _)| *offset);
    let mut run = Vec::new();
    for (offset, extent) in batch.iter() {
        if at + run.len() as u64 != *offset {
            file.write_all_at(&run, at)?;
            run.clear();
            at = *offset;
        }
        run.extend_from_slice(extent);
    }
    file.write_all_at(&run, at)
}
