//! Version 8 of a definition appends the declared fields that its table was created with.
//!
//! The default means "as in version 7": they are the present ones.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tombolo_datatypes::Fields;
use tombolo_replication::TableDefinition;

use crate::DecodeError;

#[derive(Default, PartialEq, Serialize, Deserialize)]
pub(super) struct ExtensionV8 {
    first_fields: Option<String>,
}

impl ExtensionV8 {
    pub(super) fn of(table: &TableDefinition) -> Self {
        Self { first_fields: table.first_fields().map(|first| first.to_json().as_str().to_owned()) }
    }

    /// Completes a table that was decoded as far as version 7 goes.
    pub(super) fn apply(&self, table: &mut TableDefinition) -> Result<(), DecodeError> {
        if let (Some(text), Some(created)) = (&self.first_fields, &mut table.created_schema) {
            let fields =
                Fields::parse(text).map_err(|_| DecodeError::Malformed { what: "schema" })?;
            Arc::make_mut(created).fields = fields;
        }
        Ok(())
    }
}
