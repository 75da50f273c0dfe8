//! Wires the parts that quorum and leader-follower tables need.

use std::sync::Arc;

use parking_lot::Mutex;
use tombolo_causality::CollectFew as _;
use tombolo_protocol::Probe;
use tombolo_storage::disk::Disk;
use tombolo_storage::journal::JournalReader;

use super::Wiring;
use crate::boot::threads::Threads;
use crate::cluster::homes::Homes;
use crate::cluster::loss_recorder::LossRecorder;
use crate::cluster::replicas::Replicas;
use crate::host::clock::{monotonic_ms, ms};
use crate::host::watch;
use crate::peers::forwarding::{Detours, ForwardHandlers};
use crate::replication::listener::OpenRegion;

impl Wiring<'_> {
    pub(in crate::boot) fn replicas(&self, published: &watch::Receiver<u64>) -> Arc<Replicas> {
        let silence_ms_max = ms(self.settings.replication.silence_max);
        let detours = Detours {
            links: Arc::clone(self.links),
            agreement: self.agreement.status.clone(),
            memory: self.memory.clone(),
            metrics: Arc::clone(self.metrics),
            silence_ms_max,
        };
        Arc::new(Replicas {
            own: self.replica,
            links: Arc::clone(self.links),
            detours: Arc::new(detours),
            membership: Arc::clone(self.membership),
            views: Arc::clone(self.views),
            transfer: Arc::clone(self.transfer),
            health: Arc::clone(self.health),
            losses: Arc::clone(&self.membership_status.losses),
            published: published.clone(),
            awaited: Mutex::new(self.links.all().iter().map(|link| link.peer).collect_few()),
            copied_ms: monotonic_ms().into(),
            caught_up_epoch: 0.into(),
            started_ms: monotonic_ms(),
            silence_ms_max,
        })
    }

    /// Starts answering probes and relaying requests, and starts the task that watches the homes.
    pub(in crate::boot) fn start_homes(
        &self,
        (open, disk): (&OpenRegion, &Arc<dyn Disk>),
        handlers: &ForwardHandlers,
        journal: &JournalReader,
        threads: &Threads,
    ) -> (Arc<Replicas>, Arc<Homes>) {
        let replicas = self.replicas(&open.published);
        handlers.set_method_handler(Probe::METHOD, Arc::<Replicas>::downgrade(&replicas));
        handlers.set_relay(&replicas.detours);
        let homes = Arc::new(Homes::new(
            Arc::clone(&replicas),
            open.tables.clone(),
            journal.clone(),
            self.stranded_rule,
        ));
        let watched = Arc::clone(&homes);
        threads.links.run_essential("home region watcher", move || watched.watch());
        let watched = Arc::clone(&homes);
        let heartbeat = self.settings.replication.heartbeat;
        threads.links.run_essential("Raft leader watcher", move || watched.watch_lead(heartbeat));
        let announcer = Arc::clone(&replicas);
        threads.links.run_essential("health reporting task", move || {
            announcer.announce_impairments(heartbeat)
        });
        let follower = Arc::clone(&replicas);
        threads.links.run(move || follower.follow_removals());
        let restarted = Arc::clone(&replicas);
        threads.links.run(move || restarted.await_peers());
        if self.transfer.is_empty() {
            let replicas = Arc::clone(&replicas);
            let disk = Arc::clone(disk);
            threads.links.run(move || replicas.await_data(disk));
        }
        let catalog_order = open.tables.catalog_order.clone();
        let skew_max = self.settings.leader.clock_skew_max;
        let recorder = LossRecorder::new(Arc::clone(&replicas), catalog_order, skew_max);
        let voided = recorder.clone();
        threads.links.run(move || voided.record_voided());
        threads.links.run(move || recorder.run());
        (replicas, homes)
    }
}
