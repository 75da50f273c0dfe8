//! These methods bulk-load a new state file in key order, to copy a region.
//!
//! The file is not a valid state until [`StateDatabase::finish_load`] records its checkpoint. It has no
//! index of items or of idempotency keys: the region that opens it builds them.

use std::sync::Arc;

use tombolo_datatypes::ItemState;
use tombolo_protocol::encode_ledger_record;
use tombolo_replication::Catalog;
use tombolo_replication::idempotency::LedgerRecord;
use tombolo_replication::space::SpaceRecord;
use tombolo_replication::state_transfer::RecordPosition;
use tombolo_replication::tentative::VoidWrite;

use super::builds::Builds;
use super::edits::{self, Edits};
use super::rows::ItemTables;
use super::tentative::write_void;
use super::{CONTESTED, ITEMS, StateCheckpoint, StateDatabase, requests, write_meta};
use crate::StorageError;
use crate::keys::indexes::Indexes;
use crate::layer::Layer;

/// An item's key, its state, and a flag that is true if it may hold tombstones.
pub(crate) type BulkRow = (Box<[u8]>, Arc<ItemState>, bool);

impl StateDatabase {
    /// Adds items, durably.
    pub(crate) fn add_rows(&self, rows: &[BulkRow]) -> Result<(), StorageError> {
        let indexes = Indexes::default();
        let mut edits = Edits::new(&indexes);
        let mut rows = rows.iter();
        let mut unfinished = None;
        while rows.len() > 0 || unfinished.is_some() {
            let transaction = self.database.begin_write()?;
            let mut written = ItemTables::open(self, &transaction, &mut edits)?;
            written.unfinished = unfinished;
            // Rows arrive in order and share their pages, so only a paged item needs further transactions.
            while written.write_pages(self.chunk_bytes())?
                && let Some((key, state, has_tombstones)) = rows.next()
            {
                written.put(key, state)?;
                if *has_tombstones {
                    written.tombstones.insert(&**key, ())?;
                }
            }
            unfinished = written.close();
            edits::apply(&transaction, &edits.take())?;
            transaction.commit()?;
        }
        Ok(())
    }

    /// Adds idempotency records, durably.
    pub(crate) fn add_requests(&self, records: &[LedgerRecord]) -> Result<(), StorageError> {
        let transaction = self.database.begin_write()?;
        let mut table = transaction.open_table(requests::REQUESTS)?;
        for record in records {
            table.insert(
                &requests::key(RecordPosition::of(record)),
                &*encode_ledger_record(record)?,
            )?;
        }
        drop(table);
        Ok(transaction.commit()?)
    }

    /// Adds void writes whose cuts `catalog` has, durably.
    pub(crate) fn add_void(
        &self,
        void: &[VoidWrite],
        catalog: &Catalog,
    ) -> Result<(), StorageError> {
        let transaction = self.database.begin_write()?;
        write_void(&transaction, void, (catalog, catalog))?;
        Ok(transaction.commit()?)
    }

    /// Clears the member list and the losses, which name members, and replaces the list of spaces, durably.
    ///
    /// Voided data serves again, because all regions of the new cluster begin with it.
    pub(crate) fn clear_members(
        &self,
        checkpoint: StateCheckpoint,
        spaces: &[SpaceRecord],
    ) -> Result<(), StorageError> {
        let before = checkpoint.catalog.clone();
        let imported = checkpoint.position.streams.vector();
        let mut catalog = checkpoint.catalog.for_another_cluster(imported);
        catalog.record_spaces(spaces);
        let mut without = StateCheckpoint { catalog, ..checkpoint };
        without.committed.voided_after_ms = None;
        let transaction = self.begin_durable()?;
        write_meta(&transaction, &before, &without)?;
        Ok(transaction.commit()?)
    }

    /// Records the checkpoint of the loaded data in one durable two-phase commit.
    pub(crate) fn finish_load(&self, checkpoint: &StateCheckpoint) -> Result<(), StorageError> {
        let builds =
            Builds::of(&Indexes::of(&checkpoint.catalog), &self.snapshot()?, &Layer::default())?;
        let transaction = self.begin_durable()?;
        builds.write(&transaction, &Builds::default())?;
        // Readers expect these tables even if there are no items.
        transaction.open_table(ITEMS)?;
        transaction.open_table(CONTESTED)?;
        write_meta(&transaction, &Catalog::default(), checkpoint)?;
        Ok(transaction.commit()?)
    }
}
