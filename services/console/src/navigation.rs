//! The navigation has six entries. An entry leads to its first section, and shows its sections as tabs.

use tombolo_bodies::spaces::DEFAULT_SPACE;

use crate::context::Context;

/// The pages whose paths begin with the same segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NavSection {
    Overview,
    Tables,
    /// These pages have no tab of their own, and appear under Tables.
    Failover,
    Items,
    Changes,
    Resolvers,
    Conflicts,
    Regions,
    Links,
    Storage,
    Compare,
    Spaces,
    Settings,
    Events,
    Requests,
    Audit,
    Tokens,
}

/// An entry of the navigation.
#[derive(Debug)]
pub(crate) struct NavEntry {
    pub(crate) name: &'static str,
    tabs: &'static [NavSection],
}

pub(crate) static ENTRIES: [NavEntry; 6] = {
    use NavSection as To;
    [
        NavEntry { name: "Overview", tabs: &[To::Overview] },
        NavEntry { name: "Tables", tabs: &[To::Tables, To::Items, To::Changes, To::Resolvers] },
        NavEntry { name: "Conflicts", tabs: &[To::Conflicts] },
        NavEntry {
            name: "Regions",
            tabs: &[To::Regions, To::Links, To::Storage, To::Compare, To::Spaces, To::Settings],
        },
        NavEntry { name: "Activity", tabs: &[To::Events, To::Requests, To::Audit] },
        NavEntry { name: "Access", tabs: &[To::Tokens] },
    ]
};

impl NavEntry {
    /// The tabs that the viewer may open.
    pub(crate) fn offered(&self, cx: &Context) -> Vec<NavSection> {
        self.tabs.iter().copied().filter(|tab| tab.is_offered(cx)).collect()
    }

    pub(crate) fn contains(&self, section: NavSection) -> bool {
        self.tabs.contains(&section.tab())
    }

    /// Returns false if a row of tabs would only repeat the entry's name.
    pub(crate) fn has_tabs(&self) -> bool {
        self.tabs.iter().any(|tab| tab.name() != self.name)
    }
}

impl NavSection {
    /// The section that the first segment of `path` names.
    pub(crate) fn of(path: &str) -> Option<Self> {
        match path.split('/').next()? {
            "map" => Some(Self::Regions),
            "failover" => Some(Self::Failover),
            first => Self::tabs().find(|tab| tab.path() == first),
        }
    }

    /// The first section that the viewer may open.
    pub(crate) fn first(cx: &Context) -> Self {
        Self::tabs().find(|tab| tab.is_offered(cx)).unwrap_or(Self::Tables)
    }

    fn tabs() -> impl Iterator<Item = Self> {
        ENTRIES.iter().flat_map(|entry| entry.tabs).copied()
    }

    /// The tab under which the section appears.
    pub(crate) fn tab(self) -> Self {
        if self == Self::Failover { Self::Tables } else { self }
    }

    /// Returns true if the viewer may make the calls of the section's page.
    fn is_offered(self, cx: &Context) -> bool {
        match self {
            Self::Overview | Self::Storage | Self::Requests | Self::Settings => cx.may_monitor(),
            Self::Regions | Self::Links | Self::Failover | Self::Compare | Self::Spaces => {
                cx.may_see_cluster()
            }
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
            Self::Tables => "Tables",
            Self::Failover => "Failover",
            Self::Items => "Items",
            Self::Changes => "Changes",
            Self::Resolvers => "Resolvers",
            Self::Conflicts => "Conflicts",
            Self::Regions => "Regions",
            Self::Links => "Links",
            Self::Storage => "Storage",
            Self::Compare => "Compare",
            Self::Spaces => "Spaces",
            Self::Settings => "Settings",
            Self::Events => "Events",
            Self::Requests => "Requests",
            Self::Audit => "Audit",
            Self::Tokens => "Tokens",
        }
    }

    /// Tokens belong to the cluster. The page Spaces shows most in `default`.
    pub(crate) fn link(self, cx: &Context) -> String {
        let is_of_cluster =
            self == Self::Tokens || self == Self::Spaces && cx.may_monitor_space(DEFAULT_SPACE);
        cx.space_console(if is_of_cluster { DEFAULT_SPACE } else { cx.space() }) + &self.path()
    }

    /// A path stays when its section gets another name, because people keep links to it.
    pub(crate) fn path(self) -> String {
        match self {
            Self::Regions => "members".to_owned(),
            Self::Compare => "convergence".to_owned(),
            Self::Requests => "latency".to_owned(),
            // `events` is the stream of live updates.
            Self::Events => "event-log".to_owned(),
            _ => self.name().to_ascii_lowercase(),
        }
    }
}
