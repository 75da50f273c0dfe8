//! Version 7 of a definition appends its bound.
//!
//! Each field's default means "as in version 6".

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tombolo_replication::TableDefinition;

#[derive(Default, PartialEq, Serialize, Deserialize)]
pub(super) struct ExtensionV7 {
    bytes_max: Option<u64>,
    /// The bound in the schema that the table was created with, once that has changed.
    created_with_bytes: Option<u64>,
}

impl ExtensionV7 {
    pub(super) fn of(table: &TableDefinition) -> Self {
        let created = table.created_schema.as_deref();
        Self {
            bytes_max: table.shape.schema.bytes_max,
            created_with_bytes: created.and_then(|schema| schema.bytes_max),
        }
    }

    /// Completes a table that was decoded as far as version 6 goes.
    pub(super) fn apply(&self, table: &mut TableDefinition) {
        Arc::make_mut(&mut table.shape.schema).bytes_max = self.bytes_max;
        if let Some(created) = &mut table.created_schema {
            Arc::make_mut(created).bytes_max = self.created_with_bytes;
        }
    }
}
