//! The benchmarks measure Tombolo and its baselines, alternating within one run. `Measure` lists them.
//!
//! They start the unmodified binary, use only its public listeners and check that acknowledged writes are
//! readable. They leave no process or data behind. They need Linux, because they read `/proc`.

mod application;
mod archive;
mod arrivals;
mod binary;
mod cluster;
mod collections;
mod database;
mod devices;
mod disk;
mod documents;
mod endurance;
mod floor;
mod growth;
mod heal;
mod http;
mod idle;
mod join;
mod keys;
mod latency;
mod load;
mod machine;
mod noise;
mod pair;
mod peers;
mod publish;
mod ratios;
mod reactions;
mod report;
mod run;
mod security;
mod sets;
mod sizes;
mod spaces;
mod strategies;
mod trial;
mod versus;
mod wire;
mod workloads;
mod write;

use std::process::ExitCode;

use anyhow::bail;
use clap::{Parser, Subcommand};
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::LocalSet;

use run::{BenchCommand, FinishedRun};

/// Measures the speed and memory use of Tombolo against baselines.
#[derive(Debug, Parser)]
#[command(version)]
struct BenchCli {
    #[command(subcommand)]
    action: BenchAction,
}

#[derive(Debug, Subcommand)]
enum BenchAction {
    #[command(flatten)]
    Measure(Measure),
    /// Compares two runs of one benchmark.
    Compare(report::CompareOptions),
    /// Runs the baseline server of `write`.
    #[command(hide = true)]
    Floor(floor::Options),
}

macro_rules! benchmarks {
    ($(#[doc = $help:literal] $name:ident($options:ty),)+) => {
        /// The benchmarks.
        #[derive(Debug, Subcommand)]
        enum Measure {
            $(#[doc = $help] $name(BenchCommand<$options>),)+
        }

        impl Measure {
            async fn run(&self) -> anyhow::Result<FinishedRun> {
                match self {
                    $(Self::$name(command) => {
                        command.run(&stringify!($name).to_lowercase(), $help.trim()).await
                    })+
                }
            }
        }
    };
}

benchmarks! {
    /// An application's write: indexed documents with TLS, tokens and keys in three regions, compared with Postgres.
    Documents(documents::Options),
    /// Durable PUTs and GETs of one region, compared with the raw disk and a minimal server.
    Write(write::Options),
    /// Speed, memory, disk and restarts of one region as the number of items grows.
    Growth(growth::Options),
    /// Disk space and disk writes with random keys, an index, a backup and a very large state file.
    Sizes(sizes::Options),
    /// Memory, disk and the cost of a write over half an hour, with three users, an outage and restarts.
    Endurance(endurance::Options),
    /// Ten million idempotency keys in bounded memory, and keyed writes compared with unkeyed ones.
    Keys(keys::Options),
    /// Writes, memory and takeovers of a region on Postgres.
    Database(database::Options),
    /// The writes of four nodes with eight spaces, compared with those of one node, and a kill.
    Spaces(spaces::Options),
    /// The cost of an add to a set of 100 and of 100,000 elements, in the writer and in a peer.
    Sets(sets::Options),
    /// The cost of Redis commands at a hundred and at a million elements, in the writer and in a peer.
    Collections(collections::Options),
    /// Loading a file, updates of documents, streams of the change feed, expiry, and bounded counters.
    Application(application::Options),
    /// Durable PUTs, compared with those of another binary.
    Versus(versus::Options),
    /// The cost of a partition and the recovery from it, under load.
    Heal(heal::Options),
    /// The speed at which an empty region copies the state over a long link, while writes go on.
    Join(join::Options),
    /// Replication bytes per write, and how much connected peers slow down writes.
    Wire(wire::Options),
    /// Durable PUTs with TLS and tokens, compared with the same without.
    Security(security::Options),
    /// Durable PUTs with an archive, compared with the same without, and the speed of a restore to a time.
    Archive(archive::Options),
    /// Local write latency and replication delay, with realistic latency between regions.
    Latency(latency::Options),
    /// The same load on Redis, Kvrocks, Postgres, etcd and a Couch-compatible server.
    Peers(peers::Options),
    /// Batches, compared with pipelined writes to Redis.
    Batches(peers::batches::Options),
    /// Redis commands, compared with Redis and Kvrocks by redis-benchmark.
    Redis(peers::commands::Options),
    /// Instructions and allocations for one request, counted by valgrind, compared with Redis.
    Instructions(peers::instructions::Options),
    /// Short scans, compared with those of Postgres.
    Scans(peers::scans::Options),
    /// Filtered counts and scans, compared with those of Postgres.
    Filters(peers::filters::Options),
    /// Offline devices and shared editors, compared with their reference servers.
    Devices(devices::Options),
    /// The CPU time, wake-ups and memory of idle regions.
    Idle(idle::Options),
    /// The core workloads of YCSB, from several regions at once.
    Workloads(workloads::Options),
    /// Latency, staleness and failures of every strategy; writes benchmarks/STRATEGIES.md.
    Strategies(strategies::Options),
    /// The time that the demo takes to start, and that regions take to report a fault.
    Reactions(reactions::Options),
    /// Runs the benchmarks that have goals, and fails unless every goal is met.
    Ratios(ratios::Options),
    /// Measures one part of the published figures, and writes those into the READMEs.
    Publish(publish::Options),
}

/// The floor runs in this executable and must have the same allocator as the store.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let done = match BenchCli::parse().action {
        BenchAction::Measure(benchmark) => measure(&benchmark),
        BenchAction::Compare(options) => report::compare(&options),
        BenchAction::Floor(options) => floor::run(&options),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            report::progress(&format!("error: {error:#}"));
            ExitCode::FAILURE
        }
    }
}

/// Runs a benchmark on one thread, to leave the server as much CPU as possible.
fn measure(benchmark: &Measure) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let measured = until_signal(async { benchmark.run().await?.measured });
    LocalSet::new().block_on(&runtime, measured)
}

/// Runs `work` until a terminating signal arrives. Dropping `work` then removes its processes and files.
async fn until_signal(work: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<()> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    let mut hang_up = signal(SignalKind::hangup())?;
    let mut quit = signal(SignalKind::quit())?;
    tokio::select! {
        done = work => done,
        _ = interrupt.recv() => bail!("interrupted"),
        _ = terminate.recv() => bail!("terminated"),
        _ = hang_up.recv() => bail!("the terminal was closed"),
        _ = quit.recv() => bail!("received SIGQUIT"),
    }
}

#[cfg(test)]
mod tests {
    use std::future;

    use rustix::process::{Signal, getpid, kill_process};

    use super::*;

    #[tokio::test]
    async fn work_is_dropped_at_every_signal_that_ends_a_program() {
        for signal in [Signal::INT, Signal::TERM, Signal::HUP, Signal::QUIT] {
            let work = async {
                kill_process(getpid(), signal)?;
                future::pending().await
            };
            until_signal(work).await.unwrap_err();
        }
    }
}
