//! The world stops, kills and restarts processes, cuts their power, and erases their directories.

use core::mem::{replace, take};
use std::sync::Arc;

use tombolo_causality::{RegionId, VersionVector};
use tombolo_region::StartError;
use tombolo_replication::StartRecord;
use tombolo_storage::disk::Disk;
use tombolo_storage::{Identity, OpenMode, Removal, Store};

use super::World;
use super::databases::stored_vector;
use super::verification::SavedRow;
use crate::bug::Bug;
use crate::coverage::{FaultKind, PathKind};
use crate::disk::DiskFault;
use crate::invariant::Invariant;
use crate::log_lines;
use crate::network::RegionIndex;
use crate::region::{OpenedRegion, ProcessFailure, ProcessState, SimulatedRegion, store_options};
use crate::scheduled_event::ScheduledEvent;

/// The time allowed for a clean shutdown before the process is killed, in µs.
const STOP_US_MAX: u64 = 30_000_000;

/// Work on a directory while no process runs on it.
#[derive(Debug)]
pub(super) enum AfterStop {
    Copy,
    /// Writes these rows into its state.
    RollBackRows(Vec<SavedRow>),
}

impl World {
    /// Ends a failed process. A failure without an injected cause is a violation.
    pub(super) fn on_failure(&mut self, region: RegionIndex, failure: ProcessFailure) {
        let ProcessFailure { reason, is_damage } = failure;
        let name = self.regions[region].name;
        self.env.log(|| format!("{name} exits: {reason}"));
        let SimulatedRegion { disk_is_excused, disk_may_be_damaged, .. } = self.regions[region];
        let disk_is_full = self.regions[region].hardware.disk_is_full.get();
        let is_expected = self.regions[region].disk_is_bad || disk_is_full;
        // Keep the directory if the disk has just failed. Real damage will surface again.
        if is_damage && !is_expected && (disk_is_excused || disk_may_be_damaged) {
            self.env.record_path(PathKind::DamageRefused);
            return self.erase_directory(region, true);
        }
        if !is_expected && self.env.plan.bug.is_some_and(Bug::is_outside_region) {
            // A crash must not count as finding a planted bug. Restart the region empty and check its
            // guarantees.
            return self.erase_directory(region, false);
        }
        if !is_expected {
            let detail = format!("{name} exited: {reason}");
            self.env.violations.push(Invariant::Alive.violated(detail));
            return;
        }
        let is_power_cut = self.env.random.one_in(2);
        self.end_process(region, is_power_cut);
        self.restart_later(region);
    }

    pub(super) fn end_process(&mut self, region: RegionIndex, is_power_cut: bool) {
        // A power cut loses the data that the disk lied about. Skip it if `must_keep_disk` holds.
        let is_power_cut =
            is_power_cut && !(self.regions[region].disk_has_lied && self.must_keep_disk(region));
        self.disturb();
        let Self { regions, env, handles, incidents, .. } = self;
        let ending = &mut regions[region];
        let running = replace(&mut ending.state, ProcessState::Down);
        count_work(env, &running);
        let name = ending.name;
        env.log(|| {
            format!("{name} is down{}", if is_power_cut { ", the power is cut" } else { "" })
        });
        ending.generation += 1;
        if let Some(nodes) = &ending.nodes {
            nodes.current.take();
        }
        ending.hardware.stopped_until.set(None);
        handles.wire.on_process_end(region, is_power_cut);
        // Invalidate the disk first, so that dropping the process and its database writes nothing.
        if is_power_cut {
            let has_lied = take(&mut ending.disk_has_lied);
            ending.disk_is_excused |= has_lied;
            ending.disk_may_be_damaged |= has_lied;
            incidents.has_lost_copies |= has_lied;
            ending.disk.power_cut();
        } else {
            ending.disk.process_end();
        }
        log_lines::in_region(region, || match running {
            ProcessState::Down => {}
            ProcessState::Starting(machine) => machine.end(),
            ProcessState::Open(machine, opened) | ProcessState::Stopping(machine, opened) => {
                machine.end();
                drop(opened);
            }
        });
        ending.disk_is_bad = false;
        ending.hardware.disk_is_full.set(false);
    }

    /// Draws the time for which an ended process stays down.
    pub(super) fn down_us(&mut self) -> u64 {
        100_000 + self.env.random.below(self.env.plan.down_ms_max * 1_000)
    }

    /// Ends the process of a region or the witness, and starts none until [`Self::let_start`].
    pub(super) fn keep_down(&mut self, site: RegionIndex, is_power_cut: bool) {
        self.kept_down.insert(site);
        if self.is_witness(site) {
            self.end_witness(is_power_cut);
        } else {
            self.end_process(site, is_power_cut);
        }
    }

    pub(super) fn let_start(&mut self, site: RegionIndex) {
        if !self.kept_down.remove(&site) {
            return;
        }
        if self.is_witness(site) {
            self.start_witness();
        } else {
            self.restart(site);
        }
    }

    /// Makes the disk of a region that is down crash at that call of its next process.
    pub(super) fn crash_in_recovery(&mut self, region: RegionIndex, call: u64) {
        self.regions[region].disk.inject(DiskFault::CrashAtCall(call));
        self.regions[region].disk_is_bad = true;
        self.env.coverage.fault(FaultKind::CrashInRecovery);
    }

    pub(super) fn restart_later(&mut self, region: RegionIndex) {
        let in_us = self.down_us();
        let process = self.regions[region].process();
        self.env.queue.schedule(self.env.now_us + in_us, ScheduledEvent::Restart(process));
    }

    pub(super) fn restart(&mut self, region: RegionIndex) {
        if !matches!(self.regions[region].state, ProcessState::Down)
            || self.kept_down.contains(&region)
        {
            return;
        }
        if self.is_decommissioned(region) {
            return self.restart_later(region);
        }
        // A duplicate that was admitted while no peer was reachable would get this process refused.
        self.end_duplicates(Some(region));
        if self.regions[region].disk_is_excused {
            self.recorder.record_data_loss(self.regions[region].name);
            self.record_data_loss(region);
            self.note_data_loss(region);
        }
        if self.has_forked(region) {
            self.forked_starts.insert(region);
        } else {
            self.forked_starts.remove(&region);
        }
        if !self.healed
            && self.env.plan.allows(FaultKind::CrashInRecovery)
            && !self.env.plan.has_database(region)
            && self.promotion.is_none()
            && self.regions[region].generation > 0
            && self.env.random.one_in(4)
        {
            let call = 1 + self.env.random.below(120);
            self.crash_in_recovery(region, call);
        }
        let Self { regions, env, handles, .. } = self;
        let starting = &mut regions[region];
        let name = starting.name;
        let vector = env.oracle.promised(region).clone();
        env.log(|| format!("{name} starts with {vector:?}"));
        starting.start(env, handles);
    }

    /// Marks the changes missing from a disk as lost now, because the region may reuse their dots while it
    /// opens.
    fn record_data_loss(&mut self, region: RegionIndex) {
        // Open a copy, so that the region's directory stays untouched.
        let image: Arc<dyn Disk> = Arc::new(self.regions[region].disk.image());
        let options = store_options(&mut self.env);
        let vector = match Identity::read(&*image) {
            _ if let Some(nodes) = &self.regions[region].nodes => {
                let Ok(vector) = stored_vector(&nodes.database.memory, &options) else { return };
                vector
            }
            Ok(None) => VersionVector::new(),
            Ok(Some(_)) => match Store::open(&image, OpenMode::Existing, &options) {
                Ok(store) => (**store.overlay.views().load().vector()).clone(),
                // The region cannot open it either.
                Err(_) => return,
            },
            Err(_) => return,
        };
        let result = self.env.oracle.recovered(region, &vector, true);
        self.env.check(result);
    }

    pub(super) fn on_started(
        &mut self,
        region: RegionIndex,
        result: Result<OpenedRegion, StartError>,
    ) {
        let opened = match result {
            Ok(opened) => opened,
            Err(error) => return self.on_start_failed(region, &error),
        };
        self.clocks.forget_groups(region);
        let starting = &mut self.regions[region];
        let ProcessState::Starting(machine) = replace(&mut starting.state, ProcessState::Down)
        else {
            return;
        };
        let excused = take(&mut starting.disk_is_excused);
        let may_fail = starting.disk_is_bad
            || starting.hardware.disk_is_full.get()
            || starting.disk_may_be_damaged;
        // The region will hit any read error itself.
        starting.knows_removal =
            Removal::read(&*starting.disk()).is_ok_and(|removal| removal.is_some());
        let journal = opened.region.maintenance().journal().clone();
        let view = opened.region.data().view();
        starting.state = ProcessState::Open(machine, opened);
        self.incidents.has_unrecorded_start |= excused
            && !view.vector().is_empty()
            && !view.catalog().gate().allows(StartRecord::PROTOCOL_MIN);
        if self.forked_starts.remove(&region) && self.has_forked(region) {
            // Too few peers were reachable to detect the fork. The operator notices it before any write.
            return self.recover_fork(region);
        }
        let unlogged = self.regions[region].changes_before_log();
        let fork_points = self.forks.remove(&region).unwrap_or_default();
        if fork_points.iter().any(|(replica, common)| unlogged.get(replica) > *common) {
            // The oracle learns a history from its log. It would take this one for the other.
            return self.erase_directory(region, true);
        }
        if self.healed || self.promotion.is_some() {
            // The former process may have failed before it stored the end of a pause.
            for peer in (0..self.regions.len()).filter(|peer| *peer != region) {
                self.set_paused(region, peer, false);
            }
        }
        let Self { regions, env, .. } = self;
        let starting = &regions[region];
        if starting.generation > 0 {
            env.record_path(PathKind::Reopened);
        }
        env.check_recovered(region, (&journal, &view), (excused, may_fail));
        if excused && self.predates_all_members(region) {
            self.erase_directory(region, true);
        }
    }

    fn on_start_failed(&mut self, region: RegionIndex, error: &StartError) {
        if matches!(error, StartError::Forked { .. }) {
            self.env.record_path(PathKind::ForkFound);
        }
        if let StartError::Storage(error) = error
            && error.database().is_some_and(|cause| self.on_lease_ended(region, cause))
        {
            return;
        }
        match error {
            // The earlier process's last frames may still be in flight, so the operator retries.
            StartError::Running { .. } => {
                self.end_process(region, false);
                self.restart_later(region);
            }
            // The oracle may take the other history for lost, while a peer holds it back or is copying it.
            StartError::Forked { .. } if self.forks.contains_key(&region) => {
                self.recover_fork(region);
            }
            error => self.on_failure(region, error.into()),
        }
    }

    pub(super) fn restart_gracefully(&mut self, region: RegionIndex) {
        self.disturb();
        let stopping = &mut self.regions[region];
        if stopping.stop(&self.handles.events, &self.env.plan) {
            let process = stopping.process();
            self.env.queue.schedule(self.env.now_us + STOP_US_MAX, ScheduledEvent::Kill(process));
        }
    }

    pub(super) fn on_stopped(&mut self, region: RegionIndex) {
        self.env.record_path(PathKind::CleanStop);
        let then = self.after_stop.remove(&region);
        self.end_process(region, false);
        match then {
            Some(AfterStop::Copy) => self.copy_directory(region),
            Some(AfterStop::RollBackRows(rows)) => self.roll_back_rows(region, &rows),
            None => {}
        }
        self.restart_later(region);
    }

    /// Restarts a region on an empty directory, because peers refuse its changes: they were written without
    /// seeing tombstones that all others have collected. A scenario with forks recovers the changes instead.
    /// `line` is the log line in which the region `by` refuses.
    pub(super) fn reset_outdated_region(&mut self, sender: RegionId, by: RegionIndex, line: &str) {
        let Some(region) = self.env.index_of(sender) else { return };
        // The horizon waits for every member. Only lost data, another process or other members get around it.
        let has_cause = !self.regions_with_lost_data.is_empty()
            || self.duplicates.started > 0
            || self.env.oracle.forged() > 0
            || self.member_command_count > 0;
        if !has_cause {
            let detail =
                format!("the writes of {sender} are refused, although it has lost nothing");
            return self.env.violations.push(Invariant::I1.violated(detail));
        }
        // A scenario is too short for a stall.
        if self.env.plan.scenario.is_none() && self.is_orphaned(region, by, line) {
            self.incidents.has_refused_orphan = true;
            return;
        }
        // In a healed world, all others may be in state transfers from each other and wait for this region.
        let has_others = self.members().any(|other| other.index != region);
        let may_begin = self.has_serving_peer(region) || self.healed && has_others;
        if self.regions[region].open().is_some() && may_begin {
            if self.env.plan.scenario.is_some() && self.env.plan.allows(FaultKind::HistoryForked) {
                return self.recover_fork(region);
            }
            // The abandoned directory may hold changes that no other region has.
            self.env.oracle.has_partial_streams |= !self.has_serving_peer(region);
            self.erase_directory(region, true);
        }
    }

    /// Returns true if the region `by` will take the state of `holder`, because the change that it refuses in `line`
    /// is orphaned. This mirrors the coordinator's rule for a stall behind the horizon.
    fn is_orphaned(&self, holder: RegionIndex, by: RegionIndex, line: &str) -> bool {
        let Some(theirs) = self.regions[holder].view() else { return false };
        let Some(ours) = self.regions[by].view() else { return false };
        let mut ahead = theirs.vector().iter().filter(|(of, seq)| *seq > ours.vector().get(of));
        ahead.all(|(stream, _)| {
            let author = self.members().find(|member| member.name == stream.region);
            let running =
                author.and_then(SimulatedRegion::open).map(tombolo_region::Region::replica);
            let is_holders = stream.region == self.regions[holder].name;
            let is_absent = author.is_some() && running.is_none();
            let is_orphaned = !is_holders
                && !is_absent
                && ours.catalog().losses().has_orphaned(stream, running, ours.vector());
            let is_refused = line.contains(&format!(" dot={stream}"));
            let is_harmless = stream.is_agreed() || is_holders || running == Some(stream);
            is_orphaned || is_harmless && !is_refused
        })
    }

    /// Erases a region's directory and restarts it. Unless `excused`, the lost data is a violation.
    pub(super) fn erase_directory(&mut self, region: RegionIndex, excused: bool) {
        self.end_process(region, false);
        self.forks.remove(&region);
        self.env.oracle.cancel_rewrites(region);
        let lost = &mut self.regions[region];
        lost.disk.erase();
        if let Some(mut nodes) = lost.nodes.take() {
            nodes.end_frozen();
        }
        lost.disk_is_excused = excused;
        lost.disk_may_be_damaged = false;
        self.refresh_settings(region);
        self.restart_later(region);
    }
}

/// Records coverage from the metrics of an ending process.
fn count_work(env: &mut crate::env::WorldEnv, running: &ProcessState) {
    let (ProcessState::Open(_, opened) | ProcessState::Stopping(_, opened)) = running else {
        return;
    };
    let metrics = opened.region.metrics();
    for (count, path) in [
        (metrics.materialize.get_sample_count(), PathKind::Materialized),
        (metrics.repeated_from_state.get(), PathKind::RepeatedFromState),
        (metrics.items_collected.get(), PathKind::ItemForgotten),
    ] {
        if count > 0 {
            env.record_path(path);
        }
    }
}
