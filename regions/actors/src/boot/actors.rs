//! The handles of a running region share its actors, and the state that those publish.

use std::net::SocketAddr;
use std::sync::Arc;

use actix::Addr;
use arc_swap::ArcSwap;
use tombolo_memory::{MemoryBudget, Pool};
use tombolo_replication::anomaly::AnomalyLog;
use tombolo_replication::leader::ExpiredConflicts;
use tombolo_settings::Settings;
use tombolo_storage::disk::Disk;
use tombolo_storage::journal::JournalReader;
use tombolo_storage::{DiskSpace, FeedReader, Identity, TransitionSlot, View};

use super::threads::Threads;
use crate::access::audit::Audit;
use crate::access::tokens::Tokens;
use crate::boot::process::Process;
use crate::cluster::homes::Homes;
use crate::cluster::members::MemberCalls;
use crate::cluster::replicas::Replicas;
use crate::cluster::tables::TableCalls;
use crate::host::permits::ReadPermits;
use crate::host::supervisor::Supervisor;
use crate::host::watch;
use crate::leader::LeaderActor;
use crate::peers::deciders::DeciderNotes;
use crate::peers::forwarding::ForwardHandlers;
use crate::peers::links::Links;
use crate::recovery::backups::Backups;
use crate::recovery::verification::Verifier;
use crate::status::archive_hold::ArchiveHold;
use crate::status::feed_status::FeedStatus;
use crate::status::membership_status::MembershipStatus;
use crate::status::membership_view::MembershipView;
use crate::status::metrics::RegionMetrics;
use crate::status::observer::ObserverSlot;
use crate::status::region_clock::RegionClock;
use crate::status::transfer_status::TransferStatus;

/// The running actors of one region. Each of its handles, such as [`Self::data`], does one job with them.
#[derive(Debug)]
pub struct Actors {
    pub(crate) process: Process,
    pub(crate) settings: Settings,
    pub(crate) identity: Identity,
    /// True if this start has created the storage, so that no earlier run has met a peer.
    pub(crate) is_first_run: bool,
    /// The id of this start, if all peers have confirmed its incarnation.
    pub(crate) confirmed_start: Option<tombolo_causality::StartId>,
    pub(crate) started_at_ms: u64,
    pub(crate) replication_address: SocketAddr,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) disk_space: Arc<DiskSpace>,
    pub(crate) views: Arc<ArcSwap<View>>,
    pub(crate) journal: JournalReader,
    pub(crate) metrics: Arc<RegionMetrics>,
    pub(crate) memory: MemoryBudget,
    pub(crate) leader: Addr<LeaderActor>,
    pub(crate) links: Arc<Links>,
    pub(crate) membership: Arc<MembershipView>,
    pub(crate) membership_status: Arc<MembershipStatus>,
    pub(crate) tables: TableCalls,
    pub(crate) members: MemberCalls,
    pub(crate) replicas: Arc<Replicas>,
    pub(crate) homes: Arc<Homes>,
    pub(crate) tokens: Arc<Tokens>,
    pub(crate) audit: Arc<Audit>,
    pub(crate) handlers: ForwardHandlers,
    pub(crate) deciders: Arc<DeciderNotes>,
    pub(crate) verifier: Verifier,
    pub(crate) backups: Backups,
    pub(crate) archive: Arc<ArchiveHold>,
    pub(crate) transfer: Arc<TransferStatus>,
    pub(crate) observer_slot: ObserverSlot,
    pub(crate) published: watch::Receiver<u64>,
    /// On a node without the lease, the time until which it takes requests.
    pub(crate) current_until: Option<watch::Receiver<tokio::time::Instant>>,
    pub(crate) request_pools: RequestPools,
    pub(crate) feed: FeedParts,
    pub(crate) supervisor: Supervisor,
    /// The changes whose conflicts have expired. Each round of the expiry task updates them.
    pub(crate) expired_conflicts: watch::Receiver<Arc<ExpiredConflicts>>,
    pub(crate) anomalies: Arc<ArcSwap<AnomalyLog>>,
    pub(crate) transition_slot: Arc<TransitionSlot>,
    pub(crate) clock: Arc<RegionClock>,
    pub(crate) threads: Threads,
}

/// The pools of the requests that depend on other regions.
#[derive(Debug)]
pub(crate) struct RequestPools {
    pub(crate) waiting: Pool,
    /// The requests that it has forwarded, or answers for a peer. Each link limits their total.
    pub(crate) forwarded: Pool,
}

impl RequestPools {
    pub(super) fn new(settings: &Settings, waiting_max: usize) -> Self {
        let forwarded_max = settings.replication.forwards_in_flight_max;
        Self {
            waiting: Pool::new(settings.pool_limit("waiting requests", waiting_max)),
            forwarded: Pool::new(settings.pool_limit("forwarded requests", forwarded_max)),
        }
    }
}

/// The reader of the change feed, and the permits of its consumers.
#[derive(Debug)]
pub(crate) struct FeedParts {
    pub(crate) reader: Arc<FeedReader>,
    pub(crate) status: Arc<FeedStatus>,
    pub(crate) read_permits: ReadPermits,
    /// The streams and waiting requests.
    pub(crate) consumers: Pool,
}

impl FeedParts {
    pub(super) fn new(
        journal: JournalReader,
        status: Arc<FeedStatus>,
        settings: &Settings,
    ) -> Self {
        Self {
            reader: Arc::new(FeedReader::new(journal)),
            status,
            read_permits: ReadPermits::for_pages(settings.memory_shares()),
            consumers: Pool::new(settings.pool_limit("feeds", settings.changes.streams_max)),
        }
    }
}
