//! A route class is a route without its variables. Metrics and the API document group requests by it.

use super::{ConflictAction, KeyLocation, LinkAction, ListenerKind, Route, Verb};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RouteClass {
    Tables,
    Table,
    Item,
    ItemByQuery,
    Items,
    History,
    HistoryByQuery,
    Indexes,
    Index,
    Transactions,
    Batch,
    Reads,
    Changes,
    Conflicts,
    ConflictRestore,
    ConflictDismiss,
    ConflictUndo,
    Region,
    Live,
    Ready,
    Home,
    Resolvers,
    Resolver,
    Rehearsal,
    Cluster,
    Digests,
    Verify,
    Backups,
    Links,
    LinkPause,
    LinkResume,
    LinkResync,
    Members,
    Member,
    Promotion,
    Failover,
    Settings,
    Counts,
    Series,
    Capacity,
    Verifications,
    Events,
    Tokens,
    Token,
    Audit,
    Metrics,
    Root,
    OpenApi,
    Docs,
    DocsScript,
    Console,
    ConsoleScript,
    ConsolePage,
}

impl RouteClass {
    /// All classes, in the order of the documentation and of their discriminants.
    pub(crate) const ALL: [Self; 53] = [
        Self::Tables,
        Self::Table,
        Self::Item,
        Self::ItemByQuery,
        Self::Items,
        Self::History,
        Self::HistoryByQuery,
        Self::Indexes,
        Self::Index,
        Self::Transactions,
        Self::Batch,
        Self::Reads,
        Self::Changes,
        Self::Conflicts,
        Self::ConflictRestore,
        Self::ConflictDismiss,
        Self::ConflictUndo,
        Self::Region,
        Self::Live,
        Self::Ready,
        Self::Home,
        Self::Resolvers,
        Self::Resolver,
        Self::Rehearsal,
        Self::Cluster,
        Self::Digests,
        Self::Verify,
        Self::Backups,
        Self::Links,
        Self::LinkPause,
        Self::LinkResume,
        Self::LinkResync,
        Self::Members,
        Self::Member,
        Self::Promotion,
        Self::Failover,
        Self::Settings,
        Self::Counts,
        Self::Series,
        Self::Capacity,
        Self::Verifications,
        Self::Events,
        Self::Tokens,
        Self::Token,
        Self::Audit,
        Self::Metrics,
        Self::Root,
        Self::OpenApi,
        Self::Docs,
        Self::DocsScript,
        Self::Console,
        Self::ConsoleScript,
        Self::ConsolePage,
    ];

    /// Returns the path with its variables in braces.
    pub(crate) fn template(self) -> &'static str {
        match self {
            Self::Tables => "/v1/tables",
            Self::Table => "/v1/tables/{table}",
            Self::Item => "/v1/tables/{table}/items/{key}",
            Self::ItemByQuery => "/v1/tables/{table}/item",
            Self::Items => "/v1/tables/{table}/items",
            Self::History => "/v1/tables/{table}/items/{key}/history",
            Self::HistoryByQuery => "/v1/tables/{table}/item/history",
            Self::Indexes => "/v1/tables/{table}/indexes",
            Self::Index => "/v1/tables/{table}/indexes/{name}",
            Self::Transactions => "/v1/transactions",
            Self::Batch => "/v1/batch",
            Self::Reads => "/v1/reads",
            Self::Changes => "/v1/changes",
            Self::Conflicts => "/v1/conflicts",
            Self::ConflictRestore => "/v1/conflicts/{id}/restore",
            Self::ConflictDismiss => "/v1/conflicts/{id}/dismiss",
            Self::ConflictUndo => "/v1/conflicts/{id}/undo",
            Self::Region => "/v1/region",
            Self::Live => "/livez",
            Self::Ready => "/readyz",
            Self::Home => "/v1/tables/{table}/home",
            Self::Rehearsal => "/v1/tables/{table}/rehearsal",
            Self::Resolvers => "/v1/resolvers",
            Self::Resolver => "/v1/resolvers/{name}",
            Self::Cluster => "/v1/cluster",
            Self::Digests => "/v1/digests",
            Self::Verify => "/v1/verify",
            Self::Backups => "/v1/backups",
            Self::Links => "/v1/links",
            Self::LinkPause => "/v1/links/{peer}/pause",
            Self::LinkResume => "/v1/links/{peer}/resume",
            Self::LinkResync => "/v1/links/{peer}/resync",
            Self::Members => "/v1/members",
            Self::Promotion => "/v1/promotion",
            Self::Failover => "/v1/failover",
            Self::Member => "/v1/members/{region}",
            Self::Settings => "/v1/settings",
            Self::Counts => "/v1/counts",
            Self::Series => "/v1/series",
            Self::Capacity => "/v1/capacity",
            Self::Verifications => "/v1/verifications",
            Self::Events => "/v1/events",
            Self::Tokens => "/v1/tokens",
            Self::Token => "/v1/tokens/{id}",
            Self::Audit => "/v1/audit",
            Self::Metrics => "/metrics",
            Self::Root => "/",
            Self::OpenApi => "/openapi.json",
            Self::Docs => "/docs",
            Self::DocsScript => "/docs.js",
            Self::Console => "/console",
            Self::ConsoleScript => "/console.js",
            Self::ConsolePage => "/console/{page}",
        }
    }

    /// Returns true if the response depends on the region's tables or items.
    pub(crate) fn needs_data(self) -> bool {
        let path = self.template().replace(['{', '}'], "");
        Route::parse(&path, ListenerKind::Admin).is_some_and(Route::needs_data)
    }

    /// Returns true for the calls on tables and items that applications make.
    pub(crate) fn is_for_applications(self) -> bool {
        self.needs_data() && !self.is_admin_only()
    }

    /// Returns true below `/v1/`. Elsewhere browsers, probes and scrapers may add their own parameters.
    pub(crate) fn refuses_unknown_parameters(self) -> bool {
        self.template().starts_with("/v1/")
    }

    /// Returns true if the call changes nothing. Some reads are a POST only because they have a body.
    pub(crate) fn is_read(self, verb: Verb) -> bool {
        verb.is_safe() || matches!(self, Self::Reads | Self::Rehearsal)
    }

    /// Returns true if a peer may forward the request. Peers' consoles may read some admin routes, and may
    /// act on links.
    pub(crate) fn is_open_to_peers(self, verb: Option<Verb>) -> bool {
        let is_report = matches!(
            self,
            Self::Links
                | Self::Members
                | Self::Home
                | Self::Digests
                | Self::Settings
                | Self::Counts
                | Self::Series
                | Self::Capacity
                | Self::Verifications
                | Self::Events
                | Self::Audit
        );
        // Each region serves its own feed, and a stream would never end.
        self != Self::Changes && !self.is_admin_only()
            || is_report && verb == Some(Verb::Get)
            || self.is_remote_action() && verb == Some(Verb::Post)
    }

    /// Returns true for the actions that another region's console may take here.
    pub(crate) fn is_remote_action(self) -> bool {
        matches!(self, Self::LinkPause | Self::LinkResume | Self::LinkResync)
    }

    pub(crate) fn is_admin_only(self) -> bool {
        match self {
            Self::Digests
            | Self::Cluster
            | Self::Home
            | Self::Resolvers
            | Self::Resolver
            | Self::Rehearsal
            | Self::Verify
            | Self::Backups
            | Self::Links
            | Self::LinkPause
            | Self::LinkResume
            | Self::LinkResync
            | Self::Members
            | Self::Promotion
            | Self::Failover
            | Self::Member
            | Self::Settings
            | Self::Counts
            | Self::Series
            | Self::Capacity
            | Self::Verifications
            | Self::Events
            | Self::Tokens
            | Self::Token
            | Self::Audit
            | Self::Metrics
            | Self::ConsolePage
            | Self::Console
            | Self::ConsoleScript => true,
            Self::Tables
            | Self::Table
            | Self::Item
            | Self::ItemByQuery
            | Self::Items
            | Self::History
            | Self::HistoryByQuery
            | Self::Indexes
            | Self::Index
            | Self::Transactions
            | Self::Batch
            | Self::Reads
            | Self::Changes
            | Self::Conflicts
            | Self::ConflictRestore
            | Self::ConflictDismiss
            | Self::ConflictUndo
            | Self::Region
            | Self::Live
            | Self::Ready
            | Self::Root
            | Self::OpenApi
            | Self::Docs
            | Self::DocsScript => false,
        }
    }
}

#[cfg(test)]
impl ListenerKind {
    pub(crate) fn classes(self) -> impl Iterator<Item = RouteClass> {
        let classes = RouteClass::ALL.into_iter();
        classes.filter(move |class| self == Self::Admin || !class.is_admin_only())
    }
}

impl Route<'_> {
    pub(crate) fn class(self) -> RouteClass {
        match self {
            Self::Tables => RouteClass::Tables,
            Self::Table { .. } => RouteClass::Table,
            Self::Item { key: KeyLocation::Path(_), .. } => RouteClass::Item,
            Self::Item { key: KeyLocation::Query, .. } => RouteClass::ItemByQuery,
            Self::Items { .. } => RouteClass::Items,
            Self::History { key: KeyLocation::Path(_), .. } => RouteClass::History,
            Self::History { key: KeyLocation::Query, .. } => RouteClass::HistoryByQuery,
            Self::Indexes { .. } => RouteClass::Indexes,
            Self::Index { .. } => RouteClass::Index,
            Self::Transactions => RouteClass::Transactions,
            Self::Batch => RouteClass::Batch,
            Self::Reads => RouteClass::Reads,
            Self::Changes => RouteClass::Changes,
            Self::Conflicts => RouteClass::Conflicts,
            Self::Conflict { action: ConflictAction::Restore, .. } => RouteClass::ConflictRestore,
            Self::Conflict { action: ConflictAction::Dismiss, .. } => RouteClass::ConflictDismiss,
            Self::Conflict { action: ConflictAction::Undo, .. } => RouteClass::ConflictUndo,
            Self::Region => RouteClass::Region,
            Self::Live => RouteClass::Live,
            Self::Ready => RouteClass::Ready,
            Self::Home { .. } => RouteClass::Home,
            Self::Rehearsal { .. } => RouteClass::Rehearsal,
            Self::Resolvers => RouteClass::Resolvers,
            Self::Resolver { .. } => RouteClass::Resolver,
            Self::Cluster => RouteClass::Cluster,
            Self::Digests => RouteClass::Digests,
            Self::Verify => RouteClass::Verify,
            Self::Backups => RouteClass::Backups,
            Self::Links => RouteClass::Links,
            Self::Link { action: LinkAction::Pause, .. } => RouteClass::LinkPause,
            Self::Link { action: LinkAction::Resume, .. } => RouteClass::LinkResume,
            Self::Link { action: LinkAction::Resync, .. } => RouteClass::LinkResync,
            Self::Members => RouteClass::Members,
            Self::Promotion => RouteClass::Promotion,
            Self::Failover => RouteClass::Failover,
            Self::Member { .. } => RouteClass::Member,
            Self::Metrics => RouteClass::Metrics,
            Self::Root => RouteClass::Root,
            Self::OpenApi => RouteClass::OpenApi,
            Self::Docs => RouteClass::Docs,
            Self::DocsScript => RouteClass::DocsScript,
            Self::Console => RouteClass::Console,
            Self::ConsoleScript => RouteClass::ConsoleScript,
            Self::ConsolePage => RouteClass::ConsolePage,
            Self::Settings => RouteClass::Settings,
            Self::Counts => RouteClass::Counts,
            Self::Series => RouteClass::Series,
            Self::Capacity => RouteClass::Capacity,
            Self::Verifications => RouteClass::Verifications,
            Self::Events => RouteClass::Events,
            Self::Tokens => RouteClass::Tokens,
            Self::Token { .. } => RouteClass::Token,
            Self::Audit => RouteClass::Audit,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peers_may_write_to_no_admin_route_but_those_of_links() {
        for class in RouteClass::ALL {
            for verb in Verb::ALL.into_iter().filter(|verb| !verb.is_safe()) {
                let is_closed = class.is_admin_only() || class == RouteClass::Changes;
                let is_on_link = verb == Verb::Post && class.template().starts_with("/v1/links/");
                assert_eq!(class.is_open_to_peers(Some(verb)), !is_closed || is_on_link);
            }
        }
        assert!(RouteClass::Members.is_open_to_peers(Some(Verb::Get)));
        assert!(!RouteClass::ConsolePage.is_open_to_peers(Some(Verb::Get)));
    }

    #[test]
    fn each_template_parses_to_its_class() {
        for (number, class) in RouteClass::ALL.into_iter().enumerate() {
            assert_eq!(class as usize, number, "{class:?}");
            let path = class.template().replace(['{', '}'], "");
            let parsed = Route::parse(&path, ListenerKind::Admin).map(Route::class);
            assert_eq!(parsed, Some(class), "{path}");
        }
    }
}
