//! A row holds all that the server knows about a route before its handler runs.
//!
//! A method can only be added together with its rule, so no call lacks one.

use super::template::Template;
use super::{ListenerKind, Rule, Verb};

/// One row of the [table of routes](super::table).
#[derive(Debug)]
pub(super) struct RouteRow {
    pub(super) template: Template,
    /// The route's listener. The admin listener also serves the routes of the API listener.
    pub(super) listener: ListenerKind,
    /// The rule of each accepted method, in the order of [`Verb::ALL`].
    pub(super) rules: [Option<Rule>; Verb::ALL.len()],
    pub(super) properties: &'static [Property],
}

/// A way in which the server treats some routes differently from the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Property {
    /// The response depends on tables or items, so the region refuses the call while it catches up.
    NeedsData,
    /// The call is a read. It is a POST only because it has a body.
    ChangesNothing,
    /// A write is no operator's action, so the audit log leaves it out.
    Unaudited,
    /// The item's key is in the query, which proxies do not normalize.
    KeyInQuery,
    /// A node without the lease tries a read on its own view before it relays it.
    FollowersRead,
    /// The body lists entries that may go to several regions, so the call is forwarded only in typed form.
    HasEntries,
    /// Peers may not forward the call, although it is one of the API listener.
    NotForwarded,
    /// The console of another region may GET this admin route.
    PeersRead,
    /// The console of another region may POST to this admin route.
    PeersAct,
    /// The console admits the request itself, because its login and its files need no token.
    Console,
}

/// Begins the row of a route that both listeners serve.
pub(super) const fn api(template: &'static str) -> RouteRow {
    RouteRow {
        template: Template::parse(template),
        listener: ListenerKind::Api,
        rules: [None; Verb::ALL.len()],
        properties: &[],
    }
}

/// Begins the row of a route that only the admin listener serves.
pub(super) const fn admin(template: &'static str) -> RouteRow {
    RouteRow { listener: ListenerKind::Admin, ..api(template) }
}

impl RouteRow {
    pub(super) const fn get(self, rule: Rule) -> Self {
        self.accept(Verb::Get, rule)
    }

    pub(super) const fn put(self, rule: Rule) -> Self {
        self.accept(Verb::Put, rule)
    }

    pub(super) const fn patch(self, rule: Rule) -> Self {
        self.accept(Verb::Patch, rule)
    }

    pub(super) const fn delete(self, rule: Rule) -> Self {
        self.accept(Verb::Delete, rule)
    }

    pub(super) const fn post(self, rule: Rule) -> Self {
        self.accept(Verb::Post, rule)
    }

    pub(super) const fn with(self, properties: &'static [Property]) -> Self {
        Self { properties, ..self }
    }

    const fn accept(mut self, verb: Verb, rule: Rule) -> Self {
        self.rules[verb as usize] = Some(rule);
        self
    }
}
