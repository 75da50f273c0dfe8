//! The members of `GET /v1/cluster` and `GET /v1/tables` that the checks read.
//!
//! Those that an earlier release lacks are optional.

use std::time::Duration;

use serde::Deserialize;
use serde::de::IgnoredAny;

#[derive(Debug, Deserialize)]
pub(super) struct Cluster {
    /// The regions that answered. The first is the one that was asked.
    pub(super) regions: Vec<Report>,
    pub(super) unreachable: Vec<Unreachable>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Unreachable {
    pub(super) region: String,
    pub(super) reason: String,
}

#[derive(Debug, Deserialize)]
pub(super) struct Report {
    #[serde(rename = "region")]
    pub(super) status: Status,
    links: Links,
    pub(super) members: Membership,
    settings: Settings,
}

#[derive(Debug, Deserialize)]
pub(super) struct Status {
    region: String,
    pub(super) is_member: bool,
    pub(super) version: String,
    clock: String,
    pub(super) started_at: String,
    pub(super) last_backup_at: Option<String>,
    console_url: Option<String>,
    pub(super) storage_full: bool,
    pub(super) catching_up: bool,
    pub(super) impairment: Option<String>,
    pub(super) exceptions: Vec<IgnoredAny>,
    #[serde(default)]
    pub(super) security: Security,
    #[serde(default)]
    pub(super) resources: Resources,
    #[serde(default)]
    nodes: Vec<Node>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Node {
    pub(super) name: String,
    pub(super) version: String,
    pub(super) serves_reads: bool,
    pub(super) address: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
pub(super) struct Security {
    pub(super) unprotected: Vec<String>,
    pub(super) certificate_days_left: Option<f64>,
}

#[derive(Debug, Default, Deserialize)]
pub(super) struct Resources {
    pub(super) disk_free_bytes: Option<u64>,
    pub(super) disk_total_bytes: Option<u64>,
    pub(super) memory_bytes: Option<u64>,
    pub(super) memory_bytes_max: Option<u64>,
}

#[derive(Debug, Deserialize)]
struct Links {
    links: Vec<Link>,
}

/// A link as one of its ends sees it.
#[derive(Debug, Deserialize)]
pub(super) struct Link {
    pub(super) peer: String,
    pub(super) state: String,
    pub(super) reason: Option<String>,
    /// The breaker of the connection that this end dials.
    pub(super) breaker: String,
    pub(super) last_heard_ms: Option<u64>,
    pub(super) inbound_lag_ms: u64,
    pub(super) clock_skew_ms: Option<i64>,
    pub(super) wrong_clock: Vec<String>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Membership {
    pub(super) members: Vec<Member>,
    pub(super) agreement: Agreement,
}

#[derive(Debug, Deserialize)]
pub(super) struct Member {
    pub(super) region: String,
    pub(super) replication: String,
}

#[derive(Debug, Deserialize)]
pub(super) struct Agreement {
    pub(super) begun: bool,
    pub(super) leader: Option<String>,
    pub(super) witnesses: Vec<String>,
    pub(super) silent: Vec<String>,
}

#[derive(Debug, Deserialize)]
struct Settings {
    settings: Vec<Setting>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Setting {
    pub(super) key: String,
    pub(super) value: String,
    pub(super) source: String,
    pub(super) per_region: bool,
}

#[derive(Debug, Deserialize)]
pub(super) struct Tables {
    pub(super) tables: Vec<Table>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Table {
    pub(super) name: String,
    pub(super) strategy: Strategy,
}

#[derive(Debug, Deserialize)]
#[serde(tag = "mode", rename_all = "snake_case")]
pub(super) enum Strategy {
    MultiLeader,
    LeaderFollower { home: String, acks: String, failover_after_ms: Option<u64> },
    Quorum { n: usize, w: usize, r: usize },
}

impl Cluster {
    pub(super) fn find(&self, name: &str) -> Option<&Report> {
        self.regions.iter().find(|report| report.name() == name)
    }

    /// Iterates over all links, each with the region that reports it.
    pub(super) fn links(&self) -> impl Iterator<Item = (&Report, &Link)> + Clone {
        self.regions.iter().flat_map(|own| own.links.links.iter().map(move |link| (own, link)))
    }
}

impl Report {
    pub(super) fn name(&self) -> &str {
        &self.status.region
    }

    pub(super) fn settings(&self) -> &[Setting] {
        &self.settings.settings
    }

    /// Returns the nodes, beginning with the holder of the lease. It is empty for a region without a database.
    pub(super) fn nodes(&self) -> &[Node] {
        if self.status.nodes.iter().any(|it| it.address.is_some()) {
            &self.status.nodes
        } else {
            &[]
        }
    }

    /// Returns the value of a numeric setting.
    pub(super) fn number(&self, key: &str) -> Option<u64> {
        self.settings().iter().find(|it| it.key == key)?.value.parse().ok()
    }

    /// Returns the time since `at`, by this region's clock.
    pub(super) fn age(&self, at: &str) -> Option<Duration> {
        let [now, at] = [&self.status.clock, at].map(|it| humantime::parse_rfc3339(it).ok());
        Some(now?.duration_since(at?).unwrap_or_default())
    }

    /// Returns the words that tell an operator to send a command to this region.
    pub(super) fn command(&self, arguments: &str) -> String {
        match self.status.console_url.as_deref().and_then(|url| url.strip_suffix("/console")) {
            Some(url) => format!("`tombolo {arguments} --admin-url {url}`"),
            None => format!("`tombolo {arguments}` against {}", self.name()),
        }
    }
}
