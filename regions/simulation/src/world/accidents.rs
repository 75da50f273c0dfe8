//! The world injects faults and schedules their repair.

use super::processes::AfterStop;
use super::{Event, World};
use crate::clock::WallClock;
use crate::coverage::FaultKind;
use crate::disk::{Fault, Lie};
use crate::network::RegionIndex;
use crate::random::Random;
use crate::region::Running;
use crate::versions::{BOTH, NEWER_ONLY, OLDER};

/// The repair or next step of a fault.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Mend {
    /// Restores one direction of a link at full speed.
    Link { from: RegionIndex, to: RegionIndex },
    /// Toggles a flapping link, about `left` more times.
    Flap { from: RegionIndex, to: RegionIndex, left: u64 },
    /// Restores a disk's space and speed.
    Disk { region: RegionIndex },
    /// Corrects a clock.
    Clock { region: RegionIndex },
    /// Resumes a paused link.
    Resume { region: RegionIndex, peer: RegionIndex },
    /// Cuts the power of a disk that has lied.
    PowerCut { region: RegionIndex },
    /// Restores an old disk image.
    Image { region: RegionIndex },
    /// Rolls a region back to before its isolated writes.
    Before { region: RegionIndex },
    /// Restores a region from its backup.
    Backup { region: RegionIndex },
}

impl World {
    /// Draws the time until the next fault, in µs.
    pub(super) fn until_next_accident(&mut self) -> u64 {
        let every_us = self.around.plan.fault_every_ms * 1_000;
        every_us / 4 + self.around.random.below(every_us * 3 / 2 + 1)
    }

    pub(super) fn any_region(&mut self) -> RegionIndex {
        self.around.any_region()
    }

    fn any_other(&mut self, region: RegionIndex) -> RegionIndex {
        let count = self.regions.len() as u64;
        let step = 1 + self.around.random.below(count.saturating_sub(1));
        usize::try_from((region as u64 + step) % count).unwrap_or(0)
    }

    pub(super) fn later(&mut self, ms_min: u64, ms_max: u64, mend: Mend) {
        let in_ms = ms_min + self.around.random.below(ms_max - ms_min + 1);
        self.around.queue.plan(self.around.now_us + in_ms * 1_000, Event::Mend(mend));
    }

    /// Injects a random fault, unless the world has healed.
    pub(super) fn accident(&mut self) {
        if self.healed {
            return;
        }
        let in_us = self.until_next_accident();
        self.around.queue.plan(self.around.now_us + in_us, Event::Accident);
        self.look_at_newcomers();
        let faults = self.around.plan.faults.clone();
        if faults.is_empty() {
            return;
        }
        let nth = usize::try_from(self.around.random.below(faults.len() as u64)).unwrap_or(0);
        let region = self.any_region();
        if self.strike(faults[nth], region) {
            let name = self.regions[region].name;
            self.around.tell(|| format!("{name}: {}", faults[nth]));
            self.around.coverage.fault(faults[nth]);
            if self.around.plan.has_strategies && faults[nth] == FaultKind::DirectoryLost {
                // Two copies survive the loss of only one disk.
                self.around.plan.faults.retain(|fault| *fault != faults[nth]);
            }
        }
        if self.around.plan.allows(FaultKind::RowSetBack) && self.around.random.one_in(3) {
            let asker = self.any_region();
            self.compare(asker);
        }
    }

    /// Injects `fault` if possible. Returns true if the caller should count it.
    fn strike(&mut self, fault: FaultKind, region: RegionIndex) -> bool {
        let is_up = self.regions[region].open().is_some();
        let alone = self.regions.len() == 1;
        match fault {
            FaultKind::ProcessKilled | FaultKind::PowerCut => {
                if matches!(self.regions[region].running, Running::Nothing) {
                    return false;
                }
                self.end_process(region, fault == FaultKind::PowerCut);
                self.restart_later(region);
            }
            FaultKind::CrashAtCall | FaultKind::SyncFailed if is_up => {
                let fault = match fault {
                    FaultKind::CrashAtCall => Fault::CrashAtCall(1 + self.around.random.below(60)),
                    _ => Fault::FailSyncData(1 + self.around.random.below(10)),
                };
                self.regions[region].disk.inject(fault);
                self.regions[region].disk_is_bad = true;
            }
            FaultKind::ProcessPaused if is_up => {
                let for_us = 200_000 + self.around.random.below(20_000_000);
                let until = self.with.wire.at(self.around.now_us + for_us);
                let stopped_until = &self.regions[region].hardware.stopped_until;
                stopped_until.set(stopped_until.get().max(Some(until)));
            }
            FaultKind::GracefulRestart if is_up => self.restart_gracefully(region),
            FaultKind::ProcessUpgraded if is_up => return self.upgrade(region),
            FaultKind::DiskLied if is_up && !alone => {
                self.regions[region].disk.inject(Fault::Lie(Lie::SyncData));
                self.regions[region].disk_has_lied = true;
                self.later(500, 5_000, Mend::PowerCut { region });
            }
            FaultKind::DiskFull if is_up => {
                let room = self.around.random.below(16_384);
                let used = self.regions[region].disk.used_bytes();
                self.regions[region].disk.inject(Fault::SpaceBytesMax(used + room));
                if room.is_multiple_of(2) {
                    self.regions[region].disk.inject(Fault::CopyOnWrite);
                }
                self.regions[region].hardware.disk_is_full.set(true);
                self.later(2_000, 20_000, Mend::Disk { region });
            }
            FaultKind::DiskSlow => {
                let slowness = 10 + self.around.random.below(500);
                self.regions[region].hardware.disk_slowness.set(slowness);
                self.later(2_000, 20_000, Mend::Disk { region });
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
                self.later(1_000, 20_000, Mend::Image { region });
            }
            // The restore counts this fault.
            FaultKind::BackupRestored if is_up && !alone => {
                if self.backs_up(region) {
                    self.later(1_000, 20_000, Mend::Backup { region });
                }
                return false;
            }
            FaultKind::StartedTwice if !alone => return self.start_twice(region),
            FaultKind::HistoryForked if is_up && !alone => return self.writes_alone(region),
            FaultKind::ChangeForged if !alone => return self.is_deceived(region),
            FaultKind::DirectoryLost if !alone && !self.may_lose_the_list(region) => {
                self.loses_directory(region, true);
            }
            FaultKind::ClockSkewed
            | FaultKind::ClockJumpedAhead
            | FaultKind::ClockJumpedBack
            | FaultKind::ClockDrifted => self.upset_clock(fault, region),
            // These rows are restored after writes have stopped.
            FaultKind::RowSetBack => {
                self.remember_rows(region);
                return false;
            }
            _ if alone => return false,
            FaultKind::RegionRemoved => return self.is_to_leave(region),
            FaultKind::OrdererRemoved => {
                let orderer = self.around.truth.members().orderer();
                let orderer = orderer.and_then(|name| self.around.index_of(name));
                return orderer.is_some_and(|orderer| self.is_to_leave(orderer));
            }
            FaultKind::RegionAdded => return self.is_to_come(),
            FaultKind::RegionReturned => return self.is_to_return(),
            FaultKind::LinkCut
            | FaultKind::LinkCutOneWay
            | FaultKind::LinkFlapped
            | FaultKind::RegionCutOff
            | FaultKind::LinkSlow => self.upset_link(fault, region),
            FaultKind::ConnectionReset => return self.with.wire.reset_any(),
            FaultKind::LinkPaused if is_up => {
                let peer = self.any_other(region);
                self.set_paused(region, peer, true);
                self.later(1_000, 20_000, Mend::Resume { region, peer });
            }
            _ => return false,
        }
        true
    }

    /// Upgrades the region to the next version. Returns false if there is none.
    fn upgrade(&mut self, region: RegionIndex) -> bool {
        let protocols = match self.regions[region].protocols {
            OLDER => BOTH,
            BOTH => NEWER_ONLY,
            _ => return false,
        };
        self.regions[region].protocols = protocols;
        self.restart_gracefully(region);
        true
    }

    fn upset_clock(&mut self, fault: FaultKind, region: RegionIndex) {
        let random = &mut self.around.random;
        let by = |random: &mut Random, max: u64| i64::try_from(random.below(max)).unwrap_or(0);
        let mut clock = self.regions[region].hardware.clock.get();
        match fault {
            FaultKind::ClockSkewed => clock.off_ms = by(random, 900) - 450,
            FaultKind::ClockJumpedAhead => clock.off_ms += jump_ms(random),
            FaultKind::ClockJumpedBack => clock.off_ms -= jump_ms(random),
            _ => clock.drift_ppm = by(random, 400) - 200,
        }
        self.regions[region].hardware.clock.set(clock);
        self.later(2_000, 20_000, Mend::Clock { region });
    }

    fn upset_link(&mut self, fault: FaultKind, region: RegionIndex) {
        let peer = self.any_other(region);
        let there = Mend::Link { from: region, to: peer };
        let back = Mend::Link { from: peer, to: region };
        match fault {
            FaultKind::LinkCutOneWay => {
                self.cut(region, peer);
                self.later(500, 30_000, there);
            }
            FaultKind::LinkCut => {
                self.cut_both_ways(region, peer);
                self.later(500, 30_000, there);
                self.later(500, 30_000, back);
            }
            FaultKind::LinkFlapped => {
                self.cut_both_ways(region, peer);
                self.later(50, 2_000, Mend::Flap { from: region, to: peer, left: 5 });
            }
            FaultKind::LinkSlow => {
                let times = 2 + self.around.random.below(30);
                self.with.wire.with(|state| state.network.slow_down(region, peer, times));
                self.later(2_000, 20_000, there);
            }
            _ => {
                for other in (0..self.regions.len()).filter(|other| *other != region) {
                    self.cut_both_ways(region, other);
                    self.later(2_000, 40_000, Mend::Link { from: region, to: other });
                    self.later(2_000, 40_000, Mend::Link { from: other, to: region });
                }
            }
        }
    }

    fn cut(&self, from: RegionIndex, to: RegionIndex) {
        self.with.wire.with(|state| state.network.cut(from, to));
    }

    pub(super) fn cut_both_ways(&self, one: RegionIndex, other: RegionIndex) {
        self.cut(one, other);
        self.cut(other, one);
    }

    fn set_paused(&mut self, region: RegionIndex, peer: RegionIndex, paused: bool) {
        let Running::Open(machine, opened) = &self.regions[region].running else {
            if !paused {
                // The operator retries until the region is open.
                let at_us = self.around.now_us + 1_000_000;
                let again = Mend::Resume { region, peer };
                self.around.queue.plan(at_us, Event::Mend(again));
            }
            return;
        };
        let (open, peer) = (opened.region.clone(), self.regions[peer].name);
        machine.run(async move {
            // Ignore errors: a former peer has no link, and a failing disk stops the region.
            if paused {
                open.pause_link(peer).await.ok();
            } else {
                open.resume_link(peer).await.ok();
            }
        });
    }

    pub(super) fn mend(&mut self, mend: Mend) {
        if self.healed
            && matches!(
                mend,
                Mend::PowerCut { .. }
                    | Mend::Image { .. }
                    | Mend::Before { .. }
                    | Mend::Backup { .. }
            )
        {
            return;
        }
        self.around.tell(|| format!("mended: {mend:?}"));
        match mend {
            Mend::Link { from, to } => self.with.wire.mend(from, to),
            Mend::Flap { from, to, left } => {
                let is_cut = self.with.wire.with(|state| state.network.is_cut(from, to));
                if is_cut {
                    self.mend(Mend::Link { from, to });
                    self.mend(Mend::Link { from: to, to: from });
                } else if !self.healed {
                    self.cut_both_ways(from, to);
                }
                if !self.healed && (left > 0 || !is_cut) {
                    self.later(50, 2_000, Mend::Flap { from, to, left: left.saturating_sub(1) });
                }
            }
            Mend::Disk { region } => {
                let mended = &self.regions[region];
                mended.hardware.disk_slowness.set(1);
                if mended.hardware.disk_is_full.replace(false) {
                    mended.disk.heal();
                }
            }
            Mend::Clock { region } => self.regions[region].hardware.clock.set(WallClock::default()),
            Mend::Resume { region, peer } => self.set_paused(region, peer, false),
            Mend::PowerCut { region } => {
                self.end_process(region, true);
                self.restart_later(region);
            }
            Mend::Backup { region } => self.restore_backup(region),
            Mend::Before { region } => self.goes_back(region),
            Mend::Image { region } => self.restore_directory(region),
        }
    }
}

/// Draws a clock jump: mostly seconds, sometimes up to a month.
fn jump_ms(random: &mut Random) -> i64 {
    let max = if random.one_in(4) { 30 * 86_400_000 } else { 20_000 };
    1_500 + i64::try_from(random.below(max)).unwrap_or(0)
}
