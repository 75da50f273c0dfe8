//! One plan draws every random world, so that no two choices are kept apart by accident.
//!
//! Each choice has a generator of its own. Fixing one therefore leaves the others as the seed draws them. A choice
//! depends on another only where this file or [`super::faults`] says so.

use super::{Workload, WorldPlan};
use crate::Random;
use crate::network::NetworkConditions;

/// The choices that the seed does not make.
#[derive(Clone, Copy, Debug)]
pub struct FixedChoices {
    /// The workloads to draw from. It must not be empty.
    pub workloads: &'static [Workload],
    /// True if two regions of three must keep their storage in databases.
    pub has_databases: bool,
    /// True if the regions must archive their changes.
    pub has_archives: bool,
}

impl FixedChoices {
    /// The seed makes every choice.
    pub const NONE: Self = Self::of(&[
        Workload::Sessions,
        Workload::Strategies,
        Workload::Outage,
        Workload::Application,
        Workload::LostHome,
        Workload::Pruning,
        Workload::Caches,
        Workload::Stock,
        Workload::Devices,
        Workload::Redis,
        Workload::Retries,
        Workload::Failovers,
        Workload::Snapshots,
    ]);

    /// Fixes only the workloads.
    pub const fn of(workloads: &'static [Workload]) -> Self {
        Self { workloads, has_databases: false, has_archives: false }
    }
}

/// The newest protocol of each region's first release. A list repeats.
const FIRST_PROTOCOLS: &[&[u8]] = &[&[5], &[5], &[6], &[5, 6, 7], &[5, 6], &[5, 7], &[6, 7]];

impl WorldPlan {
    /// Plans a small random world.
    pub fn draw(seed: u64, fixed: FixedChoices) -> Self {
        let mut seeds = Random::new(seed ^ 0x5eed_0f7a);
        let mut generator = || Random::new(seeds.next_u64());
        let mut plan = Self::single(seed, 1);
        plan.workload = draw_workload(fixed, &mut generator());
        plan.regions = generator().pick(plan.workload.region_counts());
        plan.has_databases = generator().one_in(4) || fixed.has_databases;
        plan.has_tiny_thresholds = generator().one_in(2);
        plan.draw_witness(&mut generator());
        plan.draw_releases(&mut generator());
        plan.draw_archives(fixed, &mut generator());
        plan.draw_tuning(&mut generator());
        plan.draw_load(&mut generator());
        plan.draw_network(&mut generator());
        plan.draw_faults(&mut generator());
        plan
    }

    /// Gives a witness to most pairs of regions, and to a few larger clusters.
    fn draw_witness(&mut self, random: &mut Random) {
        let is_drawn = if self.regions == 2 { !random.one_in(3) } else { random.one_in(10) };
        self.has_witness = is_drawn && self.regions > 1 && !self.workload.drives_faults();
    }

    /// Lets some clusters begin with earlier releases. Only its peers see a process as one, so a lone region cannot.
    fn draw_releases(&mut self, random: &mut Random) {
        if random.one_in(5) && self.regions > 1 && !self.workload.drives_faults() {
            self.first_protocols = random.pick(FIRST_PROTOCOLS);
        }
    }

    fn draw_archives(&mut self, fixed: FixedChoices, random: &mut Random) {
        let every_ms = random.pick([700, 2_000, 5_000]);
        let is_drawn = random.one_in(6) || fixed.has_archives;
        self.archive_every_ms = (is_drawn && can_archive(self.workload)).then_some(every_ms);
    }

    fn draw_tuning(&mut self, random: &mut Random) {
        let workload = self.workload;
        let tuning = &mut self.tuning;
        tuning.heartbeat_ms = random.pick([250, 500, 1_000]);
        tuning.silence_ms_max = tuning.heartbeat_ms * random.pick([5, 10]);
        tuning.batch_bytes = random.pick([256, 1_024, 4_096, 16_384]);
        tuning.held_back_bytes_max = random.pick([32_768, 131_072, 524_288]);
        tuning.segment_bytes = random.pick([4_096, 16_384, 65_536]);
        // With a short log, a peer that is away for long needs a state transfer.
        tuning.journal_bytes_max = tuning.segment_bytes * random.pick([2, 8, 10_000]);
        tuning.seal_bytes = random.pick([2_048, 8_192, 65_536]);
        tuning.sync_us = random.pick([100, 200, 2_000, 20_000]);
        tuning.materialize_us = random.pick([1_000, 20_000, 200_000]);
        tuning.spool_bytes_max = random.pick([512, 64 << 20, 64 << 20]);
        if matches!(workload, Workload::Strategies | Workload::Application) {
            // Each collection is an agreed change. Without them, voters that are put back have often missed none.
            tuning.collection_heartbeats = random.pick([5, 5, 100_000]);
        }
        if workload != Workload::Sessions {
            // Tables fail over within seconds, and the larger load must not outrun the windows or the layers.
            tuning.heartbeat_ms = 250;
            tuning.silence_ms_max = 1_250;
            tuning.batch_bytes = tuning.batch_bytes.max(4_096);
            tuning.seal_bytes = tuning.seal_bytes.max(8_192);
            tuning.materialize_us = tuning.materialize_us.min(20_000);
        }
        if matches!(workload, Workload::Retries | Workload::Failovers | Workload::Snapshots) {
            // Their faults follow each other closely.
            tuning.backoff_ms_max = 500;
        }
        if matches!(workload, Workload::Failovers | Workload::Snapshots) {
            // Their checks follow every change.
            tuning.journal_bytes_max = 64 << 20;
        }
        if workload == Workload::Outage {
            // A full disk stops the home only once its segment is full.
            tuning.segment_bytes = 4_096;
        }
        if workload == Workload::Snapshots {
            tuning.call_ms_max = 1_000;
        }
        tuning.window_bytes_max = tuning.batch_bytes * 4;
        tuning.replay_bytes = tuning.seal_bytes * 4;
    }

    /// Draws the damage to frames, and the resolution of the clocks.
    fn draw_network(&mut self, random: &mut Random) {
        self.network = NetworkConditions { jitter_us_max: 2_000, ..NetworkConditions::default() };
        // A damaged frame ends its connection. The other workloads send more frames, and need links that last.
        let rarity = match self.workload {
            Workload::Sessions => 1,
            workload if !workload.drives_faults() && random.one_in(4) => 20,
            _ => return,
        };
        if self.workload == Workload::Sessions {
            self.clock_tick_ms = random.pick([1, 1, 15, 1_000]);
        }
        let mut one_in = |often: u64| {
            if random.one_in(2) { 0 } else { rarity * often * (1 + random.below(20)) }
        };
        self.network = NetworkConditions {
            duplicate_one_in: one_in(20),
            reorder_one_in: one_in(20),
            truncate_one_in: one_in(50),
            flip_one_in: one_in(50),
            unknown_one_in: one_in(100),
            replay_one_in: one_in(20),
            ..self.network
        };
    }
}

fn draw_workload(fixed: FixedChoices, random: &mut Random) -> Workload {
    let possible = fixed.workloads.iter().filter(|it| !fixed.has_archives || can_archive(**it));
    let weighted: Vec<_> = possible.flat_map(|it| vec![*it; it.weight()]).collect();
    random.pick(if weighted.is_empty() { fixed.workloads } else { &weighted })
}

/// The worlds of snapshots run their regions themselves, and have no archiver.
fn can_archive(workload: Workload) -> bool {
    workload != Workload::Snapshots
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::coverage::FaultKind;

    #[test]
    fn homes_groups_and_claims_meet_every_way_of_putting_a_region_back() {
        let plans: Vec<_> =
            (0..20_000).map(|seed| WorldPlan::draw(seed, FixedChoices::NONE)).collect();
        for workload in [Workload::Strategies, Workload::Application] {
            let worlds = || plans.iter().filter(|plan| plan.workload == workload);
            for fault in [
                FaultKind::ImageRestored,
                FaultKind::BackupRestored,
                FaultKind::DatabaseRolledBack,
                FaultKind::DiskLied,
                FaultKind::HistoryForked,
                FaultKind::PutBackDuringOutage,
                FaultKind::LinkThin,
            ] {
                let with_fault = || worlds().filter(|plan| plan.allows(fault));
                assert!(with_fault().any(WorldPlan::begins_with_earlier_releases), "{fault}");
                assert!(with_fault().any(|plan| plan.has_witness), "{fault}");
                assert!(with_fault().any(|plan| plan.archive_every_ms.is_some()), "{fault}");
            }
        }
    }

    #[test]
    fn a_fixed_choice_leaves_the_others_to_the_seed() {
        let others = |plan: &WorldPlan| {
            let cluster = (plan.regions, plan.has_witness, plan.first_protocols);
            (plan.workload, cluster, plan.archive_every_ms, plan.run_ms)
        };
        for seed in 0..200 {
            let free = WorldPlan::draw(seed, FixedChoices::NONE);
            let fixed =
                WorldPlan::draw(seed, FixedChoices { has_databases: true, ..FixedChoices::NONE });
            assert!(fixed.has_databases);
            assert_eq!(others(&fixed), others(&free), "seed {seed}");
        }
    }
}
