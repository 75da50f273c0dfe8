//! Version 6 of a definition appends whether its texts keep their history.
//!
//! Each field's default means "as in version 5".

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tombolo_replication::TableDefinition;

#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct ExtensionV6 {
    keep_history: bool,
    /// The `keep_history` of the schema that the table was created with, once the schema has changed.
    created_with_history: bool,
}

impl ExtensionV6 {
    pub(super) fn of(table: &TableDefinition) -> Self {
        let created = table.created_schema.as_deref();
        Self {
            keep_history: table.shape.schema.keep_history,
            created_with_history: created.is_some_and(|schema| schema.keep_history),
        }
    }

    /// Completes a table that was decoded as far as version 5 goes.
    pub(super) fn apply(self, table: &mut TableDefinition) {
        Arc::make_mut(&mut table.shape.schema).keep_history = self.keep_history;
        if let Some(created) = &mut table.created_schema {
            Arc::make_mut(created).keep_history = self.created_with_history;
        }
    }
}
