//! These bodies answer `/v1/tables`, the indexes of a table, and `/v1/counts`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// A table's definition with its defaults filled in.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Table))]
pub struct TableBody {
    pub name: String,
    /// The name that it was defined with, if another table has that name too. `name` is then an alias.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub original_name: Option<String>,
    /// The change that defined it.
    pub id: String,
    pub r#type: String,
    pub resolver: String,
    /// The function of a `custom` table.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub function: Option<String>,
    pub strategy: StrategyBody,
    pub regions: Vec<String>,
    pub fields: FieldsBody,
    /// The lifetime of an item whose write names none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ttl_ms: Option<u64>,
    /// The time for which conflicts are kept, if the table has its own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub conflict_retention_s: Option<u64>,
    /// True if a text table keeps deleted content.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub keep_history: bool,
    /// The size beyond which a redis table evicts keys, if it is a cache.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes_max: Option<u64>,
    /// `volatile-lru` if it evicts only keys with a TTL.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub eviction: Option<String>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub indexes: BTreeMap<String, IndexBody>,
    pub consistency: String,
    /// The home that its definition or an alteration has named. A failover changes only `strategy.home`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub declared_home: Option<String>,
    /// The term of its home region. It rises with each takeover.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub epoch: Option<u32>,
    /// Former homes that are unavailable. Writes do not wait for them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub deposed: Vec<String>,
    /// A warning if its read and write quorums do not overlap, or if the call has changed them without a member.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// The declared fields of a document, by JSON pointer.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = TableFields, value_type = Object))]
pub struct FieldsBody(pub Option<Box<RawValue>>);

/// One of those fields.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct DeclaredFieldBody {
    pub r#type: String,
    pub resolver: String,
}

/// An index orders a table's items by some of their fields.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = IndexDefinition))]
pub struct IndexBody {
    /// JSON pointers, the most significant first. A segment `*` stands for each element or member: `/lines/*/sku`.
    pub fields: Vec<String>,
}

/// All tables.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Tables))]
pub struct TablesBody {
    pub tables: Vec<TableBody>,
}

/// The replication strategy of a table.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = TableStrategy))]
#[serde(tag = "mode", rename_all = "snake_case")]
pub enum StrategyBody {
    MultiLeader,
    LeaderFollower {
        home: String,
        acks: String,
        #[serde(skip_serializing_if = "Option::is_none")]
        followers: Option<usize>,
        failover_after_ms: Option<u64>,
        /// The group whose tables share this strategy and move together.
        #[serde(skip_serializing_if = "Option::is_none")]
        group: Option<String>,
    },
    Quorum {
        n: usize,
        w: usize,
        r: usize,
        ordered: bool,
        /// The preset that `w` and `r` follow. Without one they are fixed numbers.
        #[serde(skip_serializing_if = "Option::is_none")]
        preset: Option<String>,
    },
    /// The fields of a later release's strategy.
    #[serde(untagged, skip_serializing)]
    Unknown(serde_json::Map<String, serde_json::Value>),
}

/// A table's indexes in this region.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Indexes))]
pub struct IndexesBody {
    pub indexes: Vec<IndexStatusBody>,
}

/// An index and its progress.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = IndexStatus))]
pub struct IndexStatusBody {
    pub name: String,
    /// The JSON pointers of the indexed fields, in the order in which they sort.
    pub fields: Vec<String>,
    #[cfg_attr(feature = "openapi", schema(value_type = IndexState))]
    pub state: String,
    /// The items that the build has read. It is null for a token that may neither monitor nor read all keys.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub items_done: Option<u64>,
    /// The items that the build must read, if that is known and `items_done` is shown.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub items_total: Option<u64>,
}

/// An index answers queries once it is ready.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum IndexState {
    Building,
    Ready,
}

/// The latest counts. They are approximate while tables are written.
#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Counts))]
pub struct CountsBody {
    /// The time at which the oldest of these counts began.
    #[cfg_attr(feature = "openapi", schema(required, format = DateTime))]
    pub counted_at: Option<String>,
    /// True if newer counts are under way. Ask again to get them.
    pub counting: bool,
    pub tables: Vec<TableCountBody>,
}

/// The counts of one table. They are null before the first count and during a catch-up.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = TableCount))]
pub struct TableCountBody {
    pub table: String,
    #[cfg_attr(feature = "openapi", schema(required))]
    pub items: Option<u64>,
    /// The size of its keys and encoded rows, with versions, conflicts and deletions that are still kept. Indexes
    /// and the state file's free space do not count.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub bytes: Option<u64>,
    #[cfg_attr(feature = "openapi", schema(required))]
    pub open_conflicts: Option<u64>,
}

impl IndexState {
    /// Returns the contract's word.
    pub fn word(self) -> &'static str {
        match self {
            Self::Building => "building",
            Self::Ready => "ready",
        }
    }
}

impl TableBody {
    pub fn home(&self) -> Option<&str> {
        match &self.strategy {
            StrategyBody::LeaderFollower { home, .. } => Some(home),
            _ => None,
        }
    }

    /// Returns its declared home, if another region acts as its home.
    pub fn away_from(&self) -> Option<&str> {
        self.declared_home.as_deref().filter(|declared| self.home() != Some(declared))
    }

    pub fn group(&self) -> Option<&str> {
        match &self.strategy {
            StrategyBody::LeaderFollower { group, .. } => group.as_deref(),
            _ => None,
        }
    }
}
