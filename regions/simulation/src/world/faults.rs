//! The world injects faults and schedules their repair.

use super::World;
use super::processes::AfterStop;
use crate::coverage::FaultKind;
use crate::disk::{DiskFault, Lie};
use crate::network::{Narrowing, RegionIndex};
use crate::region::ProcessState;
use crate::scheduled_event::{FaultFollowUp, ScheduledEvent};
use crate::versions::{BOTH, NEWER_ONLY, OLDER, is_earlier};

impl World {
    pub(super) fn next_fault_in_us(&mut self) -> u64 {
        let every_us = self.env.plan.fault_every_ms * 1_000;
        every_us / 4 + self.env.random.below(every_us * 3 / 2 + 1)
    }

    pub(super) fn any_region(&mut self) -> RegionIndex {
        self.env.any_region()
    }

    fn any_other(&mut self, region: RegionIndex) -> RegionIndex {
        let count = self.regions.len() as u64;
        let step = 1 + self.env.random.below(count.saturating_sub(1));
        usize::try_from((region as u64 + step) % count).unwrap_or(0)
    }

    pub(super) fn schedule_follow_up(
        &mut self,
        ms_min: u64,
        ms_max: u64,
        follow_up: FaultFollowUp,
    ) {
        // A scenario ends its faults itself.
        if self.env.plan.scenario.is_some() {
            return;
        }
        let in_ms = ms_min + self.env.random.below(ms_max - ms_min + 1);
        self.env
            .queue
            .schedule(self.env.now_us + in_ms * 1_000, ScheduledEvent::FollowUp(follow_up));
    }

    /// Injects a random fault, unless the world has healed.
    pub(super) fn inject_random_fault(&mut self) {
        if self.healed || self.env.plan.workload.drives_faults() {
            return;
        }
        let in_us = self.next_fault_in_us();
        self.env.queue.schedule(self.env.now_us + in_us, ScheduledEvent::Fault);
        self.repair_joining_regions();
        let faults = self.env.plan.faults.clone();
        if faults.is_empty() || self.promotion.is_some() {
            return;
        }
        let fault: FaultKind = self.env.random.pick(faults);
        let region = self.any_region();
        // A promotion keeps all other faults away.
        let is_single = matches!(fault, FaultKind::PeersDown | FaultKind::OthersDown);
        if self.inject_and_count(fault, region) && is_single {
            self.env.plan.faults.retain(|other| *other != fault);
        }
        if self.env.plan.allows(FaultKind::RowSetBack) && self.env.random.one_in(3) {
            let initiator = self.any_region();
            self.compare(initiator);
        }
    }

    /// Injects `fault` if possible. Returns true if it counts.
    pub(super) fn inject_and_count(&mut self, fault: FaultKind, region: RegionIndex) -> bool {
        let is_counted = self.inject(fault, region);
        if fault != FaultKind::StartedTwice {
            self.disturb();
        }
        if is_counted {
            let name = self.regions[region].name;
            self.env.log(|| format!("{name}: {fault}"));
            self.env.coverage.fault(fault);
        }
        is_counted
    }

    /// Injects `fault` if possible. Returns true if the caller should count it.
    fn inject(&mut self, fault: FaultKind, region: RegionIndex) -> bool {
        let is_up = self.regions[region].open().is_some();
        let alone = self.regions.len() == 1;
        match fault {
            _ if fault.needs_files() && self.env.plan.has_database(region) => return false,
            FaultKind::ProcessKilled | FaultKind::PowerCut => {
                if matches!(self.regions[region].state, ProcessState::Down) {
                    return false;
                }
                self.end_process(region, fault == FaultKind::PowerCut);
                self.restart_later(region);
            }
            FaultKind::CrashAtCall | FaultKind::SyncFailed if is_up => {
                let fault = match fault {
                    FaultKind::CrashAtCall => DiskFault::CrashAtCall(1 + self.env.random.below(60)),
                    _ => DiskFault::FailSyncData(1 + self.env.random.below(10)),
                };
                self.regions[region].disk.inject(fault);
                self.regions[region].disk_is_bad = true;
            }
            FaultKind::ProcessPaused if is_up => {
                let for_us = 200_000 + self.env.random.below(20_000_000);
                let until = self.handles.wire.at(self.env.now_us + for_us);
                let stopped_until = &self.regions[region].hardware.stopped_until;
                stopped_until.set(stopped_until.get().max(Some(until)));
            }
            FaultKind::GracefulRestart if is_up => self.restart_gracefully(region),
            FaultKind::ProcessUpgraded if is_up => return self.upgrade(region),
            FaultKind::DiskLied if is_up && !alone => {
                self.regions[region].disk.inject(DiskFault::Lie(Lie::SyncData));
                self.regions[region].disk_has_lied = true;
                self.schedule_follow_up(500, 5_000, FaultFollowUp::PowerCut { region });
            }
            FaultKind::DiskFull if is_up => {
                let space = self.env.random.below(16_384);
                self.fill_disk(region, space);
                self.schedule_follow_up(2_000, 20_000, FaultFollowUp::Disk { region });
            }
            FaultKind::DiskSlow => {
                let slowness = 10 + self.env.random.below(500);
                self.regions[region].hardware.disk_slowness.set(slowness);
                self.schedule_follow_up(2_000, 20_000, FaultFollowUp::Disk { region });
            }
            FaultKind::ImageRestored | FaultKind::DirectoryCloned
                if is_up && !alone && self.images[region].is_none() =>
            {
                if fault == FaultKind::DirectoryCloned {
                    // The region resumes after the copy.
                    self.after_stop.insert(region, AfterStop::Copy);
                    self.restart_gracefully(region);
                } else {
                    self.copy_directory(region);
                }
                self.schedule_follow_up(1_000, 20_000, FaultFollowUp::Image { region });
            }
            // The restore counts this fault.
            FaultKind::BackupRestored if is_up && !alone => {
                if self.back_up(region) {
                    self.schedule_follow_up(1_000, 20_000, FaultFollowUp::Backup { region });
                }
                return false;
            }
            FaultKind::StartedTwice if !alone => return self.start_duplicate(region),
            FaultKind::HistoryForked if is_up && !alone => return self.isolate_for_fork(region),
            FaultKind::ChangeForged if !alone => return self.ship_forged_change(region),
            FaultKind::DirectoryLost if !alone && !self.must_keep_disk(region) => {
                self.erase_directory(region, true);
            }
            FaultKind::ClockSkewed
            | FaultKind::ClockJumpedAhead
            | FaultKind::ClockJumpedBack
            | FaultKind::ClockFarAhead
            | FaultKind::ClockDrifted => self.inject_clock_fault(fault, region),
            FaultKind::DatabaseAnswersLost
            | FaultKind::DatabaseRestarted
            | FaultKind::DatabaseRolledBack
            | FaultKind::HolderFrozen => return self.inject_database_fault(fault, region),
            // These rows are restored after writes have stopped.
            FaultKind::RowSetBack => {
                self.save_rows(region);
                return false;
            }
            _ => return !alone && self.inject_among_peers(fault, region),
        }
        true
    }

    /// Injects a fault of the members or their links, like [`Self::inject`].
    fn inject_among_peers(&mut self, fault: FaultKind, region: RegionIndex) -> bool {
        match fault {
            FaultKind::RegionRemoved => return self.request_removal(region),
            FaultKind::OrdererRemoved => {
                let sequencer = self.env.oracle.members().sequencer();
                let sequencer = sequencer.and_then(|name| self.env.index_of(name));
                return sequencer.is_some_and(|sequencer| self.request_removal(sequencer));
            }
            FaultKind::WitnessKilled | FaultKind::WitnessCutOff | FaultKind::WitnessLost => {
                return self.inject_witness_fault(fault, region);
            }
            FaultKind::PeersDown | FaultKind::OthersDown => {
                return self.begin_promotion(region, fault == FaultKind::OthersDown);
            }
            FaultKind::PutBackDuringOutage => return self.copy_before_outage(region),
            FaultKind::RegionAdded => return self.add_new_region(),
            FaultKind::RegionReturned => return self.add_removed_region(),
            FaultKind::LinkCut
            | FaultKind::LinkCutOneWay
            | FaultKind::LinkFlapped
            | FaultKind::RegionCutOff
            | FaultKind::LinkSlow
            | FaultKind::LinkThin
            | FaultKind::LargePacketsLost => self.inject_link_fault(fault, region),
            FaultKind::DiskHung | FaultKind::DialsOutBarred | FaultKind::DialsInBarred => {
                let for_ms = 2_000 + self.env.random.below(20_000);
                self.impair(fault, region, for_ms);
            }
            FaultKind::ConnectionReset => return self.handles.wire.reset_any(),
            FaultKind::LinkPaused if self.regions[region].open().is_some() => {
                let peer = self.any_other(region);
                self.set_paused(region, peer, true);
                self.schedule_follow_up(1_000, 20_000, FaultFollowUp::Resume { region, peer });
            }
            _ => return false,
        }
        true
    }

    /// Upgrades the region to the next version. Returns false if there is none.
    fn upgrade(&mut self, region: RegionIndex) -> bool {
        let protocols = match self.regions[region].protocols {
            protocols if is_earlier(protocols) => OLDER,
            OLDER => BOTH,
            // The witness keeps its version.
            BOTH if self.witness.is_none() => NEWER_ONLY,
            _ => return false,
        };
        self.regions[region].protocols = protocols;
        self.restart_gracefully(region);
        true
    }

    fn inject_link_fault(&mut self, fault: FaultKind, region: RegionIndex) {
        let peer = self.any_other(region);
        let forward = FaultFollowUp::Link { from: region, to: peer };
        let back = FaultFollowUp::Link { from: peer, to: region };
        match fault {
            FaultKind::LinkCutOneWay => {
                self.cut(region, peer);
                self.schedule_follow_up(500, 30_000, forward);
            }
            FaultKind::LinkCut => {
                self.cut_both_ways(region, peer);
                self.schedule_follow_up(500, 30_000, forward);
                self.schedule_follow_up(500, 30_000, back);
            }
            FaultKind::LinkFlapped => {
                self.cut_both_ways(region, peer);
                self.schedule_follow_up(
                    50,
                    2_000,
                    FaultFollowUp::Flap { from: region, to: peer, left: 5 },
                );
            }
            FaultKind::LinkSlow => {
                let times = 2 + self.env.random.below(30);
                self.handles.wire.with(|state| state.network.slow_down(region, peer, times));
                self.schedule_follow_up(2_000, 20_000, forward);
            }
            FaultKind::LinkThin | FaultKind::LargePacketsLost => self.narrow(fault, region, peer),
            _ => {
                for other in (0..self.sites()).filter(|other| *other != region) {
                    self.cut_both_ways(region, other);
                    self.schedule_follow_up(
                        2_000,
                        40_000,
                        FaultFollowUp::Link { from: region, to: other },
                    );
                    self.schedule_follow_up(
                        2_000,
                        40_000,
                        FaultFollowUp::Link { from: other, to: region },
                    );
                }
            }
        }
    }

    /// Narrows the way from `region` to `peer`, or all ways into or out of `region`.
    fn narrow(&mut self, fault: FaultKind, region: RegionIndex, peer: RegionIndex) {
        let random = &mut self.env.random;
        let narrowing = if fault == FaultKind::LinkThin {
            Narrowing::Bandwidth {
                bytes_per_s: random.pick([600, 4_000, 30_000]),
                queue_us_max: random.pick([100_000, 1_000_000, 4_000_000]),
                is_crowded: random.one_in(2),
            }
        } else {
            Narrowing::SMALL_MTU
        };
        let others = (0..self.sites()).filter(|other| *other != region);
        let ways: Vec<_> = match self.env.random.below(3) {
            0 => vec![(region, peer)],
            1 => others.map(|other| (region, other)).collect(),
            _ => others.map(|other| (other, region)).collect(),
        };
        for (from, to) in ways {
            self.handles.wire.with(|state| state.network.narrow(from, to, narrowing));
            self.schedule_follow_up(5_000, 40_000, FaultFollowUp::Link { from, to });
        }
    }

    pub(super) fn cut(&self, from: RegionIndex, to: RegionIndex) {
        self.handles.wire.with(|state| state.network.cut(from, to));
    }

    pub(super) fn cut_both_ways(&self, one: RegionIndex, other: RegionIndex) {
        self.cut(one, other);
        self.cut(other, one);
    }

    pub(super) fn set_paused(&mut self, region: RegionIndex, peer: RegionIndex, paused: bool) {
        let ProcessState::Open(machine, opened) = &self.regions[region].state else {
            if !paused {
                // The operator retries until the region is open.
                let at_us = self.env.now_us + 1_000_000;
                let again = FaultFollowUp::Resume { region, peer };
                self.env.queue.schedule(at_us, ScheduledEvent::FollowUp(again));
            }
            return;
        };
        let open = opened.region.clone();
        let peer = self.regions[peer].name;
        machine.run(async move {
            // Ignore errors: a former peer has no link, and a failing disk stops the region.
            if paused {
                open.cluster().pause_link(peer).await.ok();
            } else {
                open.cluster().resume_link(peer).await.ok();
            }
        });
    }

    /// Ends the faults of all links and clocks, and restores the space and the speed of all disks.
    pub(super) fn mend(&mut self) {
        let regions = self.regions.len();
        let sites = self.sites();
        for region in 0..regions {
            self.follow_up(FaultFollowUp::Disk { region });
            self.follow_up(FaultFollowUp::Clock { region });
        }
        let links = (0..sites).flat_map(|from| (0..sites).map(move |to| (from, to)));
        let lost = self.lost_region;
        let is_kept = |site| Some(site) != lost;
        for (from, to) in links.filter(|&(from, to)| from != to && is_kept(from) && is_kept(to)) {
            self.follow_up(FaultFollowUp::Link { from, to });
            if from.max(to) < regions {
                self.follow_up(FaultFollowUp::Resume { region: from, peer: to });
            }
        }
    }

    pub(super) fn follow_up(&mut self, follow_up: FaultFollowUp) {
        if self.healed
            && matches!(
                follow_up,
                FaultFollowUp::PowerCut { .. }
                    | FaultFollowUp::Image { .. }
                    | FaultFollowUp::Outage { .. }
                    | FaultFollowUp::Before { .. }
                    | FaultFollowUp::Backup { .. }
            )
        {
            return;
        }
        self.disturb();
        self.env.log(|| format!("fault ended: {follow_up:?}"));
        match follow_up {
            FaultFollowUp::Link { from, to } => self.handles.wire.repair(from, to),
            FaultFollowUp::Flap { from, to, left } => {
                let is_cut = self.handles.wire.with(|state| state.network.is_cut(from, to));
                if is_cut {
                    self.follow_up(FaultFollowUp::Link { from, to });
                    self.follow_up(FaultFollowUp::Link { from: to, to: from });
                } else if !self.healed {
                    self.cut_both_ways(from, to);
                }
                if !self.healed && (left > 0 || !is_cut) {
                    self.schedule_follow_up(
                        50,
                        2_000,
                        FaultFollowUp::Flap { from, to, left: left.saturating_sub(1) },
                    );
                }
            }
            FaultFollowUp::Disk { region } => {
                let repaired = &self.regions[region];
                repaired.hardware.disk_slowness.set(1);
                if repaired.hardware.disk_is_full.replace(false) {
                    repaired.disk.heal();
                }
            }
            FaultFollowUp::Clock { region } => self.correct_clock(region),
            FaultFollowUp::Resume { region, peer } => self.set_paused(region, peer, false),
            FaultFollowUp::PowerCut { region } => {
                self.end_process(region, true);
                self.restart_later(region);
            }
            FaultFollowUp::Backup { region } => self.restore_backup(region),
            FaultFollowUp::Before { region } => self.roll_back(region),
            FaultFollowUp::Image { region } => self.restore_directory(region),
            FaultFollowUp::Outage { region } => self.put_back_during_outage(region),
            FaultFollowUp::Return { region } => self.let_start(region),
            FaultFollowUp::DatabaseCopy { region } => self.roll_database_back(region),
            FaultFollowUp::FrozenHolderKill(process) => _ = self.end_frozen(process),
            FaultFollowUp::Takeover(process) => self.take_over(process),
        }
    }
}
