//! After healing, all regions must converge in time, match the oracle and go idle.

use std::sync::Arc;

use tombolo_causality::VersionVector;

use super::World;
use crate::coverage::FaultKind;
use crate::invariant::Invariant;
use crate::network::{RegionIndex, Weather};
use crate::region::Region;
use crate::versions::{BOTH, OLDER};
use crate::world::Event;
use crate::world::accidents::Mend;

/// The baseline of the idle check, taken once all regions are equal.
#[derive(Clone, Debug)]
pub(super) struct Quiet {
    since_us: u64,
    /// The common applied vector.
    shown: Option<VersionVector>,
    /// The frame counts between all members.
    frames: Vec<(RegionIndex, RegionIndex, [u64; 2])>,
}

/// The delay between convergence and the idle check. Requests for changes that have since arrived are still
/// answered.
const ANSWERED_US: u64 = 1_000_000;

/// The length of the idle check, in heartbeats.
const WATCHED_HEARTBEATS: u64 = 10;

impl World {
    /// Ends all faults and stops the clients.
    pub(super) fn heal(&mut self) {
        self.healed = true;
        self.end_seconds(None);
        let calm = Weather { jitter_us_max: 1_000, ..Weather::default() };
        self.with.wire.with(|state| state.network.weather = calm);
        for from in 0..self.regions.len() {
            self.mend(Mend::Disk { region: from });
            self.mend(Mend::Clock { region: from });
            let region = &mut self.regions[from];
            if !region.disk_is_excused {
                region.disk.heal();
            }
            if region.disk.has_crashed() {
                // The region may not notice the crash until it writes.
                self.end_process(from, false);
            }
            for to in 0..self.regions.len() {
                if from != to {
                    self.mend(Mend::Link { from, to });
                    self.mend(Mend::Resume { region: from, peer: to });
                }
            }
            if self.around.plan.allows(FaultKind::ProcessUpgraded)
                && self.regions[from].protocols == OLDER
            {
                // Finish the rolling upgrade.
                self.regions[from].protocols = BOTH;
                if self.regions[from].open().is_some() {
                    self.restart_gracefully(from);
                } else {
                    self.end_process(from, false);
                }
            }
            let restart = Event::Restart(self.regions[from].process());
            self.around.queue.plan(self.around.now_us + 1_000, restart);
        }
        // Frames that waited at a cut leave only now, and every link takes less than a second.
        let last_us = self.with.wire.with(|state| state.network.last_arrival_us());
        self.arrived_us = last_us.max(self.around.now_us) + 1_000_000;
    }

    /// Advances the final checks. Returns true when the world is finished.
    pub(super) fn is_over(&mut self) -> bool {
        if self.verifying.is_some() {
            return self.go_on_verifying();
        }
        let plan = &self.around.plan;
        // Frames on a slowed link may arrive long after healing.
        let deadline_us = (plan.run_ms * 1_000).max(self.arrived_us) + plan.settle_ms_max * 1_000;
        if self.around.now_us > deadline_us {
            let detail = self.unequal();
            self.around.violations.push(Invariant::I2.broken(detail));
            return true;
        }
        // Poll only at intervals.
        if self.around.now_us < self.next_look_us {
            return false;
        }
        self.next_look_us = self.around.now_us + 500_000;
        if self.quiet.is_none() {
            self.look_at_newcomers();
        }
        match self.quiet.clone() {
            None => {
                let now_us = self.around.now_us;
                if !self.are_equal() {
                    self.equal_since_us = None;
                } else if *self.equal_since_us.get_or_insert(now_us) + ANSWERED_US <= now_us {
                    let (since_us, frames) = (now_us, self.frames());
                    self.quiet = Some(Quiet { since_us, shown: self.shown(), frames });
                }
                false
            }
            Some(quiet) => {
                let watched_us = WATCHED_HEARTBEATS * self.around.plan.tuning.heartbeat_ms * 1_000;
                if self.around.now_us < quiet.since_us + watched_us {
                    return false;
                }
                // Restart the idle check if a collection horizon was agreed, or a comparison began after a
                // state transfer.
                let compares = self.members().any(Region::is_verifying);
                if compares || self.shown() != quiet.shown {
                    self.quiet = None;
                    return false;
                }
                self.check_quiet(&quiet);
                let checked = self.around.truth.check_renamed();
                self.around.check(checked);
                self.check_all();
                self.count_conflicts();
                if !self.around.truth.is_in_parts {
                    let broken = self.check_history();
                    self.around.violations.extend(broken);
                }
                self.begin_to_verify()
            }
        }
    }

    /// Returns the regions in the latest membership.
    pub(super) fn members(&self) -> impl Iterator<Item = &Region> {
        let members = Arc::clone(self.around.truth.members());
        self.regions.iter().filter(move |region| members.contains(region.name))
    }

    /// Returns the first member's applied vector.
    fn shown(&self) -> Option<VersionVector> {
        Some(self.members().next()?.view()?.vector().as_ref().clone())
    }

    pub(super) fn are_equal(&self) -> bool {
        let mut vectors = self.members().map(|region| Some(region.view()?.vector().clone()));
        let waits = self.clients.iter().any(|client| client.pending.is_some());
        let Some(Some(first)) = vectors.next() else { return false };
        let is_stopped = |region: &Region| region.hardware.stopped_until().is_some();
        !waits
            && !self.regions.iter().any(is_stopped)
            && !self.members().any(Region::is_verifying)
            && self.arrived_us <= self.around.now_us
            && self.have_one_leader()
            && vectors.all(|vector| vector.as_ref() == Some(&first))
            && self.members().all(|region| {
                region.answers()
                    && region.links_are_up(self.around.truth.members())
                    && region.lag_ms() <= self.lag_ms_max()
            })
    }

    /// Returns true if all members follow one leader and all vote. With fewer than three, only the first
    /// votes.
    fn have_one_leader(&self) -> bool {
        let members = self.around.truth.members().members();
        let voters = &members[..if members.len() < 3 { 1 } else { members.len() }];
        let mut voters: Vec<_> = voters.iter().map(|member| member.region).collect();
        voters.sort_unstable();
        let all = self.members().filter_map(Region::open).map(tombolo_actors::Region::agreement);
        let all: Vec<_> = all.collect();
        all.iter().all(|it| {
            it.leader.is_some()
                && it.leader == all[0].leader
                && it.voters == voters
                && it.silent.is_empty()
        })
    }

    pub(super) fn unequal(&self) -> String {
        let regions = self.regions.iter().map(Region::tell);
        let waits = self.clients.iter().filter(|client| client.pending.is_some()).count();
        let waits = (waits > 0).then(|| format!("{waits} clients wait"));
        waits.into_iter().chain(regions).collect::<Vec<_>>().join("; ")
    }

    /// Returns the largest lag allowed while idle, in ms.
    fn lag_ms_max(&self) -> u64 {
        2 * self.around.plan.tuning.heartbeat_ms + 500
    }

    fn frames(&self) -> Vec<(RegionIndex, RegionIndex, [u64; 2])> {
        let members: Vec<_> = self.members().map(|region| region.index).collect();
        let links = members.iter().flat_map(|from| members.iter().map(|to| (*from, *to)));
        self.with.wire.with(|state| {
            links.map(|(from, to)| (from, to, state.network.frames(from, to))).collect()
        })
    }

    fn check_quiet(&mut self, quiet: &Quiet) {
        let passed_us = self.around.now_us - quiet.since_us;
        let beats = passed_us / (self.around.plan.tuning.heartbeat_ms * 1_000) + 1;
        // Each beat allows a heartbeat and a reply. One more frame may have been in flight.
        let allowed = 2 * beats + 1;
        for (from, to, before) in &quiet.frames {
            let said = self.with.wire.with(|s| s.network.frames(*from, *to));
            // The agreement beats at most half as often, with a report and a heartbeat or its reply.
            let said = (said[0] - before[0]).max(said[1] - before[1]);
            if said > allowed {
                let (from, to) = (self.regions[*from].name, self.regions[*to].name);
                let detail = format!(
                    "{from} says {said} frames to {to} in {beats} heartbeats while nobody writes"
                );
                self.around.violations.push(Invariant::I11.broken(detail));
            }
        }
        let mut broken = Vec::new();
        let lag_ms_max = self.lag_ms_max();
        for region in self.members() {
            let worst = region.lag_ms();
            if worst > lag_ms_max {
                let detail =
                    format!("{} still says {worst} ms of lag {}", region.name, self.unequal());
                broken.push(Invariant::I11.broken(detail));
            }
        }
        self.around.violations.extend(broken);
    }
}
