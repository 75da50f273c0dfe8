//! The router finds the route of a path in the [table of routes](table), without allocating.
//!
//! It matches the raw path, because after decoding a slash in a key would look like a separator:
//! `/v1/tables/t/items/a%2Fhistory` is the item `a/history`, and not the history of `a`.

mod row;
mod rule;
mod slashes;
mod table;
mod template;

use std::sync::LazyLock;

use actix_web::http::Method;
use tombolo_settings::Listener;

pub(crate) use self::row::Property;
pub(crate) use self::rule::{CHANGE_TABLE, Rule};
pub(crate) use self::slashes::escaped;
pub(crate) use self::table::Route;
use self::template::PathValues;
pub(crate) use self::template::Variable;

/// This and the name of a space may precede any path. The router sees the path without them.
pub(crate) const SPACES: &str = "/spaces/";

/// The longest path. An item's path with the longest, fully escaped key needs a quarter of it.
pub(crate) const PATH_BYTES_MAX: usize = 8_192;

/// The route that a path names, with the values of its variables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MatchedPath<'a> {
    pub(crate) route: Route,
    values: PathValues<'a>,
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

impl ListenerKind {
    pub(crate) fn serves(self, route: Route) -> bool {
        self == Self::Admin || !route.is_admin_only()
    }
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

impl<'a> MatchedPath<'a> {
    /// Matches `path` against the routes of this listener.
    pub(crate) fn parse(path: &'a str, listener: ListenerKind) -> Option<Self> {
        for &route in &Route::ALL {
            if let Some(values) = route.row().template.capture(path) {
                return listener.serves(route).then_some(Self { route, values });
            }
        }
        None
    }

    /// Returns the encoded value of a variable, if the route has it.
    pub(crate) fn value(&self, wanted: Variable) -> Option<&'a str> {
        let index = self.route.variables().position(|variable| variable == wanted)?;
        Some(self.values[index])
    }

    /// Returns the first encoded value if it is a name, and its description for errors.
    pub(crate) fn name(&self) -> Option<(&'a str, &'static str)> {
        let [name, ..] = self.values;
        let description = match self.route.variables().next()? {
            Variable::Table => "table name",
            Variable::Resolver => "resolver name",
            Variable::Space => "space name",
            Variable::Peer => "peer name",
            Variable::Member => "member name",
            _ => return None,
        };
        Some((name, description))
    }
}

impl Route {
    /// Returns the route that `path` names on this listener.
    pub(crate) fn parse(path: &str, listener: ListenerKind) -> Option<Self> {
        MatchedPath::parse(path, listener).map(|path| path.route)
    }

    /// Returns the path with its variables in braces.
    pub(crate) fn template(self) -> &'static str {
        self.row().template.text
    }

    pub(crate) fn variables(self) -> impl Iterator<Item = Variable> {
        self.row().template.variables()
    }

    /// Returns the rule of a call, or `None` if the route does not accept the method.
    pub(crate) fn rule(self, verb: Verb) -> Option<Rule> {
        self.row().rules[verb as usize]
    }

    /// Returns the accepted methods.
    pub(crate) fn verbs(self) -> impl Iterator<Item = Verb> {
        Verb::ALL.into_iter().filter(move |verb| self.rule(*verb).is_some())
    }

    /// Returns the value of the `Allow` header.
    pub(crate) fn allow(self) -> &'static str {
        static HEADERS: LazyLock<[String; Route::ALL.len()]> = LazyLock::new(|| {
            let name = |verb: Verb| if verb == Verb::Get { "GET, HEAD" } else { verb.name() };
            Route::ALL.map(|route| route.verbs().map(name).collect::<Vec<_>>().join(", "))
        });
        &HEADERS[self as usize]
    }

    pub(crate) fn has(self, property: Property) -> bool {
        self.row().properties.contains(&property)
    }

    fn is_admin_only(self) -> bool {
        self.row().listener == ListenerKind::Admin
    }

    /// Returns true for the calls on tables and items that applications make.
    pub(crate) fn is_for_applications(self) -> bool {
        self.has(Property::NeedsData) && !self.is_admin_only()
    }

    /// Returns true below `/v1/`. Elsewhere browsers, probes and scrapers may add their own parameters.
    pub(crate) fn refuses_unknown_parameters(self) -> bool {
        self.template().starts_with("/v1/")
    }

    /// Returns true if the call changes nothing.
    pub(crate) fn is_read(self, verb: Verb) -> bool {
        verb.is_safe() || self.has(Property::ChangesNothing)
    }

    /// Returns true if the call is an operator's action.
    pub(crate) fn is_audited(self, verb: Verb) -> bool {
        !self.is_read(verb) && !self.has(Property::Unaudited)
    }

    /// Returns true if a peer may forward the request.
    pub(crate) fn is_open_to_peers(self, verb: Option<Verb>) -> bool {
        match (self.row().listener, verb) {
            (ListenerKind::Api, _) => !self.has(Property::NotForwarded),
            (ListenerKind::Admin, Some(Verb::Get)) => self.has(Property::PeersRead),
            (ListenerKind::Admin, Some(Verb::Post)) => self.has(Property::PeersAct),
            (ListenerKind::Admin, _) => false,
        }
    }
}

#[cfg(test)]
mod tests;
