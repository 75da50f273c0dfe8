//! A denial tells a client which permission it lacks. It names only the request and the client's own grants.

use super::{KeyPrefixes, Scope};
use crate::space::SpaceName;

/// The reason why no grant covers a request.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Denial {
    /// No grant has the scope.
    #[error("the token lacks the scope {0}")]
    Scope(Scope),
    /// No grant has the table.
    #[error("the token has no access to this table")]
    Table,
    /// One grant has the scope and another the table, but none has both.
    #[error("the token lacks the scope {scope} for the table {table:?}")]
    TableScope {
        /// The missing scope.
        scope: Scope,
        /// The table's name.
        table: String,
    },
    /// Another table of its group is not granted.
    #[error("this call affects a group, and the token lacks access to some of its tables")]
    Group,
    /// The scope is granted only for other keys of the table.
    #[error(
        "the token lacks the scope {scope} for {}; it has that scope for keys that begin with {prefixes}",
        subject(key)
    )]
    Key {
        /// The missing scope.
        scope: Scope,
        /// The key, or the start of a long one. It is empty if the call concerns the whole table.
        key: String,
        /// The keys that have the scope.
        prefixes: KeyPrefixes,
    },
    /// The request concerns all tables.
    #[error("this call needs its scope in a grant without `tables` and `key_prefix`")]
    Confined,
    /// No grant has the space, or only grants for other spaces cover the request.
    #[error("the token has no grant for this call in the space \"{0}\"")]
    Space(SpaceName),
    /// The request concerns all spaces.
    #[error("this call needs the scope {0} for all spaces, in a grant with `\"spaces\":[\"*\"]`")]
    AllSpaces(Scope),
}

fn subject(key: &str) -> String {
    if key.is_empty() { "the whole table".to_owned() } else { format!("the key {key:?}") }
}
