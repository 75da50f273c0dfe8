//! A duplicate process starts by mistake on a copy of a running region's directory.
//!
//! Peers connected to the region refuse the duplicate. If none can, it may run as a new incarnation until an
//! operator ends it. Its copy is always discarded.
//!
//! A refusal takes a peer that hears the region and answers in time. So the world demands one only if such a
//! peer exists and nothing disturbs the cluster, from shortly before the start until its end.

use std::collections::BTreeMap;
use std::rc::Rc;

use tombolo_causality::Dot;
use tombolo_region::host::enter;
use tombolo_region::{Region, StartError};

use super::World;
use crate::coverage::PathKind;
use crate::disk::SimulatedDisk;
use crate::events::{ObservedEvent, ProcessId};
use crate::invariant::Invariant;
use crate::machine::{Hardware, Machine};
use crate::network::{RegionIndex, secondary_of};
use crate::region::{SimulatedRegion, settings};
use crate::scheduled_event::ScheduledEvent;
use crate::versions::is_newer;
use crate::wire::WireState;

/// The time after a disturbance in which a connection may still end, in µs.
const AFTERMATH_US: u64 = 2_000_000;

/// The allowance for the stalls of threads and the jitter of frames, in µs.
const SLACK_US: u64 = 200_000;

pub(super) struct Duplicate {
    original: ProcessId,
    machine: Rc<Machine>,
    disk: SimulatedDisk,
    region: Option<Region>,
    started_us: u64,
    /// The peers that could refuse it at its start.
    hearers: Vec<RegionIndex>,
}

/// The running duplicate processes, by number.
#[derive(Default)]
pub(super) struct DuplicateProcesses {
    pub(super) started: u64,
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
        let started_us = self.env.now_us;
        let hearers = self.hearers(region);
        let disk = first.disk.image();
        let hardware = Rc::new(Hardware::new(&self.env.plan));
        let original = first.process();
        let name = first.name;
        self.duplicates.started += 1;
        let number = self.duplicates.started;
        let seed = self.env.random.next_u64();
        let process = ProcessId { region: secondary_of(region), generation: number };
        let on = (&hardware, &self.handles.wire);
        let machine = Machine::new(process, on, &self.handles.tasks, &self.env.plan, seed);
        let events = self.handles.events.clone();
        let settings = settings(&self.env, name);
        let on_disk = std::sync::Arc::new(disk.for_this_process());
        machine.run(async move {
            let result = Region::start_on(on_disk, settings).await;
            events.push(ObservedEvent::DuplicateStarted { number, result });
        });
        self.duplicates.running.insert(
            number,
            Duplicate { original, machine, disk, region: None, started_us, hearers },
        );
        let lifetime_us = 3_000_000 + self.env.random.below(15_000_000);
        self.env
            .queue
            .schedule(self.env.now_us + lifetime_us, ScheduledEvent::EndDuplicate { number });
        true
    }

    pub(super) fn has_duplicate(&self, region: RegionIndex) -> bool {
        self.duplicates.running.values().any(|duplicate| duplicate.original.region == region)
    }

    /// Returns the peers that hear `region` undisturbed, and are near enough to refuse a duplicate in time.
    fn hearers(&self, region: RegionIndex) -> Vec<RegionIndex> {
        let first = &self.regions[region];
        let tuning = &self.env.plan.tuning;
        let calm_us = self.env.now_us.saturating_sub(AFTERMATH_US);
        let is_healthy = |region: &SimulatedRegion| {
            let hardware = &region.hardware;
            region.is_serving()
                && hardware.stopped_until.get() < Some(self.handles.wire.at(calm_us))
                && !hardware.disk_is_full.get()
                && hardware.disk_slowness.get() == 1
        };
        let answers_in_time = |peer: RegionIndex| {
            self.handles.wire.with(|WireState { network, .. }| {
                // The duplicate dials, says hello, and the peer waits for the region's next heartbeat.
                let round_trip_us = network.delay_us(region, peer) + network.delay_us(peer, region);
                let answer_us = 2 * round_trip_us + tuning.heartbeat_ms * 1_000 + SLACK_US;
                // Frames of a link that was slow may still be on their way.
                let is_queued = network.last_arrival_us() > self.env.now_us + 2 * SLACK_US;
                answer_us <= tuning.identity_check_ms * 1_000
                    && !(is_queued || network.is_cut(region, peer) || network.is_cut(peer, region))
            })
        };
        let hears = |peer: &&SimulatedRegion| {
            is_healthy(peer)
                && first.is_linked_to(peer.name)
                && peer.is_linked_to(first.name)
                && answers_in_time(peer.index)
        };
        let is_calm = self.disturbed_us < calm_us && is_healthy(first);
        self.members().filter(|peer| is_calm && hears(peer)).map(|peer| peer.index).collect()
    }

    /// Returns true if a peer has heard the original for the whole of the duplicate's start.
    fn was_heard(&self, duplicate: &Duplicate) -> bool {
        // A damaged frame can stall its connection until the heartbeats pause, and the silence has lasted as long.
        let stall_us = 8 * self.env.plan.tuning.silence_ms_max * 1_000 + AFTERMATH_US;
        let region = duplicate.original.region;
        let since_us = duplicate.started_us.saturating_sub(stall_us);
        let is_intact = |peer: &RegionIndex| {
            self.handles.wire.with(|state| {
                // A frame of a newer kind drops the link of an older process.
                let is_older = [region, *peer].iter().any(|end| !is_newer(state.protocols[*end]));
                let is_read = !is_older || state.of_newer_kind.is_empty();
                is_read && !state.network.is_damaged_since(region, *peer, since_us)
            })
        };
        self.disturbed_us < duplicate.started_us && duplicate.hearers.iter().any(is_intact)
    }

    /// Ends a duplicate that keeps the incarnation of `region`, before it ships the record of its start. No peer knew
    /// of the original, which may write at any moment. The operator notices both.
    pub(super) fn on_duplicate_confirmed(&mut self, region: RegionIndex) {
        let mut running = self.duplicates.running.iter();
        let Some((&number, _)) = running.find(|(_, it)| it.original.region == region) else {
            return;
        };
        self.check_admission(number);
        self.end_duplicate(number);
    }

    /// Checks that no peer could have refused an admitted duplicate.
    fn check_admission(&mut self, number: u64) {
        let Some(duplicate) = self.duplicates.running.get(&number) else { return };
        let name = self.regions[duplicate.original.region].name;
        let was_heard = self.was_heard(duplicate);
        self.env.log(|| format!("a second process of {name} is admitted"));
        self.env.record_path(PathKind::SecondLetIn);
        self.incidents.has_admitted_duplicate = true;
        if was_heard {
            let detail = format!(
                "a second process of {name} was admitted while a peer was connected to the first"
            );
            self.env.violations.push(Invariant::I5.violated(detail));
        }
    }

    /// Checks the result of a duplicate's start.
    pub(super) fn on_duplicate_started(&mut self, number: u64, result: Result<Region, StartError>) {
        let Some(duplicate) = self.duplicates.running.get_mut(&number) else { return };
        let first = &self.regions[duplicate.original.region];
        let name = first.name;
        match result {
            Ok(region) => {
                duplicate.region = Some(region);
                self.check_admission(number);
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
        self.env.log(|| format!("a second process of {name} is stopped"));
        self.disturb();
        let Duplicate { original, machine, disk, region, .. } = duplicate;
        // An admitted duplicate confirms its peers' writes in the region's name.
        let kept = self.env.oracle.promised(original.region);
        let is_dropped = |dot: Dot| {
            dot.replica.region != name && !dot.replica.is_agreed() && !kept.contains(&dot)
        };
        if region.as_ref().is_some_and(|it| it.data().view().vector().dots().any(is_dropped)) {
            self.regions_with_lost_data.insert(original.region);
        }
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
