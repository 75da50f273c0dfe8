//! The world sets clocks wrong, corrects them, and checks the stamps that result.
//!
//! A region can know the time if its own clock is right, or two right ones outvote it. Its changes must then have the
//! present. Only an item that already had a stamp from the future may get another.

use std::collections::{BTreeMap, BTreeSet};

use tombolo_causality::Dot;
use tombolo_datatypes::Delta;
use tombolo_replication::clock_skew::is_in_future;
use tombolo_replication::{Change, ItemDelta};

use super::World;
use crate::Random;
use crate::clock::{EPOCH_MS, SimulatedClock};
use crate::coverage::{FaultKind, PathKind};
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;
use crate::scheduled_event::FaultFollowUp;

/// The groups that a region may have stamped before it could know the time, and commit afterwards.
const GROUPS_IN_FLIGHT: u32 = 3;
/// A clock with a smaller error gives no stamp that counts as in the future.
const SMALL_ERROR_MS: u64 = 30_000;
/// No fault delays a commit for this long.
const DELAY_MS_MAX: u64 = 3_600_000;

/// What the world remembers of its clocks.
#[derive(Debug, Default)]
pub(super) struct ClockHistory {
    /// The regions whose clock has had a fault. Behind a cut, their peers still assume that time.
    disturbed: BTreeSet<RegionIndex>,
    /// The groups that each region has committed since it could know the time.
    informed_groups: BTreeMap<RegionIndex, u32>,
}

impl ClockHistory {
    /// Notes that the next groups of `region` may have been stamped under other conditions.
    pub(super) fn forget_groups(&mut self, region: RegionIndex) {
        self.informed_groups.remove(&region);
    }
}

impl World {
    pub(super) fn inject_clock_fault(&mut self, fault: FaultKind, region: RegionIndex) {
        let random = &mut self.env.random;
        let by = |random: &mut Random, max: u64| random.below(max).cast_signed();
        let mut clock = self.regions[region].hardware.clock.get();
        match fault {
            FaultKind::ClockSkewed => clock.offset_ms = by(random, 900) - 450,
            FaultKind::ClockJumpedAhead => clock.offset_ms += jump_ms(random),
            FaultKind::ClockJumpedBack => clock.offset_ms -= jump_ms(random),
            FaultKind::ClockFarAhead => clock = SimulatedClock::far_ahead(random),
            _ => clock.drift_ppm = by(random, 400) - 200,
        }
        self.regions[region].hardware.clock.set(clock);
        self.clocks.disturbed.insert(region);
        self.clocks.forget_groups(region);
        self.incidents.has_wrong_clock |= fault != FaultKind::ClockDrifted;
        self.schedule_follow_up(2_000, 20_000, FaultFollowUp::Clock { region });
    }

    pub(super) fn correct_clock(&mut self, region: RegionIndex) {
        self.regions[region].hardware.clock.set(SimulatedClock::default());
        self.clocks.forget_groups(region);
    }

    /// Checks the stamps of a group of `region`, in which it has authored the changes `own`.
    pub(super) fn check_stamps(&mut self, region: RegionIndex, own: &[Dot]) {
        if self.clocks.disturbed.is_empty() || !self.can_know_time(region) {
            return self.clocks.forget_groups(region);
        }
        let groups = self.clocks.informed_groups.entry(region).or_default();
        *groups += 1;
        if *groups <= GROUPS_IN_FLIGHT {
            return;
        }
        for dot in own {
            let oracle = &self.env.oracle;
            let change = oracle.change(dot);
            let Some(change) =
                change.filter(|it| oracle.protocol_of(it) >= Delta::OWN_TIME_PROTOCOL_MIN)
            else {
                continue;
            };
            let has_own_time = change.deltas().iter().any(|item| item.delta.own_time > 0);
            let checked = self.check_stamp(change);
            self.env.check(checked);
            if has_own_time {
                self.env.record_path(PathKind::OwnTimeWritten);
            }
            if self.has_wrong_clock(region) {
                self.env.record_path(PathKind::ClockOutvoted);
            }
        }
    }

    fn has_wrong_clock(&self, region: RegionIndex) -> bool {
        self.regions[region].hardware.clock.get().offset_ms.unsigned_abs() > SMALL_ERROR_MS
    }

    fn can_know_time(&self, region: RegionIndex) -> bool {
        let disturbed_peers = self.clocks.disturbed.iter().filter(|it| **it != region).count();
        if !self.has_wrong_clock(region) {
            return disturbed_peers < 2;
        }
        // Two right clocks that tick once a second may not agree.
        let is_precise = self.env.plan.clock_tick_ms < self.env.plan.tuning.clock_skew_ms_max;
        disturbed_peers == 0 && is_precise && self.regions[region].known_clocks() >= 2
    }

    fn check_stamp(&self, change: &Change) -> Result<(), Violation> {
        let now_ms = EPOCH_MS + self.env.now_us / 1_000;
        let Change { dot, stamp, .. } = change;
        if is_in_future(stamp.millis(), now_ms) || stamp.millis() + DELAY_MS_MAX < now_ms {
            return Err(Invariant::Stamped.violated(format!("{dot} has {stamp:?} at {now_ms}")));
        }
        let oracle = &self.env.oracle;
        // The oracle forgets a lost change, whose stamp may live on in a copied item.
        if oracle.has_partial_streams || !oracle.once_lost.is_empty() {
            return Ok(());
        }
        let is_ahead = |change: &Change, item: &ItemDelta| {
            is_in_future(item.delta.stamp(change.stamp).millis(), now_ms)
        };
        for item in change.deltas().iter().filter(|item| is_ahead(change, item)) {
            let was_ahead = oracle.known_changes().filter(|other| other.dot != *dot).any(|other| {
                let is_same = |it: &&ItemDelta| it.table == item.table && it.key == item.key;
                other.deltas().iter().filter(is_same).any(|it| is_ahead(other, it))
            });
            if !was_ahead {
                let detail = format!("{dot} has moved {:?} into the future", item.key);
                return Err(Invariant::Stamped.violated(detail));
            }
        }
        Ok(())
    }
}

/// Draws a clock jump: mostly seconds, sometimes up to a month.
fn jump_ms(random: &mut Random) -> i64 {
    let max = if random.one_in(4) { 30 * 86_400_000 } else { 20_000 };
    1_500 + random.below(max).cast_signed()
}
