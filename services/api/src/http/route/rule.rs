//! Each call has one rule that says who may make it. The [table of routes](super::table) assigns them.
//!
//! A rule sees only the path. The region's `Client` checks keys and conditions, and lists leave out what is not granted.

use std::sync::Arc;

use tombolo_replication::access::{Denial, Grants, Principal, Scope};
use tombolo_replication::space::SpaceName;

/// The rule for defining, altering or dropping a table, in any protocol.
pub(crate) const CHANGE_TABLE: Rule = Rule::Table(Scope::Administer);

/// The grant that a call needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rule {
    /// None: the call needs no token.
    Open,
    /// Any grant. The console's login session counts as a token.
    Page,
    /// Any grant, which must cover the path's table.
    Any,
    /// This scope, for the path's table.
    Scope(Scope),
    /// `monitor` or `operate`, for the path's table. An operator must see what the actions change.
    State,
    /// `read` and `write`.
    Settle,
    /// This scope, for all keys of the path's table.
    Table(Scope),
    /// This scope, for all tables and keys.
    Cluster(Scope),
    /// This scope, for all spaces, tables and keys.
    AllSpaces(Scope),
    /// Any token. The handler gets its grants for all spaces.
    AnySpace,
}

impl Rule {
    /// Checks a call in `space`. Returns the principal for its handler, without the grants for other spaces.
    pub(crate) fn admit(
        self,
        principal: &Arc<Principal>,
        space: SpaceName,
        table: Option<&str>,
    ) -> Result<Arc<Principal>, Denial> {
        let admitted = match self {
            Self::Open | Self::AllSpaces(_) | Self::AnySpace => Arc::clone(principal),
            _ => principal.in_space(space)?,
        };
        match self.check(&admitted.grants, table) {
            Ok(()) => Ok(admitted),
            Err(_) if self.check(&principal.grants, table).is_ok() => Err(Denial::Space(space)),
            Err(denial) => Err(denial),
        }
    }

    /// Checks `grants`. `table` is the one in the path.
    pub(crate) fn check(self, grants: &Grants, table: Option<&str>) -> Result<(), Denial> {
        let check = |scope| match table {
            Some(table) => grants.before_conditions().check_some_key(scope, table),
            None => grants.before_conditions().check_some_table(scope),
        };
        match self {
            Self::Open | Self::Page | Self::Any | Self::AnySpace => {
                table.map_or(Ok(()), |table| grants.check_definition(table))
            }
            Self::Scope(scope) => check(scope),
            Self::State if grants.allows_some_table(Scope::Operate) => {
                check(Scope::Monitor).or_else(|_| check(Scope::Operate))
            }
            Self::State => check(Scope::Monitor),
            Self::Settle => check(Scope::Read).and(check(Scope::Write)),
            Self::Table(scope) => grants.check(scope, table.unwrap_or_default(), ""),
            Self::Cluster(scope) => grants.check_unconfined(scope),
            Self::AllSpaces(scope) => grants.check_all_spaces(scope),
        }
    }

    /// Describes the rule for the API reference.
    #[cfg(all(test, feature = "openapi"))]
    pub(crate) fn describe(self) -> String {
        match self {
            Self::Open => "no token".to_owned(),
            Self::Page | Self::Any | Self::AnySpace => "any token".to_owned(),
            Self::Scope(scope) => format!("the scope `{scope}`"),
            Self::State => "the scope `monitor` or `operate`".to_owned(),
            Self::Settle => "the scopes `read` and `write`".to_owned(),
            Self::Table(scope) => format!("the scope `{scope}` without `key_prefix`"),
            Self::AllSpaces(scope) => {
                format!("the scope `{scope}` for all spaces, without `tables` and `key_prefix`")
            }
            Self::Cluster(scope) => {
                format!("the scope `{scope}` without `tables` and `key_prefix`")
            }
        }
    }
}
