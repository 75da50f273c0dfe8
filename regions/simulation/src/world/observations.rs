//! The world checks the regions' events against the invariants, in order.

use tombolo_causality::{Dot, RegionId};

use super::World;
use crate::coverage::PathKind;
use crate::events::ObservedEvent;
use crate::invariant::Invariant;
use crate::network::{RegionIndex, site_of};
use crate::region::ProcessFailure;
use crate::versions::{is_earlier, is_newer};

impl World {
    pub(super) fn drain_events(&mut self) {
        while self.env.violations.is_empty()
            && let Some(event) = self.handles.events.next()
        {
            self.handle_observed(event);
        }
    }

    fn handle_observed(&mut self, event: ObservedEvent) {
        match event {
            ObservedEvent::Started(process, result) if self.is_current(process) => {
                self.on_started(process.region, result);
            }
            // A stopping region also signals failure, but reports separately when it has stopped.
            ObservedEvent::Failed(process)
                if self.is_current(process) && self.regions[process.region].open().is_some() =>
            {
                self.on_region_failed(process.region);
            }
            ObservedEvent::Stopped(process) if self.is_current(process) => {
                self.on_stopped(process.region);
            }
            ObservedEvent::Compared(process, result) if self.is_current(process) => {
                self.on_compared(process.region, result);
            }
            ObservedEvent::Rewritten(process, result, disk) if self.is_current(process) => {
                self.on_fork_rewritten(process.region, result, &disk);
            }
            ObservedEvent::Failed(process) => self.on_earlier_failure(process),
            // Ignore the events of ended processes.
            ObservedEvent::Started(..)
            | ObservedEvent::Stopped(_)
            | ObservedEvent::Rewritten(..)
            | ObservedEvent::Compared(..) => {}
            ObservedEvent::DuplicateStarted { number, result } => {
                self.on_duplicate_started(number, result);
            }
            ObservedEvent::WitnessStarted(process, result) => {
                self.on_witness_started(process, result);
            }
            ObservedEvent::WitnessFailed(process) => self.on_witness_failed(process),
            ObservedEvent::Promoted(result) => self.on_promoted(result),
            ObservedEvent::Logged(site, line) if self.is_witness(site) => {
                self.env.log(|| format!("the witness says: {line}"));
            }
            // The log lines of a duplicate process trigger no checks of a region.
            ObservedEvent::PathTaken(machine, path) if machine >= self.regions.len() => {
                self.env.record_path(path);
                if path == PathKind::IncarnationConfirmed {
                    self.on_duplicate_confirmed(site_of(machine));
                }
            }
            ObservedEvent::Logged(machine, line) if site_of(machine) != machine => {
                let name = self.regions[site_of(machine)].name;
                self.env.log(|| format!("a machine beside {name} says: {line}"));
            }
            ObservedEvent::Committed(region, payload) => self.on_committed(region, &payload),
            ObservedEvent::Submitted(submission) => self.env.oracle.submitted(submission),
            ObservedEvent::Read { .. } if !self.env.oracle.models_items => {}
            ObservedEvent::Read { item, shown, vector } => {
                let expected = self.env.oracle.visible_at(&item, &vector);
                if shown != expected && !self.env.oracle.has_partial_streams {
                    let detail = format!("{item:?} shows {shown:?}, expected {expected:?}");
                    self.env.check(Err(Invariant::I3.violated(detail)));
                }
            }
            ObservedEvent::SessionTruncated { client, ends } => {
                self.env.record_path(PathKind::SessionLetGo);
                self.truncate_session(client, &ends);
            }
            ObservedEvent::WorkloadRequest(region, request, client) => {
                self.on_workload_request(region, *request, client);
            }
            ObservedEvent::SurveyDue(workload) => drop(workload.send(self.survey())),
            ObservedEvent::Noted(line) => self.env.log(|| line),
            ObservedEvent::OutageDue => self.begin_outage(),
            ObservedEvent::CutOffDue(region) => self.cut_off_for_good(region),
            ObservedEvent::LossDue(region) => self.keep_down(region, false),
            ObservedEvent::FaultDue(fault) => self.begin_directed_fault(fault),
            ObservedEvent::MendDue => self.end_directed_fault(),
            ObservedEvent::HomesDue(workload) => drop(workload.send(self.settled_homes())),
            ObservedEvent::WorkloadEnded(verdict) => {
                self.workload = None;
                // No workload defines its tables a second time.
                if !self.env.oracle.has_lost_table() {
                    self.env.check(verdict);
                }
            }
            ObservedEvent::Replied { client, number, reply } => {
                self.on_reply(client, number, reply);
            }
            ObservedEvent::PathTaken(region, path) => self.on_path_taken(region, path),
            ObservedEvent::Logged(region, line) => {
                let name = self.regions[region].name;
                self.env.log(|| format!("{name} says: {line}"));
                let sender = line.split_once("keep the data directory of ");
                let sender =
                    sender.and_then(|(_, rest)| RegionId::new(rest.split(',').next()?).ok());
                if let Some(sender) = sender {
                    self.reset_outdated_region(sender, region, &line);
                }
                self.regions[region].last_error = line;
            }
        }
    }

    fn on_region_failed(&mut self, region: RegionIndex) {
        let cause =
            self.regions[region].open().and_then(|open| open.health().lease()?.check().err());
        if !cause.is_some_and(|cause| self.on_lease_ended(region, &cause)) {
            let reason = self.regions[region].last_error.clone();
            self.on_failure(region, ProcessFailure { reason, is_damage: true });
        }
    }

    /// Checks a group that became durable and visible.
    fn on_committed(&mut self, region: RegionIndex, payload: &[u8]) {
        self.check_quarantined(region);
        self.check_floors(region);
        self.count_large_items(region, payload);
        self.follow(region);
        let Self { regions, env, handles, .. } = self;
        let committing = &regions[region];
        let Some(open) = committing.handle() else { return };
        env.trace.bytes(payload);
        if open.health().is_catching_up() {
            env.oracle.note_transfer(region);
        }
        let assigned = env.oracle.assigned().len();
        let checked = env.oracle.durable(region, payload, &open.data().view());
        env.check(checked);
        // A region in a state transfer serves nothing yet, and may take the lists of several donors in turn.
        if !open.health().is_catching_up() {
            let checked = env.oracle.check_epoch(region, open.cluster().members().epoch());
            env.check(checked);
        }
        let is_own = |dot: &&Dot| dot.replica.region == committing.name && !dot.replica.is_agreed();
        let own: Vec<_> =
            env.oracle.assigned()[assigned..].iter().filter(is_own).copied().collect();
        if !own.is_empty() && env.joined_regions.contains(&committing.name) {
            env.record_path(PathKind::NewcomerWrote);
        }
        if is_earlier(committing.protocols)
            && open.data().view().catalog().protocol() > committing.protocols.max
        {
            let detail =
                format!("{} does not support the cluster's recorded protocol", committing.name);
            env.check(Err(Invariant::I6.violated(detail)));
        }
        if is_newer(committing.protocols) {
            // A newer process sometimes uses the new frame kind.
            let newer: Vec<_> = own.iter().copied().filter(|_| env.random.one_in(10)).collect();
            for dot in newer {
                env.coverage.fault(crate::FaultKind::NewerKindWritten);
                handles.wire.with(|state| state.of_newer_kind.insert(dot));
            }
        }
        let held = open.metrics().held_back_bytes.get();
        let held_max = env.plan.tuning.held_back_bytes_max as u64;
        if held > 0 {
            env.record_path(PathKind::HeldBack);
        }
        if held > held_max {
            let detail = format!(
                "{} holds back {held} bytes, above the limit of {held_max}",
                committing.name
            );
            env.check(Err(Invariant::I9.violated(detail)));
        }
        self.check_stamps(region, &own);
    }

    fn on_path_taken(&mut self, region: RegionIndex, path: PathKind) {
        self.env.record_path(path);
        match path {
            PathKind::GivenUp => self.env.oracle.has_partial_streams = true,
            // A comparison may start by itself after a state transfer. Its frames are not idle traffic.
            PathKind::Compared | PathKind::NotCompared => {
                let name = self.regions[region].name;
                self.idle_baseline =
                    self.idle_baseline.take().filter(|_| !self.env.oracle.members().contains(name));
            }
            // A region ends connections over these.
            PathKind::BeforeTheCut
            | PathKind::CatchUpBegun
            | PathKind::ForkFound
            | PathKind::MemberRemoved
            | PathKind::NewerKindRefused
            | PathKind::RemovalLearned
            | PathKind::RemovedRefused => self.disturb(),
            PathKind::RemovalTold => self.regions[region].knows_removal = true,
            PathKind::CaughtUp => {
                let checked = self.env.oracle.check_dependencies(region);
                self.env.check(checked);
            }
            _ => {}
        }
    }
}
