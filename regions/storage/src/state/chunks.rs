//! This writer spreads many rows over transactions that are not durable on their own.
//!
//! redb spills dirty pages once they exceed half its cache, then reads and rewrites them at commit. Each
//! transaction therefore dirties at most a quarter. The caller's next durable commit covers them all, and a
//! crash before it undoes them. Views keep the previous snapshot meanwhile.

use redb::{Durability, WriteTransaction};

use super::StateDatabase;
use super::edits::{self, Edits};
use super::rows::{ItemTables, PAGE_BYTES};
use crate::StorageError;
use crate::keys::indexes::Indexes;

#[derive(Debug)]
pub(super) struct ChunkWriter<'a> {
    pub(super) state: &'a StateDatabase,
    /// The edits that are not written yet.
    pub(super) edits: Edits<'a>,
    chunk_bytes: usize,
}

impl StateDatabase {
    /// Returns the most data that one transaction may change.
    pub(super) fn chunk_bytes(&self) -> usize {
        PAGE_BYTES.max(self.cache_bytes / 4)
    }

    /// Begins a transaction that the next durable commit covers.
    pub(super) fn begin_chunk(&self) -> Result<WriteTransaction, StorageError> {
        let mut transaction = self.database.begin_write()?;
        transaction.set_durability(Durability::None)?;
        Ok(transaction)
    }

    /// Begins a transaction whose commit is durable and records the free pages, so that no restart walks the file.
    pub(super) fn begin_durable(&self) -> Result<WriteTransaction, StorageError> {
        let mut transaction = self.database.begin_write()?;
        transaction.set_quick_repair(true);
        Ok(transaction)
    }
}

impl<'a> ChunkWriter<'a> {
    pub(super) fn new(state: &'a StateDatabase, indexes: &'a Indexes) -> Self {
        Self { state, edits: Edits::new(indexes), chunk_bytes: state.chunk_bytes() }
    }

    /// Calls `write_next` until it returns false, or has failed. The caller must write the edits that are left.
    pub(super) fn write_rows(
        &mut self,
        mut write_next: impl FnMut(&mut ItemTables<'_, '_>) -> Result<bool, StorageError>,
    ) -> Result<(), StorageError> {
        let mut has_more = true;
        let mut unfinished = None;
        while has_more || unfinished.is_some() {
            let transaction = self.state.begin_chunk()?;
            let mut rows = ItemTables::open(self.state, &transaction, &mut self.edits)?;
            rows.unfinished = unfinished;
            while rows.write_pages(self.chunk_bytes)?
                && has_more
                && !rows.has_changed(self.chunk_bytes)
            {
                has_more = write_next(&mut rows)?;
            }
            unfinished = rows.close();
            transaction.commit()?;
            if self.edits.bytes() >= self.chunk_bytes {
                self.write_edits()?;
            }
        }
        Ok(())
    }

    /// Writes the waiting edits.
    pub(super) fn write_edits(&mut self) -> Result<(), StorageError> {
        for chunk in self.edits.take().chunks(self.chunk_bytes / PAGE_BYTES) {
            let transaction = self.state.begin_chunk()?;
            edits::apply(&transaction, chunk)?;
            transaction.commit()?;
        }
        Ok(())
    }
}
