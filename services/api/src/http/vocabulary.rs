//! The vocabulary lists the words of the REST contract, including those not implemented yet.
//!
//! An unknown word is the client's mistake (400). An unimplemented one gets 422 `not_supported_yet`.

use std::sync::LazyLock;

use tombolo_datatypes::DataType;
use tombolo_resolvers::ResolverKind;

/// A data type as the contract names it.
#[derive(Debug)]
pub(crate) struct DataTypeWords {
    pub(crate) name: &'static str,
    /// Its resolvers, the default first.
    pub(crate) resolvers: Vec<&'static str>,
}

pub(crate) static DATA_TYPES: LazyLock<Vec<DataTypeWords>> = LazyLock::new(|| {
    let words = |data_type: DataType| DataTypeWords {
        name: data_type.name(),
        resolvers: ResolverKind::for_type(data_type).iter().map(|it| it.name()).collect(),
    };
    DataType::ALL.map(words).into()
});

pub(crate) const STRATEGY_MODES: [&str; 3] = ["multi_leader", "leader_follower", "quorum"];

/// A member of a strategy and its allowed words. The list is empty if the member is not enumerated.
pub(crate) type StrategyMember = (&'static str, &'static [&'static str]);

/// The members of each mode's strategy, apart from `mode`.
pub(crate) const STRATEGY_MEMBERS: [(&str, &[StrategyMember]); 3] = [
    ("multi_leader", &[]),
    (
        "leader_follower",
        &[
            ("home", &[]),
            ("acks", &["async", "semi_sync", "sync"]),
            ("followers", &[]),
            ("failover_after_ms", &[]),
            ("group", &[]),
        ],
    ),
    (
        "quorum",
        &[
            ("n", &[]),
            ("w", &[]),
            ("r", &[]),
            ("ordered", &[]),
            ("preset", &["balanced", "write_heavy", "read_heavy"]),
        ],
    ),
];

pub(crate) const CONSISTENCIES: [&str; 7] =
    ["eventual", "read_your_writes", "monotonic_reads", "session", "bounded", "quorum", "strong"];

/// The query parameters of all calls.
pub(crate) const PARAMETERS: [&str; 30] = [
    "session",
    "consistency",
    "wait_ms",
    "max_staleness_ms",
    "r",
    "w",
    "timeout_ms",
    "key",
    "table",
    "state",
    "prefix",
    "from",
    "to",
    "cursor",
    "after",
    "limit",
    "since",
    "latest",
    "lost",
    "scope",
    "region",
    "kind",
    "ttl_ms",
    "expires_at_ms",
    "reverse",
    "keys_only",
    "equal",
    "filter",
    "field",
    "count",
];

/// The parameters that select a call's data.
pub(crate) const SELECTORS: [&str; 7] = ["key", "table", "state", "prefix", "from", "to", "equal"];

pub(crate) const DEFINITION_MEMBERS: [&str; 13] = [
    "type",
    "resolver",
    "function",
    "strategy",
    "regions",
    "fields",
    "consistency",
    "ttl_ms",
    "indexes",
    "conflict_retention_s",
    "keep_history",
    "bytes_max",
    "eviction",
];

/// The immutable members of a table's definition. Only the move to `custom` changes `resolver`.
pub(crate) const FIXED_MEMBERS: [&str; 3] = ["type", "resolver", "regions"];

/// The members of a table's PATCH.
pub(crate) const ALTERATION_MEMBERS: [&str; 12] = [
    "fields",
    "strategy",
    "resolver",
    "function",
    "resolver_version",
    "consistency",
    "ttl_ms",
    "indexes",
    "conflict_retention_s",
    "keep_history",
    "bytes_max",
    "eviction",
];

/// The operations that a PATCH can name, of all data types.
pub(crate) static OPERATIONS: LazyLock<Vec<&str>> = LazyLock::new(|| {
    let mut all = Vec::new();
    for name in DataType::ALL.into_iter().flat_map(DataType::operations) {
        if !all.contains(name) {
            all.push(*name);
        }
    }
    all
});

pub(crate) fn data_type(name: &str) -> Option<&'static DataTypeWords> {
    DATA_TYPES.iter().find(|data_type| data_type.name == name)
}

pub(crate) fn is_resolver(name: &str) -> bool {
    DATA_TYPES.iter().any(|data_type| data_type.resolvers.contains(&name))
}
