//! A workload is what the clients of a world do and check. Each needs its own amount of load.

use super::WorldPlan;
use crate::Random;

/// The clients of a world.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Workload {
    /// Clients with sessions write multi-leader tables of the basic types.
    Sessions,
    /// Clients contend for the keys of homes, quorums and global claims.
    Strategies,
    /// The clients of `Strategies` run while a home is heard but cannot write.
    Outage,
    /// An application with a bank in a group of tables, expiry, indexes and the change feed.
    Application,
    /// The clients of `Application` run while the bank's home is cut off and never returns.
    LostHome,
    /// Clients leave conflicts in idle items.
    Pruning,
    /// Redis clients overfill caches, while operators change the spaces.
    Caches,
    /// Clients sell bounded counters, and merge carts with a custom resolver.
    Stock,
    /// Offline devices, editors of shared text, and Redis clients.
    Devices,
    /// Only the Redis clients of `Devices` run.
    Redis,
    /// Clients retry keyed increments in any region.
    Retries,
    /// Redis clients know each reply in advance, while their home fails or a link is cut.
    Failovers,
    /// Clients keep their versions, sessions and positions, while regions are put back to images.
    Snapshots,
}

/// The relative sizes of worlds with sessions. Most are small, because many small worlds find more than a large one.
const SIZES: &[u64] = &[1, 1, 1, 2, 4, 16];

/// The approximate numbers of heartbeats, requests and faults in a world of size 1.
const HEARTBEATS_MAX: u64 = 400;
const REQUESTS_MAX: u64 = 100;
const FAULTS_MAX: u64 = 5;

const RUN_MS_MIN: u64 = 10_000;

impl Workload {
    /// Returns its share of the worlds, relative to the others.
    pub(super) fn weight(self) -> usize {
        match self {
            Self::Sessions => 24,
            Self::Strategies => 15,
            Self::Application => 6,
            Self::Stock | Self::Retries | Self::Snapshots => 3,
            Self::LostHome | Self::Failovers => 2,
            Self::Outage | Self::Pruning | Self::Caches | Self::Devices | Self::Redis => 1,
        }
    }

    /// Returns true if it injects its faults itself, because its exact checks need one at a time.
    pub(crate) fn drives_faults(self) -> bool {
        matches!(self, Self::Outage | Self::LostHome | Self::Failovers | Self::Snapshots)
    }

    /// Returns true if it checks its items itself, and the oracle models none.
    pub(crate) fn is_application(self) -> bool {
        !matches!(self, Self::Sessions | Self::Strategies | Self::Outage | Self::Snapshots)
    }

    /// Returns true if it runs as a task beside the world, which waits for its verdict.
    pub(crate) fn is_task(self) -> bool {
        !matches!(self, Self::Sessions | Self::Snapshots)
    }

    /// Returns the numbers of regions that it draws from.
    pub(super) fn region_counts(self) -> &'static [usize] {
        match self {
            Self::Sessions => &[1, 2, 2, 3, 3, 3, 3, 3, 3, 4, 4, 5, 5, 9],
            Self::Snapshots => &[1, 2, 2, 3, 3],
            Self::Retries => &[2, 3, 3, 3],
            // A majority must outlive the home.
            Self::Outage | Self::LostHome | Self::Failovers => &[3, 3, 3, 5],
            _ => &[2, 2, 3, 3, 3, 3, 3, 5],
        }
    }
}

impl WorldPlan {
    /// Draws the length of the world, and the pace of its clients and faults.
    pub(super) fn draw_load(&mut self, random: &mut Random) {
        self.run_ms = 30_000;
        self.fault_every_ms = random.pick([2_000, 4_000, 8_000]);
        self.clients_per_region = random.pick([2, 3]);
        self.think_ms = random.pick([200, 1_000]);
        self.keys = random.pick([1, 2, 4]);
        match self.workload {
            Workload::Sessions => self.draw_sessions(random),
            Workload::Strategies => self.run_ms = random.pick([30_000, 60_000]),
            Workload::Outage => self.run_ms = 45_000,
            Workload::LostHome => self.run_ms = 20_000,
            Workload::Snapshots => self.run_ms = 25_000,
            Workload::Stock | Workload::Devices | Workload::Redis => {
                self.fault_every_ms = random.pick([1_000, 3_000]);
                self.think_ms = random.pick([200, 600]);
                self.write_concern = random.pick([1, 2]);
            }
            Workload::Retries => {
                self.run_retries(9_000);
                self.fault_every_ms = random.pick([1_000, 2_000]);
                self.down_ms_max = 1_000;
            }
            Workload::Failovers => {
                self.clients_per_region = 1;
                self.think_ms = 2_000;
                self.down_ms_max = 500;
            }
            Workload::Application | Workload::Pruning | Workload::Caches => {}
        }
    }

    /// Draws a size, and limits the heartbeats, requests and faults to it.
    fn draw_sessions(&mut self, random: &mut Random) {
        let regions = self.regions as u64;
        let size: u64 = random.pick(SIZES);
        let links = (regions * (regions - 1)).max(1);
        let run_ms_max = (size * HEARTBEATS_MAX * self.tuning.heartbeat_ms / links).max(RUN_MS_MIN);
        self.run_ms = random.pick::<u64>([20_000, 60_000, 120_000, 600_000]).min(run_ms_max);
        self.fault_every_ms = random
            .pick::<u64>([1_000, 3_000, 10_000, 30_000])
            .max(self.run_ms / (size * FAULTS_MAX));
        self.keys = random.pick([1, 2, 4, 16]);
        self.clients_per_region = random.pick([1, 2, 3]);
        let clients = regions * self.clients_per_region as u64;
        let think_ms_min = self.run_ms * clients / (size * REQUESTS_MAX);
        self.think_ms = random.pick::<u64>([20, 100, 500, 2_000]).max(think_ms_min);
        self.moves_one_in = random.pick([3, 10, 100]);
    }

    /// Runs the retrying clients for that time.
    pub(crate) fn run_retries(&mut self, run_ms: u64) {
        self.workload = Workload::Retries;
        self.run_ms = run_ms;
        self.clients_per_region = 2;
        self.think_ms = 1_000;
        self.moves_one_in = 2;
    }
}
