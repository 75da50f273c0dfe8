//! The REST resources that several pages read, with the members that they use.

use serde::Deserialize;
use serde::de::IgnoredAny;

use super::resources::Resources;
use crate::format;

/// `GET /v1/region`.
#[derive(Debug, Deserialize)]
pub(crate) struct Region {
    pub(crate) is_member: bool,
    pub(crate) members: Vec<String>,
    pub(crate) exceptions: Vec<IgnoredAny>,
    pub(crate) version: String,
    pub(crate) latitude: Option<f64>,
    pub(crate) longitude: Option<f64>,
    pub(crate) storage_full: bool,
    pub(crate) catching_up: bool,
    pub(crate) impairment: Option<String>,
    /// Earlier releases lack it.
    #[serde(default)]
    pub(super) security: Security,
    #[serde(default)]
    pub(super) deficits: Deficits,
    #[serde(default)]
    pub(super) resolver_failures: Vec<ResolverFailure>,
    pub(super) resources: Option<Resources>,
    pub(super) last_backup_at: Option<String>,
    #[serde(default)]
    pub(super) nodes: Vec<Node>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Node {
    pub(super) name: String,
    pub(super) holds_lease: bool,
    pub(super) serves_reads: bool,
    pub(super) version: String,
    /// Only the nodes of a region in a database have one.
    pub(super) address: Option<String>,
}

/// The bounded counters that are below their floor.
#[derive(Debug, Default, Deserialize)]
pub(super) struct Deficits {
    pub(super) count: u64,
    /// The first of them that the viewer may read.
    pub(super) items: Vec<Deficit>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Deficit {
    pub(super) table: String,
    pub(super) key: String,
    pub(super) amount: u64,
}

/// An item for which a custom resolver's function failed.
#[derive(Debug, Deserialize)]
pub(super) struct ResolverFailure {
    pub(super) table: String,
    pub(super) function: String,
    pub(super) version: u64,
    pub(super) key: String,
    pub(super) error: String,
}

#[derive(Debug, Default, Deserialize)]
pub(super) struct Security {
    /// The listeners beyond loopback that lack protection.
    pub(super) unprotected: Vec<String>,
    /// Negative once the certificate has expired.
    pub(super) certificate_days_left: Option<f64>,
}

/// `GET /v1/links`.
#[derive(Debug, Deserialize)]
pub(super) struct Links {
    pub(super) links: Vec<Link>,
}

/// A link as one of its ends sees it.
#[derive(Debug, Deserialize)]
pub(super) struct Link {
    pub(super) peer: String,
    pub(super) state: State,
    pub(super) since: String,
    pub(super) reason: Option<String>,
    pub(super) breakers: Vec<Breaker>,
    pub(super) inbound_lag_ms: u64,
    pub(super) last_heard_ms: Option<u64>,
    pub(super) outbound_pending_changes: u64,
    pub(super) outbound_pending_bytes: u64,
    pub(super) rtt_ms: Option<f64>,
    pub(super) clock_skew_ms: Option<i64>,
    pub(super) wrong_clock: Vec<String>,
    pub(super) bytes_sent: u64,
    pub(super) bytes_received: u64,
}

/// The state of a link, from best to worst.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq, PartialOrd, Ord)]
#[serde(rename_all = "snake_case")]
pub(super) enum State {
    Up,
    Lagging,
    Paused,
    NeedsSnapshot,
    Down,
}

#[derive(Debug, Deserialize)]
pub(super) struct Breaker {
    pub(super) path: String,
    pub(super) state: String,
    pub(super) reason: Option<String>,
    pub(super) since: String,
    pub(super) history: Vec<Transition>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Transition {
    pub(super) at: String,
    pub(super) state: String,
    pub(super) reason: Option<String>,
}

/// `GET /v1/members`.
#[derive(Debug, Deserialize)]
pub(super) struct Membership {
    pub(super) epoch: u64,
    pub(super) members: Vec<Member>,
    pub(super) removed: Vec<RemovedMember>,
    #[serde(default)]
    pub(super) warnings: Vec<String>,
    pub(super) agreement: Agreement,
}

#[derive(Debug, Deserialize)]
pub(super) struct Member {
    pub(super) region: String,
    pub(super) replication: String,
    pub(super) unconfirmed_by: Vec<String>,
    #[serde(default)]
    pub(super) joining: bool,
}

#[derive(Debug, Deserialize)]
pub(super) struct RemovedMember {
    pub(super) region: String,
    pub(super) unconfirmed_by: Vec<String>,
    pub(super) behind: Vec<String>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Agreement {
    pub(super) begun: bool,
    pub(super) leader: Option<String>,
    pub(super) term: u64,
    pub(super) voters: Vec<String>,
    pub(super) witnesses: Vec<String>,
    pub(super) silent: Vec<String>,
    pub(super) upgrade_needed: Vec<String>,
}

/// `GET /v1/tables`.
#[derive(Debug, Deserialize)]
pub(super) struct Tables {
    pub(super) tables: Vec<Table>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Table {
    pub(super) name: String,
    pub(super) strategy: Strategy,
    /// Former homes and followers that are away. Writes do not wait for them.
    #[serde(default)]
    pub(super) deposed: Vec<String>,
}

#[derive(Debug, Deserialize)]
#[serde(tag = "mode", rename_all = "snake_case")]
pub(super) enum Strategy {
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

impl Table {
    /// Returns true if writes have fewer copies than usual, because regions are deposed.
    pub(super) fn is_degraded(&self, members: usize) -> bool {
        let Strategy::LeaderFollower { acks, followers, .. } = &self.strategy else { return false };
        let all = members.saturating_sub(1);
        let usual = if acks == "sync" { all } else { followers.unwrap_or(0).min(all) };
        all.saturating_sub(self.deposed.len()) < usual
    }
}

impl State {
    /// The contract's word.
    pub(super) fn word(self) -> &'static str {
        match self {
            Self::Up => "up",
            Self::Lagging => "lagging",
            Self::Paused => "paused",
            Self::NeedsSnapshot => "needs_snapshot",
            Self::Down => "down",
        }
    }

    pub(super) fn label(self) -> String {
        self.word().replace('_', " ")
    }

    /// The CSS class of its colour.
    pub(super) fn tone(self) -> &'static str {
        match self {
            Self::Up => "ok",
            Self::Lagging | Self::Paused => "warn",
            Self::NeedsSnapshot | Self::Down => "bad",
        }
    }
}

impl Link {
    /// Returns true if changes flow over the link.
    pub(super) fn is_connected(&self) -> bool {
        self.state <= State::Lagging
    }

    /// Returns true if this end paused the link. Only that end can resume it.
    pub(super) fn is_paused_here(&self) -> bool {
        self.state == State::Paused && self.reason().starts_with("paused here")
    }

    pub(super) fn reason(&self) -> &str {
        self.reason.as_deref().unwrap_or_default()
    }

    pub(super) fn lag(&self) -> String {
        format::duration_ms(self.inbound_lag_ms)
    }

    pub(super) fn round_trip(&self) -> String {
        format::latency_ms(self.rtt_ms.filter(|_| self.is_connected()))
    }

    pub(super) fn pending(&self) -> String {
        let changes = format::counted(self.outbound_pending_changes, "change");
        match self.outbound_pending_bytes {
            0 => changes,
            size => format!("{changes} ({})", format::bytes(size)),
        }
    }

    pub(super) fn skew(&self) -> String {
        let Some(ms) = self.clock_skew_ms else { return "–".to_owned() };
        let sign = match ms {
            ..0 => "−",
            0 => "",
            1.. => "+",
        };
        format!("{sign}{}", format::duration_ms(ms.unsigned_abs()))
    }

    pub(super) fn traffic(&self) -> String {
        format!("{} / {}", format::bytes(self.bytes_sent), format::bytes(self.bytes_received))
    }
}

impl Agreement {
    pub(super) fn lacks_leader(&self) -> bool {
        self.begun && self.leader.is_none()
    }
}
