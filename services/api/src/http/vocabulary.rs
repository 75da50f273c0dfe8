//! The vocabulary lists the words of the REST contract, including those not implemented yet.
//!
//! An unknown word is the client's mistake (400). An unimplemented one gets 422 `not_supported_yet`.

/// A data type as the contract names it.
#[derive(Debug)]
pub(crate) struct DataTypeWords {
    pub(crate) name: &'static str,
    /// Its resolvers, the default first.
    pub(crate) resolvers: &'static [&'static str],
}

pub(crate) const DATA_TYPES: [DataTypeWords; 7] = [
    DataTypeWords {
        name: "register",
        resolvers: &["last_write_wins", "first_write_wins", "siblings", "max", "min", "custom"],
    },
    DataTypeWords { name: "counter", resolvers: &["merge"] },
    DataTypeWords { name: "bounded_counter", resolvers: &["merge"] },
    DataTypeWords { name: "set", resolvers: &["add_wins", "remove_wins"] },
    DataTypeWords { name: "flag", resolvers: &["enable_wins", "disable_wins"] },
    DataTypeWords { name: "document", resolvers: &["merge"] },
    DataTypeWords { name: "text", resolvers: &["merge"] },
];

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
pub(crate) const PARAMETERS: [&str; 18] = [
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
    "limit",
    "since",
    "lost",
    "scope",
];

/// The parameters that select a call's data.
pub(crate) const SELECTORS: [&str; 6] = ["key", "table", "state", "prefix", "from", "to"];

pub(crate) const DEFINITION_MEMBERS: [&str; 6] =
    ["type", "resolver", "strategy", "regions", "fields", "consistency"];

/// The immutable members of a table's definition.
pub(crate) const FIXED_MEMBERS: [&str; 4] = ["type", "resolver", "regions", "fields"];

/// The members of a table's PATCH.
pub(crate) const ALTERATION_MEMBERS: [&str; 3] = ["strategy", "resolver_version", "consistency"];

/// The operations that a PATCH can name, of all data types.
pub(crate) const OPERATIONS: [&str; 10] = [
    "increment",
    "decrement",
    "add",
    "remove",
    "enable",
    "disable",
    "merge",
    "unset",
    "insert",
    "delete",
];

pub(crate) fn data_type(name: &str) -> Option<&'static DataTypeWords> {
    DATA_TYPES.iter().find(|data_type| data_type.name == name)
}

pub(crate) fn is_resolver(name: &str) -> bool {
    DATA_TYPES.iter().any(|data_type| data_type.resolvers.contains(&name))
}

#[cfg(test)]
mod tests {
    use tombolo_datatypes::DataType;
    use tombolo_resolvers::ResolverKind;

    use super::*;

    #[test]
    fn types_and_resolvers_have_the_names_of_the_contract() {
        for built in DataType::ALL {
            let words = data_type(built.name()).unwrap();
            for resolver in ResolverKind::for_type(built) {
                assert!(words.resolvers.contains(&resolver.name()), "{built}: {resolver}");
            }
            assert_eq!(ResolverKind::for_type(built)[0].name(), words.resolvers[0], "{built}");
        }
    }
}
