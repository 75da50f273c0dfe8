//! The parts that every page shares: navigation, status line, notices and errors.

use askama::Template;
use tombolo_bodies::spaces::DEFAULT_SPACE;

use crate::cluster::alarms::AlarmBadge;
use crate::context::Context;
use crate::notices::SuccessNotice;
use crate::view::PageContent;

/// An entry of the navigation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NavSection {
    Overview,
    Map,
    Links,
    Latency,
    Events,
    Tables,
    Items,
    Conflicts,
    Resolvers,
    Changes,
    Failover,
    Convergence,
    Members,
    Spaces,
    Settings,
    Tokens,
    Audit,
}

const NAVIGATION: [(&str, &[NavSection]); 4] = [
    (
        "Monitor",
        &[
            NavSection::Overview,
            NavSection::Map,
            NavSection::Links,
            NavSection::Latency,
            NavSection::Events,
        ],
    ),
    (
        "Data",
        &[
            NavSection::Tables,
            NavSection::Items,
            NavSection::Conflicts,
            NavSection::Resolvers,
            NavSection::Changes,
        ],
    ),
    (
        "Cluster",
        &[
            NavSection::Failover,
            NavSection::Convergence,
            NavSection::Members,
            NavSection::Spaces,
            NavSection::Settings,
        ],
    ),
    ("Security", &[NavSection::Tokens, NavSection::Audit]),
];

impl NavSection {
    /// The section that the first segment of `path` names.
    pub(crate) fn of(path: &str) -> Option<Self> {
        let first = path.split('/').next()?;
        Self::all().find(|it| it.path() == first)
    }

    /// The first section that the viewer may open.
    pub(crate) fn first(cx: &Context) -> Self {
        Self::all().find(|it| it.is_offered(cx)).unwrap_or(Self::Tables)
    }

    fn all() -> impl Iterator<Item = Self> {
        NAVIGATION.iter().flat_map(|(_, group)| *group).copied()
    }

    /// Returns true if the viewer may make the calls of the section's page.
    fn is_offered(self, cx: &Context) -> bool {
        match self {
            Self::Overview | Self::Latency | Self::Settings => cx.may_monitor(),
            Self::Map
            | Self::Links
            | Self::Failover
            | Self::Convergence
            | Self::Members
            | Self::Spaces => cx.may_see_cluster(),
            Self::Events => cx.may_see_events(),
            Self::Tables => true,
            Self::Items => cx.may_read_items() || cx.may_write_items(),
            Self::Conflicts | Self::Changes => cx.may_read_items(),
            Self::Tokens => cx.may_administer_all_spaces(),
            Self::Resolvers | Self::Audit => cx.may_administer_cluster(),
        }
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Overview => "Overview",
            Self::Map => "Map",
            Self::Links => "Links",
            Self::Latency => "Latency",
            Self::Events => "Events",
            Self::Tables => "Tables",
            Self::Items => "Items",
            Self::Conflicts => "Conflicts",
            Self::Resolvers => "Resolvers",
            Self::Changes => "Changes",
            Self::Failover => "Failover",
            Self::Convergence => "Convergence",
            Self::Members => "Members",
            Self::Spaces => "Spaces",
            Self::Settings => "Settings",
            Self::Tokens => "Tokens",
            Self::Audit => "Audit",
        }
    }

    /// Tokens belong to the cluster. The page Spaces shows most in `default`.
    fn link(self, cx: &Context) -> String {
        let is_of_cluster =
            self == Self::Tokens || self == Self::Spaces && cx.may_monitor_space(DEFAULT_SPACE);
        cx.space_console(if is_of_cluster { DEFAULT_SPACE } else { cx.space() }) + &self.path()
    }

    pub(crate) fn path(self) -> String {
        match self {
            // `events` is the stream of live updates.
            Self::Events => "event-log".to_owned(),
            _ => self.name().to_ascii_lowercase(),
        }
    }
}

/// A whole HTML document.
#[derive(Template)]
#[template(path = "layout.html")]
pub(crate) struct Layout<'a> {
    pub(crate) cx: &'a Context,
    pub(crate) page: &'a PageContent,
    /// The relative URL of `/console/`.
    pub(crate) base: &'a str,
    /// The URL of the page's event stream.
    pub(crate) events: String,
    pub(crate) notice: Option<SuccessNotice>,
    pub(crate) alarms: Option<AlarmBadge>,
    /// The spaces to which the viewer can switch.
    pub(crate) spaces: Vec<String>,
    /// The fingerprint of the embedded files.
    pub(crate) version: &'a str,
}

/// The document for a browser without a session. It runs no script.
#[derive(Template)]
#[template(path = "login.html")]
pub(crate) struct LoginPage<'a> {
    pub(crate) region: &'a str,
    pub(crate) base: &'a str,
    pub(crate) message: Option<&'a str>,
    pub(crate) version: &'a str,
}

impl Layout<'_> {
    /// The groups of sections that the viewer may open.
    fn navigation(&self) -> Vec<(&'static str, Vec<NavSection>)> {
        let offered = |(group, sections): (_, &[NavSection])| {
            let sections: Vec<_> =
                sections.iter().copied().filter(|it| it.is_offered(self.cx)).collect();
            (!sections.is_empty()).then_some((group, sections))
        };
        NAVIGATION.into_iter().filter_map(offered).collect()
    }

    /// The link to the current section in `space`.
    fn page_in(&self, space: &str) -> String {
        let section =
            self.page.section.filter(|it| !matches!(it, NavSection::Tokens | NavSection::Spaces));
        self.cx.space_console(space) + &section.unwrap_or(NavSection::Overview).path()
    }

    /// The spaces that a page of `default` leaves out, if an operator could take it for the whole cluster.
    fn omitted_spaces(&self) -> Vec<&str> {
        use NavSection::{Audit, Convergence, Failover, Links, Members};
        let is_of_operator =
            matches!(self.page.section, Some(Links | Failover | Convergence | Members | Audit));
        if !is_of_operator || !self.cx.is_default() {
            return Vec::new();
        }
        self.spaces.iter().map(String::as_str).filter(|name| *name != DEFAULT_SPACE).collect()
    }

    fn current(&self) -> &'static str {
        self.page.section.map_or("", NavSection::name)
    }
}
