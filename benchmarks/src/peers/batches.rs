//! The `batches` benchmark compares `POST /v1/batch` with pipelined, durable `SET`s in Redis.

use clap::Args;
use serde::Serialize;

use super::installed::StorePrograms;
use super::store::ComparedStore;
use super::{redis, tombolo};
use crate::load::{BenchLoad, KEYS, LoadLength, RequestKind};
use crate::report::{GoalThreshold, ReportTable, median};
use crate::run::{BenchRun, Benchmark};

const PIPELINED: u32 = 16;

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The length of a turn, in seconds.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// The number of rounds.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// The numbers of entries in a batch.
    #[arg(long, value_delimiter = ',', default_values_t = [16, 100], value_parser = clap::value_parser!(u32).range(2..=1_000))]
    entries: Vec<u32>,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let ours = tombolo::alone(&run.site).await?;
        let redis = redis::alone(&StorePrograms::fetch(&run.site)?, ComparedStore::Redis).await?;
        run.report.surroundings.sample().await?;
        let mut table = ReportTable::new("items/s", [("Tombolo", 0), ("Redis", 0)]);
        let length = LoadLength::seconds(0, self.seconds);
        let mut trial = 0;
        for &entries in &self.entries {
            let mut turn = async |side: usize| {
                let (store, items) = [(&ours, entries), (&redis, PIPELINED)][side];
                let server = store.server;
                let work = RequestKind::Batch(items);
                trial += 1;
                let load = BenchLoad { server, connections: 64, keys: KEYS, trial, work, length };
                let writes = async {
                    let outcome = load.run_in(&store.protocol).await?;
                    store.protocol.read_back(server, &outcome.written).await?;
                    Ok(outcome.per_second() * f64::from(items))
                };
                store.turn(writes).await
            };
            // The warm-up creates the items, and background work for the first round.
            turn(0).await?;
            turn(1).await?;
            let name = format!("batches of {entries}");
            let rounds = run.report.surroundings.rounds(&name, self.rounds, 2, turn).await?;
            table.push(&name, [0, 1].map(|side| median(rounds.iter().map(|rates| rates[side]))));
            let ratios: Vec<_> = rounds.iter().map(|rates| rates[0] / rates[1]).collect();
            let goal = format!("{name}: items/s ÷ Redis with {PIPELINED} pipelined SETs");
            run.report.add_median_goal(&goal, GoalThreshold::AtLeast(0.6), &ratios);
        }
        let text =
            format!("64 connections, {KEYS} keys. Redis always gets {PIPELINED} SETs at once.");
        run.report.push("Batches", &text, table);
        Ok(())
    }
}
