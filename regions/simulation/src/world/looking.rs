//! The world checks the regions' events against the invariants, in order.

use tombolo_causality::{Dot, RegionId};

use super::World;
use crate::coverage::PathKind;
use crate::events::Happened;
use crate::invariant::Invariant;
use crate::network::{RegionIndex, place};
use crate::region::Failure;
use crate::versions::OLDER;

impl World {
    pub(super) fn look(&mut self) {
        while self.around.violations.is_empty()
            && let Some(happened) = self.with.events.next()
        {
            self.has_happened(happened);
        }
    }

    fn has_happened(&mut self, happened: Happened) {
        match happened {
            Happened::Started(process, result) if self.is_current(process) => {
                self.started(process.region, result);
            }
            // A stopping region also signals failure, but reports separately when it has stopped.
            Happened::Failed(process)
                if self.is_current(process) && self.regions[process.region].open().is_some() =>
            {
                let reason = self.regions[process.region].last_error.clone();
                self.ends_on(process.region, Failure { reason, is_damage: true });
            }
            Happened::Stopped(process) if self.is_current(process) => self.stopped(process.region),
            Happened::Compared(process, result) if self.is_current(process) => {
                self.compared(process.region, result);
            }
            Happened::Rewritten(process, result, disk) if self.is_current(process) => {
                self.rewritten(process.region, result, &disk);
            }
            // Ignore the events of ended processes.
            Happened::Started(..)
            | Happened::Failed(_)
            | Happened::Stopped(_)
            | Happened::Rewritten(..)
            | Happened::Compared(..) => {}
            Happened::SecondStarted { number, result } => self.second_started(number, result),
            // The log lines of a duplicate process trigger no checks.
            Happened::Went(machine, way) if place(machine) != machine => self.around.path(way),
            Happened::Said(machine, line) if place(machine) != machine => {
                let name = self.regions[place(machine)].name;
                self.around.tell(|| format!("a machine beside {name} says: {line}"));
            }
            Happened::Committed(region, payload) => self.committed(region, &payload),
            Happened::Submitted(decision) => self.around.truth.submitted(decision),
            Happened::Read { item, shown, vector } => {
                let expected = self.around.truth.shown_at(&item, &vector);
                if shown != expected && !self.around.truth.is_in_parts {
                    let detail = format!("{shown:?} is shown of {item:?}, not {expected:?}");
                    self.around.check(Err(Invariant::I3.broken(detail)));
                }
            }
            Happened::LetGo { client, ends } => {
                self.around.path(PathKind::SessionLetGo);
                self.lets_go(client, &ends);
            }
            Happened::Asked(region, request, client) => {
                self.workload_asks(region, *request, client);
            }
            Happened::Judged(verdict) => {
                self.workload = None;
                self.around.check(verdict);
            }
            Happened::Replied { client, number, reply } => self.is_told(client, number, reply),
            Happened::Went(region, way) => self.went(region, way),
            Happened::Said(region, line) => {
                let name = self.regions[region].name;
                self.around.tell(|| format!("{name} says: {line}"));
                let sender = line.split_once("keep the data directory of ");
                let sender =
                    sender.and_then(|(_, rest)| RegionId::new(rest.split(',').next()?).ok());
                if let Some(sender) = sender {
                    self.begins_anew(sender);
                }
                self.regions[region].last_error = line;
            }
        }
    }

    /// Checks a group that became durable and visible.
    fn committed(&mut self, region: RegionIndex, payload: &[u8]) {
        self.check_quarantined(region);
        let Self { regions, around, with, .. } = self;
        let committing = &regions[region];
        let Some(open) = committing.handle() else { return };
        around.trace.bytes(payload);
        let given = around.truth.given().len();
        let checked = around.truth.durable(region, payload, &open.view());
        around.check(checked);
        // A region in a state transfer serves nothing yet, and may take the lists of several donors in turn.
        if !open.is_catching_up() {
            let checked = around.truth.shows_epoch(region, open.members().epoch());
            around.check(checked);
        }
        let is_own = |dot: &&Dot| dot.replica.region == committing.name && !dot.replica.is_agreed();
        let own: Vec<_> = around.truth.given()[given..].iter().filter(is_own).copied().collect();
        if !own.is_empty() && around.newcomers.contains(&committing.name) {
            around.path(PathKind::NewcomerWrote);
        }
        if committing.protocols != OLDER {
            // A newer process sometimes uses the new frame kind.
            let newer: Vec<_> = own.into_iter().filter(|_| around.random.one_in(10)).collect();
            for dot in newer {
                around.coverage.fault(crate::FaultKind::NewerKindWritten);
                with.wire.with(|state| state.of_newer_kind.insert(dot));
            }
        }
        let (held, held_max) =
            (open.meters().held_back_bytes.get(), around.plan.tuning.held_back_bytes_max as u64);
        if held > 0 {
            around.path(PathKind::HeldBack);
        }
        if held > held_max {
            let detail = format!("{} holds back {held} bytes, and may {held_max}", committing.name);
            around.check(Err(Invariant::I9.broken(detail)));
        }
    }

    fn went(&mut self, region: RegionIndex, way: PathKind) {
        self.around.path(way);
        match way {
            PathKind::GivenUp => self.around.truth.is_in_parts = true,
            // A comparison may start by itself after a state transfer. Its frames are not idle traffic.
            PathKind::Compared | PathKind::NotCompared => {
                let name = self.regions[region].name;
                self.quiet =
                    self.quiet.take().filter(|_| !self.around.truth.members().contains(name));
            }
            PathKind::RemovalTold => self.regions[region].is_told_of_its_removal = true,
            PathKind::CaughtUp => {
                let checked = self.around.truth.speaks(region);
                self.around.check(checked);
            }
            _ => {}
        }
    }
}
