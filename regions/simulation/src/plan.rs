//! A plan derives a world's size, faults and region settings from a seed.

mod archives;
mod databases;
mod failovers;
mod retries;
mod snapshots;
mod stock;
mod strategies;
mod thresholds;

use crate::Random;
use crate::coverage::FaultKind;
use crate::mutant::Mutant;
use crate::network::NetworkConditions;
use crate::scenario::Scenario;
use crate::strategies::Weakening;

/// The settings of a world's regions.
#[derive(Clone, Copy, Debug)]
pub struct Tuning {
    pub(crate) heartbeat_ms: u64,
    pub(crate) silence_ms_max: u64,
    pub(crate) dial_timeout_ms: u64,
    pub(crate) backoff_ms_min: u64,
    pub(crate) backoff_ms_max: u64,
    pub(crate) identity_check_ms: u64,
    pub(crate) clock_skew_ms_max: u64,
    pub(crate) batch_bytes: usize,
    pub(crate) window_bytes_max: usize,
    pub(crate) held_back_bytes_max: usize,
    pub(crate) spool_bytes_max: u64,
    pub(crate) segment_bytes: u64,
    pub(crate) journal_bytes_max: u64,
    pub(crate) seal_bytes: usize,
    pub(crate) replay_bytes: usize,
    pub(crate) sealed_layers_max: usize,
    pub(crate) sync_us: u64,
    pub(crate) materialize_us: u64,
    /// The timeout of table calls, member calls and forwarded requests.
    pub(crate) call_ms_max: u64,
}

/// A fault of the region that is the home of all tables.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Outage {
    pub(crate) fault: FaultKind,
    pub(crate) region: usize,
}

/// The parameters of one world.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a choice of its own")]
pub struct WorldPlan {
    /// The seed of all randomness.
    pub seed: u64,
    /// The number of regions, 1 to 9.
    pub regions: usize,
    /// The length of the fault phase, in simulated ms. Then everything heals.
    pub run_ms: u64,
    /// The time allowed for convergence after healing, in simulated ms.
    pub settle_ms_max: u64,
    /// The enabled faults.
    pub faults: Vec<FaultKind>,
    /// The mean time between faults, in simulated ms.
    pub fault_every_ms: u64,
    /// The newest protocol of each region's first release, if the world upgrades its regions. The list repeats,
    /// and must not be empty.
    pub first_protocols: &'static [u8],
    /// True if the world keeps an event log. This does not affect the run.
    pub logs_events: bool,
    /// The planted bug, if any.
    pub mutant: Option<Mutant>,
    /// A guarantee that the strategies workload does not request.
    pub weakening: Option<Weakening>,
    /// True if the strategies workload replaces the multi-leader clients.
    pub(crate) has_strategies: bool,
    /// True if the application runs in the place of the strategies workload.
    pub(crate) has_application: bool,
    /// The write concern of the stock workload, if that takes the application's place.
    pub(crate) stock_w: Option<usize>,
    /// The write concern of the devices, if they take the application's place.
    pub(crate) devices_w: Option<usize>,
    /// The one lasting fault of a world that has no others.
    pub(crate) outage: Option<Outage>,
    /// True if the home of the application's bank is lost for good. Such a world has no other faults.
    pub(crate) loses_home: bool,
    /// True if clients whose conflicts are pruned take the application's place.
    pub(crate) prunes_conflicts: bool,
    /// True if the clients of caches take the application's place.
    pub(crate) has_caches: bool,
    /// True if Redis clients take the application's place.
    pub(crate) has_only_redis: bool,
    /// True if clients that retry keyed increments take the application's place.
    pub(crate) has_retries: bool,
    /// True if the workload of failovers takes the application's place, and injects the faults.
    pub(crate) has_failovers: bool,
    /// True if some regions keep their storage in databases.
    pub(crate) has_databases: bool,
    /// True if the world puts images back, and checks only its clients' tokens.
    pub(crate) has_snapshots: bool,
    /// The mean time between two pieces of an archive, in simulated ms, if the regions have archives.
    pub(crate) archive_every_ms: Option<u64>,
    /// True if ordinary items count as large.
    pub(crate) has_tiny_thresholds: bool,
    /// True if a witness votes beside the regions. Such a world changes no members.
    pub(crate) has_witness: bool,
    /// The scenario whose steps replace the random faults, if any.
    pub(crate) scenario: Option<&'static Scenario>,
    /// The longest time before an ended process starts again, in simulated ms.
    pub(crate) down_ms_max: u64,
    pub(crate) answer_lost_one_in: u64,
    /// The name of a region that the operator of the strategies workload adds, and that never starts.
    pub(crate) absent_region: Option<&'static str>,
    pub(crate) network: NetworkConditions,
    /// The resolution of the wall clocks, in ms.
    pub(crate) clock_tick_ms: u64,
    pub(crate) clients_per_region: usize,
    pub(crate) think_ms: u64,
    pub(crate) keys: u64,
    pub(crate) moves_one_in: u64,
    pub(crate) tuning: Tuning,
}

/// The faults that a plan can enable, apart from network conditions.
const BASE_FAULTS: &[FaultKind] = &[
    FaultKind::ProcessKilled,
    FaultKind::PowerCut,
    FaultKind::CrashAtCall,
    FaultKind::CrashInRecovery,
    FaultKind::ProcessPaused,
    FaultKind::GracefulRestart,
    FaultKind::SyncFailed,
    FaultKind::DiskLied,
    FaultKind::DiskFull,
    FaultKind::DiskSlow,
    FaultKind::ImageRestored,
    FaultKind::DirectoryLost,
    FaultKind::LinkCut,
    FaultKind::LinkCutOneWay,
    FaultKind::LinkFlapped,
    FaultKind::RegionCutOff,
    FaultKind::LinkSlow,
    FaultKind::ConnectionReset,
    FaultKind::ClockSkewed,
    FaultKind::ClockJumpedAhead,
    FaultKind::ClockJumpedBack,
    FaultKind::ClockDrifted,
    FaultKind::LinkPaused,
    FaultKind::AnswerLost,
    FaultKind::RowSetBack,
    FaultKind::RegionRemoved,
    FaultKind::OrdererRemoved,
    FaultKind::ProcessUpgraded,
];

/// Further faults. A separate generator draws them, so that a seed without them keeps its world.
const EXTRA_FAULTS: &[FaultKind] = &[
    FaultKind::RegionAdded,
    FaultKind::RegionReturned,
    FaultKind::BackupRestored,
    FaultKind::DirectoryCloned,
    FaultKind::StartedTwice,
    FaultKind::ChangeForged,
    FaultKind::HistoryForked,
];

/// The bottlenecks of links. A separate generator draws them too.
const BOTTLENECKS: &[FaultKind] = &[FaultKind::LinkThin, FaultKind::LargePacketsLost];

/// The mixes of releases with which a swarm world begins. A separate generator draws one.
const FIRST_PROTOCOLS: &[&[u8]] = &[&[5], &[5], &[6], &[5, 6, 7], &[5, 6], &[5, 7], &[6, 7]];

/// The relative sizes of swarm worlds. Most are small, because many small worlds find more than a large one.
const SIZES: &[u64] = &[1, 1, 1, 2, 4, 16];

/// The approximate number of heartbeats in a world of size 1.
const HEARTBEATS_MAX: u64 = 400;

/// The approximate number of requests in a world of size 1.
const REQUESTS_MAX: u64 = 100;

const RUN_MS_MIN: u64 = 10_000;

/// The approximate number of faults in a world of size 1.
const FAULTS_MAX: u64 = 5;

impl WorldPlan {
    /// Plans three regions with default tuning and all faults, for `minutes` of simulated time.
    pub fn single(seed: u64, minutes: u64) -> Self {
        Self {
            seed,
            regions: 3,
            run_ms: minutes * 60_000,
            settle_ms_max: 300_000,
            faults: [BASE_FAULTS, EXTRA_FAULTS, BOTTLENECKS].concat(),
            fault_every_ms: 20_000,
            first_protocols: &[5],
            logs_events: false,
            mutant: None,
            weakening: None,
            has_strategies: false,
            has_application: false,
            stock_w: None,
            devices_w: None,
            outage: None,
            loses_home: false,
            prunes_conflicts: false,
            has_caches: false,
            has_only_redis: false,
            has_retries: false,
            has_failovers: false,
            has_databases: false,
            has_snapshots: false,
            archive_every_ms: None,
            has_tiny_thresholds: false,
            has_witness: false,
            scenario: None,
            down_ms_max: 10_000,
            answer_lost_one_in: 40,
            absent_region: None,
            clock_tick_ms: 1,
            network: NetworkConditions {
                duplicate_one_in: 2_000,
                reorder_one_in: 2_000,
                truncate_one_in: 4_000,
                flip_one_in: 4_000,
                unknown_one_in: 8_000,
                replay_one_in: 2_000,
                jitter_us_max: 2_000,
            },
            clients_per_region: 2,
            think_ms: 2_000,
            keys: 6,
            moves_one_in: 20,
            tuning: Tuning {
                heartbeat_ms: 1_000,
                silence_ms_max: 5_000,
                dial_timeout_ms: 2_000,
                backoff_ms_min: 50,
                backoff_ms_max: 5_000,
                identity_check_ms: 2_000,
                clock_skew_ms_max: 1_000,
                batch_bytes: 4_096,
                window_bytes_max: 32_768,
                held_back_bytes_max: 524_288,
                spool_bytes_max: 64 << 20,
                segment_bytes: 16_384,
                journal_bytes_max: 64 << 20,
                seal_bytes: 16_384,
                replay_bytes: 65_536,
                sealed_layers_max: 2,
                sync_us: 200,
                materialize_us: 20_000,
                call_ms_max: 3_000,
            },
        }
    }

    /// Plans a small world with random size, settings and faults.
    pub fn swarm(seed: u64) -> Self {
        let mut random = Random::new(seed ^ 0x5eed_0f7a);
        let mut plan = Self::single(seed, 1);
        plan.draw_thresholds();
        plan.regions = random.pick([1, 2, 2, 3, 3, 3, 3, 3, 3, 4, 4, 5, 5, 9]);
        let regions = plan.regions as u64;
        let size: u64 = random.pick(SIZES);
        let heartbeat_ms: u64 = random.pick([250, 500, 1_000]);
        let links = (regions * regions.saturating_sub(1)).max(1);
        let run_ms_max = (size * HEARTBEATS_MAX * heartbeat_ms / links).max(RUN_MS_MIN);
        plan.run_ms = random.pick::<u64>([20_000, 60_000, 120_000, 600_000]).min(run_ms_max);
        plan.fault_every_ms = random
            .pick::<u64>([1_000, 3_000, 10_000, 30_000])
            .max(plan.run_ms / (size * FAULTS_MAX));
        plan.keys = random.pick([1, 2, 4, 16]);
        let clients_per_region: u64 = random.pick([1, 2, 3]);
        plan.clients_per_region = usize::try_from(clients_per_region).unwrap_or(1);
        let think_ms_min = plan.run_ms * regions * clients_per_region / (size * REQUESTS_MAX);
        plan.think_ms = random.pick::<u64>([20, 100, 500, 2_000]).max(think_ms_min);
        plan.moves_one_in = random.pick([3, 10, 100]);
        let mut extra_random = Random::new(seed ^ 0x1a7e_0f7a);
        plan.faults = BASE_FAULTS.iter().copied().filter(|_| random.one_in(3)).collect();
        plan.faults.extend(EXTRA_FAULTS.iter().filter(|_| extra_random.one_in(3)));
        plan.draw_bottlenecks();
        plan.first_protocols = Random::new(seed ^ 0x4e1e_0f7a).pick::<&[u8]>(FIRST_PROTOCOLS);
        plan.clock_tick_ms = random.pick([1, 1, 15, 1_000]);
        let mut rate = |often: u64| {
            if random.one_in(2) { 0 } else { often * (1 + random.below(20)) }
        };
        plan.network = NetworkConditions {
            duplicate_one_in: rate(20),
            reorder_one_in: rate(20),
            truncate_one_in: rate(50),
            flip_one_in: rate(50),
            unknown_one_in: rate(100),
            replay_one_in: rate(20),
            jitter_us_max: 2_000,
        };
        let tuning = &mut plan.tuning;
        tuning.heartbeat_ms = heartbeat_ms;
        tuning.silence_ms_max = tuning.heartbeat_ms * random.pick([5, 10]);
        tuning.batch_bytes = random.pick([256, 1_024, 16_384]);
        tuning.window_bytes_max = tuning.batch_bytes * 4;
        tuning.held_back_bytes_max = random.pick([32_768, 131_072, 524_288]);
        tuning.segment_bytes = random.pick([4_096, 16_384, 65_536]);
        // With a short log, a peer that is away for long needs a state transfer.
        tuning.journal_bytes_max = tuning.segment_bytes * random.pick([2, 8, 10_000]);
        tuning.seal_bytes = random.pick([2_048, 8_192, 65_536]);
        tuning.replay_bytes = tuning.seal_bytes * 4;
        tuning.sync_us = random.pick([100, 200, 2_000, 20_000]);
        tuning.materialize_us = random.pick([1_000, 20_000, 200_000]);
        tuning.spool_bytes_max = random.pick([512, 64 << 20, 64 << 20]);
        plan
    }

    fn draw_bottlenecks(&mut self) {
        let mut random = Random::new(self.seed ^ 0x7411_0f7a);
        self.faults.extend(BOTTLENECKS.iter().filter(|_| random.one_in(3)));
    }

    /// Disables one fault.
    #[must_use]
    pub fn without(mut self, fault: FaultKind) -> Self {
        self.faults.retain(|other| *other != fault);
        if let Some(one_in) = self.network.one_in(fault) {
            *one_in = 0;
        }
        self
    }

    /// Returns true if `fault` can occur in this world.
    pub fn has(&self, fault: FaultKind) -> bool {
        let mut network = self.network;
        let is_frame_fault = network.one_in(fault).is_some_and(|one_in| *one_in > 0);
        is_frame_fault || self.allows(fault)
    }

    /// Returns true if the regions begin with earlier releases. Only its peers see a process as one, so
    /// the world must never shrink to one region.
    pub(crate) fn begins_with_earlier_releases(&self) -> bool {
        let may_shrink =
            [FaultKind::RegionRemoved, FaultKind::OrdererRemoved].map(|it| self.allows(it));
        self.allows(FaultKind::ProcessUpgraded)
            && self.scenario.is_none()
            && self.regions > 1
            && may_shrink == [false; 2]
    }

    pub(crate) fn allows(&self, fault: FaultKind) -> bool {
        self.faults.contains(&fault)
    }
}
