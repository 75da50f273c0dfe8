//! These methods bulk-load a new state file in key order, to copy a region.
//!
//! The file is not a valid state until [`State::conclude`] records its checkpoint.

use std::sync::Arc;

use tombolo_datatypes::ItemState;
use tombolo_replication::Catalog;
use tombolo_replication::idempotency::KeptRecord;

use super::rows::Rows;
use super::{CONTESTED, ITEMS, Materialized, State, requests, write_meta};
use crate::StorageError;
use crate::item_bytes::ItemBytes;

/// An item's key, its state, and a flag that is true if it may hold tombstones.
pub(crate) type Row = (ItemBytes, Arc<ItemState>, bool);

impl State {
    /// Adds items, durably.
    pub(crate) fn add_rows(&self, rows: &[Row]) -> Result<(), StorageError> {
        let transaction = self.database.begin_write()?;
        let mut written = Rows::open(&transaction)?;
        for (key, state, remembers_removals) in rows {
            written.put(key, state)?;
            if *remembers_removals {
                written.removals.insert(&**key, ())?;
            }
        }
        drop(written);
        Ok(transaction.commit()?)
    }

    /// Adds idempotency records, durably.
    pub(crate) fn add_requests(&self, records: &[KeptRecord]) -> Result<(), StorageError> {
        let transaction = self.database.begin_write()?;
        requests::write(&transaction, records, &[])?;
        Ok(transaction.commit()?)
    }

    /// Clears the member list, durably.
    pub(crate) fn leave_members(&self, of: Materialized) -> Result<(), StorageError> {
        let before = of.catalog.clone();
        let without =
            Materialized { catalog: of.catalog.with_members_of(&Catalog::default()), ..of };
        let mut transaction = self.database.begin_write()?;
        transaction.set_quick_repair(true);
        write_meta(&transaction, &before, &without)?;
        Ok(transaction.commit()?)
    }

    /// Records the checkpoint of the loaded data in one durable two-phase commit.
    pub(crate) fn conclude(&self, of: &Materialized) -> Result<(), StorageError> {
        let mut transaction = self.database.begin_write()?;
        transaction.set_quick_repair(true);
        // Readers expect these tables even if there are no items.
        transaction.open_table(ITEMS)?;
        transaction.open_table(CONTESTED)?;
        write_meta(&transaction, &Catalog::default(), of)?;
        Ok(transaction.commit()?)
    }
}
