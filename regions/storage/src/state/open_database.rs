//! This wrapper closes a database safely even if its file is damaged.
//!
//! Closing writes to the file, and redb may panic on damage. A panic during unwinding would abort the
//! process. So a file with known damage is never closed, and any other panic on close is caught. No data is
//! lost: commits are durable without a close, and the next start inspects the file. A shutdown counts as
//! clean only if the close succeeds.

use core::ops::{Deref, DerefMut};
use core::sync::atomic::{AtomicBool, Ordering};

use redb::{Database, WriteTransaction};

use super::catch_damage;
use crate::StorageError;
use crate::metadata::outage::RunMarker;
use crate::state::redb_backend::PagesHandle;

#[derive(Debug)]
pub(super) struct OpenDatabase {
    /// `None` only after closing.
    database: Option<Database>,
    pages: PagesHandle,
    is_damaged: AtomicBool,
    is_discarded: AtomicBool,
    run_marker: Option<RunMarker>,
}

impl OpenDatabase {
    pub(super) fn new(database: Database, pages: PagesHandle) -> Self {
        Self {
            database: Some(database),
            pages,
            is_damaged: AtomicBool::new(false),
            is_discarded: AtomicBool::new(false),
            run_marker: None,
        }
    }

    /// Begins a transaction once the write buffer is within its capacity.
    pub(super) fn begin_write(&self) -> Result<WriteTransaction, StorageError> {
        self.pages.flush_excess().map_err(redb::StorageError::Io)?;
        Ok(self.deref().begin_write()?)
    }

    pub(super) fn set_run_marker(&mut self, run_marker: RunMarker) {
        self.run_marker = Some(run_marker);
    }

    /// Takes over the run marker of the database whose file this one has replaced, and discards that.
    pub(super) fn succeed(&mut self, replaced: &Self) {
        self.run_marker.clone_from(&replaced.run_marker);
        replaced.discard();
    }

    /// Ends all writes to a file that is being deleted. Reads go on.
    pub(super) fn discard(&self) {
        self.is_discarded.store(true, Ordering::Relaxed);
        self.pages.refuse_writes();
    }

    /// Closes the database, which writes to the file once more.
    pub(super) fn close(mut self) -> Result<(), StorageError> {
        self.close_once()
    }

    fn close_once(&mut self) -> Result<(), StorageError> {
        let Some(database) = self.database.take() else { return Ok(()) };
        if *self.is_damaged.get_mut() {
            core::mem::forget(database);
            return Ok(());
        }
        let closed = catch_damage(|| Ok(database.close()?));
        if *self.is_discarded.get_mut() {
            return Ok(());
        }
        closed?;
        if let Some(run_marker) = self.run_marker.take() {
            run_marker.clear();
        }
        Ok(())
    }

    /// Abandons the file: the database is never closed, and its memory is leaked.
    pub(super) fn abandon(&self) {
        self.is_damaged.store(true, Ordering::Relaxed);
    }
}

impl Deref for OpenDatabase {
    type Target = Database;

    #[expect(clippy::expect_used, reason = "it is taken only where this is dropped")]
    fn deref(&self) -> &Database {
        self.database.as_ref().expect("the database is open until it is dropped")
    }
}

impl DerefMut for OpenDatabase {
    #[expect(clippy::expect_used, reason = "it is taken only where this is dropped")]
    fn deref_mut(&mut self) -> &mut Database {
        self.database.as_mut().expect("the database is open until it is dropped")
    }
}

impl Drop for OpenDatabase {
    fn drop(&mut self) {
        if let Err(error) = self.close_once() {
            tracing::warn!(%error, "cannot close the state file cleanly");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use redb::TableDefinition;

    use super::*;
    use crate::disk::{Disk, RealDisk};
    use crate::{RedbBackend, WriteBufferOptions};

    const ROWS: TableDefinition<'static, u64, &[u8]> = TableDefinition::new("rows");

    /// Corrupts all pages but the first before closing, with the cache disabled.
    #[test]
    fn closing_a_damaged_file_keeps_the_run_marker_and_does_not_panic() {
        let directory = tempfile::tempdir().unwrap();
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(directory.path()).unwrap());
        let file = disk.create("state").unwrap();
        let options = WriteBufferOptions { capacity_bytes: 0, has_thread: false };
        let backend = RedbBackend::new(Arc::clone(&file), options).unwrap();
        let pages = backend.pages();
        let database = Database::builder().set_cache_size(0).create_with_backend(backend);
        let mut database = OpenDatabase::new(database.unwrap(), pages);
        database.set_run_marker(RunMarker::create(&disk).unwrap());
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
