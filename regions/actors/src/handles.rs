//! The crates above reach a running region through these handles, each of which has one job.
//!
//! A handle is a reference to the [`Actors`], so it costs nothing to make or to copy.

mod access;
mod cluster;
mod data;
mod feed;
pub(crate) mod health;
mod maintenance;
mod peers;

use tombolo_causality::{RegionId, ReplicaId};
use tombolo_memory::MemoryBudget;
use tombolo_settings::Settings;

pub use self::access::Access;
pub use self::cluster::{Cluster, MembershipReport, PauseError, ResyncError};
pub use self::data::Data;
pub use self::feed::Feed;
pub use self::health::Health;
pub use self::maintenance::Maintenance;
pub use self::peers::{Backlog, ClaimRound, Peers, Routed};
use crate::boot::actors::Actors;
use crate::boot::process::Process;
use crate::status::metrics::RegionMetrics;

impl Actors {
    /// The region's name.
    #[inline]
    pub fn name(&self) -> RegionId {
        self.settings.region.name
    }

    /// The replica that authors this region's writes.
    #[inline]
    pub fn replica(&self) -> ReplicaId {
        self.identity.replica
    }

    /// The parts that it shares with the other spaces of its process.
    #[inline]
    pub fn process(&self) -> &Process {
        &self.process
    }

    /// The region's settings.
    #[inline]
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// The region's metrics.
    #[inline]
    pub fn metrics(&self) -> &RegionMetrics {
        &self.metrics
    }

    /// The memory budget of the region's requests.
    #[inline]
    pub fn memory(&self) -> &MemoryBudget {
        &self.memory
    }

    /// Its views, and the way to its leader.
    #[inline]
    pub fn data(&self) -> Data<'_> {
        Data(self)
    }

    /// Its change feed.
    #[inline]
    pub fn feed(&self) -> Feed<'_> {
        Feed(self)
    }

    /// Its waits for other regions, and its requests to them.
    #[inline]
    pub fn peers(&self) -> Peers<'_> {
        Peers(self)
    }

    /// Its tables, members, spaces and links.
    #[inline]
    pub fn cluster(&self) -> Cluster<'_> {
        Cluster(self)
    }

    /// Its certificates, tokens and audit log.
    #[inline]
    pub fn access(&self) -> Access<'_> {
        Access(self)
    }

    /// Its ability to serve.
    #[inline]
    pub fn health(&self) -> Health<'_> {
        Health(self)
    }

    /// Its backups, journal and caches.
    #[inline]
    pub fn maintenance(&self) -> Maintenance<'_> {
        Maintenance(self)
    }
}
