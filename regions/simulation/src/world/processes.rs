//! Processes that end, with the power or without, and begin again; directories that are lost with them.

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

/// How long a process may take to stop in good order, in µs; then it is killed.
const STOP_US_MAX: u64 = 30_000_000;

/// Work on a directory while no process runs on it.
#[derive(Debug)]
pub(super) enum AfterStop {
    /// It is copied.
    Copy,
    /// These rows are put into its state.
    SetBack(Vec<Row>),
}

impl World {
    /// A process that has failed ends; one that had no reason to breaks a promise.
    pub(super) fn ends_on(&mut self, region: RegionIndex, failure: Failure) {
        let Failure { reason, is_damage } = failure;
        let name = self.regions[region].name;
        self.around.tell(|| format!("{name} ends: {reason}"));
        let Region { disk_is_excused, disk_may_be_damaged, .. } = self.regions[region];
        let disk_is_full = self.regions[region].hardware.disk_is_full.get();
        let is_expected = self.regions[region].disk_is_bad || disk_is_full;
        // Where the disk has just failed nobody takes the directory away: damage is met again.
        if is_damage && !is_expected && (disk_is_excused || disk_may_be_damaged) {
            self.around.path(PathKind::DamageRefused);
            return self.loses_directory(region, true);
        }
        if !is_expected && self.around.plan.mutant.is_some() {
            // That it ends is not what a planted bug is to be found by: it starts on an empty directory,
            // and what it has promised is held against it.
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

    /// A process ends at once, with the machine's power or without.
    pub(super) fn end_process(&mut self, region: RegionIndex, power: bool) {
        // What a disk has lied about is gone with the power; see `may_lose_the_list` for what is spared.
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
        // First of all: a process that ends at once writes nothing more, its database least of all.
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
        // One that has got in meanwhile, since nobody could be asked, would have this one refused.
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

    /// Changes that a disk no longer has count as lost at once. By the time that the region has opened, their
    /// dots may name other changes.
    fn has_forgotten(&mut self, region: RegionIndex) {
        // A copy, so that the region finds everything as it was.
        let image: Arc<dyn Disk> = Arc::new(self.regions[region].disk.image());
        let options = store_options(&mut self.around);
        let vector = match Identity::read(&*image) {
            Ok(None) => VersionVector::new(),
            Ok(Some(_)) => match Store::open(&image, Begun::Before, &options) {
                Ok(store) => (**store.overlay.views().load().vector()).clone(),
                // The region does not open it either.
                Err(_) => return,
            },
            Err(_) => return,
        };
        let result = self.around.truth.recovered(region, &vector, true);
        self.around.check(result);
    }

    /// A region has opened, or did not start.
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
        // One that cannot be read is met again by the region.
        starting.is_told_of_its_removal =
            Removal::read(&*starting.disk()).is_ok_and(|removal| removal.is_some());
        let (journal, view) = (opened.region.journal().clone(), opened.region.view());
        starting.running = Running::Open(machine, opened);
        if self.has_forked(region) {
            // Too few could be asked. Before anybody writes there the operator sees that it was a copy.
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
            // The last frames of the earlier process may still be on their way: the operator tries again.
            StartError::Running { .. } => {
                self.end_process(region, false);
                self.restart_later(region);
            }
            StartError::Forked { .. } if self.has_forked(region) => self.recover_fork(region),
            // A peer that catches up may have been told of the other history by a region that has lost it.
            StartError::Forked { peer }
                if self.forks.contains_key(&region)
                    && self.members().any(|it| it.name == *peer && !it.answers()) =>
            {
                self.recover_fork(region);
            }
            error => self.ends_on(region, error.into()),
        }
    }

    /// Has a process end in good order and begin again.
    pub(super) fn restart_gracefully(&mut self, region: RegionIndex) {
        let stopping = &mut self.regions[region];
        if stopping.stop(&self.with.events) {
            let process = stopping.process();
            self.around.queue.plan(self.around.now_us + STOP_US_MAX, Event::Kill(process));
        }
    }

    /// A process has stopped in good order.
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

    /// Nobody takes what a region ships that was written without removals which all others have forgotten.
    /// An operator starts that region on an empty directory.
    pub(super) fn begins_anew(&mut self, sender: RegionId) {
        let Some(region) = self.around.index_of(sender) else { return };
        // In a healed world all others may catch up, each from the next, and wait for this region.
        let has_others = self.members().any(|other| other.index != region);
        let may_begin = self.others_have_it_all(region) || self.healed && has_others;
        if self.regions[region].open().is_some() && may_begin {
            // The directory that is kept aside may hold changes that no other region has.
            self.around.truth.is_in_parts |= !self.others_have_it_all(region);
            self.loses_directory(region, true);
        }
    }

    /// Its directory is gone, and it starts on an empty one, which is `excused` or not.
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

/// Counts what a process has done in all.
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
