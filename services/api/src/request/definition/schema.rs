//! This module parses the members of a table's [`Schema`].

use std::collections::BTreeMap;

use serde_json::{Map, Value};
use tombolo_datatypes::{Fields, FieldsError, Pointer};
use tombolo_replication::request::{ErrorCode, Ttl};
use tombolo_replication::{
    EvictionPolicy, FunctionName, IndexDefinition, Schema, SchemaError, TableName, TableShape,
};

use super::{bad, object_of, text_of};
use crate::problem::{Problem, excerpt};

/// The data types whose values an index can order.
const INDEXED_TYPES: [&str; 3] = ["register", "document", "revisions"];

/// The members of a definition or an alteration that can change a schema.
#[derive(Debug, Default, PartialEq)]
pub(super) struct SchemaChange {
    ttl: Ttl,
    /// The indexes to set. `None` drops one.
    indexes: Option<BTreeMap<String, Option<IndexDefinition>>>,
    function: Option<FunctionName>,
    conflict_retention: NumberChange,
    bytes_max: NumberChange,
    eviction: Option<EvictionPolicy>,
    keep_history: Option<bool>,
}

/// The change of an optional number.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
enum NumberChange {
    #[default]
    Keep,
    Set(u64),
    Remove,
}

impl NumberChange {
    fn read(member: Option<&Value>, invalid: SchemaError) -> Result<Self, SchemaError> {
        match member {
            None => Ok(Self::Keep),
            Some(Value::Null) => Ok(Self::Remove),
            Some(number) => number.as_u64().map(Self::Set).ok_or(invalid),
        }
    }

    fn apply(self, number: &mut Option<u64>) {
        match self {
            Self::Keep => {}
            Self::Set(new) => *number = Some(new),
            Self::Remove => *number = None,
        }
    }
}

impl SchemaChange {
    pub(super) fn read(members: &Map<String, Value>) -> Result<Self, Problem> {
        let ttl = match members.get("ttl_ms") {
            None => Ttl::Unnamed,
            Some(Value::Null) => Ttl::Never,
            Some(word) if word == "none" => Ttl::Never,
            Some(ms) => Ttl::After(ms.as_u64().ok_or(SchemaError::Ttl)?),
        };
        let indexes = object_of(members, "indexes")?.map(|indexes| {
            indexes.iter().map(|(name, it)| Ok((name.clone(), index(name, it)?))).collect()
        });
        let indexes: Option<Result<_, Problem>> = indexes;
        let function = text_of(members, "function")?.map(FunctionName::new).transpose();
        let function = function.map_err(|error| bad(format!("`function`: {error}")))?;
        let conflict_retention = NumberChange::read(
            members.get("conflict_retention_s"),
            SchemaError::ConflictRetention,
        )?;
        let bytes_max = NumberChange::read(members.get("bytes_max"), SchemaError::Bound)?;
        let keep_history = match members.get("keep_history") {
            None => None,
            Some(Value::Bool(keeps)) => Some(*keeps),
            Some(_) => return Err(bad("`keep_history` must be true or false")),
        };
        Ok(Self {
            ttl,
            indexes: indexes.transpose()?,
            function,
            conflict_retention,
            bytes_max,
            eviction: members.get("eviction").map(eviction).transpose()?,
            keep_history,
        })
    }

    /// Returns the schema of `shape` after this change.
    pub(super) fn applied_to(&self, shape: &TableShape) -> Result<Schema, Problem> {
        let mut schema = Schema::clone(&shape.schema);
        match self.ttl {
            Ttl::Unnamed | Ttl::At(_) => {}
            Ttl::After(ms) => schema.ttl_ms = Some(ms),
            Ttl::Never => schema.ttl_ms = None,
        }
        self.conflict_retention.apply(&mut schema.conflict_retention_s);
        self.bytes_max.apply(&mut schema.bytes_max);
        schema.eviction = self.eviction.unwrap_or(schema.eviction);
        schema.keep_history = self.keep_history.unwrap_or(schema.keep_history);
        schema.function = self.function.clone().or(schema.function);
        for (name, index) in self.indexes.iter().flatten() {
            match index {
                Some(index) => schema.indexes.insert(name.clone(), index.clone()),
                None => schema.indexes.remove(name),
            };
        }
        let data_type = shape.data_type.name();
        if !schema.indexes.is_empty() && !INDEXED_TYPES.contains(&data_type) {
            let detail = format!("a {data_type} table does not support `indexes`");
            return Err(Problem::SchemaMismatch { detail });
        }
        if schema.ttl_ms.is_some() && shape.data_type.is_redis() {
            let detail = "a redis table takes no default `ttl_ms`; give each key its own";
            return Err(Problem::coded(ErrorCode::ExpiryUnsupported, detail.to_owned()));
        }
        schema.check(shape)?;
        Ok(schema)
    }
}

/// Parses the member `eviction`. Null stands for the default.
fn eviction(member: &Value) -> Result<EvictionPolicy, Problem> {
    if member.is_null() {
        return Ok(EvictionPolicy::default());
    }
    let policy = EvictionPolicy::ALL.into_iter().find(|policy| member == policy.name());
    policy.ok_or_else(|| bad(r#"`eviction` must be "allkeys-lru" or "volatile-lru""#))
}

/// Parses the member `fields`.
pub(super) fn fields(declared: &Map<String, Value>) -> Result<Fields, Problem> {
    let text = serde_json::to_string(declared).map_err(|error| bad(error.to_string()))?;
    Fields::parse(&text).map_err(bad_fields)
}

/// Returns the fields of `table` with those that an alteration declares.
pub(super) fn added_fields(table: &TableShape, requested: &Value) -> Result<Fields, Problem> {
    let fixed = |detail| Err(Problem::coded(ErrorCode::FixedMember, detail));
    if !table.data_type.has_fields() {
        return fixed(Problem::FieldsMismatch { data_type: table.data_type.name() }.to_string());
    }
    let Some(declared) = requested.as_object().filter(|declared| !declared.is_empty()) else {
        return fixed(
            "a table can only gain fields, so `fields` must be an object that declares some"
                .to_owned(),
        );
    };
    if let Some((pointer, _)) = declared.iter().find(|(_, declaration)| declaration.is_null()) {
        return fixed(format!(
            "the declaration of the field {:?} cannot be removed",
            excerpt(pointer)
        ));
    }
    let added = fields(declared)?;
    if let Some((new, old)) = table.schema.fields.changed_by(&added).next() {
        return fixed(if new == old {
            format!("the declaration of the field {old:?} cannot be changed; use another field")
        } else {
            format!("the field {new:?} overlaps {old:?}, whose declaration cannot be changed")
        });
    }
    table.schema.fields.with(&added).map_err(bad_fields)
}

fn bad_fields(error: FieldsError) -> Problem {
    match error {
        FieldsError::Pointer(error) => bad_pointer(format!("`fields`: {error}")),
        FieldsError::Invalid(detail) => bad(detail),
    }
}

fn index(name: &str, requested: &Value) -> Result<Option<IndexDefinition>, Problem> {
    if TableName::new(name).is_err() {
        return Err(SchemaError::IndexName { name: excerpt(name) }.into());
    }
    if requested.is_null() {
        return Ok(None);
    }
    let expected = || bad(format!(r#"`indexes.{name}` must look like {{"fields":["/a","/b"]}}"#));
    let members = requested.as_object().ok_or_else(expected)?;
    if let Some(member) = members.keys().find(|member| *member != "fields") {
        return Err(Problem::UnknownMember { name: format!("indexes.{name}.{}", excerpt(member)) });
    }
    let fields = members.get("fields").and_then(Value::as_array).ok_or_else(expected)?;
    let fields = fields.iter().enumerate().map(|(at, field)| {
        Pointer::parse(field.as_str().ok_or_else(expected)?)
            .map_err(|error| bad_pointer(format!("`indexes.{name}.fields[{at}]`: {error}")))
    });
    Ok(Some(IndexDefinition { fields: fields.collect::<Result<_, _>>()? }))
}

fn bad_pointer(detail: String) -> Problem {
    Problem::coded(ErrorCode::BadPointer, detail)
}

impl From<SchemaError> for Problem {
    fn from(error: SchemaError) -> Self {
        let detail = error.to_string();
        match error {
            SchemaError::Ttl
            | SchemaError::ConflictRetention
            | SchemaError::Bound
            | SchemaError::IndexName { .. }
            | SchemaError::Function => bad(detail),
            SchemaError::NoExpiry { .. } => Problem::coded(ErrorCode::ExpiryUnsupported, detail),
            SchemaError::TooDeep { .. } => bad_pointer(detail),
            SchemaError::TooManyIndexes
            | SchemaError::IndexedFunction
            | SchemaError::IndexedType(_)
            | SchemaError::NoHistory(_)
            | SchemaError::NoEviction(_)
            | SchemaError::IndexFields { .. }
            | SchemaError::TooLarge { .. } => Self::SchemaMismatch { detail },
        }
    }
}
