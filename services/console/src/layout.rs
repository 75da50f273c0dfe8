//! The parts that every page shares: navigation, status line, notices and errors.

use askama::Template;

use crate::context::Context;
use crate::view::Page;

/// An entry of the navigation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NavSection {
    Overview,
    Map,
    Links,
    Latency,
    Tables,
    Items,
    Conflicts,
    Failover,
    Convergence,
    Members,
    Settings,
}

const NAVIGATION: [(&str, &[NavSection]); 3] = [
    ("Monitor", &[NavSection::Overview, NavSection::Map, NavSection::Links, NavSection::Latency]),
    ("Data", &[NavSection::Tables, NavSection::Items, NavSection::Conflicts]),
    (
        "Cluster",
        &[NavSection::Failover, NavSection::Convergence, NavSection::Members, NavSection::Settings],
    ),
];

impl NavSection {
    /// The section that the first segment of `path` names.
    pub(crate) fn of(path: &str) -> Option<Self> {
        let first = path.split('/').next()?;
        NAVIGATION.iter().flat_map(|(_, group)| *group).copied().find(|it| it.path() == first)
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Overview => "Overview",
            Self::Map => "Map",
            Self::Links => "Links",
            Self::Latency => "Latency",
            Self::Tables => "Tables",
            Self::Items => "Items",
            Self::Conflicts => "Conflicts",
            Self::Failover => "Failover",
            Self::Convergence => "Convergence",
            Self::Members => "Members",
            Self::Settings => "Settings",
        }
    }

    fn path(self) -> String {
        self.name().to_ascii_lowercase()
    }
}

/// A whole HTML document.
#[derive(Template)]
#[template(path = "layout.html")]
pub(crate) struct Layout<'a> {
    pub(crate) cx: &'a Context,
    pub(crate) page: &'a Page,
    /// The relative URL of `/console/`.
    pub(crate) base: &'a str,
    /// The URL of the page's event stream.
    pub(crate) events: String,
    pub(crate) notice: Option<String>,
    /// The fingerprint of the embedded files.
    pub(crate) version: &'a str,
}

impl Layout<'_> {
    fn current(&self) -> &'static str {
        self.page.section.map_or("", NavSection::name)
    }
}
