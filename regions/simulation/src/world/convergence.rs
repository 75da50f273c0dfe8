//! After healing, all regions must converge in time, match the oracle and go idle.

use std::sync::Arc;

use tombolo_causality::VersionVector;

use super::World;
use crate::coverage::FaultKind;
use crate::invariant::{Invariant, Violation};
use crate::network::{NetworkConditions, RegionIndex};
use crate::region::SimulatedRegion;
use crate::scheduled_event::ScheduledEvent;
use crate::versions::{BOTH, OLDER};

/// The baseline of the idle check, taken once all regions are equal.
#[derive(Clone, Debug)]
pub(super) struct IdleBaseline {
    since_us: u64,
    /// The common applied vector.
    applied: Option<VersionVector>,
    /// The frame counts between all members.
    frames: Vec<(RegionIndex, RegionIndex, [u64; 2])>,
}

/// The delay between convergence and the idle check. Requests for changes that have since arrived are still
/// answered.
const IDLE_DELAY_US: u64 = 1_000_000;

const IDLE_HEARTBEATS: u64 = 10;

impl World {
    /// Ends the damage to frames for good.
    pub(super) fn calm_network(&self) {
        let calm = NetworkConditions { jitter_us_max: 1_000, ..NetworkConditions::default() };
        self.handles.wire.with(|state| state.network.conditions = calm);
    }

    /// Ends all faults and stops the clients.
    pub(super) fn heal(&mut self) {
        self.healed = true;
        self.end_duplicates(None);
        self.calm_network();
        self.mend();
        if self.promotion.is_none() {
            self.kept_down.retain(|site| Some(*site) == self.lost_region);
        }
        for from in 0..self.regions.len() {
            let region = &mut self.regions[from];
            if !region.disk_is_excused {
                region.disk.heal();
            }
            if region.disk.has_crashed() {
                // The region may not notice the crash until it writes.
                self.end_process(from, false);
            }
            if self.promotion.is_none() {
                self.finish_upgrade(from);
            }
            let restart = ScheduledEvent::Restart(self.regions[from].process());
            self.env.queue.schedule(self.env.now_us + 1_000, restart);
        }
        // Frames that waited at a cut leave only now, and every link takes less than a second.
        let last_us = self.handles.wire.with(|state| state.network.last_arrival_us());
        self.arrived_us = last_us.max(self.env.now_us) + 1_000_000;
    }

    /// Restarts `region` on the version that all have in the end, unless it runs that.
    pub(super) fn finish_upgrade(&mut self, region: RegionIndex) {
        let protocols = self.regions[region].protocols;
        let last = if self.env.plan.allows(FaultKind::ProcessUpgraded) { BOTH } else { OLDER };
        if protocols.max >= last.max {
            return;
        }
        self.regions[region].protocols = last;
        if self.regions[region].open().is_some() {
            self.restart_gracefully(region);
        } else {
            self.end_process(region, false);
            let restart = ScheduledEvent::Restart(self.regions[region].process());
            self.env.queue.schedule(self.env.now_us + 1_000, restart);
        }
    }

    /// Advances the final checks. Returns true when the world is finished.
    pub(super) fn is_over(&mut self) -> bool {
        if self.verification.is_some() {
            return self.poll_verification();
        }
        let plan = &self.env.plan;
        // Frames on a slowed link may arrive long after healing.
        let deadline_us = (plan.run_ms * 1_000).max(self.arrived_us) + plan.settle_ms_max * 1_000;
        if self.env.now_us > deadline_us {
            let violation = match self.table_without_home().filter(|_| self.are_equal()) {
                Some(detail) => Invariant::Available.violated(detail),
                None => Invariant::I2.violated(self.describe_regions()),
            };
            self.env.violations.push(violation);
            return true;
        }
        // Poll only at intervals.
        if self.env.now_us < self.next_poll_us {
            return false;
        }
        self.next_poll_us = self.env.now_us + 500_000;
        if self.idle_baseline.is_none() {
            self.repair_joining_regions();
        }
        match self.idle_baseline.clone() {
            None => {
                let now_us = self.env.now_us;
                if !self.are_equal() || self.table_without_home().is_some() {
                    self.equal_since_us = None;
                } else if *self.equal_since_us.get_or_insert(now_us) + IDLE_DELAY_US <= now_us {
                    let since_us = now_us;
                    let frames = self.frames();
                    self.idle_baseline =
                        Some(IdleBaseline { since_us, applied: self.applied(), frames });
                }
                false
            }
            Some(baseline) => {
                let watched_us = IDLE_HEARTBEATS * self.env.plan.tuning.heartbeat_ms * 1_000;
                if self.env.now_us < baseline.since_us + watched_us {
                    return false;
                }
                // Restart the idle check if a collection horizon was agreed, or a comparison began after a
                // state transfer.
                let compares = self.members().any(SimulatedRegion::is_verifying);
                if compares || self.applied() != baseline.applied {
                    self.idle_baseline = None;
                    return false;
                }
                // A frame that was damaged before healing may end its connection only now. Such a burst does
                // not recur, unlike the traffic of a region that runs hot.
                let busy = self.check_idle(&baseline);
                if !busy.is_empty() && !core::mem::replace(&mut self.was_busy, true) {
                    self.idle_baseline = None;
                    return false;
                }
                self.env.violations.extend(busy);
                let checked = self.env.oracle.check_renamed();
                self.env.check(checked);
                self.check_all();
                self.check_losses();
                self.count_conflicts();
                if !self.env.oracle.has_partial_streams {
                    let violations = self.check_history();
                    self.env.violations.extend(violations);
                }
                self.start_verification()
            }
        }
    }

    /// Describes a leader-follower table whose reign no running member holds, if there is one.
    fn table_without_home(&self) -> Option<String> {
        let view = self.members().find_map(SimulatedRegion::view)?;
        let running = || self.members().filter_map(SimulatedRegion::open);
        let mut led = view.catalog().iter().filter(|it| it.shape.strategy.home().is_some());
        let table = led.find(|it| !running().any(|home| it.reign.is_held_by(home.replica())))?;
        Some(format!("table {} has no serving home: {:?}", table.name, table.reign))
    }

    /// Returns the regions in the latest membership.
    pub(super) fn members(&self) -> impl Iterator<Item = &SimulatedRegion> {
        let members = Arc::clone(self.env.oracle.members());
        self.regions.iter().filter(move |region| members.contains(region.name))
    }

    /// Returns the first member's applied vector.
    pub(super) fn applied(&self) -> Option<VersionVector> {
        Some(self.members().next()?.view()?.vector().as_ref().clone())
    }

    pub(super) fn are_equal(&self) -> bool {
        self.clients.iter().all(|client| client.pending.is_none())
            && self.promotion.is_none()
            && self.arrived_us <= self.env.now_us
            && !self.members().any(SimulatedRegion::is_verifying)
            && self.have_equal_vectors()
            && self.is_whole()
    }

    pub(super) fn have_equal_vectors(&self) -> bool {
        let mut vectors = self.members().map(|region| Some(region.view()?.vector().clone()));
        let Some(Some(first)) = vectors.next() else { return false };
        vectors.all(|vector| vector.as_ref() == Some(&first))
    }

    /// Returns true if all members run, serve, hear each other and follow one leader.
    pub(super) fn is_whole(&self) -> bool {
        let is_stopped = |region: &SimulatedRegion| region.hardware.stopped_until().is_some();
        !self.regions.iter().any(is_stopped)
            && self.have_one_leader()
            && self.members().all(|region| {
                region.is_serving()
                    && region.links_are_up(self.env.oracle.members())
                    && region.lag_ms() <= self.lag_ms_max()
            })
    }

    /// Returns true if all members count, and they and the witness vote and follow one leader, which is a
    /// member. With fewer than three, only the first votes.
    fn have_one_leader(&self) -> bool {
        if !self.env.oracle.members().joining().is_empty() {
            return false;
        }
        let members = self.env.oracle.members().members().iter().map(|member| member.region);
        let mut voters: Vec<_> = members.chain(self.env.witness).collect();
        if voters.len() < 3 {
            voters.truncate(1);
        }
        voters.sort_unstable();
        let all = self
            .members()
            .filter_map(SimulatedRegion::open)
            .map(|region| region.cluster().agreement());
        let mut all: Vec<_> = all.collect();
        if let Some(witness) = &self.witness {
            let Some(agreement) = witness.agreement() else { return false };
            all.push(agreement);
        }
        all.iter().all(|it| {
            it.leader.is_some()
                && it.leader != self.env.witness
                && it.leader == all[0].leader
                && it.voters == voters
                && it.silent.is_empty()
        })
    }

    pub(super) fn describe_regions(&self) -> String {
        let regions = self.regions.iter().map(SimulatedRegion::describe);
        let waits = self.clients.iter().filter(|client| client.pending.is_some()).count();
        let waits = (waits > 0).then(|| format!("{waits} clients are waiting"));
        let witness = self.witness.as_ref().map(|it| format!("the witness: {:?}", it.agreement()));
        waits.into_iter().chain(regions).chain(witness).collect::<Vec<_>>().join("; ")
    }

    fn lag_ms_max(&self) -> u64 {
        2 * self.env.plan.tuning.heartbeat_ms + 500
    }

    fn frames(&self) -> Vec<(RegionIndex, RegionIndex, [u64; 2])> {
        let members: Vec<_> = self.members().map(|region| region.index).collect();
        let links = members.iter().flat_map(|from| members.iter().map(|to| (*from, *to)));
        self.handles.wire.with(|state| {
            links.map(|(from, to)| (from, to, state.network.frames(from, to))).collect()
        })
    }

    fn check_idle(&self, baseline: &IdleBaseline) -> Vec<Violation> {
        let mut violations = Vec::new();
        let passed_us = self.env.now_us - baseline.since_us;
        let beats = passed_us / (self.env.plan.tuning.heartbeat_ms * 1_000) + 1;
        // Each beat allows a heartbeat and a reply. One more frame may have been in flight.
        let allowed = 2 * beats + 1;
        for (from, to, before) in &baseline.frames {
            let sent = self.handles.wire.with(|s| s.network.frames(*from, *to));
            // The agreement beats at most half as often, with a report and a heartbeat or its reply.
            let sent = (sent[0] - before[0]).max(sent[1] - before[1]);
            if sent > allowed {
                let from = self.regions[*from].name;
                let to = self.regions[*to].name;
                let detail = format!(
                    "{from} sent {sent} frames to {to} in {beats} heartbeats without any write"
                );
                violations.push(Invariant::I11.violated(detail));
            }
        }
        let lag_ms_max = self.lag_ms_max();
        for region in self.members() {
            let worst = region.lag_ms();
            if worst > lag_ms_max {
                let detail = format!(
                    "{} still reports {worst} ms of lag {}",
                    region.name,
                    self.describe_regions()
                );
                violations.push(Invariant::I11.violated(detail));
            }
        }
        violations
    }
}
