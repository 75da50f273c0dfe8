//! Version 4 of a definition appends its schema and its group.
//!
//! Each field's default means "as in version 3".

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tombolo_datatypes::{Fields, Pointer};
use tombolo_replication::{IndexDefinition, Schema, Strategy, TableDefinition, TableGroupName};

use crate::DecodeError;
use crate::function::decode_function_name;

const MALFORMED: DecodeError = DecodeError::Malformed { what: "schema" };

#[derive(Default, PartialEq, Serialize, Deserialize)]
pub(super) struct ExtensionV4 {
    fields: Option<String>,
    present: AlterableV4,
    created_with: Option<AlterableV4>,
    group: Option<String>,
    created_in: Option<String>,
    created_resolver: Option<String>,
}

/// The parts of a schema that can change.
#[derive(Default, PartialEq, Serialize, Deserialize)]
struct AlterableV4 {
    ttl_ms: Option<u64>,
    indexes: Vec<(String, Vec<String>)>,
    function: Option<String>,
}

impl ExtensionV4 {
    pub(super) fn of(table: &TableDefinition) -> Self {
        let group = |of: Strategy| Some(of.leader_follower()?.group?.to_string());
        let schema = &table.shape.schema;
        Self {
            fields: (!schema.fields.is_empty())
                .then(|| schema.fields.to_json().as_str().to_owned()),
            present: AlterableV4::of(schema),
            created_with: table.created_schema.as_deref().map(AlterableV4::of),
            group: group(table.shape.strategy),
            created_in: table.created_with.and_then(|(strategy, _)| group(strategy)),
            created_resolver: table.created_resolver.map(|it| it.name().to_owned()),
        }
    }

    /// Completes a table that was decoded as far as version 3 goes.
    pub(super) fn apply(&self, table: &mut TableDefinition) -> Result<(), DecodeError> {
        let parse = |text: &str| Fields::parse(text).ok();
        let fields = self.fields.as_deref().map_or(Some(Fields::default()), parse);
        let fields = fields.ok_or(MALFORMED)?;
        table.shape.schema = self.present.with(&fields)?;
        table.created_schema = self.created_with.as_ref().map(|it| it.with(&fields)).transpose()?;
        let resolver = self.created_resolver.as_deref().map(str::parse);
        table.created_resolver = resolver.transpose().map_err(|_| MALFORMED)?;
        let created = table.created_with.as_mut().map(|(strategy, _)| strategy);
        let strategies = [Some(&mut table.shape.strategy), created];
        for (strategy, group) in strategies.into_iter().zip([&self.group, &self.created_in]) {
            if let (Some(Strategy::LeaderFollower(settings)), Some(group)) = (strategy, group) {
                settings.group = Some(TableGroupName::new(group).ok_or(MALFORMED)?);
            }
        }
        Ok(())
    }
}

impl AlterableV4 {
    fn of(schema: &Schema) -> Self {
        let indexes = schema.indexes.iter().map(|(name, index)| {
            (name.clone(), index.fields.iter().map(|field| field.as_str().to_owned()).collect())
        });
        let function = schema.function.as_ref().map(ToString::to_string);
        Self { ttl_ms: schema.ttl_ms, indexes: indexes.collect(), function }
    }

    fn with(&self, fields: &Fields) -> Result<Arc<Schema>, DecodeError> {
        let mut indexes = BTreeMap::new();
        for (name, fields) in &self.indexes {
            let fields = fields.iter().map(|field| Pointer::parse(field).ok());
            let fields = fields.collect::<Option<_>>().ok_or(MALFORMED)?;
            indexes.insert(name.clone(), IndexDefinition { fields });
        }
        let function = self.function.as_deref().map(decode_function_name).transpose()?;
        let fields = fields.clone();
        let ttl_ms = self.ttl_ms;
        Ok(Arc::new(Schema { fields, ttl_ms, indexes, function, ..Schema::default() }))
    }
}
