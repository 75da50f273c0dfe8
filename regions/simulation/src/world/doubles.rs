//! A duplicate process starts by mistake on a copy of a running region's directory.
//!
//! Peers connected to the region refuse the duplicate. If none can, it may run as a new incarnation until an
//! operator ends it. Its copy is always discarded.

use std::collections::BTreeMap;
use std::rc::Rc;

use tombolo_actors::host::enter;
use tombolo_actors::{Region as Handle, StartError};

use super::{Event, World};
use crate::coverage::{Coverage, FaultKind, PathKind};
use crate::disk::SimulatedDisk;
use crate::events::{Happened, Process};
use crate::invariant::Invariant;
use crate::machine::{Hardware, Machine};
use crate::network::{RegionIndex, beside};
use crate::region::settings;

/// A duplicate process.
pub(super) struct Second {
    of: Process,
    machine: Rc<Machine>,
    disk: SimulatedDisk,
    region: Option<Handle>,
    /// The fault counts at its start, if a peer was connected to the region then.
    calm: Option<(Coverage, Coverage)>,
}

/// The running duplicate processes, by number.
#[derive(Default)]
pub(super) struct Seconds {
    begun: u64,
    running: BTreeMap<u64, Second>,
}

impl World {
    /// Starts a duplicate of `region`. Returns false if that is not possible.
    pub(super) fn start_twice(&mut self, region: RegionIndex) -> bool {
        let is_known = self.around.truth.members().contains(self.regions[region].name);
        let first = &self.regions[region];
        if first.open().is_none() || !is_known || self.runs_twice(region) {
            return false;
        }
        let mut calm = self.is_heard(region).then(|| self.mishaps());
        if let Some((faults, _)) = &mut calm {
            // The caller counts this start as a fault too.
            faults.fault(FaultKind::StartedTwice);
        }
        let first = &self.regions[region];
        let (disk, hardware) = (first.disk.image(), Rc::new(Hardware::new(&self.around.plan)));
        let (of, name) = (first.process(), first.name);
        self.seconds.begun += 1;
        let (number, seed) = (self.seconds.begun, self.around.random.next_u64());
        let process = Process { region: beside(region), life: number };
        let on = (&hardware, &self.with.wire);
        let machine = Machine::new(process, on, &self.with.tasks, &self.around.plan, seed);
        let (events, settings) = (self.with.events.clone(), settings(&self.around, name));
        let on_disk = std::sync::Arc::new(disk.for_this_process());
        machine.run(async move {
            let result = Handle::start_on(on_disk, settings).await;
            events.push(Happened::SecondStarted { number, result });
        });
        self.seconds.running.insert(number, Second { of, machine, disk, region: None, calm });
        let ends_us = 3_000_000 + self.around.random.below(15_000_000);
        self.around.queue.plan(self.around.now_us + ends_us, Event::EndSecond { number });
        true
    }

    pub(super) fn runs_twice(&self, region: RegionIndex) -> bool {
        self.seconds.running.values().any(|second| second.of.region == region)
    }

    /// Returns the fault counts of the world and of its network.
    fn mishaps(&self) -> (Coverage, Coverage) {
        let on_the_wire = self.with.wire.with(|state| state.coverage.clone());
        (self.around.coverage.faults_alone(), on_the_wire)
    }

    /// Returns true if `region` and some peer are connected both ways, serving and not paused.
    fn is_heard(&self, region: RegionIndex) -> bool {
        let first = &self.regions[region];
        let is_cut = |one, other| self.with.wire.with(|state| state.network.is_cut(one, other));
        let is_well = |region: &crate::region::Region| {
            region.answers() && region.hardware.stopped_until().is_none()
        };
        let mut others = self.members().filter(|other| other.index != region);
        is_well(first)
            && others.any(|peer| {
                let is_cut = is_cut(region, peer.index) || is_cut(peer.index, region);
                !is_cut && is_well(peer) && first.hears(peer.name) && peer.hears(first.name)
            })
    }

    /// Checks the result of a duplicate's start.
    pub(super) fn second_started(&mut self, number: u64, result: Result<Handle, StartError>) {
        let mishaps = self.mishaps();
        let Some(second) = self.seconds.running.get_mut(&number) else { return };
        let first = &self.regions[second.of.region];
        let (name, of) = (first.name, second.of);
        let is_calm = second.calm.take().is_some_and(|calm| calm == mishaps);
        match result {
            Ok(region) => {
                let replica = region.replica();
                self.around.tell(|| format!("a second process of {name} is let in as {replica}"));
                self.around.path(PathKind::SecondLetIn);
                let is_same = first.open().is_some_and(|first| first.replica() == replica);
                second.region = Some(region);
                if is_calm && first.process() == of {
                    let detail = format!(
                        "a second process of {name} was let in while a peer heard the first"
                    );
                    self.around.violations.push(Invariant::I5.broken(detail));
                }
                // No peer knew of the original, which may write at any moment. The operator notices both.
                if is_same {
                    self.end_second(number);
                }
            }
            Err(error) => {
                self.around.tell(|| format!("a second process of {name} does not start: {error}"));
                if matches!(error, StartError::Running { .. } | StartError::Forked { .. }) {
                    self.around.path(PathKind::SecondRefused);
                } else if !first.disk_may_be_damaged && !first.disk_is_bad {
                    let detail = format!("a second process of {name} ended: {error}");
                    self.around.violations.push(Invariant::Alive.broken(detail));
                }
                self.end_second(number);
            }
        }
    }

    /// Ends a duplicate process and discards its copy.
    pub(super) fn end_second(&mut self, number: u64) {
        let Some(second) = self.seconds.running.remove(&number) else { return };
        let name = self.regions[second.of.region].name;
        self.around.tell(|| format!("a second process of {name} is ended"));
        let Second { machine, disk, region, .. } = second;
        disk.process_end();
        machine.end();
        let _entered = enter(machine);
        drop(region);
    }

    /// Ends all duplicates of `region`, or of all regions for `None`.
    pub(super) fn end_seconds(&mut self, region: Option<RegionIndex>) {
        let running = self.seconds.running.iter();
        let of_it = running.filter(|(_, second)| region.is_none_or(|it| second.of.region == it));
        let numbers: Vec<_> = of_it.map(|(number, _)| *number).collect();
        for number in numbers {
            self.end_second(number);
        }
    }
}
