//! Each call has one rule that says who may make it. The match has no wildcard, so a new route needs one.
//!
//! A rule sees only the path. The region's `Client` checks keys, and lists leave out what is not granted.

use tombolo_replication::access::{Denial, Grant, Scope};

use super::{RouteClass, Verb};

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
}

impl RouteClass {
    pub(crate) fn rule(self, verb: Verb) -> Rule {
        let either = |read, write| if verb.is_safe() { read } else { write };
        let read = Rule::Scope(Scope::Read);
        let administer = Rule::Cluster(Scope::Administer);
        match self {
            Self::Live | Self::Ready => Rule::Open,
            // The console makes its own calls with the same token.
            Self::Root
            | Self::OpenApi
            | Self::Docs
            | Self::DocsScript
            | Self::Console
            | Self::ConsoleScript
            | Self::ConsolePage => Rule::Page,
            Self::Tables | Self::Table => either(Rule::Any, Rule::Table(Scope::Administer)),
            Self::Item | Self::ItemByQuery => either(read, Rule::Scope(Scope::Write)),
            Self::Transactions | Self::Batch => Rule::Scope(Scope::Write),
            Self::Indexes => Rule::Any,
            Self::Rehearsal => Rule::Table(Scope::Administer),
            Self::Items
            | Self::Index
            | Self::Reads
            | Self::Changes
            | Self::History
            | Self::HistoryByQuery
            | Self::Conflicts => read,
            Self::ConflictRestore | Self::ConflictDismiss | Self::ConflictUndo => Rule::Settle,
            Self::Region | Self::Links | Self::Verifications => Rule::State,
            Self::Cluster
            | Self::Digests
            | Self::Settings
            | Self::Counts
            | Self::Series
            | Self::Capacity
            | Self::Metrics => Rule::Scope(Scope::Monitor),
            // Messages name tables.
            Self::Events => Rule::Cluster(Scope::Monitor),
            Self::Home => either(Rule::State, Rule::Table(Scope::Operate)),
            Self::Verify
            | Self::Backups
            | Self::LinkPause
            | Self::LinkResume
            | Self::LinkResync
            | Self::Promotion
            | Self::Failover => Rule::Cluster(Scope::Operate),
            Self::Members | Self::Member => either(Rule::State, administer),
            Self::Resolvers | Self::Resolver | Self::Tokens | Self::Token | Self::Audit => {
                administer
            }
        }
    }

    /// Returns true if the call is an operator's action. A write of an item is not, and a form of the console
    /// is recorded as the calls that it makes.
    pub(crate) fn is_audited(self, verb: Verb) -> bool {
        let is_on_items =
            matches!(self, Self::Item | Self::ItemByQuery | Self::Transactions | Self::Batch);
        !self.is_read(verb) && !is_on_items && self != Self::ConsolePage
    }
}

impl Rule {
    /// Checks `grant`. `table` is the one in the path.
    pub(crate) fn check(self, grant: &Grant, table: Option<&str>) -> Result<(), Denial> {
        match self {
            Self::Open | Self::Page | Self::Any => {}
            Self::Scope(scope) => grant.check_scope(scope)?,
            Self::State => {
                grant.check_scope(Scope::Operate).or(grant.check_scope(Scope::Monitor))?;
            }
            Self::Settle => grant.check_scope(Scope::Read).and(grant.check_scope(Scope::Write))?,
            Self::Table(scope) => grant.check(scope, table.unwrap_or_default(), "")?,
            Self::Cluster(scope) => grant.check_unconfined(scope)?,
        }
        table.map_or(Ok(()), |table| grant.check_table(table))
    }

    /// Describes the rule for the API reference.
    #[cfg(test)]
    pub(crate) fn describe(self) -> String {
        match self {
            Self::Open => "no token".to_owned(),
            Self::Page | Self::Any => "any token".to_owned(),
            Self::Scope(scope) => format!("the scope `{scope}`"),
            Self::State => "the scope `monitor` or `operate`".to_owned(),
            Self::Settle => "the scopes `read` and `write`".to_owned(),
            Self::Table(scope) => format!("the scope `{scope}` without `key_prefix`"),
            Self::Cluster(scope) => {
                format!("the scope `{scope}` without `tables` and `key_prefix`")
            }
        }
    }
}
