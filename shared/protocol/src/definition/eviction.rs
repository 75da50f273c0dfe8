//! Version 10 of a definition appends its policy of eviction.
//!
//! Each field's default means "as in version 9".

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tombolo_replication::{EvictionPolicy, Schema, TableDefinition};

#[derive(Default, PartialEq, Serialize, Deserialize)]
pub(super) struct ExtensionV10 {
    policy: PolicyV10,
    /// The policy in the schema that the table was created with, once that has changed.
    first_policy: PolicyV10,
}

#[derive(Clone, Copy, Default, PartialEq, Serialize, Deserialize)]
enum PolicyV10 {
    #[default]
    AllKeys,
    Volatile,
}

impl ExtensionV10 {
    pub(super) fn of(table: &TableDefinition) -> Self {
        Self {
            policy: PolicyV10::of(&table.shape.schema),
            first_policy: table.created_schema.as_deref().map(PolicyV10::of).unwrap_or_default(),
        }
    }

    /// Completes a table that was decoded as far as version 9 goes.
    pub(super) fn apply(&self, table: &mut TableDefinition) {
        Arc::make_mut(&mut table.shape.schema).eviction = self.policy.into();
        if let Some(created) = &mut table.created_schema {
            Arc::make_mut(created).eviction = self.first_policy.into();
        }
    }
}

impl PolicyV10 {
    fn of(schema: &Schema) -> Self {
        match schema.eviction {
            EvictionPolicy::AllKeys => Self::AllKeys,
            EvictionPolicy::Volatile => Self::Volatile,
        }
    }
}

impl From<PolicyV10> for EvictionPolicy {
    fn from(policy: PolicyV10) -> Self {
        match policy {
            PolicyV10::AllKeys => Self::AllKeys,
            PolicyV10::Volatile => Self::Volatile,
        }
    }
}
