//! These bodies answer `/v1/region` and the health checks.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::anomalies::AnomaliesBody;
use crate::backups::{BackupArchiveBody, BackupPlacementBody};
use crate::resolvers::ResolverFailureBody;

/// A region and its progress.
#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Region))]
#[expect(clippy::struct_excessive_bools, reason = "they are independent members of a report")]
pub struct RegionBody {
    pub region: String,
    /// The space that this report describes. It is `default` without the prefix `/spaces/NAME`.
    #[cfg_attr(feature = "openapi", schema(required, nullable = false))]
    pub space: Option<String>,
    /// False if the region was removed. It then accepts no writes.
    pub is_member: bool,
    /// The members in their order, as far as this region knows.
    pub members: Vec<String>,
    /// The number of membership changes since the cluster began.
    pub membership_epoch: u64,
    /// The random id of its data directory. It changes if the directory may have lost writes.
    pub incarnation: String,
    /// The name of the node that was called.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub node: String,
    /// The id of that node's process.
    pub pid: u32,
    /// True if that node holds the lease, as it always does without a database. The rest is the holder's report.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub holds_lease: bool,
    /// The live nodes. The first one holds the lease, unless that has lapsed.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub nodes: Vec<NodeBody>,
    /// The highest visible sequence of each replica.
    pub version_vector: BTreeMap<String, u64>,
    /// The random ids of each region's latest starts, by the changes that record them. Two histories of a replica
    /// differ in them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub start_ids: BTreeMap<String, u32>,
    /// The quarantined (set aside) changes.
    #[cfg_attr(feature = "openapi", schema(max_items = 1000))]
    pub exceptions: Vec<ExceptionBody>,
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub deficits: DeficitsBody,
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub anomalies: AnomaliesBody,
    /// The time of its hybrid clock.
    #[cfg_attr(feature = "openapi", schema(format = DateTime))]
    pub clock: String,
    #[cfg_attr(feature = "openapi", schema(format = DateTime))]
    pub started_at: String,
    /// The release that it runs.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub version: String,
    /// Degrees north: from `admin.coordinates`, or of the place that the region is named after.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub latitude: Option<f64>,
    /// Degrees east.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub longitude: Option<f64>,
    /// True if it refuses writes because its disk is full.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub storage_full: bool,
    /// True while it copies a peer's state, or began empty and waits for its peers. It serves no items meanwhile.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub catching_up: bool,
    /// True until it has applied all writes that `tombolo recover-fork` has saved. It is absent otherwise.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub recovery_pending: bool,
    /// Why it cannot be a home region: `disk_full`, `disk_stalled`, `out_of_descriptors`, `stopping`, `writes_refused`,
    /// `too_many_incarnations` or `voided`.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub impairment: Option<String>,
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub security: SecurityBody,
    /// The URL of its console, below `admin.url`. It is null if other machines cannot reach the admin listener.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub console_url: Option<String>,
    /// The region's part in the spaces beside `default`; within a space, only in that one. It needs `monitor` for all tables.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub spaces: Vec<crate::spaces::SpaceBody>,
    /// The names of its `[spaces.NAME]` sections for which there is no space.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unused_space_sections: Vec<String>,
    /// The time of its latest successful backup.
    #[cfg_attr(feature = "openapi", schema(required, format = DateTime))]
    pub last_backup_at: Option<String>,
    #[cfg_attr(feature = "openapi", schema(value_type = BackupPlacementBody))]
    pub backup_placement: Option<BackupPlacementBody>,
    /// It is absent without `backup.archive_interval_s`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(nullable = false))]
    pub backup_archive: Option<BackupArchiveBody>,
    /// The paths and URLs of up to 100 scheduled backups that have its name, but belong to another history. They are never pruned.
    /// It needs `monitor` for all tables.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unrelated_backups: Vec<String>,
    #[cfg_attr(feature = "openapi", schema(value_type = ResourcesBody))]
    pub resources: Option<ResourcesBody>,
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub feed: FeedBody,
    /// The items that were read and have no merged value, because their function fails. The list is confined to
    /// the token's tables and keys.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required, max_items = 100))]
    pub resolver_failures: Vec<ResolverFailureBody>,
    /// The Redis databases that need a home, among the token's tables.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required, max_items = 16))]
    pub redis_contests: Vec<RedisContestBody>,
    /// The token's tables whose home is taking over. They take no writes meanwhile.
    #[cfg_attr(feature = "openapi", schema(required, nullable = false))]
    pub takeovers: Option<Vec<TakeoverBody>>,
}

/// A change of a table's home that has begun, and has not ended.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Takeover))]
pub struct TakeoverBody {
    pub table: String,
    /// The region that takes over.
    pub home: String,
    /// The region that has served the table last.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub former: Option<String>,
    /// The latest change of the table's definition.
    pub change: String,
    /// The time for which this region has known the table to be without a serving home.
    pub lasted_ms: u64,
}

/// A Redis database without a home, in which several regions have popped from one key or taken one lock.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = RedisContest))]
pub struct RedisContestBody {
    pub table: String,
    /// The latest such key, if the token may read it.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub key: Option<String>,
    /// True if that key is a lock, and false if it is a queue.
    pub is_lock: bool,
    /// The regions that use it.
    pub regions: Vec<String>,
}

/// The bounded counters that are below their floors, because a share was spent twice.
#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Deficits))]
pub struct DeficitsBody {
    /// Their number, in all tables.
    pub count: usize,
    /// The first of them, as far as the token may read them.
    pub items: Vec<DeficitBody>,
}

/// A bounded counter that is below its floor.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Deficit))]
pub struct DeficitBody {
    pub table: String,
    pub key: String,
    /// The increment that would bring it back to its floor.
    pub amount: u64,
}

/// The protection of a region's listeners.
#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Security))]
pub struct SecurityBody {
    /// True if requests need a token.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub tokens: bool,
    /// The listeners beyond loopback that accept plain text, or clients without a token.
    pub unprotected: Vec<String>,
    /// The days until the first certificate in use expires. They are negative afterwards.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub certificate_days_left: Option<f64>,
    /// The certificates in use.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required, max_items = 3))]
    pub certificates: Vec<CertificateBody>,
    /// The open connections with other regions that use no TLS.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub plain_peer_connections: usize,
    /// The identity provider's keys, if the region accepts JWTs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub jwks: Option<JwksBody>,
}

/// The state of the identity provider's keys.
#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Jwks))]
pub struct JwksBody {
    /// The number of keys in use.
    pub keys: usize,
    /// The seconds since they were last read, or since the start if there are none.
    pub age_s: u64,
    /// The reason why the keys are stale, or null if the last reading has succeeded.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub failure: Option<String>,
}

/// The end of a certificate in use.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Certificate))]
pub struct CertificateBody {
    /// `region`, `authority` or `https`.
    pub name: String,
    /// The days until it expires. They are negative afterwards.
    pub days_left: f64,
    /// The warnings begin when fewer days are left: 60, or less for a short-lived certificate.
    pub notice_days: f64,
}

/// A passed health check.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Health))]
pub struct HealthBody {
    pub status: String,
    /// For a ready node of a region in a database: true if it holds the lease.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub holds_lease: Option<bool>,
}

/// A change that the region has and could not apply.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Exception))]
pub struct ExceptionBody {
    /// The replica that made the change, and its sequence.
    pub dot: String,
    /// The reason why it could not be applied.
    #[cfg_attr(feature = "openapi", schema(value_type = String, pattern = "^[a-z_]+$"))]
    pub reason: String,
}

/// One process of a region.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Node))]
pub struct NodeBody {
    /// `storage.node`, or its default. Without a database it is the region's name.
    pub name: String,
    /// True for the one node that writes.
    pub holds_lease: bool,
    /// False while it passes all reads to the holder of the lease.
    pub serves_reads: bool,
    /// The id of its process.
    pub pid: u32,
    /// The release that it runs.
    pub version: String,
    /// The host and port at which other nodes reach its API listener. It is null without a database.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub address: Option<String>,
}

/// A figure is null if the operating system does not give it. Rates cover the latest 5 s, and are null before.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Resources))]
pub struct ResourcesBody {
    /// The space that the region may still use on the file system of its data directory.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub disk_free_bytes: Option<u64>,
    /// The used and the free space, without the blocks that the file system reserves.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub disk_total_bytes: Option<u64>,
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub journal_bytes: u64,
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub journal_bytes_max: u64,
    /// The resident memory of its process.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub memory_bytes: Option<u64>,
    /// The bound on that memory.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub memory_bytes_max: Option<u64>,
    /// CPU time per second: 1 is one busy core.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub cpu_cores: Option<f64>,
    /// Requests for tables and items, and Redis commands. Health checks and the console's calls do not count.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub requests_per_s: Option<f64>,
    /// Those of them that got a status of 500 or above, or were refused for lack of room.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub errors_per_s: Option<f64>,
}

/// The part of the past that the region's change feed covers.
#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = FeedExtent))]
pub struct FeedBody {
    /// The age of the oldest position from which the feed continues.
    pub reach_s: u64,
    /// The value of `changes.retention_s`.
    pub retention_s: u64,
    /// The size of the journal. It exceeds `bytes_max` while a peer or the state file needs older changes.
    pub bytes: u64,
    /// The most journal that is kept for the feed now.
    pub bytes_max: u64,
    /// True if `bytes_max` ends the feed before `retention_s` does. A feed that is still growing is not cut short.
    pub is_cut_short: bool,
}

impl RegionBody {
    /// Returns the nodes, beginning with the holder of the lease. It is empty for a region without a database.
    pub fn database_nodes(&self) -> &[NodeBody] {
        if self.nodes.iter().any(|node| node.address.is_some()) { &self.nodes } else { &[] }
    }

    pub fn backup_age(&self) -> Option<Duration> {
        self.age(self.last_backup_at.as_deref()?)
    }

    pub fn uptime(&self) -> Option<Duration> {
        self.age(&self.started_at)
    }

    /// Returns the time since `at`, by this region's clock.
    pub fn age(&self, at: &str) -> Option<Duration> {
        let now = humantime::parse_rfc3339(&self.clock).ok()?;
        Some(now.duration_since(humantime::parse_rfc3339(at).ok()?).unwrap_or_default())
    }
}
