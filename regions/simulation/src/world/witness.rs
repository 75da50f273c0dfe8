//! A world may have a witness, which runs the production `tombolo_region::Witness` at a site of its own.

use std::rc::Rc;
use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_protocol::Protocols;
use tombolo_region::{AgreementReport, StartError, Witness};
use tombolo_storage::disk::Disk;

use super::World;
use crate::coverage::FaultKind;
use crate::disk::SimulatedDisk;
use crate::events::{ObservedEvent, ProcessId};
use crate::invariant::Invariant;
use crate::log_lines;
use crate::machine::{Hardware, Machine};
use crate::network::RegionIndex;
use crate::plan::WorldPlan;
use crate::region::settings;
use crate::scheduled_event::{FaultFollowUp, ScheduledEvent};

pub(super) struct SimulatedWitness {
    name: RegionId,
    /// The witness's process. The number of its site comes after the numbers of the regions.
    pub(super) process: ProcessId,
    disk: SimulatedDisk,
    hardware: Rc<Hardware>,
    machine: Option<Rc<Machine>>,
    open: Option<Witness>,
}

impl SimulatedWitness {
    pub(super) fn new(name: RegionId, plan: &WorldPlan) -> Self {
        Self {
            name,
            process: ProcessId { region: plan.regions, generation: 0 },
            disk: SimulatedDisk::new(plan.seed),
            hardware: Rc::new(Hardware::new(plan)),
            machine: None,
            open: None,
        }
    }

    /// Returns the agreement as the witness knows it, if it runs.
    pub(super) fn agreement(&self) -> Option<AgreementReport> {
        self.open.as_ref().map(Witness::agreement)
    }
}

impl World {
    /// Returns the number of sites that have links: the regions and the witness.
    pub(super) fn sites(&self) -> usize {
        self.regions.len() + usize::from(self.witness.is_some())
    }

    pub(super) fn is_witness(&self, site: RegionIndex) -> bool {
        self.witness.as_ref().is_some_and(|witness| witness.process.region == site)
    }

    pub(super) fn start_witness(&mut self) {
        let Self { witness: Some(witness), env, handles, kept_down, .. } = self else { return };
        let process = witness.process;
        if witness.machine.is_some() || kept_down.contains(&process.region) {
            return;
        }
        env.log(|| "the witness starts".to_owned());
        handles.wire.on_process_start(process.region, Protocols::SUPPORTED);
        let on = (&witness.hardware, &handles.wire);
        let seed = env.random.next_u64();
        let machine = Machine::new(process, on, &handles.tasks, &env.plan, seed);
        let disk: Arc<dyn Disk> = Arc::new(witness.disk.for_this_process());
        let settings = settings(env, witness.name);
        let events = handles.events.clone();
        machine.run(async move {
            let started = Witness::start_on(&disk, &settings);
            let running = started.as_ref().ok().cloned();
            events.push(ObservedEvent::WitnessStarted(process, started));
            if let Some(running) = running {
                running.failed().await;
                events.push(ObservedEvent::WitnessFailed(process));
            }
        });
        witness.machine = Some(machine);
    }

    pub(super) fn on_witness_started(
        &mut self,
        process: ProcessId,
        started: Result<Witness, StartError>,
    ) {
        let Some(witness) = self.witness.as_mut().filter(|it| it.process == process) else {
            return;
        };
        match started {
            Ok(open) => witness.open = Some(open),
            Err(error) => {
                let detail = format!("the witness does not start: {error}");
                self.env.violations.push(Invariant::Alive.violated(detail));
            }
        }
    }

    /// No fault makes the disk of a witness fail, so every failure is a violation.
    pub(super) fn on_witness_failed(&mut self, process: ProcessId) {
        if self.witness.as_ref().is_some_and(|witness| witness.process == process) {
            self.env.violations.push(Invariant::Alive.violated("the witness exited"));
        }
    }

    pub(super) fn end_witness(&mut self, is_power_cut: bool) {
        self.disturb();
        let Self { witness: Some(witness), env, handles, .. } = self else { return };
        env.log(|| "the witness is down".to_owned());
        witness.process.generation += 1;
        handles.wire.on_process_end(witness.process.region, is_power_cut);
        if is_power_cut {
            witness.disk.power_cut();
        } else {
            witness.disk.process_end();
        }
        log_lines::in_region(witness.process.region, || {
            witness.machine.take().inspect(Machine::end);
            witness.open = None;
        });
    }

    /// Injects a fault of the witness, or of its link with `region`. Returns false if there is no witness.
    pub(super) fn inject_witness_fault(&mut self, fault: FaultKind, region: RegionIndex) -> bool {
        let Some(site) = self.witness.as_ref().map(|witness| witness.process.region) else {
            return false;
        };
        if fault == FaultKind::WitnessCutOff {
            self.cut_both_ways(region, site);
            self.schedule_follow_up(500, 30_000, FaultFollowUp::Link { from: region, to: site });
            self.schedule_follow_up(500, 30_000, FaultFollowUp::Link { from: site, to: region });
            return true;
        }
        let is_power_cut = self.env.random.one_in(2);
        self.end_witness(is_power_cut);
        if let (FaultKind::WitnessLost, Some(witness)) = (fault, &self.witness) {
            witness.disk.erase();
        }
        let at_us = self.env.now_us + self.down_us();
        self.env.queue.schedule(at_us, ScheduledEvent::StartWitness);
        true
    }
}
