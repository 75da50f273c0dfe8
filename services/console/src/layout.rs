//! The parts that every page shares: navigation, status line, notices and errors.

use askama::Template;
use tombolo_bodies::spaces::DEFAULT_SPACE;
use tombolo_findings::Remedy;

use crate::cluster::alarms::AlarmBadge;
use crate::context::Context;
use crate::navigation::{ENTRIES, NavEntry, NavSection};
use crate::notices::SuccessNotice;
use crate::view::PageContent;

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
    /// The remedy whose button has led here.
    pub(crate) remedy: Option<Remedy>,
    /// The spaces to which the viewer can switch.
    pub(crate) spaces: Vec<String>,
    /// The fingerprint of the embedded files.
    pub(crate) version: &'a str,
}

impl Layout<'_> {
    /// The entries that the viewer may open, each with its first tab.
    fn entries(&self) -> Vec<(&'static NavEntry, NavSection)> {
        ENTRIES.iter().filter_map(|entry| Some((entry, *entry.offered(self.cx).first()?))).collect()
    }

    fn is_in(&self, entry: &NavEntry) -> bool {
        self.page.section.is_some_and(|section| entry.contains(section))
    }

    /// The tabs of the page's entry.
    fn tabs(&self) -> Vec<NavSection> {
        let entry = ENTRIES.iter().find(|entry| self.is_in(entry) && entry.has_tabs());
        entry.map(|entry| entry.offered(self.cx)).unwrap_or_default()
    }

    /// The link to the current section in `space`.
    fn page_in(&self, space: &str) -> String {
        let section =
            self.page.section.filter(|it| !matches!(it, NavSection::Tokens | NavSection::Spaces));
        self.cx.space_console(space) + &section.unwrap_or(NavSection::Overview).path()
    }

    /// The spaces that a page of `default` leaves out, if an operator could take it for the whole cluster.
    fn omitted_spaces(&self) -> Vec<&str> {
        use NavSection::{Audit, Compare, Failover, Links, Regions, Storage};
        let is_of_operator = matches!(
            self.page.section,
            Some(Failover | Regions | Links | Storage | Compare | Audit)
        );
        if !is_of_operator || !self.cx.is_default() {
            return Vec::new();
        }
        self.spaces.iter().map(String::as_str).filter(|name| *name != DEFAULT_SPACE).collect()
    }

    /// The name of the page's tab.
    fn current(&self) -> &'static str {
        self.page.section.map_or("", |section| section.tab().name())
    }
}
