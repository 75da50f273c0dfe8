//! The world fails and restores the regions' databases, freezes their holders, and runs a follower on each.

use core::mem::replace;
use core::time::Duration;
use std::rc::Rc;
use std::sync::Arc;

use tombolo_causality::VersionVector;
use tombolo_storage::database::{Database as _, DatabaseError, MemoryDatabase};
use tombolo_storage::{
    Candidate, Follower, Identity, LeaseOptions, MetadataDisk, OpenMode, StorageError, Store,
    StoreOptions, with_causes,
};

use super::World;
use crate::coverage::{FaultKind, PathKind};
use crate::database::INJECTED;
use crate::events::ProcessId;
use crate::invariant::Invariant;
use crate::machine::Hardware;
use crate::network::RegionIndex;
use crate::region::{ProcessState, store_options};
use crate::scheduled_event::{FaultFollowUp, ScheduledEvent};

/// The time for which clients still send their requests to a frozen holder, in µs.
const UNNOTICED_US: u64 = 300_000;
/// A frozen holder has woken after this time, in µs. If it still runs, no node has taken its lease, and it is killed.
const FROZEN_LIFE_US: u64 = 10_000_000;

impl World {
    /// Injects a fault of an open region's database. Returns false if that is not possible.
    pub(super) fn inject_database_fault(&mut self, fault: FaultKind, region: RegionIndex) -> bool {
        let now_us = self.env.now_us;
        let is_alone = self.regions.len() == 1;
        let victim = &mut self.regions[region];
        let is_open = victim.open().is_some();
        let process = victim.process();
        let Some(nodes) = victim.nodes.as_mut().filter(|_| is_open) else { return false };
        let for_us = self.env.random.below(8_000_000);
        let until = self.handles.wire.at((now_us + for_us).min(self.env.plan.run_ms * 1_000));
        let (in_us, follow_up) = match fault {
            FaultKind::DatabaseAnswersLost => {
                nodes.database.lose_answers(until);
                return true;
            }
            FaultKind::DatabaseRestarted => {
                nodes.database.restart(until);
                return true;
            }
            FaultKind::DatabaseRolledBack if nodes.copy.is_none() && !is_alone => {
                nodes.copy = Some(nodes.database.memory.copy());
                (for_us, FaultFollowUp::DatabaseCopy { region })
            }
            FaultKind::HolderFrozen if nodes.frozen.is_none() => {
                // It wakes after the takeover, and often before its lease has ended.
                victim
                    .hardware
                    .stopped_until
                    .set(Some(self.handles.wire.at(now_us + 3_000_000 + for_us / 2)));
                (UNNOTICED_US, FaultFollowUp::Takeover(process))
            }
            _ => return false,
        };
        self.env.queue.schedule(now_us + in_us, ScheduledEvent::FollowUp(follow_up));
        true
    }

    /// Starts another node in the place of a frozen holder, which lives on.
    pub(super) fn take_over(&mut self, process: ProcessId) {
        let is_current = self.is_current(process);
        let region = &mut self.regions[process.region];
        let is_open = is_current && region.open().is_some();
        let Some(nodes) = region.nodes.as_mut().filter(|_| is_open) else { return };
        if let ProcessState::Open(machine, opened) = replace(&mut region.state, ProcessState::Down)
        {
            nodes.end_frozen();
            nodes.frozen = Some((machine, opened));
            let kill = ScheduledEvent::FollowUp(FaultFollowUp::FrozenHolderKill(process));
            self.env.queue.schedule(self.env.now_us + FROZEN_LIFE_US, kill);
        }
        region.hardware = Rc::new(Hardware::new(&self.env.plan));
        self.end_process(process.region, false);
        self.restart(process.region);
    }

    /// Ends a replaced holder, once it has noticed that.
    pub(super) fn on_earlier_failure(&mut self, process: ProcessId) {
        if self.end_frozen(process) {
            self.env.record_path(PathKind::HolderDeposed);
        }
    }

    /// Ends `process` and returns true, if it is a holder that was frozen.
    pub(super) fn end_frozen(&mut self, process: ProcessId) -> bool {
        let Some(nodes) = &mut self.regions[process.region].nodes else { return false };
        let is_frozen = nodes
            .frozen
            .as_ref()
            .is_some_and(|(it, _)| it.process.generation == process.generation);
        if is_frozen {
            nodes.end_frozen();
        }
        is_frozen
    }

    /// Restores a database's copy, under a running holder or after its end.
    pub(super) fn roll_database_back(&mut self, region: RegionIndex) {
        let is_allowed = !self.healed && !self.must_keep_disk(region);
        let victim = &mut self.regions[region];
        let Some(nodes) = &mut victim.nodes else { return };
        let Some(copy) = nodes.copy.take().filter(|_| is_allowed) else { return };
        nodes.end_frozen();
        nodes.database.restore(&copy);
        victim.disk_is_excused = true;
        self.incidents.has_lost_copies = true;
        if victim.open().is_none() || self.env.random.one_in(2) {
            self.end_process(region, false);
            self.restart_later(region);
        }
    }

    /// Lets a node ask for the lease again, if a fault explains `cause`. Returns false otherwise.
    pub(super) fn on_lease_ended(&mut self, region: RegionIndex, cause: &DatabaseError) -> bool {
        let ended = &self.regions[region];
        let is_explained = match cause {
            DatabaseError::Unavailable(text) if text.contains(INJECTED) => true,
            DatabaseError::Unavailable(text) if text.contains("not renewed in time") => {
                ended.hardware.stopped_until.get().is_some()
            }
            _ => {
                ended.disk_is_excused
                    && cause.to_string().contains(&DatabaseError::Fenced.to_string())
            }
        };
        let Some(nodes) = ended.nodes.as_ref().filter(|_| is_explained) else { return false };
        let current = Rc::clone(&nodes.current);
        let node = nodes.current.take();
        self.env.record_path(PathKind::LeaseEnded);
        self.end_process(region, false);
        current.replace(node);
        self.restart(region);
        true
    }

    /// Polls a region's follower, or opens one.
    pub(super) fn follow(&mut self, region: RegionIndex) {
        let Some(nodes) = &mut self.regions[region].nodes else { return };
        if nodes.follower.as_mut().is_some_and(|follower| follower.poll().is_ok()) {
            return;
        }
        match Follower::open(nodes.database.clone(), &store_options(&mut self.env)) {
            Ok(follower) => nodes.follower = follower,
            Err(error) => self.env.violations.push(Invariant::Alive.violated(with_causes(&error))),
        }
    }
}

/// Returns the changes that the next holder will find. It works on a copy.
pub(super) fn stored_vector(
    database: &MemoryDatabase,
    options: &StoreOptions,
) -> Result<VersionVector, StorageError> {
    let now = || tokio::time::Instant::now().into_std();
    let copy = Arc::new(database.copy());
    let timing = LeaseOptions { duration: Duration::from_secs(1), now, pause: |_, _| {} };
    copy.transfer(copy.lease()?, 0)?;
    let lease = Candidate::new(copy, Arc::new(MetadataDisk::default()), timing)?.poll(1)?;
    let lease = lease.ok_or(DatabaseError::Fenced)?;
    let metadata = MetadataDisk::open(&lease)?;
    let mode = Identity::read(&metadata)?.map_or(OpenMode::Create, |_| OpenMode::Existing);
    Ok(Store::open_leased(&lease, &metadata, mode, options)?.overlay.position().streams.vector())
}
