//! This backend runs redb on a [`DiskFile`], real or simulated.
//!
//! redb writes pages in hash order, which takes four times as long as sequential writes. The backend
//! buffers as many pages as redb itself does, and writes them in file order. An optional thread
//! does the writing, so that redb need not wait.
//!
//! redb flushes some pages early and ignores errors when it does. A failed write or sync may have lost data
//! that later calls would not report, so all later writes and syncs fail too.
//!
//! The backend adds no other guarantees and takes no file lock: one process owns the directory (see
//! [`RealDisk`](crate::disk::RealDisk)) and opens the database once.

mod buffered_file;
mod write_buffer;

use std::io;
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use redb::StorageBackend;

use self::buffered_file::BufferedFile;
use crate::StorageError;
use crate::disk::DiskFile;
use crate::threads::lower_thread_priority;

/// The configuration of the page write buffer.
#[derive(Clone, Copy, Debug)]
pub struct WriteBufferOptions {
    /// The approximate amount of written data held in memory between syncs.
    pub capacity_bytes: usize,
    /// True if a background thread writes the pages. Without it, the order of I/O is deterministic.
    pub has_thread: bool,
}

/// A handle that lets the database's owner control the write buffer.
#[derive(Clone, Debug)]
pub(crate) struct PagesHandle(Arc<BufferedFile>);

impl PagesHandle {
    /// Runs `work`, which opens or checks a database, even on a full copy-on-write disk.
    ///
    /// Opening only writes a flag to the file. If a crash loses that write, the file stays as its last commit
    /// left it.
    pub(crate) fn tolerate_full_disk<T>(&self, work: impl FnOnce() -> T) -> T {
        self.0.tolerate_full_disk(work)
    }

    /// Waits until the buffer is within its capacity. Call it before each transaction: waiting inside one
    /// would block readers too.
    pub(crate) fn flush_excess(&self) -> io::Result<()> {
        self.0.flush_excess()
    }

    /// Makes all later writes fail at once.
    pub(crate) fn refuse_writes(&self) {
        self.0.failure.get_or_init(|| io::ErrorKind::NotFound);
    }

    pub(crate) fn file_bytes(&self) -> Result<u64, StorageError> {
        self.0.file.len_bytes().map_err(StorageError::Disk)
    }

    pub(crate) fn has_thread(&self) -> bool {
        self.0.has_thread
    }
}

/// A redb storage backend over one file.
#[derive(Debug)]
pub struct RedbBackend {
    pages: Arc<BufferedFile>,
    writer: Option<JoinHandle<()>>,
}

impl RedbBackend {
    /// Creates a backend that needs exclusive use of `file`.
    pub fn new(file: Arc<dyn DiskFile>, options: WriteBufferOptions) -> io::Result<Self> {
        let pages = Arc::new(BufferedFile::new(file, options));
        let spawn = || {
            let pages = Arc::clone(&pages);
            thread::Builder::new().name("state".to_owned()).spawn(crate::in_current_space(
                move || {
                    lower_thread_priority("state file writer");
                    if let Err(error) = pages.run_writer() {
                        tracing::error!(%error, "cannot write the state file");
                    }
                },
            ))
        };
        let writer = options.has_thread.then(spawn).transpose()?;
        Ok(Self { pages, writer })
    }

    pub(crate) fn pages(&self) -> PagesHandle {
        PagesHandle(Arc::clone(&self.pages))
    }
}

impl Drop for RedbBackend {
    /// Joins the writer thread, so that it no longer holds the file.
    fn drop(&mut self) {
        self.pages.stop();
        if let Some(writer) = self.writer.take() {
            writer.join().ok();
        }
    }
}

impl StorageBackend for RedbBackend {
    fn len(&self) -> io::Result<u64> {
        self.pages.file.len_bytes()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> io::Result<()> {
        self.pages.read(offset, out)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.pages.set_len(len)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.pages.sync()
    }

    /// Never writes past the end: redb extends the file first.
    fn write(&self, offset: u64, data: &[u8]) -> io::Result<()> {
        self.pages.write(offset, data)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::sync::mpsc::{Receiver, channel};

    use parking_lot::Mutex;
    use redb::{Database, ReadableDatabase, TableDefinition};

    use super::*;
    use crate::disk::exhausted::is_full;
    use crate::disk::{Disk, RealDisk};

    const TABLE: TableDefinition<u64, u64> = TableDefinition::new("t");

    #[derive(Debug, Default)]
    struct FailsFirstSync(AtomicBool);

    impl DiskFile for FailsFirstSync {
        fn read_exact_at(&self, _: &mut [u8], _: u64) -> io::Result<()> {
            Ok(())
        }

        fn write_all_at(&self, _: &[u8], _: u64) -> io::Result<()> {
            Ok(())
        }

        fn set_len(&self, _: u64) -> io::Result<()> {
            Ok(())
        }

        fn len_bytes(&self) -> io::Result<u64> {
            Ok(0)
        }

        fn sync_data(&self) -> io::Result<()> {
            if self.0.swap(true, Ordering::Relaxed) {
                Ok(())
            } else {
                Err(io::Error::new(io::ErrorKind::StorageFull, "lost"))
            }
        }
    }

    /// redb ignores an error during cache eviction and would otherwise commit.
    #[test]
    fn a_failed_sync_fails_all_later_writes_and_syncs() {
        let options = WriteBufferOptions { capacity_bytes: 0, has_thread: false };
        let backend = RedbBackend::new(Arc::new(FailsFirstSync::default()), options).unwrap();
        assert_eq!(backend.write(0, &[1]).unwrap_err().to_string(), "lost");
        for later in [backend.write(0, &[1]), backend.sync_data()] {
            assert!(is_full(&later.unwrap_err()));
        }
    }

    /// A file whose writes block until the sender is dropped.
    #[derive(Debug)]
    struct StalledFile(Mutex<Receiver<()>>);

    impl DiskFile for StalledFile {
        fn read_exact_at(&self, bytes: &mut [u8], _: u64) -> io::Result<()> {
            bytes.fill(2);
            Ok(())
        }

        fn write_all_at(&self, _: &[u8], _: u64) -> io::Result<()> {
            self.0.lock().recv().unwrap_err();
            Ok(())
        }

        fn set_len(&self, _: u64) -> io::Result<()> {
            Ok(())
        }

        fn len_bytes(&self) -> io::Result<u64> {
            Ok(1 << 20)
        }

        fn sync_data(&self) -> io::Result<()> {
            Ok(())
        }
    }

    /// A blocked write inside a transaction would block redb's readers.
    #[test]
    fn a_stalled_disk_blocks_only_between_transactions() {
        const PAGE: usize = 4 << 10;
        let (sender, receiver) = channel();
        let file = Arc::new(StalledFile(Mutex::new(receiver)));
        let options = WriteBufferOptions { capacity_bytes: 2 * PAGE, has_thread: true };
        let backend = RedbBackend::new(file, options).unwrap();
        for page in 0..6 {
            backend.write(page * PAGE as u64, &[1; PAGE]).unwrap();
        }
        let read = |page| {
            let mut bytes = [0; PAGE];
            backend.read(page * PAGE as u64, &mut bytes).unwrap();
            bytes[0]
        };
        assert_eq!([0, 5, 6].map(read), [1, 1, 2]);

        let pages = backend.pages();
        let flusher = thread::spawn(move || pages.flush_excess());
        assert!(!flusher.is_finished());
        drop(sender);
        flusher.join().unwrap().unwrap();
        backend.sync_data().unwrap();
    }

    /// Overflows the buffer, with and without a thread. Closing must also release the directory lock.
    #[test]
    fn committed_transactions_survive_reopening() {
        for has_thread in [false, true] {
            let options = WriteBufferOptions { capacity_bytes: 64 << 10, has_thread };
            let directory = tempfile::tempdir().unwrap();
            let disk = RealDisk::open(directory.path()).unwrap();
            let backend = RedbBackend::new(disk.create("state").unwrap(), options).unwrap();
            let mut builder = Database::builder();
            builder.set_cache_size(64 << 10);
            let database = builder.create_with_backend(backend).unwrap();
            for round in 0..3 {
                let transaction = database.begin_write().unwrap();
                let mut table = transaction.open_table(TABLE).unwrap();
                for key in 0..20_000 {
                    table.insert(key * 7_919 % 20_000, key + round).unwrap();
                }
                drop(table);
                transaction.commit().unwrap();
            }
            drop((database, disk));

            let disk = RealDisk::open(directory.path()).unwrap();
            let backend = RedbBackend::new(disk.open("state").unwrap(), options).unwrap();
            let database = builder.create_with_backend(backend).unwrap();
            let table = database.begin_read().unwrap().open_table(TABLE).unwrap();
            for key in 0..20_000 {
                let value = table.get(key * 7_919 % 20_000).unwrap().unwrap().value();
                assert_eq!(value, key + 2);
            }
        }
    }
}
