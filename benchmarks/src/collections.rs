//! The `collections` benchmark compares the cost of a Redis command at a million elements with its cost at a hundred.
//!
//! Each size has its own writer and peer, so it pays for its own background work. A quiet client writes beside the load.

mod load;

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::Args;
use serde::Serialize;
use tokio::task::spawn_blocking;
use tombolo_harness::free_address;

use self::load::{CollectionCommand, CollectionLoad};
use crate::cluster::BenchCluster;
use crate::report::GoalThreshold::AtMost;
use crate::report::{ReportTable, median, quotient};
use crate::run::{BenchRun, Benchmark};

const SMALL: u64 = 100;
/// The pushes to each small list, which must stay small.
const PUSHES_PER_SMALL_LIST: u64 = 50;
const MEMORY_BYTES: usize = 4 << 30;
const TIMEOUT: Duration = Duration::from_mins(5);

/// The commands that share a collection. A round runs them in this order, so a list returns to its length.
const SEQUENCES: [&[CollectionCommand]; 3] = [
    &[CollectionCommand::Lpush, CollectionCommand::Rpop],
    &[CollectionCommand::Hset],
    &[CollectionCommand::Zincrby, CollectionCommand::Zrank],
];

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The number of rounds.
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// The elements of the large collections.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1_000..))]
    elements: u64,
    /// The commands of each kind per round and size.
    #[arg(long, default_value_t = 30_000, value_parser = clap::value_parser!(u64).range(5_000..))]
    commands: u64,
    /// The numbers of connections. More of them share each sync, so that the command itself weighs more.
    #[arg(long, default_value = "1,16", value_delimiter = ',', value_parser = clap::value_parser!(u16).range(1..=256))]
    connections: Vec<u16>,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let columns = [
            ("writer's cpu µs", 1),
            ("peer's cpu µs", 1),
            ("journal bytes", 0),
            ("pages", 2),
            ("quiet p99 ms", 1),
        ];
        let mut table = ReportTable::new("for one command", columns);
        for sequence in SEQUENCES {
            self.compare(run, sequence, &mut table).await?;
        }
        run.report.push("Commands", "Elements have 100 bytes, and the bound is 4 GiB.", table);
        Ok(())
    }
}

impl Options {
    async fn compare(
        &self,
        run: &mut BenchRun,
        sequence: &[CollectionCommand],
        table: &mut ReportTable,
    ) -> anyhow::Result<()> {
        let large = CollectionLoad { keys: 1, elements: self.elements, commands: self.commands };
        let mut small = CollectionLoad { elements: SMALL, ..large };
        if sequence.contains(&CollectionCommand::Lpush) {
            small.keys = self.commands / PUSHES_PER_SMALL_LIST;
        }
        let sides = [
            FilledPair::start(run, small, sequence[0]).await?,
            FilledPair::start(run, large, sequence[0]).await?,
        ];
        for &connections in &self.connections {
            let name = format!("{sequence:?} × {connections}");
            let turn = async |side: usize| sides[side].run(sequence, connections).await;
            let rounds = run.report.surroundings.rounds(&name, self.rounds, 2, turn).await?;
            for (nth, command) in sequence.iter().enumerate() {
                let name = format!("{} × {connections}", command.name());
                let costs = |side: usize| rounds.iter().map(|round| round[side][nth]).collect();
                let [small, large]: [Vec<_>; 2] = [0, 1].map(costs);
                table.push(format!("{name}, {SMALL} elements"), medians(&small));
                table.push(format!("{name}, {} elements", self.elements), medians(&large));
                add_goals(run, &name, *command, &small, &large);
            }
        }
        for side in &sides {
            side.cluster.check_digests().await?;
        }
        Ok(())
    }
}

/// The mean cost of one command in a round.
#[derive(Debug, Clone, Copy)]
struct CommandCost {
    writer_cpu_us: f64,
    peer_cpu_us: f64,
    journal_bytes: f64,
    pages: f64,
    quiet_p99_ms: f64,
}

fn medians(rounds: &[CommandCost]) -> [f64; 5] {
    [
        median(rounds.iter().map(|cost| cost.writer_cpu_us)),
        median(rounds.iter().map(|cost| cost.peer_cpu_us)),
        median(rounds.iter().map(|cost| cost.journal_bytes)),
        median(rounds.iter().map(|cost| cost.pages)),
        median(rounds.iter().map(|cost| cost.quiet_p99_ms)),
    ]
}

fn add_goals(
    run: &mut BenchRun,
    name: &str,
    command: CollectionCommand,
    small: &[CommandCost],
    large: &[CommandCost],
) {
    let ratios = |of: fn(&CommandCost) -> f64| -> Vec<_> {
        small.iter().zip(large).map(|(small, large)| of(large) / of(small)).collect()
    };
    let mut goal = |what: &str, most: f64, rounds: Vec<f64>| {
        run.report.add_median_goal(&format!("{name}: {what}"), AtMost(most), &rounds);
    };
    goal("writer's cpu, large ÷ small", 2.0, ratios(|cost| cost.writer_cpu_us));
    goal("a quiet client's p99, ms", 25.0, large.iter().map(|cost| cost.quiet_p99_ms).collect());
    if command != CollectionCommand::Zrank {
        goal("peer's cpu, large ÷ small", 2.0, ratios(|cost| cost.peer_cpu_us));
        goal("journal, large ÷ small", 2.0, ratios(|cost| cost.journal_bytes));
        goal("pages written", 3.0, large.iter().map(|cost| cost.pages).collect());
    }
}

/// A writer and its peer, with collections of one size.
struct FilledPair {
    cluster: BenchCluster,
    redis: SocketAddr,
    load: CollectionLoad,
}

/// The work of a pair since its start.
struct PairTotals {
    writer_cpu: Duration,
    peer_cpu: Duration,
    journal_bytes: u64,
    pages: u64,
}

impl FilledPair {
    async fn start(
        run: &BenchRun,
        load: CollectionLoad,
        command: CollectionCommand,
    ) -> anyhow::Result<Self> {
        let redis = free_address();
        let cluster = BenchCluster::start(&run.site, &["writer", "peer"], |settings| {
            settings.region.memory_bytes_max = MEMORY_BYTES;
            settings.listen.redis = (settings.region.name.as_str() == "writer").then_some(redis);
        })
        .await?;
        spawn_blocking(move || load.fill(redis, command))
            .await?
            .context("cannot fill the collection")?;
        Ok(Self { cluster, redis, load })
    }

    async fn run(
        &self,
        sequence: &[CollectionCommand],
        connections: u16,
    ) -> anyhow::Result<Vec<CommandCost>> {
        let Self { redis, load, .. } = *self;
        let us_each = |cpu: Duration| cpu.as_secs_f64() * quotient(1_000_000, load.commands);
        let mut costs = Vec::new();
        let mut before = self.settled_totals().await?;
        for &command in sequence {
            let quiet = spawn_blocking(move || load.run(redis, command, connections)).await??;
            let after = self.settled_totals().await?;
            costs.push(CommandCost {
                writer_cpu_us: us_each(after.writer_cpu.saturating_sub(before.writer_cpu)),
                peer_cpu_us: us_each(after.peer_cpu.saturating_sub(before.peer_cpu)),
                journal_bytes: quotient(after.journal_bytes - before.journal_bytes, load.commands),
                pages: quotient(after.pages - before.pages, load.commands),
                quiet_p99_ms: quiet.p99_us / 1e3,
            });
            before = after;
        }
        Ok(costs)
    }

    async fn settled_totals(&self) -> anyhow::Result<PairTotals> {
        let [writer, peer] = self.cluster.regions.as_slice() else { bail!("expected two regions") };
        self.cluster.wait_converged(TIMEOUT).await?;
        tokio::try_join!(writer.wait_at_rest(), peer.wait_at_rest())?;
        Ok(PairTotals {
            writer_cpu: writer.process.cpu()?,
            peer_cpu: peer.process.cpu()?,
            journal_bytes: writer.metric("tombolo_journal_written_bytes_total").await?,
            pages: writer.metric("tombolo_collection_pages_written_total").await?,
        })
    }
}
