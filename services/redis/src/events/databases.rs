//! Writes and deadlines name a table by its id, and events name a database by its number.

use std::sync::Arc;

use tombolo_datatypes::redis::key_bytes;
use tombolo_redis_executor::{DATABASES, table_of};
use tombolo_region::DeadlineEntry;
use tombolo_replication::{Catalog, TableDefinition, TableId};

use crate::tracking::DatabaseKey;

/// The table of each database, as of one catalog.
#[derive(Debug)]
pub(super) struct DatabaseTables([Option<Arc<TableDefinition>>; DATABASES]);

impl DatabaseTables {
    pub(super) fn of(catalog: &Catalog) -> Self {
        Self(core::array::from_fn(|database| catalog.by_name(table_of(database)).cloned()))
    }

    pub(super) fn number_of(&self, id: TableId) -> Option<usize> {
        self.0.iter().position(|table| table.as_ref().is_some_and(|table| table.id == id))
    }

    /// Returns `None` if the table is dropped, or is no database.
    pub(super) fn key_of(&self, entry: &DeadlineEntry) -> Option<DatabaseKey> {
        self.0.iter().enumerate().find_map(|(database, table)| {
            let text = entry.key_in(&table.as_ref()?.id)?;
            Some(DatabaseKey { database, key: key_bytes(text).into() })
        })
    }

    pub(super) fn has_home(&self, database: usize) -> bool {
        self.0[database].as_ref().is_some_and(|table| table.shape.strategy.home().is_some())
    }

    /// True if a table is gone in `next`, or has lost its home. A client may have read a write from that home which
    /// never reaches this region.
    pub(super) fn is_outdated_by(&self, next: &Self) -> bool {
        self.0.iter().zip(&next.0).any(|tables| match tables {
            (None, _) => false,
            (Some(_), None) => true,
            (Some(old), Some(new)) => {
                let has_moved = old.reign.holder.is_some() && old.reign.holder != new.reign.holder;
                old.id != new.id || has_moved
            }
        })
    }
}
