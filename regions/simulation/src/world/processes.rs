//! The world stops, kills and restarts processes, cuts their power, and erases their directories.

use core::mem::{replace, take};
use std::sync::Arc;

use tombolo_actors::StartError;
use tombolo_causality::{RegionId, VersionVector};
use tombolo_storage::disk::Disk;
use tombolo_storage::{Begun, Identity, Removal, Store};

use super::verifying::Row;
use super::{Event, World};
use crate::coverage::{FaultKind, PathKind};
use crate::disk::Fault;
use crate::invariant::Invariant;
use crate::log_lines;
use crate::network::RegionIndex;
use crate::region::{Failure, Opened, Region, Running, store_options};

/// The time allowed for a clean shutdown before the process is killed, in µs.
const STOP_US_MAX: u64 = 30_000_000;

/// Work on a directory while no process runs on it.
#[derive(Debug)]
pub(super) enum AfterStop {
    /// Copies the directory.
    Copy,
    /// Writes these rows into its state.
    SetBack(Vec<Row>),
}

impl World {
    /// Ends a failed process. A failure without an injected cause is a violation.
    pub(super) fn ends_on(&mut self, region: RegionIndex, failure: Failure) {
        let Failure { reason, is_damage } = failure;
        let name = self.regions[region].name;
        self.around.tell(|| format!("{name} ends: {reason}"));
        let Region { disk_is_excused, disk_may_be_damaged, .. } = self.regions[region];
        let disk_is_full = self.regions[region].hardware.disk_is_full.get();
        let is_expected = self.regions[region].disk_is_bad || disk_is_full;
        // Keep the directory if the disk has just failed. Real damage will surface again.
        if is_damage && !is_expected && (disk_is_excused || disk_may_be_damaged) {
            self.around.path(PathKind::DamageRefused);
            return self.loses_directory(region, true);
        }
        if !is_expected && self.around.plan.mutant.is_some() {
            // A crash must not count as finding a planted bug. Restart the region empty and check its
            // guarantees.
            return self.loses_directory(region, false);
        }
        if !is_expected {
            let detail = format!("{name} ended: {reason}");
            self.around.violations.push(Invariant::Alive.broken(detail));
            return;
        }
        let power = self.around.random.one_in(2);
        self.end_process(region, power);
        self.restart_later(region);
    }

    /// Kills a process. `power` is true for a power cut.
    pub(super) fn end_process(&mut self, region: RegionIndex, power: bool) {
        // A power cut loses the data that the disk lied about. Skip it if `may_lose_the_list` holds.
        let power =
            power && !(self.regions[region].disk_has_lied && self.may_lose_the_list(region));
        let Self { regions, around, with, .. } = self;
        let ending = &mut regions[region];
        let running = replace(&mut ending.running, Running::Nothing);
        count_work(around, &running);
        let name = ending.name;
        around.tell(|| format!("{name} is down{}", if power { ", the power is cut" } else { "" }));
        ending.life += 1;
        ending.hardware.stopped_until.set(None);
        with.wire.ends(region, power);
        // Invalidate the disk first, so that dropping the process and its database writes nothing.
        if power {
            let has_lied = take(&mut ending.disk_has_lied);
            ending.disk_is_excused |= has_lied;
            ending.disk_may_be_damaged |= has_lied;
            ending.disk.power_cut();
        } else {
            ending.disk.process_end();
        }
        log_lines::of(region, || match running {
            Running::Nothing => {}
            Running::Starting(machine) => machine.end(),
            Running::Open(machine, opened) | Running::Stopping(machine, opened) => {
                machine.end();
                drop(opened);
            }
        });
        ending.disk_is_bad = false;
        ending.hardware.disk_is_full.set(false);
    }

    pub(super) fn restart_later(&mut self, region: RegionIndex) {
        let in_us = 100_000 + self.around.random.below(10_000_000);
        let process = self.regions[region].process();
        self.around.queue.plan(self.around.now_us + in_us, Event::Restart(process));
    }

    pub(super) fn restart(&mut self, region: RegionIndex) {
        if !matches!(self.regions[region].running, Running::Nothing) {
            return;
        }
        if self.is_gone(region) {
            return self.restart_later(region);
        }
        // A duplicate that was admitted while no peer was reachable would get this process refused.
        self.end_seconds(Some(region));
        if self.regions[region].disk_is_excused {
            self.recording.forgot(self.regions[region].name);
            self.has_forgotten(region);
        }
        let Self { regions, around, with, .. } = self;
        let starting = &mut regions[region];
        if !self.healed
            && around.plan.allows(FaultKind::CrashInRecovery)
            && starting.life > 0
            && around.random.one_in(4)
        {
            let calls = 1 + around.random.below(120);
            starting.disk.inject(Fault::CrashAtCall(calls));
            starting.disk_is_bad = true;
            around.coverage.fault(FaultKind::CrashInRecovery);
        }
        let (name, vector) = (starting.name, around.truth.promised(region).clone());
        around.tell(|| format!("{name} starts with {vector:?}"));
        starting.start(around, with);
    }

    /// Marks the changes missing from a disk as lost now, because the region may reuse their dots while it
    /// opens.
    fn has_forgotten(&mut self, region: RegionIndex) {
        // Open a copy, so that the region's directory stays untouched.
        let image: Arc<dyn Disk> = Arc::new(self.regions[region].disk.image());
        let options = store_options(&mut self.around);
        let vector = match Identity::read(&*image) {
            Ok(None) => VersionVector::new(),
            Ok(Some(_)) => match Store::open(&image, Begun::Before, &options) {
                Ok(store) => (**store.overlay.views().load().vector()).clone(),
                // The region cannot open it either.
                Err(_) => return,
            },
            Err(_) => return,
        };
        let result = self.around.truth.recovered(region, &vector, true);
        self.around.check(result);
    }

    /// Handles the result of a region's start.
    pub(super) fn started(&mut self, region: RegionIndex, result: Result<Opened, StartError>) {
        let opened = match result {
            Ok(opened) => opened,
            Err(error) => return self.did_not_start(region, &error),
        };
        let starting = &mut self.regions[region];
        let Running::Starting(machine) = replace(&mut starting.running, Running::Nothing) else {
            return;
        };
        let excused = take(&mut starting.disk_is_excused);
        let may_fail = starting.disk_is_bad
            || starting.hardware.disk_is_full.get()
            || starting.disk_may_be_damaged;
        // The region will hit any read error itself.
        starting.is_told_of_its_removal =
            Removal::read(&*starting.disk()).is_ok_and(|removal| removal.is_some());
        let (journal, view) = (opened.region.journal().clone(), opened.region.view());
        starting.running = Running::Open(machine, opened);
        if self.has_forked(region) {
            // Too few peers were reachable to detect the fork. The operator notices it before any write.
            return self.recover_fork(region);
        }
        self.forks.remove(&region);
        let Self { regions, around, .. } = self;
        let starting = &regions[region];
        if starting.life > 0 {
            around.path(PathKind::Reopened);
        }
        around.check_recovered(region, (&journal, &view), (excused, may_fail));
        if excused && self.is_from_before_all_others(region) {
            self.loses_directory(region, true);
        }
    }

    fn did_not_start(&mut self, region: RegionIndex, error: &StartError) {
        match error {
            // The earlier process's last frames may still be in flight, so the operator retries.
            StartError::Running { .. } => {
                self.end_process(region, false);
                self.restart_later(region);
            }
            StartError::Forked { .. } if self.has_forked(region) => self.recover_fork(region),
            // A peer in a state transfer may have learned the other history from a region that has since lost
            // it.
            StartError::Forked { peer }
                if self.forks.contains_key(&region)
                    && self.members().any(|it| it.name == *peer && !it.answers()) =>
            {
                self.recover_fork(region);
            }
            error => self.ends_on(region, error.into()),
        }
    }

    /// Shuts a process down cleanly and restarts it.
    pub(super) fn restart_gracefully(&mut self, region: RegionIndex) {
        let stopping = &mut self.regions[region];
        if stopping.stop(&self.with.events) {
            let process = stopping.process();
            self.around.queue.plan(self.around.now_us + STOP_US_MAX, Event::Kill(process));
        }
    }

    /// Handles a completed clean shutdown.
    pub(super) fn stopped(&mut self, region: RegionIndex) {
        self.around.path(PathKind::CleanStop);
        let then = self.after_stop.remove(&region);
        self.end_process(region, false);
        match then {
            Some(AfterStop::Copy) => self.copy_directory(region),
            Some(AfterStop::SetBack(rows)) => self.set_back(region, &rows),
            None => {}
        }
        self.restart_later(region);
    }

    /// Restarts a region on an empty directory, because peers refuse its changes: they were written without
    /// seeing tombstones that all others have collected.
    pub(super) fn begins_anew(&mut self, sender: RegionId) {
        let Some(region) = self.around.index_of(sender) else { return };
        // In a healed world, all others may be in state transfers from each other and wait for this region.
        let has_others = self.members().any(|other| other.index != region);
        let may_begin = self.others_have_it_all(region) || self.healed && has_others;
        if self.regions[region].open().is_some() && may_begin {
            // The abandoned directory may hold changes that no other region has.
            self.around.truth.is_in_parts |= !self.others_have_it_all(region);
            self.loses_directory(region, true);
        }
    }

    /// Erases a region's directory and restarts it. Unless `excused`, the lost data is a violation.
    pub(super) fn loses_directory(&mut self, region: RegionIndex, excused: bool) {
        self.end_process(region, false);
        self.forks.remove(&region);
        self.around.truth.owes_nothing(region);
        let lost = &mut self.regions[region];
        lost.disk.erase();
        lost.disk_is_excused = excused;
        lost.disk_may_be_damaged = false;
        self.name_members_anew(region);
        self.restart_later(region);
    }
}

/// Records coverage from the metrics of an ending process.
fn count_work(around: &mut crate::around::Around, running: &Running) {
    let (Running::Open(_, opened) | Running::Stopping(_, opened)) = running else { return };
    let meters = opened.region.meters();
    for (count, path) in [
        (meters.materialize.get_sample_count(), PathKind::Materialized),
        (meters.items_forgotten.get(), PathKind::ItemForgotten),
    ] {
        if count > 0 {
            around.path(path);
        }
    }
}
