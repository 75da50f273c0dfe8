//! The connector opens a link: it starts the peer's replication actor and forwarding client.

use std::sync::Arc;

use arc_swap::ArcSwap;
use tombolo_causality::ReplicaId;
use tombolo_replication::circuit_breaker::{self, CircuitBreaker};
use tombolo_replication::shipper;
use tombolo_settings::Replication;
use tombolo_storage::View;
use tombolo_storage::journal::JournalReader;

use crate::host::Thread;
use crate::host::clock::ms;
use crate::host::watch;
use crate::leader::commit_signals::CommitWatch;
use crate::peers::forwarding::ForwardClient;
use crate::peers::links::{Forwarder, Link, Links, ReplicationHandle};
use crate::replication::actor::ReplicationActor;
use crate::replication::outbound::{BatchPacker, OutboundConnection};
use crate::status::health::RegionHealth;
use crate::status::membership_status::MembershipStatus;
use crate::status::membership_view::MembershipView;
use crate::status::observer::ObserverSlot;

/// The dependencies that every link needs.
#[derive(Debug)]
pub(crate) struct LinkConnector {
    pub(crate) cluster: String,
    pub(crate) own: ReplicaId,
    pub(crate) settings: Replication,
    pub(crate) membership_status: Arc<MembershipStatus>,
    pub(crate) health: Arc<RegionHealth>,
    pub(crate) reader: JournalReader,
    pub(crate) links: Arc<Links>,
    pub(crate) membership: Arc<MembershipView>,
    pub(crate) views: Arc<ArcSwap<View>>,
    pub(crate) observer_slot: ObserverSlot,
    pub(crate) published: watch::Receiver<u64>,
    pub(crate) commits: CommitWatch,
    pub(crate) packer: Arc<BatchPacker>,
    pub(crate) thread: Thread,
}

impl LinkConnector {
    pub(crate) fn open(&self, link: &Arc<Link>) {
        let replication = self.replication(link);
        let replication = self.thread.actor(|_| replication);
        let (forwarder, jobs) =
            Forwarder::new(self.settings.forwards_in_flight_max, Arc::clone(&link.breakers));
        let client = ForwardClient {
            cluster: self.cluster.clone(),
            own: self.own,
            link: Arc::clone(link),
            links: Arc::clone(&self.links),
            jobs,
            dial_timeout: self.settings.dial_timeout,
            silence_max: self.settings.silence_max,
            frame_bytes_max: self.settings.frame_bytes_max,
        };
        self.thread.run(move || client.run());
        link.attach(ReplicationHandle::new(&replication), forwarder);
    }

    fn replication(&self, link: &Arc<Link>) -> ReplicationActor {
        let settings = &self.settings;
        let outbound = OutboundConnection {
            cluster: self.cluster.clone(),
            own: self.own,
            link: Arc::clone(link),
            links: Arc::clone(&self.links),
            membership: Arc::clone(&self.membership),
            views: Arc::clone(&self.views),
            health: Arc::clone(&self.health),
            published: self.published.clone(),
            commits: self.commits.clone(),
            packer: Arc::clone(&self.packer),
            observer_slot: self.observer_slot.clone(),
            heartbeat: settings.heartbeat,
            identity_check: settings.identity_check,
            silence_max: settings.silence_max,
            dial_timeout: settings.dial_timeout,
        };
        let limits = shipper::Limits { window_bytes_max: settings.window_bytes_max };
        let breaker = CircuitBreaker::new(circuit_breaker::Limits {
            backoff_ms_min: ms(settings.backoff_min),
            backoff_ms_max: ms(settings.backoff_max),
        });
        let membership_status = Arc::clone(&self.membership_status);
        let reader = self.reader.clone();
        ReplicationActor::new(membership_status, outbound, limits, reader, breaker)
    }
}
