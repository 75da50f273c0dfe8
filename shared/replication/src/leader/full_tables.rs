//! A cache that evicts only keys with a TTL can fill up with others. The leader then refuses every write that may store
//! data in it, whichever protocol that came by. Only the leader knows whether a script adds or removes.
//!
//! The leader counts no keys, so it asks the region whether such a table is full. Only the keys without a TTL count for
//! that, so no write is refused while evictions could still make room.

use core::fmt::Debug;
use std::sync::Arc;

use tombolo_datatypes::{ItemState, Operation};

use super::Leader;
use crate::quota::StorageRefusal;
use crate::{EvictionPolicy, TableDefinition, TableId};

/// Knows the sizes of a region's tables.
pub trait FullTables: Debug + Send + Sync {
    /// True if the keys that `table` may not evict exceed its bound.
    fn is_full(&self, table: &TableId) -> bool;
}

impl Leader {
    /// Lets it refuse the growth of full tables.
    #[must_use]
    pub fn with_full_tables(self, tables: Arc<dyn FullTables>) -> Self {
        Self { full_tables: Some(tables), ..self }
    }

    /// Checks that `table` has room for `operation` on `state`.
    pub(super) fn check_table_room(
        &self,
        table: &TableDefinition,
        operation: &Operation,
        state: &ItemState,
    ) -> Result<(), StorageRefusal> {
        let is_full = table.shape.schema.eviction == EvictionPolicy::Volatile
            && self.full_tables.as_ref().is_some_and(|tables| tables.is_full(&table.id));
        // Lost values count against the bound, so conflicts can still be settled.
        if is_full && !matches!(operation, Operation::Settle(_)) && !operation.only_removes(state) {
            return Err(StorageRefusal::TableFull);
        }
        Ok(())
    }
}
