//! The router maps a path to a resource and its allowed methods, without allocating.
//!
//! It matches the raw path, because after decoding a slash in a key would look like a separator.

mod class;
mod rule;
mod slashes;

use actix_web::http::Method;
use tombolo_settings::Listener;

pub(crate) use self::class::RouteClass;
pub(crate) use self::rule::Rule;
pub(crate) use self::slashes::escaped;

/// The longest path. An item's path with the longest, fully escaped key needs a quarter of it.
pub(crate) const PATH_BYTES_MAX: usize = 8_192;

/// A resource, its variable parts still encoded. `RouteClass::template` lists the paths.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Route<'a> {
    Tables,
    Table {
        table: &'a str,
    },
    /// `/v1/tables/{table}/items/{key}`, or `/v1/tables/{table}/item?key=`
    Item {
        table: &'a str,
        key: KeyLocation<'a>,
    },
    Items {
        table: &'a str,
    },
    /// `/v1/tables/{table}/items/{key}/history`, or `/v1/tables/{table}/item/history?key=`
    History {
        table: &'a str,
        key: KeyLocation<'a>,
    },
    Home {
        table: &'a str,
    },
    Indexes {
        table: &'a str,
    },
    Index {
        table: &'a str,
        name: &'a str,
    },
    Transactions,
    Batch,
    Reads,
    Changes,
    Conflicts,
    /// `/v1/conflicts/{id}/{restore|dismiss|undo}`
    Conflict {
        id: &'a str,
        action: ConflictAction,
    },
    Region,
    Live,
    Ready,
    Metrics,
    Root,
    OpenApi,
    Docs,
    DocsScript,
    Digests,
    Cluster,
    Verify,
    Backups,
    Links,
    /// `/v1/links/{peer}/{pause|resume|resync}`
    Link {
        peer: &'a str,
        action: LinkAction,
    },
    Members,
    Member {
        region: &'a str,
    },
    Resolvers,
    Rehearsal {
        table: &'a str,
    },
    Resolver {
        name: &'a str,
    },
    Promotion,
    Failover,
    Settings,
    Counts,
    Series,
    Capacity,
    Verifications,
    Events,
    Tokens,
    Token {
        id: &'a str,
    },
    Audit,
    Console,
    ConsoleScript,
    /// Every path below `/console/`
    ConsolePage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum KeyLocation<'a> {
    /// The encoded path segment.
    Path(&'a str),
    /// The query, which proxies do not normalize.
    Query,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LinkAction {
    /// Stops all traffic between the two regions.
    Pause,
    Resume,
    /// Compares the two regions' data and repairs differences.
    Resync,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConflictAction {
    /// Writes the lost value again.
    Restore,
    /// Discards the lost value.
    Dismiss,
    /// Reopens a settled conflict.
    Undo,
}

/// The listener that received a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ListenerKind {
    /// The listener for applications.
    Api,
    /// The listener for operators, which serves all routes.
    Admin,
}

/// A supported HTTP method. HEAD counts as GET.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verb {
    Get,
    Put,
    Patch,
    Delete,
    Post,
}

impl From<ListenerKind> for Listener {
    fn from(kind: ListenerKind) -> Self {
        match kind {
            ListenerKind::Api => Self::Api,
            ListenerKind::Admin => Self::Admin,
        }
    }
}

impl Verb {
    /// All methods, in the order of their discriminants.
    pub(crate) const ALL: [Self; 5] = [Self::Get, Self::Put, Self::Patch, Self::Delete, Self::Post];

    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Get => "GET",
            Self::Put => "PUT",
            Self::Patch => "PATCH",
            Self::Delete => "DELETE",
            Self::Post => "POST",
        }
    }

    pub(crate) fn from_method(method: &Method) -> Option<Self> {
        match *method {
            Method::GET | Method::HEAD => Some(Self::Get),
            Method::PUT => Some(Self::Put),
            Method::PATCH => Some(Self::Patch),
            Method::DELETE => Some(Self::Delete),
            Method::POST => Some(Self::Post),
            _ => None,
        }
    }

    /// Returns true if the method changes nothing.
    pub(crate) fn is_safe(self) -> bool {
        self == Self::Get
    }
}

impl<'a> Route<'a> {
    /// Returns the resource that `path` names on this listener.
    pub(crate) fn parse(path: &'a str, listener: ListenerKind) -> Option<Self> {
        let route = match path {
            "/" => Self::Root,
            "/livez" => Self::Live,
            "/readyz" => Self::Ready,
            "/metrics" => Self::Metrics,
            "/openapi.json" => Self::OpenApi,
            "/docs" => Self::Docs,
            "/docs.js" => Self::DocsScript,
            "/console" => Self::Console,
            "/console.js" => Self::ConsoleScript,
            _ if path.starts_with("/console/") => Self::ConsolePage,
            _ => Self::parse_v1(path.strip_prefix("/v1/")?)?,
        };
        (listener == ListenerKind::Admin || !route.class().is_admin_only()).then_some(route)
    }

    fn parse_v1(path: &'a str) -> Option<Self> {
        let mut segments = path.split('/');
        let route = match (segments.next()?, segments.next(), segments.next(), segments.next()) {
            ("tables", None, None, None) => Self::Tables,
            ("tables", Some(table), None, None) => Self::Table { table },
            ("tables", Some(table), Some("item"), None) => {
                Self::Item { table, key: KeyLocation::Query }
            }
            ("tables", Some(table), Some("items"), None) => Self::Items { table },
            ("tables", Some(table), Some("item"), Some("history")) => {
                Self::History { table, key: KeyLocation::Query }
            }
            ("tables", Some(table), Some("items"), Some(key)) => match segments.next() {
                None => Self::Item { table, key: KeyLocation::Path(key) },
                Some("history") => Self::History { table, key: KeyLocation::Path(key) },
                Some(_) => return None,
            },
            ("tables", Some(table), Some("home"), None) => Self::Home { table },
            ("tables", Some(table), Some("rehearsal"), None) => Self::Rehearsal { table },
            ("tables", Some(table), Some("indexes"), None) => Self::Indexes { table },
            ("tables", Some(table), Some("indexes"), Some(name)) => Self::Index { table, name },
            ("transactions", None, None, None) => Self::Transactions,
            ("batch", None, None, None) => Self::Batch,
            ("reads", None, None, None) => Self::Reads,
            ("changes", None, None, None) => Self::Changes,
            ("conflicts", None, None, None) => Self::Conflicts,
            ("conflicts", Some(id), Some(action), None) => {
                Self::Conflict { id, action: ConflictAction::parse(action)? }
            }
            ("region", None, None, None) => Self::Region,
            ("cluster", None, None, None) => Self::Cluster,
            ("digests", None, None, None) => Self::Digests,
            ("verify", None, None, None) => Self::Verify,
            ("backups", None, None, None) => Self::Backups,
            ("links", None, None, None) => Self::Links,
            ("links", Some(peer), Some(action), None) => {
                Self::Link { peer, action: LinkAction::parse(action)? }
            }
            ("promotion", None, None, None) => Self::Promotion,
            ("failover", None, None, None) => Self::Failover,
            ("settings", None, None, None) => Self::Settings,
            ("counts", None, None, None) => Self::Counts,
            ("series", None, None, None) => Self::Series,
            ("capacity", None, None, None) => Self::Capacity,
            ("verifications", None, None, None) => Self::Verifications,
            ("events", None, None, None) => Self::Events,
            ("tokens", None, None, None) => Self::Tokens,
            ("tokens", Some(id), None, None) => Self::Token { id },
            ("resolvers", None, None, None) => Self::Resolvers,
            ("resolvers", Some(name), None, None) => Self::Resolver { name },
            ("audit", None, None, None) => Self::Audit,
            ("members", None, None, None) => Self::Members,
            ("members", Some(region), None, None) => Self::Member { region },
            _ => return None,
        };
        segments.next().is_none().then_some(route)
    }

    /// Returns the encoded name in the path, and its description for errors.
    pub(crate) fn name(self) -> Option<(&'a str, &'static str)> {
        match self {
            Self::Table { table }
            | Self::Item { table, .. }
            | Self::Items { table }
            | Self::History { table, .. }
            | Self::Indexes { table }
            | Self::Index { table, .. }
            | Self::Rehearsal { table }
            | Self::Home { table } => Some((table, "table name")),
            Self::Resolver { name } => Some((name, "resolver name")),
            Self::Link { peer, .. } => Some((peer, "peer name")),
            Self::Member { region } => Some((region, "member name")),
            _ => None,
        }
    }

    /// Returns true if the response depends on the region's tables or items.
    pub(crate) fn needs_data(self) -> bool {
        match self {
            Self::Tables
            | Self::Table { .. }
            | Self::Item { .. }
            | Self::Items { .. }
            | Self::History { .. }
            | Self::Home { .. }
            | Self::Indexes { .. }
            | Self::Index { .. }
            | Self::Transactions
            | Self::Batch
            | Self::Reads
            | Self::Changes
            | Self::Conflicts
            | Self::Conflict { .. }
            | Self::Rehearsal { .. }
            | Self::Resolvers
            | Self::Resolver { .. }
            | Self::Digests
            | Self::Verify
            | Self::Backups => true,
            Self::Region
            | Self::Live
            | Self::Ready
            | Self::Metrics
            | Self::Root
            | Self::OpenApi
            | Self::Docs
            | Self::DocsScript
            | Self::Console
            | Self::ConsoleScript
            | Self::ConsolePage
            | Self::Settings
            | Self::Counts
            | Self::Series
            | Self::Capacity
            | Self::Verifications
            | Self::Events
            | Self::Tokens
            | Self::Token { .. }
            | Self::Audit
            | Self::Cluster
            | Self::Links
            | Self::Link { .. }
            | Self::Members
            | Self::Promotion
            | Self::Failover
            | Self::Member { .. } => false,
        }
    }

    pub(crate) fn accepts(self, verb: Verb) -> bool {
        match self {
            Self::Table { .. } | Self::Item { .. } => verb != Verb::Post,
            Self::Link { .. }
            | Self::Conflict { .. }
            | Self::Transactions
            | Self::Batch
            | Self::Reads
            | Self::Rehearsal { .. }
            | Self::Verify
            | Self::Backups
            | Self::Failover
            | Self::Promotion => verb == Verb::Post,
            Self::Members | Self::Tokens | Self::Home { .. } | Self::ConsolePage => {
                matches!(verb, Verb::Get | Verb::Post)
            }
            Self::Member { .. } | Self::Token { .. } => verb == Verb::Delete,
            Self::Resolver { .. } => matches!(verb, Verb::Get | Verb::Put | Verb::Delete),
            _ => verb == Verb::Get,
        }
    }

    /// Returns the value of the `Allow` header.
    pub(crate) fn allow(self) -> &'static str {
        match self {
            Self::Table { .. } | Self::Item { .. } => "GET, HEAD, PUT, PATCH, DELETE",
            Self::Link { .. }
            | Self::Conflict { .. }
            | Self::Transactions
            | Self::Batch
            | Self::Reads
            | Self::Rehearsal { .. }
            | Self::Verify
            | Self::Backups
            | Self::Failover
            | Self::Promotion => "POST",
            Self::Members | Self::Tokens | Self::Home { .. } | Self::ConsolePage => {
                "GET, HEAD, POST"
            }
            Self::Member { .. } | Self::Token { .. } => "DELETE",
            Self::Resolver { .. } => "GET, HEAD, PUT, DELETE",
            _ => "GET, HEAD",
        }
    }
}

impl ConflictAction {
    fn parse(name: &str) -> Option<Self> {
        match name {
            "restore" => Some(Self::Restore),
            "dismiss" => Some(Self::Dismiss),
            "undo" => Some(Self::Undo),
            _ => None,
        }
    }
}

impl LinkAction {
    fn parse(name: &str) -> Option<Self> {
        match name {
            "pause" => Some(Self::Pause),
            "resume" => Some(Self::Resume),
            "resync" => Some(Self::Resync),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests;
