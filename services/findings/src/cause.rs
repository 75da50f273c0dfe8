//! One cause gives one alarm: an alarm that another explains becomes one of its consequences.
//!
//! The cause keeps its id. It takes over the severity of its consequences, which keep their own advice and remedies.

use tombolo_bodies::links::{LinkBody, LinkState};

use crate::finding::Finding;
use crate::status::ClusterStatus;

/// The subject of an alarm. A fault can only explain faults of its own kind or of a later one.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum AlarmSubject {
    /// This region reaches no other.
    Isolated,
    /// The disk of a region is full or hangs.
    Disk(String),
    /// A region runs, but its copy of the space does not.
    FailedCopy(String),
    /// No region is known to reach this one.
    Lost(String),
    /// One link is down.
    Cut([String; 2]),
    /// The region `at` has paused a link. This region's own links sort first.
    Paused { is_remote: bool, at: String, peer: String },
    /// A region lacks data that the others hold.
    CatchingUp(String),
    /// Changes of `peer` reach `region` late.
    Lag { region: String, peer: String },
    /// Requests to a region fail.
    Breaker(String),
    /// A region refuses requests for lack of room.
    Refusals(String),
    /// A vote, a home or a copy is missing, because these regions are away.
    Absent(Vec<String>),
    /// Tables take no writes, because they wait for these regions.
    Awaited(Vec<String>),
    /// It explains no other fault, and none explains it.
    Independent,
}

impl AlarmSubject {
    /// The fault of a link that is not up, as `from` reports it.
    pub(crate) fn of_link(status: &ClusterStatus, from: &str, link: &LinkBody) -> Self {
        let is_remote = from != status.own;
        let from = from.to_owned();
        let peer = link.peer.clone();
        match link.effective_state() {
            LinkState::Down if is_remote || !status.is_lost(&peer) => Self::Cut([from, peer]),
            LinkState::Down => Self::Lost(peer),
            LinkState::Paused if link.is_paused_here() => {
                Self::Paused { is_remote, at: from, peer }
            }
            LinkState::Paused => Self::Paused { is_remote, at: peer, peer: from },
            LinkState::NeedsSnapshot => Self::CatchingUp(peer),
            LinkState::Up | LinkState::Lagging => Self::Lag { region: from, peer },
        }
    }

    /// Returns true if the fault keeps `name` from voting or from holding copies.
    fn hinders(&self, name: &str) -> bool {
        match self {
            Self::Isolated => true,
            Self::Disk(region)
            | Self::FailedCopy(region)
            | Self::Lost(region)
            | Self::CatchingUp(region) => region == name,
            Self::Cut([one, other]) | Self::Paused { at: one, peer: other, .. } => {
                one == name || other == name
            }
            _ => false,
        }
    }

    fn explains(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Isolated, Self::Lost(_)) => true,
            (Self::Disk(name) | Self::Lost(name), Self::Lag { region, peer }) => {
                name == region || name == peer
            }
            (
                Self::Disk(one) | Self::Lost(one) | Self::CatchingUp(one),
                Self::CatchingUp(other) | Self::Breaker(other),
            )
            | (
                Self::CatchingUp(one) | Self::Lag { region: one, .. },
                Self::Lag { region: other, .. },
            )
            | (Self::Paused { at: one, .. }, Self::Paused { at: other, .. })
            | (Self::Disk(one), Self::Refusals(other))
            | (Self::Breaker(one), Self::Breaker(other)) => one == other,
            (Self::Lag { region, .. }, Self::Awaited(names)) => names.contains(region),
            (_, Self::Absent(names) | Self::Awaited(names)) => {
                names.iter().any(|name| self.hinders(name))
            }
            _ => false,
        }
    }
}

/// Returns the alarms that no other explains, errors first.
pub fn by_cause(mut alarms: Vec<Finding>) -> Vec<Finding> {
    alarms.sort_by(|one, other| one.fault.cmp(&other.fault));
    let mut roots: Vec<Finding> = Vec::new();
    for alarm in alarms {
        match roots
            .iter_mut()
            .find(|root| root.fault.explains(&alarm.fault) && root.includes_spaces_of(&alarm))
        {
            Some(root) => root.absorb(alarm),
            None => roots.push(alarm),
        }
    }
    roots.sort_by_key(|alarm| alarm.severity);
    roots
}

impl Finding {
    fn absorb(&mut self, other: Self) {
        self.severity = self.severity.min(other.severity);
        self.consequences.push(other);
    }

    /// Returns the tables that fail through this alarm or its consequences. A table may appear twice.
    pub fn failing_tables(&self) -> impl Iterator<Item = &String> {
        self.with_consequences().flat_map(|finding| &finding.failing)
    }
}
