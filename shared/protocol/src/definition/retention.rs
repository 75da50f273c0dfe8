//! Version 5 of a definition appends its retention of conflicts.
//!
//! Each field's default means "as in version 4".

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tombolo_replication::TableDefinition;

#[derive(Default, PartialEq, Serialize, Deserialize)]
pub(super) struct ExtensionV5 {
    conflict_retention_s: Option<u64>,
    /// The retention in the schema that the table was created with, once that has changed.
    created_with_s: Option<u64>,
}

impl ExtensionV5 {
    pub(super) fn of(table: &TableDefinition) -> Self {
        let created = table.created_schema.as_deref();
        Self {
            conflict_retention_s: table.shape.schema.conflict_retention_s,
            created_with_s: created.and_then(|schema| schema.conflict_retention_s),
        }
    }

    /// Completes a table that was decoded as far as version 4 goes.
    pub(super) fn apply(&self, table: &mut TableDefinition) {
        Arc::make_mut(&mut table.shape.schema).conflict_retention_s = self.conflict_retention_s;
        if let Some(created) = &mut table.created_schema {
            Arc::make_mut(created).conflict_retention_s = self.created_with_s;
        }
    }
}
