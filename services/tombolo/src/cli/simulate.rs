//! The arguments of `tombolo simulate`.

use clap::{ArgGroup, Args};

/// Check the store's guarantees in a simulation that injects faults.
///
/// A world is one simulated run of a cluster, with the production code in one thread. Its seed decides how
/// the network, clocks and disks fail. Clients write, read and move between regions. The store's
/// guarantees are checked throughout, and again after all faults have healed.
#[derive(Debug, Args)]
#[command(group = ArgGroup::new("drawn").multiple(true))]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of the command line")]
pub(crate) struct Simulate {
    /// The seed of a single world, or the first seed of many.
    #[arg(long, default_value_t = 1, value_name = "S")]
    pub(crate) seed: u64,
    /// The number of worlds, with consecutive seeds.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..=100_000_000))]
    pub(crate) seeds: Option<u64>,
    /// Draw each world from its seed: regions, witness, storage, releases, workload, archive and faults. Each of
    /// the next nine flags draws so too, but fixes one choice.
    #[arg(long, groups = ["drawn", "workload"])]
    pub(crate) swarm: bool,
    /// Test leader-follower tables, quorum tables and global claims in random worlds, and check
    /// linearizability.
    #[arg(long, groups = ["drawn", "workload"])]
    pub(crate) strategies: bool,
    /// Test documents, transactions, expiry, indexes and the change feed in random worlds.
    #[arg(long, groups = ["drawn", "workload"])]
    pub(crate) application: bool,
    /// Test bounded counters and a custom resolver in random worlds.
    #[arg(long, groups = ["drawn", "workload"])]
    pub(crate) stock: bool,
    /// Test offline devices, shared text and Redis clients in random worlds.
    #[arg(long, groups = ["drawn", "workload"])]
    pub(crate) devices: bool,
    /// Test regions in databases: lost answers, restarts, rollbacks and frozen holders.
    #[arg(long, group = "drawn")]
    pub(crate) databases: bool,
    /// Put regions back to snapshots in random worlds, and check the clients' versions, sessions and positions.
    #[arg(long, groups = ["drawn", "workload"])]
    pub(crate) snapshots: bool,
    /// Retry keyed increments in any region in random worlds, and check the totals and the reported doubles.
    #[arg(long, groups = ["drawn", "workload"])]
    pub(crate) retries: bool,
    /// Fail a Redis home or cut a link in random worlds, and check that clients of healthy regions get no error.
    #[arg(long, groups = ["drawn", "workload"])]
    pub(crate) failovers: bool,
    /// Archive the changes of random worlds, and check restores to random times.
    #[arg(long, group = "drawn", conflicts_with = "snapshots")]
    pub(crate) archives: bool,
    /// Run a scripted scenario, such as "a fork", to reach a state that random worlds seldom do.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["drawn", "mutants"])]
    pub(crate) scenario: Option<String>,
    /// How long faults are injected, in simulated minutes. With --swarm the seed decides.
    #[arg(long, default_value_t = 10, value_name = "M", value_parser = clap::value_parser!(u64).range(1..=100_000))]
    pub(crate) minutes: u64,
    /// Inject known bugs one at a time, and check that each is detected.
    #[arg(long, conflicts_with_all = ["drawn", "without", "tell"])]
    pub(crate) mutants: bool,
    /// Disable these faults, such as "power cut,link slowed".
    #[arg(long, value_delimiter = ',', value_name = "FAULTS")]
    pub(crate) without: Vec<String>,
    /// End a random world after this many simulated ms. By default its seed decides.
    #[arg(long, value_name = "MS", requires = "drawn")]
    pub(crate) run_ms: Option<u64>,
    /// Print every event of a single world.
    #[arg(long, conflicts_with = "seeds")]
    pub(crate) tell: bool,
    /// The number of worlds that run in parallel. Defaults to one per core.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1024))]
    pub(crate) jobs: Option<u16>,
}
