//! The router maps a path to a resource and its allowed methods, without allocating.
//!
//! It matches the raw path, because after decoding a slash in a key would look like a separator.

mod class;
mod slashes;

use actix_web::http::Method;

pub(crate) use self::class::RouteClass;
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
    Promotion,
    Failover,
    Settings,
    Counts,
    Series,
    Verifications,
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
            ("conflicts", None, None, None) => Self::Conflicts,
            ("conflicts", Some(id), Some(action), None) => {
                Self::Conflict { id, action: ConflictAction::parse(action)? }
            }
            ("region", None, None, None) => Self::Region,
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
            ("verifications", None, None, None) => Self::Verifications,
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
            | Self::Home { table } => Some((table, "table name")),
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
            | Self::Conflicts
            | Self::Conflict { .. }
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
            | Self::Verifications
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
            | Self::Verify
            | Self::Backups
            | Self::Failover
            | Self::Promotion => verb == Verb::Post,
            Self::Members | Self::Home { .. } | Self::ConsolePage => {
                matches!(verb, Verb::Get | Verb::Post)
            }
            Self::Member { .. } => verb == Verb::Delete,
            _ => verb == Verb::Get,
        }
    }

    /// Returns the value of the `Allow` header.
    pub(crate) fn allow(self) -> &'static str {
        match self {
            Self::Table { .. } | Self::Item { .. } => "GET, HEAD, PUT, PATCH, DELETE",
            Self::Link { .. }
            | Self::Conflict { .. }
            | Self::Verify
            | Self::Backups
            | Self::Failover
            | Self::Promotion => "POST",
            Self::Members | Self::Home { .. } | Self::ConsolePage => "GET, HEAD, POST",
            Self::Member { .. } => "DELETE",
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
mod tests {
    use super::*;

    #[test]
    fn a_key_keeps_its_escapes_and_ends_at_a_bare_slash() {
        let key = |path| match Route::parse(path, ListenerKind::Api) {
            Some(Route::Item { table: "t", key }) => Some(key),
            _ => None,
        };
        assert_eq!(key("/v1/tables/t/items/a%2Fb"), Some(KeyLocation::Path("a%2Fb")));
        assert_eq!(key("/v1/tables/t/items/.."), Some(KeyLocation::Path("..")));
        assert_eq!(key("/v1/tables/t/items/"), Some(KeyLocation::Path("")));
        assert_eq!(key("/v1/tables/t/item"), Some(KeyLocation::Query));
        assert_eq!(key("/v1/tables/t/items/a/b"), None);
        assert_eq!(key("/v1/tables/t/item/a"), None);
    }

    #[test]
    fn items_without_a_key_is_the_scan_route() {
        let items = Some(Route::Items { table: "t" });
        assert_eq!(Route::parse("/v1/tables/t/items", ListenerKind::Api), items);
        assert_ne!(Route::parse("/v1/tables/t/items/", ListenerKind::Api), items);
    }

    #[test]
    fn a_history_is_below_its_item_and_a_key_may_be_called_history() {
        let parse = |path| Route::parse(path, ListenerKind::Api);
        let history = |key| Some(Route::History { table: "t", key });
        assert_eq!(parse("/v1/tables/t/items/k/history"), history(KeyLocation::Path("k")));
        assert_eq!(parse("/v1/tables/t/item/history"), history(KeyLocation::Query));
        let item = Route::Item { table: "t", key: KeyLocation::Path("history") };
        assert_eq!(parse("/v1/tables/t/items/history"), Some(item));
        assert_eq!(parse("/v1/tables/t/items/k/history/x"), None);
        assert_eq!(parse("/v1/conflicts/1/forget"), None);
    }

    #[test]
    fn nothing_but_the_exact_path_matches() {
        for path in
            ["", "//", "*", "/v1", "/v1/", "/v1//tables", "/v2/tables", "/livez/", "//livez"]
        {
            assert_eq!(Route::parse(path, ListenerKind::Admin), None, "{path}");
        }
        for path in ["/v1/links/eu-west", "/v1/links/eu-west/stop", "/v1/links/a/pause/b"] {
            assert_eq!(Route::parse(path, ListenerKind::Admin), None, "{path}");
        }
    }

    #[test]
    fn the_api_listener_has_no_admin_routes() {
        let link = Route::Link { peer: "eu-west", action: LinkAction::Pause };
        assert_eq!(Route::parse("/v1/links/eu-west/pause", ListenerKind::Admin), Some(link));
        for path in [
            "/v1/links/eu-west/pause",
            "/v1/links",
            "/v1/digests",
            "/v1/verify",
            "/v1/backups",
            "/v1/members",
        ] {
            assert_eq!(Route::parse(path, ListenerKind::Api), None, "{path}");
        }
    }

    #[test]
    fn allow_lists_exactly_the_accepted_methods() {
        let verbs = [
            (Verb::Get, "GET, HEAD"),
            (Verb::Put, "PUT"),
            (Verb::Patch, "PATCH"),
            (Verb::Delete, "DELETE"),
            (Verb::Post, "POST"),
        ];
        let paths = [
            "/v1/tables",
            "/v1/tables/t",
            "/v1/tables/t/item",
            "/v1/tables/t/items",
            "/v1/tables/t/item/history",
            "/v1/conflicts",
            "/v1/conflicts/1/undo",
            "/v1/links/a/pause",
            "/v1/verify",
            "/v1/backups",
            "/v1/members",
            "/v1/members/a",
        ];
        for path in paths {
            let route = Route::parse(path, ListenerKind::Admin).unwrap();
            let taken =
                verbs.iter().filter(|(verb, _)| route.accepts(*verb)).map(|(_, name)| *name);
            assert_eq!(taken.collect::<Vec<_>>().join(", "), route.allow(), "{path}");
        }
    }
}
