//! A schema holds the optional parts of a table's definition: declared fields, a lifetime, indexes, a
//! function, the retention of conflicts, the history of texts, and the bound and the policy of a cache.

use std::collections::{BTreeMap, BTreeSet};

use tombolo_causality::CollectFew as _;
use tombolo_datatypes::redis::KeySize;
use tombolo_datatypes::{DataType, Fields, JsonText, Pointer, TableFeature};
use tombolo_resolvers::ResolverKind;

use crate::request::Ttl;
use crate::{FunctionName, TableName, TableShape};

/// The most indexes of a table.
pub const INDEXES_MAX: usize = 16;
/// The most fields of an index.
pub(crate) const INDEX_FIELDS_MAX: usize = 8;
/// The largest schema, by [`Schema::bytes`]. Every step of a failover carries it in an agreed change.
const SCHEMA_BYTES_MAX: usize = 16 << 10;

/// The optional parts of a definition. The default has none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Schema {
    /// The declared fields of a document table. A table only gains them.
    pub fields: Fields,
    /// The lifetime of an item whose write names none.
    pub ttl_ms: Option<u64>,
    /// The indexes, by name.
    pub indexes: BTreeMap<String, IndexDefinition>,
    /// The function of a `custom` table. No other table has one.
    pub function: Option<FunctionName>,
    /// The time for which conflicts are kept. Without it, each region's setting holds.
    pub conflict_retention_s: Option<u64>,
    /// True if a `text` table keeps deleted content, so that Yjs snapshots open.
    pub keep_history: bool,
    /// The size beyond which a `redis` table evicts keys.
    pub bytes_max: Option<u64>,
    /// The keys that it evicts. Without a bound this has no effect.
    pub eviction: EvictionPolicy,
}

/// The keys that a cache evicts, under the names of Redis's `maxmemory-policy`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum EvictionPolicy {
    /// It evicts any key.
    #[default]
    AllKeys,
    /// It evicts only keys with a TTL, and refuses growth once the others exceed the bound.
    Volatile,
}

impl EvictionPolicy {
    /// Both policies.
    pub const ALL: [Self; 2] = [Self::AllKeys, Self::Volatile];

    /// Returns its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::AllKeys => "allkeys-lru",
            Self::Volatile => "volatile-lru",
        }
    }

    /// True if it lets a cache evict a key of this size.
    pub fn allows(self, key: KeySize) -> bool {
        self == Self::AllKeys || key.deadline.is_some()
    }

    /// Returns its name, unless it is the default, which a definition omits.
    pub fn name_unless_default(self) -> Option<&'static str> {
        (self != Self::default()).then(|| self.name())
    }
}

/// An index orders a table's items by some of their fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IndexDefinition {
    /// The fields, the most significant first. A segment `*` stands for each element or member.
    pub fields: Vec<Pointer>,
}

/// The reason why a table cannot have a schema.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SchemaError {
    /// The lifetime is out of range.
    #[error("`ttl_ms` must be null, or an integer from 1 to {}", Ttl::MS_MAX)]
    Ttl,
    /// The retention of conflicts is out of range.
    #[error(
        "`conflict_retention_s` must be null, or an integer from 1 to {}",
        Schema::CONFLICT_RETENTION_S_MAX
    )]
    ConflictRetention,
    /// The bound is out of range.
    #[error("`bytes_max` must be null, or an integer from 1 to {}", Schema::BOUND_BYTES_MAX)]
    Bound,
    /// The table has a bound or a policy, and its data type cannot evict.
    #[error("a `{0}` table cannot have `bytes_max` or `eviction`; only a `redis` table can")]
    NoEviction(DataType),
    /// The table keeps its items for ever.
    #[error("items of a `{kind}` table cannot expire; remove `ttl_ms`")]
    NoExpiry {
        /// The resolver or the data type that keeps them.
        kind: &'static str,
    },
    /// The table has only one of a function and the resolver `custom`.
    #[error("`function` and the resolver `custom` must be given together")]
    Function,
    /// The table has a function and an index.
    #[error("a `custom` table cannot have `indexes`; drop them, or use another resolver")]
    IndexedFunction,
    /// The table has an index, and its data type takes none.
    #[error("a `{0}` table cannot have `indexes`")]
    IndexedType(DataType),
    /// The table keeps history, and its data type has none.
    #[error("a `{0}` table cannot have `keep_history`; only a `text` table can")]
    NoHistory(DataType),
    /// The table has too many indexes.
    #[error("`indexes` cannot have more than {INDEXES_MAX} entries")]
    TooManyIndexes,
    /// An index has an invalid name.
    #[error(
        "invalid index name {name:?}: use 1 to 63 characters of a-z, 0-9, _ and -, starting with a letter"
    )]
    IndexName {
        /// The name.
        name: String,
    },
    /// An index has no fields, too many, or one twice.
    #[error("`indexes.{name}.fields` must list 1 to {INDEX_FIELDS_MAX} different fields")]
    IndexFields {
        /// The index.
        name: String,
    },
    /// A field of an index has the segment `*`, and could never match.
    #[error("`indexes.{name}.fields[{at}]` is deeper than any value")]
    TooDeep {
        /// The index.
        name: String,
        /// The field's place, from 0.
        at: usize,
    },
    /// The schema is too large.
    #[error("`fields` and `indexes` have {bytes} bytes; the limit is {SCHEMA_BYTES_MAX}")]
    TooLarge {
        /// Its size.
        bytes: usize,
    },
}

impl Schema {
    /// The longest retention of conflicts: ten years.
    pub const CONFLICT_RETENTION_S_MAX: u64 = 10 * 366 * 86_400;

    /// The largest `bytes_max`. Every client of JSON reads it exactly.
    pub const BOUND_BYTES_MAX: u64 = 1 << 50;

    /// Checks its limits, and that it fits the resolver of `shape`.
    pub fn check(&self, shape: &TableShape) -> Result<(), SchemaError> {
        if self.ttl_ms.is_some_and(|ms| !(1..=Ttl::MS_MAX).contains(&ms)) {
            return Err(SchemaError::Ttl);
        }
        let retentions_s = 1..=Self::CONFLICT_RETENTION_S_MAX;
        if self.conflict_retention_s.is_some_and(|seconds| !retentions_s.contains(&seconds)) {
            return Err(SchemaError::ConflictRetention);
        }
        if self.ttl_ms.is_some() && !shape.allows_expiry() {
            return Err(SchemaError::NoExpiry { kind: shape.kind() });
        }
        if self.function.is_some() != (shape.resolver == ResolverKind::Custom) {
            return Err(SchemaError::Function);
        }
        if self.function.is_some() && !self.indexes.is_empty() {
            return Err(SchemaError::IndexedFunction);
        }
        if !shape.data_type.supports(TableFeature::Indexes) && !self.indexes.is_empty() {
            return Err(SchemaError::IndexedType(shape.data_type));
        }
        if self.keep_history && !shape.data_type.can_keep_history() {
            return Err(SchemaError::NoHistory(shape.data_type));
        }
        if self.bytes_max.is_some_and(|bytes| !(1..=Self::BOUND_BYTES_MAX).contains(&bytes)) {
            return Err(SchemaError::Bound);
        }
        let evicts = self.bytes_max.is_some() || self.eviction != EvictionPolicy::default();
        if evicts && !shape.data_type.can_evict() {
            return Err(SchemaError::NoEviction(shape.data_type));
        }
        if self.indexes.len() > INDEXES_MAX {
            return Err(SchemaError::TooManyIndexes);
        }
        self.indexes.iter().try_for_each(|(name, index)| index.check(name.clone()))?;
        let bytes = self.bytes();
        if bytes > SCHEMA_BYTES_MAX { Err(SchemaError::TooLarge { bytes }) } else { Ok(()) }
    }

    /// Returns the length of the JSON of `fields`, and of the names and pointers of the indexes.
    pub(crate) fn bytes(&self) -> usize {
        self.fields.to_json().as_str().len() + self.index_bytes()
    }

    pub(crate) fn index_bytes(&self) -> usize {
        let fields = self.indexes.values().flat_map(|index| &index.fields).map(Pointer::as_str);
        self.indexes.keys().map(String::as_str).chain(fields).map(str::len).sum()
    }
}

impl IndexDefinition {
    fn check(&self, name: String) -> Result<(), SchemaError> {
        let count = self.fields.len();
        let different = self.fields.iter().collect_few::<BTreeSet<&Pointer>>().len();
        // Stored definitions may have deeper pointers, but none with a wildcard.
        let is_too_deep = |field: &Pointer| {
            field.has_wildcard() && field.segments().count() > JsonText::DEPTH_MAX
        };
        if TableName::new(&name).is_err() {
            Err(SchemaError::IndexName { name })
        } else if !(1..=INDEX_FIELDS_MAX).contains(&count) || different < count {
            Err(SchemaError::IndexFields { name })
        } else if let Some(at) = self.fields.iter().position(is_too_deep) {
            Err(SchemaError::TooDeep { name, at })
        } else {
            Ok(())
        }
    }
}
