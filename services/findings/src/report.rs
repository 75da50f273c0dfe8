//! The answers of the admin calls, with the members that the findings and the console use.
//!
//! A member that an earlier release lacks is optional.
#![expect(missing_docs, reason = "the OpenAPI document describes each member")]

mod capacity;

use std::time::Duration;

use serde::Deserialize;
use serde::de::IgnoredAny;

pub use self::capacity::{Capacity, Level, Resource};
pub(crate) use self::capacity::{DISK, Held, MEMORY, Refusals};
use crate::format;

/// A peer that needs a snapshot is down after this silence.
const SILENCE_MS: u64 = 10_000;

/// `GET /v1/region`.
#[derive(Debug, Deserialize)]
pub struct Region {
    #[serde(default, rename = "region")]
    pub(crate) name: String,
    pub is_member: bool,
    pub members: Vec<String>,
    pub exceptions: Vec<IgnoredAny>,
    pub version: String,
    pub latitude: Option<f64>,
    pub longitude: Option<f64>,
    pub storage_full: bool,
    pub catching_up: bool,
    pub impairment: Option<String>,
    #[serde(default)]
    pub security: Security,
    #[serde(default)]
    pub deficits: Deficits,
    #[serde(default)]
    pub resolver_failures: Vec<ResolverFailure>,
    pub resources: Option<Resources>,
    pub last_backup_at: Option<String>,
    #[serde(default)]
    pub nodes: Vec<Node>,
    pub(crate) feed: Option<Feed>,
    pub(crate) console_url: Option<String>,
    clock: Option<String>,
    started_at: Option<String>,
}

#[derive(Debug, Deserialize)]
pub struct Resources {
    pub disk_free_bytes: Option<u64>,
    pub disk_total_bytes: Option<u64>,
    pub journal_bytes: Option<u64>,
    pub journal_bytes_max: Option<u64>,
    pub memory_bytes: Option<u64>,
    pub memory_bytes_max: Option<u64>,
    pub cpu_cores: Option<f64>,
    pub requests_per_s: Option<f64>,
    pub errors_per_s: Option<f64>,
}

/// How far back the change feed reaches.
#[derive(Debug, Deserialize)]
pub(crate) struct Feed {
    pub(crate) reach_s: u64,
    pub(crate) retention_s: u64,
    pub(crate) bytes: u64,
    pub(crate) bytes_max: u64,
    /// True if its bytes end before its retention.
    pub(crate) is_cut_short: bool,
}

#[derive(Debug, Deserialize)]
pub struct Node {
    pub name: String,
    pub holds_lease: bool,
    pub serves_reads: bool,
    pub version: String,
    /// Only the nodes of a region in a database have one.
    pub address: Option<String>,
}

/// The bounded counters that are below their floor.
#[derive(Debug, Default, Deserialize)]
pub struct Deficits {
    pub count: u64,
    /// The first of them that the viewer may read.
    pub items: Vec<Deficit>,
}

#[derive(Debug, Deserialize)]
pub struct Deficit {
    pub table: String,
    pub key: String,
    pub amount: u64,
}

/// An item for which a custom resolver's function failed.
#[derive(Debug, Deserialize)]
pub struct ResolverFailure {
    pub table: String,
    pub function: String,
    pub version: u64,
    pub key: String,
    pub error: String,
}

#[derive(Debug, Default, Deserialize)]
pub struct Security {
    /// The listeners beyond loopback that lack protection.
    pub unprotected: Vec<String>,
    /// Negative once the certificate has expired.
    pub certificate_days_left: Option<f64>,
    #[serde(default)]
    pub certificates: Vec<Certificate>,
}

#[derive(Debug, Deserialize)]
pub struct Certificate {
    pub name: String,
    pub days_left: f64,
    pub notice_days: f64,
}

/// `GET /v1/settings`.
#[derive(Debug, Deserialize)]
pub struct Settings {
    pub settings: Vec<Setting>,
}

#[derive(Debug, Deserialize)]
pub struct Setting {
    pub key: String,
    pub value: String,
    pub source: String,
    /// True if the value is expected to differ between regions.
    pub per_region: bool,
    pub meaning: String,
}

/// `GET /v1/links`.
#[derive(Debug, Deserialize)]
pub struct Links {
    pub links: Vec<Link>,
}

/// A link as one of its ends sees it.
#[derive(Debug, Deserialize)]
pub struct Link {
    pub peer: String,
    pub state: State,
    pub since: String,
    pub reason: Option<String>,
    /// The breaker of the connection that this end dials.
    breaker: Option<String>,
    pub breakers: Vec<Breaker>,
    pub inbound_lag_ms: u64,
    pub last_heard_ms: Option<u64>,
    pub outbound_pending_changes: u64,
    pub outbound_pending_bytes: u64,
    pub rtt_ms: Option<f64>,
    pub clock_skew_ms: Option<i64>,
    pub wrong_clock: Vec<String>,
    pub bytes_sent: u64,
    pub bytes_received: u64,
}

/// The state of a link, from best to worst.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(rename_all = "snake_case")]
pub enum State {
    Up,
    Lagging,
    Paused,
    NeedsSnapshot,
    Down,
}

#[derive(Debug, Deserialize)]
pub struct Breaker {
    pub path: String,
    pub state: String,
    pub reason: Option<String>,
    pub since: String,
    pub history: Vec<Transition>,
}

#[derive(Debug, Deserialize)]
pub struct Transition {
    pub at: String,
    pub state: String,
    pub reason: Option<String>,
}

/// `GET /v1/members`.
#[derive(Debug, Deserialize)]
pub struct Members {
    pub(crate) members: Vec<Member>,
    pub(crate) agreement: Agreement,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Member {
    pub(crate) region: String,
    pub(crate) replication: String,
}

#[derive(Debug, Deserialize)]
pub struct Agreement {
    pub begun: bool,
    pub leader: Option<String>,
    pub term: u64,
    pub voters: Vec<String>,
    pub witnesses: Vec<String>,
    pub silent: Vec<String>,
    pub upgrade_needed: Vec<String>,
}

/// `GET /v1/tables`.
#[derive(Debug, Deserialize)]
pub struct Tables {
    pub tables: Vec<Table>,
}

#[derive(Debug, Deserialize)]
pub struct Table {
    pub name: String,
    pub strategy: Strategy,
    /// Former homes and followers that are away. Writes do not wait for them.
    #[serde(default)]
    pub deposed: Vec<String>,
}

#[derive(Debug, Deserialize)]
#[serde(tag = "mode", rename_all = "snake_case")]
pub enum Strategy {
    MultiLeader,
    LeaderFollower {
        home: String,
        acks: String,
        followers: Option<usize>,
        failover_after_ms: Option<u64>,
    },
    Quorum {
        n: usize,
        w: usize,
        r: usize,
        ordered: bool,
    },
}

impl Region {
    /// Returns the nodes, beginning with the holder of the lease. It is empty for a region without a database.
    pub fn database_nodes(&self) -> &[Node] {
        if self.nodes.iter().any(|node| node.address.is_some()) { &self.nodes } else { &[] }
    }

    pub fn backup_age(&self) -> Option<Duration> {
        self.age(self.last_backup_at.as_deref()?)
    }

    pub(crate) fn uptime(&self) -> Option<Duration> {
        self.age(self.started_at.as_deref()?)
    }

    /// Returns the time since `at`, by this region's clock.
    fn age(&self, at: &str) -> Option<Duration> {
        let now = humantime::parse_rfc3339(self.clock.as_deref()?).ok()?;
        Some(now.duration_since(humantime::parse_rfc3339(at).ok()?).unwrap_or_default())
    }
}

impl Table {
    pub(crate) fn home(&self) -> Option<&str> {
        match &self.strategy {
            Strategy::LeaderFollower { home, .. } => Some(home),
            _ => None,
        }
    }

    /// Returns true if writes have fewer copies than usual, because regions are deposed.
    pub(crate) fn is_degraded(&self, members: usize) -> bool {
        let Strategy::LeaderFollower { acks, followers, .. } = &self.strategy else { return false };
        let all = members.saturating_sub(1);
        let usual = if acks == "sync" { all } else { followers.unwrap_or(0).min(all) };
        all.saturating_sub(self.deposed.len()) < usual
    }
}

impl State {
    /// The contract's word.
    pub fn word(self) -> &'static str {
        match self {
            Self::Up => "up",
            Self::Lagging => "lagging",
            Self::Paused => "paused",
            Self::NeedsSnapshot => "needs_snapshot",
            Self::Down => "down",
        }
    }

    pub fn label(self) -> String {
        self.word().replace('_', " ")
    }
}

impl Link {
    /// Returns true if changes flow over the link.
    pub fn is_connected(&self) -> bool {
        self.state <= State::Lagging
    }

    /// Returns the state that the findings judge. A dead peer's link reports `needs_snapshot` once the journal
    /// has dropped its changes, but it is still down.
    pub(crate) fn effective_state(&self) -> State {
        let is_silent = !self.can_dial() && self.last_heard_ms.is_none_or(|ms| ms >= SILENCE_MS);
        if self.state == State::NeedsSnapshot && is_silent { State::Down } else { self.state }
    }

    pub(crate) fn is_down(&self) -> bool {
        self.effective_state() == State::Down
    }

    /// Returns true if this end paused the link. Only that end can resume it.
    pub fn is_paused_here(&self) -> bool {
        self.state == State::Paused && self.reason().starts_with("paused here")
    }

    /// Returns true if the connection that this end dials works.
    pub(crate) fn can_dial(&self) -> bool {
        self.breaker.as_deref() == Some("closed")
    }

    pub fn reason(&self) -> &str {
        self.reason.as_deref().unwrap_or_default()
    }

    pub fn lag(&self) -> String {
        format::duration_ms(self.inbound_lag_ms)
    }

    pub fn pending(&self) -> String {
        let changes = format::counted(self.outbound_pending_changes, "change");
        match self.outbound_pending_bytes {
            0 => changes,
            size => format!("{changes} ({})", format::bytes(size)),
        }
    }
}

impl Agreement {
    pub fn is_silent(&self, region: &str) -> bool {
        self.silent.iter().any(|name| name == region)
    }

    pub fn lacks_leader(&self) -> bool {
        self.begun && self.leader.is_none()
    }
}
