//! The verdict says in one sentence whether the cluster works, and gives each region's state in a word.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use tombolo_bodies::links::LinkState;
use tombolo_bodies::tables::TableBody;

use crate::finding::Finding;
use crate::format;
use crate::status::{ClusterStatus, RegionReport};
use crate::survey::ExaminedSpace;

/// The state of the whole cluster. Its `Display` is a sentence.
#[derive(Debug)]
pub struct Verdict {
    /// The cluster's health, which is the first word of the sentence.
    pub health: Health,
    /// The number of members.
    pub regions: usize,
    /// The number of members that are not down.
    pub regions_up: usize,
    /// The number of tables in all examined spaces.
    pub tables: usize,
    /// The number of tables in which some requests fail.
    pub tables_failing: usize,
}

/// The three verdicts, worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Health {
    /// Requests to a table fail.
    Failing,
    /// There is an alarm, but no table fails.
    Degraded,
    /// There is no alarm.
    Healthy,
}

/// A region's state, as the asked region sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RegionState {
    /// Its changes arrive in time.
    Up,
    /// Its changes arrive late by this time.
    Lagging(Duration),
    /// An operator has paused the link.
    Paused,
    /// It copies the data that it lacks.
    CatchingUp,
    /// It runs, but its link to the asked region has been down for this time.
    LinkDown(Duration),
    /// No region has reached it for this time.
    Down(Duration),
}

impl Verdict {
    /// Judges the `alarms` of the [`Survey`](crate::Survey) that has the same arguments.
    pub fn new(
        status: &ClusterStatus,
        tables: &[TableBody],
        others: &[ExaminedSpace],
        alarms: &[Finding],
    ) -> Self {
        let failing: BTreeSet<_> = alarms.iter().flat_map(Finding::failing_tables).collect();
        let mut all = alarms.iter().flat_map(Finding::with_consequences);
        let health = if !failing.is_empty() || all.any(|alarm| alarm.stops_all_tables) {
            Health::Failing
        } else if alarms.is_empty() {
            Health::Healthy
        } else {
            Health::Degraded
        };
        let regions = status.reports.iter().map(|report| RegionState::of(status, report));
        let examined = others.iter().filter_map(|space| space.reports.as_ref().ok());
        Self {
            health,
            regions: status.reports.len(),
            regions_up: regions.filter(|state| !matches!(state, RegionState::Down(_))).count(),
            tables: tables.len() + examined.map(|(_, tables)| tables.len()).sum::<usize>(),
            tables_failing: failing.len(),
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let regions = format::counted(self.regions as u64, "region");
        let verb = if self.regions_up == 1 { "is" } else { "are" };
        write!(f, "{}: {} of {regions} {verb} up, and ", self.health.name(), self.regions_up)?;
        let tables = format::counted(self.tables as u64, "table");
        match (self.tables_failing, self.tables) {
            (0, _) if self.health == Health::Failing => f.write_str("some data is not served."),
            (0, 0) => f.write_str("there are no tables yet."),
            (0, 1) => f.write_str("the only table works."),
            (0, _) => write!(f, "all {tables} work."),
            (1, _) => write!(f, "1 of {tables} fails."),
            (failing, _) => write!(f, "{} of {tables} fail.", format::count(failing as u64)),
        }
    }
}

impl Health {
    /// Returns the word with which the verdict begins.
    pub fn name(self) -> &'static str {
        match self {
            Self::Failing => "Failing",
            Self::Degraded => "Degraded",
            Self::Healthy => "Healthy",
        }
    }
}

impl RegionState {
    /// Returns the state of the region of `report`.
    pub fn of(status: &ClusterStatus, report: &RegionReport) -> Self {
        let is_catching_up = report.current().is_some_and(|region| region.catching_up);
        let Some(link) = status.link(&status.own, &report.name) else {
            return if is_catching_up { Self::CatchingUp } else { Self::Up };
        };
        let own = status.reports.first().and_then(RegionReport::current);
        let lasted = own.and_then(|region| region.age(&link.since)).unwrap_or_default();
        match link.effective_state() {
            LinkState::Down if status.is_lost(&report.name) => Self::Down(lasted),
            LinkState::Down => Self::LinkDown(lasted),
            LinkState::Paused => Self::Paused,
            LinkState::NeedsSnapshot => Self::CatchingUp,
            _ if is_catching_up => Self::CatchingUp,
            LinkState::Lagging => Self::Lagging(Duration::from_millis(link.inbound_lag_ms)),
            LinkState::Up => Self::Up,
        }
    }

    /// Returns the state without its time.
    pub fn name(self) -> &'static str {
        match self {
            Self::Up => "up",
            Self::Lagging(_) => "lagging",
            Self::Paused => "paused",
            Self::CatchingUp => "catching up",
            Self::LinkDown(_) => "link down",
            Self::Down(_) => "down",
        }
    }

    /// Returns the lag, or the time since the link went down.
    pub fn time(self) -> Option<Duration> {
        match self {
            Self::Lagging(time) | Self::LinkDown(time) | Self::Down(time) => Some(time),
            Self::Up | Self::Paused | Self::CatchingUp => None,
        }
    }
}

impl fmt::Display for RegionState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())?;
        let Some(time) = self.time() else { return Ok(()) };
        write!(f, " {}", format::duration_ms(time.as_millis().try_into().unwrap_or(u64::MAX)))
    }
}
