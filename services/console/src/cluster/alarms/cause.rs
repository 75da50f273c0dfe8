//! One cause gives one alarm: an alarm that another explains becomes one of its consequences.
//!
//! The cause keeps its id. It takes over the severity, the failing tables and the remedies of its consequences.

use super::Alarm;
use crate::cluster::model::{Link, State};
use crate::cluster::status::ClusterStatus;

/// The subject of an alarm. A fault can only explain faults of its own kind or of a later one.
#[derive(Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fault {
    /// This region reaches no other.
    Isolated,
    /// The disk of a region is full or hangs.
    Disk(String),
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
    /// A vote or a copy is missing, because these regions are away.
    Absent(Vec<String>),
    /// It explains no other fault, and none explains it.
    #[default]
    Independent,
}

impl Fault {
    /// The fault of a link that is not up, as `from` reports it.
    pub(super) fn of_link(status: &ClusterStatus, from: &str, link: &Link) -> Self {
        let (is_remote, from, peer) = (from != status.own, from.to_owned(), link.peer.clone());
        match link.state {
            State::Down if is_remote || status.is_relayed(&peer) => Self::Cut([from, peer]),
            State::Down => Self::Lost(peer),
            State::Paused if link.is_paused_here() => Self::Paused { is_remote, at: from, peer },
            State::Paused => Self::Paused { is_remote, at: peer, peer: from },
            State::NeedsSnapshot => Self::CatchingUp(peer),
            State::Up | State::Lagging => Self::Lag { region: from, peer },
        }
    }

    /// Returns true if the fault keeps `name` from voting or from holding copies.
    fn hinders(&self, name: &str) -> bool {
        match self {
            Self::Isolated => true,
            Self::Disk(region) | Self::Lost(region) | Self::CatchingUp(region) => region == name,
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
            | (Self::Breaker(one), Self::Breaker(other)) => one == other,
            (_, Self::Absent(names)) => names.iter().any(|name| self.hinders(name)),
            _ => false,
        }
    }
}

/// The alarms that no other explains, critical ones first.
pub(super) fn roots(mut alarms: Vec<Alarm>) -> Vec<Alarm> {
    alarms.sort_by(|one, other| one.fault.cmp(&other.fault));
    let mut roots: Vec<Alarm> = Vec::new();
    for alarm in alarms {
        match roots.iter_mut().find(|root| root.fault.explains(&alarm.fault)) {
            Some(root) => root.absorb(alarm),
            None => roots.push(alarm),
        }
    }
    roots.sort_by_key(|alarm| !alarm.is_critical);
    roots
}

impl Alarm {
    fn absorb(&mut self, mut other: Self) {
        self.is_critical |= other.is_critical;
        self.failing.append(&mut other.failing);
        if self.effects.is_empty() {
            self.effects.append(&mut other.effects);
        }
        if !other.remedies.is_empty() && !self.advice.contains(&other.advice) {
            self.advice = format!("{} {}", self.advice, other.advice);
        }
        self.remedies.append(&mut other.remedies);
        self.consequences.push(other);
    }
}
