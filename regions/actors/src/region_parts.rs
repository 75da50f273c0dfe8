//! All handles of a running region share these parts.

use std::net::SocketAddr;
use std::sync::Arc;

use actix::Addr;
use arc_swap::ArcSwap;
use tokio::sync::Semaphore;
use tombolo_storage::disk::Disk;
use tombolo_storage::journal::JournalReader;
use tombolo_storage::{DiskSpace, Identity, View};
use tombolo_topology::Settings;

use crate::backups::Backups;
use crate::forwarding::ForwardHandlers;
use crate::homes::Homes;
use crate::host::Thread;
use crate::leader::LeaderActor;
use crate::links::Links;
use crate::members::MemberCalls;
use crate::membership_status::MembershipStatus;
use crate::membership_view::MembershipView;
use crate::metrics::RegionMetrics;
use crate::observer::ObserverSlot;
use crate::replicas::Replicas;
use crate::supervisor::Supervisor;
use crate::tables::TableCalls;
use crate::transfer_status::TransferStatus;
use crate::verification::Verifier;
use crate::watch;

#[derive(Debug)]
pub(crate) struct RegionParts {
    pub(crate) settings: Settings,
    pub(crate) identity: Identity,
    pub(crate) started_at_ms: u64,
    pub(crate) replication_address: SocketAddr,
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) disk_space: Arc<DiskSpace>,
    pub(crate) views: Arc<ArcSwap<View>>,
    pub(crate) journal: JournalReader,
    pub(crate) metrics: Arc<RegionMetrics>,
    pub(crate) leader: Addr<LeaderActor>,
    pub(crate) links: Arc<Links>,
    pub(crate) membership: Arc<MembershipView>,
    pub(crate) membership_status: Arc<MembershipStatus>,
    pub(crate) tables: TableCalls,
    pub(crate) members: MemberCalls,
    pub(crate) replicas: Arc<Replicas>,
    pub(crate) homes: Arc<Homes>,
    pub(crate) handlers: ForwardHandlers,
    pub(crate) verifier: Verifier,
    pub(crate) backups: Backups,
    pub(crate) transfer: Arc<TransferStatus>,
    pub(crate) observer_slot: ObserverSlot,
    pub(crate) published: watch::Receiver<u64>,
    /// The permits for requests that wait for other regions.
    pub(crate) wait_permits: Arc<Semaphore>,
    pub(crate) supervisor: Supervisor,
    pub(crate) threads: Vec<Thread>,
}
