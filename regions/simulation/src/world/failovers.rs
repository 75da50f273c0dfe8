//! The workload of failovers chooses its own faults, one at a time. The world injects them, and tells it when the
//! cluster can bear the next.

use tombolo_replication::Gate;

use super::World;
use crate::coverage::FaultKind;
use crate::events::{DirectedFault, Homes};
use crate::region::SimulatedRegion;

impl World {
    /// Injects a fault, unless the world has healed.
    pub(super) fn begin_directed_fault(&mut self, fault: DirectedFault) {
        if self.healed {
            return;
        }
        let DirectedFault { kind, region, peer, end } = fault;
        if self.env.plan.sets_clocks_beside_faults {
            let wrong = self.env.random.index(self.regions.len());
            let fault =
                self.env.random.pick([FaultKind::ClockFarAhead, FaultKind::ClockJumpedBack]);
            self.inject_and_count(fault, wrong);
        }
        match kind {
            FaultKind::ProcessKilled | FaultKind::PowerCut => {
                self.keep_down(region, kind == FaultKind::PowerCut);
            }
            FaultKind::ProcessPaused => self.regions[region].hardware.stopped_until.set(Some(end)),
            FaultKind::RegionCutOff => {
                for other in (0..self.sites()).filter(|other| *other != region) {
                    self.cut_both_ways(region, other);
                }
            }
            FaultKind::LinkCut => self.cut_both_ways(region, peer),
            FaultKind::LinkCutOneWay => self.cut(region, peer),
            _ => {
                self.inject_and_count(kind, region);
                return;
            }
        }
        self.disturb();
        self.env.coverage.fault(kind);
        let name = self.regions[region].name;
        let towards = (peer != region).then(|| format!(", towards {}", self.regions[peer].name));
        self.env.log(|| format!("{name}: {kind}{}", towards.unwrap_or_default()));
    }

    /// Repairs all links, and starts the region that is down. A pause ends by itself.
    pub(super) fn end_directed_fault(&mut self) {
        self.env.log(|| "fault ended".to_owned());
        self.disturb();
        for region in 0..self.sites() {
            for peer in (0..self.sites()).filter(|peer| *peer != region) {
                self.handles.wire.repair(region, peer);
            }
            self.let_start(region);
        }
    }

    /// Returns the homes if the cluster has recovered from all faults, or else describes what it lacks.
    pub(super) fn settled_homes(&self) -> Result<Homes, String> {
        if !self.is_whole() {
            return Err(self.describe_regions());
        }
        let homes = self.settled_homes_in(&self.regions[0])?;
        for region in &self.regions[1..] {
            let others = self.settled_homes_in(region)?;
            if others != homes {
                return Err(format!("the regions know the homes {homes:?} and {others:?}"));
            }
        }
        Ok(homes)
    }

    /// Returns the homes that `region` knows, if each serves with all its followers in the newest protocol.
    fn settled_homes_in(&self, region: &SimulatedRegion) -> Result<Homes, String> {
        let name = region.name;
        let view = region.view().filter(|view| view.catalog().gate().allows(Gate::NEWEST));
        let view = view.ok_or_else(|| format!("{name} has not recorded the newest protocol"))?;
        let mut homes = Homes::new();
        for table in view.catalog().iter() {
            let Some(settings) = table.shape.strategy.leader_follower() else { continue };
            let reign = &table.reign;
            let redundancy = reign.redundancy(settings.acks, self.env.oracle.members());
            let is_settled = reign.takeover.is_none()
                && reign.deposed.is_empty()
                && reign.holder.is_some_and(|holder| holder.redundancy == redundancy);
            let home = self.env.index_of(settings.home).filter(|_| is_settled);
            let home = home.ok_or_else(|| format!("{name} has {reign:?} for {}", table.name))?;
            homes.insert(table.name.as_str().to_owned(), home);
        }
        Ok(homes)
    }
}
