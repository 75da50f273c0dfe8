//! A duplicate process starts by mistake on a copy of a running region's directory.
//!
//! Peers connected to the region refuse the duplicate. If none can, it may run as a new incarnation until an
//! operator ends it. Its copy is always discarded.

use std::collections::BTreeMap;
use std::rc::Rc;

use tombolo_actors::host::enter;
use tombolo_actors::{Region, StartError};

use super::{ScheduledEvent, World};
use crate::coverage::{Coverage, FaultKind, PathKind};
use crate::disk::SimulatedDisk;
use crate::events::{ObservedEvent, ProcessId};
use crate::invariant::Invariant;
use crate::machine::{Hardware, Machine};
use crate::network::{RegionIndex, secondary_of};
use crate::region::{SimulatedRegion, settings};
use crate::versions::OLDER;

pub(super) struct Duplicate {
    original: ProcessId,
    machine: Rc<Machine>,
    disk: SimulatedDisk,
    region: Option<Region>,
    /// The fault counts at its start, if a peer was connected to the region then.
    faults_at_start: Option<(Coverage, Coverage)>,
}

/// The running duplicate processes, by number.
#[derive(Default)]
pub(super) struct DuplicateProcesses {
    started: u64,
    running: BTreeMap<u64, Duplicate>,
}

impl World {
    /// Starts a duplicate of `region`. Returns false if that is not possible.
    pub(super) fn start_duplicate(&mut self, region: RegionIndex) -> bool {
        let is_known = self.env.oracle.members().contains(self.regions[region].name);
        let first = &self.regions[region];
        if first.open().is_none() || !is_known || self.has_duplicate(region) {
            return false;
        }
        let mut faults_at_start = self.has_connected_peer(region).then(|| self.fault_counts());
        if let Some((faults, _)) = &mut faults_at_start {
            // The caller counts this start as a fault too.
            faults.fault(FaultKind::StartedTwice);
        }
        let first = &self.regions[region];
        let (disk, hardware) = (first.disk.image(), Rc::new(Hardware::new(&self.env.plan)));
        let (original, name) = (first.process(), first.name);
        self.duplicates.started += 1;
        let (number, seed) = (self.duplicates.started, self.env.random.next_u64());
        let process = ProcessId { region: secondary_of(region), generation: number };
        let on = (&hardware, &self.handles.wire);
        let machine = Machine::new(process, on, &self.handles.tasks, &self.env.plan, seed);
        let (events, settings) = (self.handles.events.clone(), settings(&self.env, name));
        let on_disk = std::sync::Arc::new(disk.for_this_process());
        machine.run(async move {
            let result = Region::start_on(on_disk, settings).await;
            events.push(ObservedEvent::DuplicateStarted { number, result });
        });
        self.duplicates
            .running
            .insert(number, Duplicate { original, machine, disk, region: None, faults_at_start });
        let lifetime_us = 3_000_000 + self.env.random.below(15_000_000);
        self.env
            .queue
            .schedule(self.env.now_us + lifetime_us, ScheduledEvent::EndDuplicate { number });
        true
    }

    pub(super) fn has_duplicate(&self, region: RegionIndex) -> bool {
        self.duplicates.running.values().any(|duplicate| duplicate.original.region == region)
    }

    /// Returns the fault counts of the world and of its network.
    fn fault_counts(&self) -> (Coverage, Coverage) {
        let on_the_wire = self.handles.wire.with(|state| state.coverage.clone());
        (self.env.coverage.faults_only(), on_the_wire)
    }

    /// Returns true if `region` and some peer are connected both ways, serving and not paused.
    fn has_connected_peer(&self, region: RegionIndex) -> bool {
        let first = &self.regions[region];
        let is_cut = |one, other| self.handles.wire.with(|state| state.network.is_cut(one, other));
        // A frame of a newer kind can drop the links of an older process at any moment.
        let has_newer_kind = self.handles.wire.with(|state| !state.of_newer_kind.is_empty());
        let is_healthy = |region: &SimulatedRegion| {
            region.is_serving()
                && region.hardware.stopped_until().is_none()
                && !(has_newer_kind && region.protocols == OLDER)
        };
        let mut others = self.members().filter(|other| other.index != region);
        is_healthy(first)
            && others.any(|peer| {
                let is_cut = is_cut(region, peer.index) || is_cut(peer.index, region);
                !is_cut
                    && is_healthy(peer)
                    && first.is_linked_to(peer.name)
                    && peer.is_linked_to(first.name)
            })
    }

    /// Checks the result of a duplicate's start.
    pub(super) fn on_duplicate_started(&mut self, number: u64, result: Result<Region, StartError>) {
        let fault_counts = self.fault_counts();
        let Some(duplicate) = self.duplicates.running.get_mut(&number) else { return };
        let first = &self.regions[duplicate.original.region];
        let (name, original) = (first.name, duplicate.original);
        let is_fault_free = duplicate
            .faults_at_start
            .take()
            .is_some_and(|faults_at_start| faults_at_start == fault_counts);
        match result {
            Ok(region) => {
                let replica = region.replica();
                self.env.log(|| format!("a second process of {name} is let in as {replica}"));
                self.env.record_path(PathKind::SecondLetIn);
                let is_same = first.open().is_some_and(|first| first.replica() == replica);
                duplicate.region = Some(region);
                if is_fault_free && first.process() == original {
                    let detail = format!(
                        "a second process of {name} was let in while a peer heard the first"
                    );
                    self.env.violations.push(Invariant::I5.violated(detail));
                }
                // No peer knew of the original, which may write at any moment. The operator notices both.
                if is_same {
                    self.end_duplicate(number);
                }
            }
            Err(error) => {
                self.env.log(|| format!("a second process of {name} does not start: {error}"));
                if matches!(error, StartError::Running { .. } | StartError::Forked { .. }) {
                    self.env.record_path(PathKind::SecondRefused);
                } else if !first.disk_may_be_damaged && !first.disk_is_bad {
                    let detail = format!("a second process of {name} ended: {error}");
                    self.env.violations.push(Invariant::Alive.violated(detail));
                }
                self.end_duplicate(number);
            }
        }
    }

    /// Ends a duplicate process and discards its copy.
    pub(super) fn end_duplicate(&mut self, number: u64) {
        let Some(duplicate) = self.duplicates.running.remove(&number) else { return };
        let name = self.regions[duplicate.original.region].name;
        self.env.log(|| format!("a second process of {name} is ended"));
        let Duplicate { machine, disk, region, .. } = duplicate;
        disk.process_end();
        machine.end();
        let _entered = enter(machine);
        drop(region);
    }

    /// Ends all duplicates of `region`, or of all regions for `None`.
    pub(super) fn end_duplicates(&mut self, region: Option<RegionIndex>) {
        let running = self.duplicates.running.iter();
        let matching = running
            .filter(|(_, duplicate)| region.is_none_or(|it| duplicate.original.region == it));
        let numbers: Vec<_> = matching.map(|(number, _)| *number).collect();
        for number in numbers {
            self.end_duplicate(number);
        }
    }
}
