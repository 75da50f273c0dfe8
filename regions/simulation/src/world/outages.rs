//! These faults keep a home from getting writes confirmed. Most leave it heard by all.

use super::World;
use crate::coverage::FaultKind;
use crate::disk::DiskFault;
use crate::network::RegionIndex;
use crate::plan::Outage;
use crate::scheduled_event::FaultFollowUp;

impl World {
    /// Injects the plan's one fault, which lasts until the world heals.
    pub(super) fn begin_outage(&mut self) {
        let outage =
            self.env.plan.outage.filter(|it| self.env.plan.allows(it.fault) && !self.healed);
        let Some(Outage { fault, region }) = outage else { return };
        let name = self.regions[region].name;
        self.env.log(|| format!("{name}: {fault}"));
        self.env.coverage.fault(fault);
        self.impair(fault, region, self.env.plan.run_ms);
    }

    /// Cuts all links of `region`. Healing neither repairs them nor starts the region again.
    pub(super) fn cut_off_for_good(&mut self, region: RegionIndex) {
        self.lost_region = Some(region);
        self.env.coverage.fault(FaultKind::RegionCutOff);
        for peer in (0..self.sites()).filter(|peer| *peer != region) {
            self.cut_both_ways(region, peer);
        }
    }

    /// Leaves `space` bytes. With an even number, overwriting needs space too.
    pub(super) fn fill_disk(&self, region: RegionIndex, space: u64) {
        let victim = &self.regions[region];
        victim.disk.inject(DiskFault::SpaceBytesMax(victim.disk.used_bytes() + space));
        if space.is_multiple_of(2) {
            victim.disk.inject(DiskFault::CopyOnWrite);
        }
        victim.hardware.disk_is_full.set(true);
    }

    /// Injects `fault` for `for_ms`, or until the world heals.
    pub(super) fn impair(&mut self, fault: FaultKind, region: RegionIndex, for_ms: u64) {
        let until_us = (self.env.now_us + for_ms * 1_000).min(self.env.plan.run_ms * 1_000);
        let for_ms = until_us.saturating_sub(self.env.now_us) / 1_000;
        match fault {
            FaultKind::DiskHung => {
                let until = self.handles.wire.at(until_us);
                self.regions[region].hardware.disk_hangs_until.set(Some(until));
            }
            FaultKind::DiskFull => {
                self.fill_disk(region, 0);
                self.schedule_follow_up(for_ms, for_ms, FaultFollowUp::Disk { region });
            }
            _ => {
                for peer in (0..self.regions.len()).filter(|peer| *peer != region) {
                    let is_outbound = fault == FaultKind::DialsOutBarred;
                    let (from, to) = if is_outbound { (region, peer) } else { (peer, region) };
                    self.handles.wire.bar(from, to);
                    self.schedule_follow_up(for_ms, for_ms, FaultFollowUp::Link { from, to });
                }
            }
        }
    }
}
