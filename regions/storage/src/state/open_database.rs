//! This wrapper closes a database safely even if its file is damaged.
//!
//! Closing writes to the file, and redb may panic on damage. A panic during unwinding would abort the
//! process. So a file with known damage is never closed, and any other panic on close is caught. No data is
//! lost: commits are durable without a close, and the next start inspects the file. A shutdown counts as
//! clean only if the close succeeds.

use core::ops::{Deref, DerefMut};
use core::sync::atomic::{AtomicBool, Ordering};

use redb::{Database, WriteTransaction};

use super::guarded;
use crate::StorageError;
use crate::outage::Running;
use crate::redb_backend::PagesHandle;

#[derive(Debug)]
pub(super) struct OpenDatabase {
    /// `None` only after closing.
    database: Option<Database>,
    pages: PagesHandle,
    is_damaged: AtomicBool,
    /// The run marker, if a region runs on this database.
    running: Option<Running>,
}

impl OpenDatabase {
    pub(super) fn new(database: Database, pages: PagesHandle) -> Self {
        Self { database: Some(database), pages, is_damaged: AtomicBool::new(false), running: None }
    }

    /// Begins a transaction once the write buffer is within its capacity.
    pub(super) fn begin_write(&self) -> Result<WriteTransaction, StorageError> {
        self.pages.make_room().map_err(redb::StorageError::Io)?;
        Ok(self.deref().begin_write()?)
    }

    /// Attaches the run marker, which a clean close removes.
    pub(super) fn runs(&mut self, running: Running) {
        self.running = Some(running);
    }

    /// Closes the database, which writes to the file once more.
    pub(super) fn close(mut self) -> Result<(), StorageError> {
        self.end()
    }

    fn end(&mut self) -> Result<(), StorageError> {
        let Some(database) = self.database.take() else { return Ok(()) };
        if *self.is_damaged.get_mut() {
            core::mem::forget(database);
            return Ok(());
        }
        guarded(|| Ok(database.close()?))?;
        if let Some(running) = self.running.take() {
            running.stopped();
        }
        Ok(())
    }

    /// Abandons the file: the database is never closed, and its memory is leaked.
    pub(super) fn leave(&self) {
        self.is_damaged.store(true, Ordering::Relaxed);
    }
}

impl Deref for OpenDatabase {
    type Target = Database;

    #[expect(clippy::expect_used, reason = "it is taken only where this is dropped")]
    fn deref(&self) -> &Database {
        self.database.as_ref().expect("a database that is not dropped")
    }
}

impl DerefMut for OpenDatabase {
    #[expect(clippy::expect_used, reason = "it is taken only where this is dropped")]
    fn deref_mut(&mut self) -> &mut Database {
        self.database.as_mut().expect("a database that is not dropped")
    }
}

impl Drop for OpenDatabase {
    fn drop(&mut self) {
        if let Err(error) = self.end() {
            tracing::warn!(%error, "the state was not closed in good order");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use redb::TableDefinition;

    use super::*;
    use crate::disk::{Disk, RealDisk};
    use crate::{Gathering, RedbBackend};

    const ROWS: TableDefinition<'static, u64, &[u8]> = TableDefinition::new("rows");

    /// Corrupts all pages but the first before closing, with the cache disabled.
    #[test]
    fn a_file_that_was_damaged_meanwhile_is_closed_without_a_panic_and_not_in_good_order() {
        let directory = tempfile::tempdir().unwrap();
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(directory.path()).unwrap());
        let file = disk.create("state").unwrap();
        let gathering = Gathering { room_bytes: 0, has_thread: false };
        let backend = RedbBackend::new(Arc::clone(&file), gathering).unwrap();
        let pages = backend.pages();
        let database = Database::builder().set_cache_size(0).create_with_backend(backend);
        let mut database = OpenDatabase::new(database.unwrap(), pages);
        database.runs(Running::begin(&disk).unwrap());
        for round in 0..3_u8 {
            let transaction = database.begin_write().unwrap();
            let mut rows = transaction.open_table(ROWS).unwrap();
            for row in 0..1_000 {
                rows.insert(row, &*vec![round; 100]).unwrap();
            }
            drop(rows);
            transaction.commit().unwrap();
        }
        for page in 1..file.len_bytes().unwrap() / 4096 {
            file.write_all_at(&[0xAB; 4096], page * 4096).unwrap();
        }
        drop(database);
        assert_eq!(disk.list("").unwrap(), ["running", "state"]);
    }
}
