//! The `peers` benchmark runs the load of `write` on Tombolo and other stores, alternating in one run.
//!
//! Every store starts with stated settings on the same disk. Clients use its own protocol, at about equal
//! cost. The stores first run alone, then with a replica. The last writes are read back after each trial.

pub(crate) mod batches;
pub(crate) mod callgrind;
mod column;
pub(crate) mod commands;
mod couch;
mod etcd;
pub(crate) mod filters;
mod installed;
pub(crate) mod instructions;
mod postgres;
mod redis;
mod replication;
mod running;
pub(crate) mod scans;
mod store;
mod tombolo;

use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use serde::Serialize;

pub(crate) use self::postgres::POSTGRES_TABLE;
use crate::load::{self, BenchLoad, KEYS, LoadLength, RequestKind};
use crate::report;
use crate::run::{BenchRun, Benchmark};
use crate::trial::LoadTrial;
use column::{KINDS, StoreResults};
use installed::StorePrograms;
use replication::ReplicationCost;
use running::RunningStore;
use store::{ComparedStore, Copies};

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The measured time of each trial, in seconds.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// The warm-up before each trial, in seconds.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(0..=600))]
    warm_up_seconds: u64,
    /// The number of rounds.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// The stores to compare with Tombolo.
    #[arg(
        long,
        value_delimiter = ',',
        default_values = ["redis", "redis-everysec", "kvrocks", "postgres", "etcd", "pouchdb"]
    )]
    stores: Vec<ComparedStore>,
    /// Skips reads and replication, which have no goals.
    #[arg(long)]
    only_goals: bool,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let installed = StorePrograms::fetch(&run.site)?;
        let mut bench = Bench { options: self, run, installed, trial: 0, terms: Vec::new() };
        let mut columns = Vec::new();
        let measured = bench.measure(&mut columns).await;
        bench.add_to_report(&columns);
        measured
    }
}

struct Bench<'a> {
    options: &'a Options,
    run: &'a mut BenchRun,
    installed: StorePrograms,
    trial: u32,
    /// Each store's guarantees, or the reason for its absence.
    terms: Vec<String>,
}

impl Bench<'_> {
    /// Runs all trials. Results from before an error are kept.
    async fn measure(&mut self, columns: &mut Vec<StoreResults>) -> anyhow::Result<()> {
        self.alone(columns).await?;
        if self.options.only_goals {
            return Ok(());
        }
        for column in columns {
            let title = column.store.title();
            report::progress(&format!("{title} with a replica"));
            match self.with_replica(column.store).await {
                Ok(cost) => column.replication = Some(cost),
                Err(error) if column.store.is_required() => return Err(error),
                Err(error) => {
                    self.explain(column.store, &format!("REPLICATION NOT MEASURED: {error:#}"));
                }
            }
        }
        Ok(())
    }

    /// Starts every store and runs the rounds. A store that fails to start gets no column.
    async fn alone(&mut self, columns: &mut Vec<StoreResults>) -> anyhow::Result<()> {
        let mut stores = Vec::new();
        for store in [ComparedStore::Tombolo].into_iter().chain(self.options.stores.iter().copied())
        {
            if columns.iter().any(|column| column.store == store) {
                continue;
            }
            match self.start(store, Copies::None).await {
                Ok(running) => {
                    let version = store.version(&self.installed)?;
                    self.explain(store, &format!("{version}: {}", store.terms()));
                    stores.push(running);
                    columns.push(StoreResults::new(store));
                }
                Err(error) if store.is_required() => return Err(error),
                Err(error) => self.explain(store, &format!("SKIPPED: {error:#}")),
            }
        }
        for round in 1..=self.options.rounds {
            for (index, kind) in KINDS.into_iter().enumerate() {
                if self.options.only_goals && kind.work == RequestKind::Get {
                    continue;
                }
                let Self { options, run, trial: last_trial, .. } = self;
                let noise = &mut run.report.surroundings;
                noise.sample().await?;
                let taken = noise.round(round, stores.len(), async |place| {
                    let store = columns[place].store;
                    let running = &stores[place];
                    let title = format!("{}, {}", store.title(), kind.title());
                    report::progress(&format!("round {round}: {title}"));
                    *last_trial += 1;
                    let load = BenchLoad {
                        server: running.server,
                        connections: kind.connections,
                        keys: store.keys(),
                        trial: *last_trial,
                        work: kind.work,
                        length: LoadLength::seconds(options.warm_up_seconds, options.seconds),
                    };
                    let trial = LoadTrial::run(&running.processes, &running.protocol, &load);
                    let trial = trial.await.context(title)?;
                    running.protocol.read_back(running.server, &trial.written).await?;
                    Ok(trial)
                });
                for (turn, column) in taken.await?.into_iter().zip(&mut *columns) {
                    column.trials[index].push(turn);
                }
            }
        }
        Ok(())
    }

    /// Starts a store with a replica and measures replication.
    async fn with_replica(&self, store: ComparedStore) -> anyhow::Result<ReplicationCost> {
        let running = self.start(store, Copies::Some).await?;
        let time = Duration::from_secs(self.options.seconds);
        let cost = replication::measure(&running, store.keys(), time, self.trial + 1).await;
        cost.with_context(|| format!("{} with a replica", store.title()))
    }

    /// Starts a store in its own folder and preloads all items, or a tenth if it has a replica.
    async fn start(&self, store: ComparedStore, copies: Copies) -> anyhow::Result<RunningStore> {
        report::progress(&format!("starting {}", store.title()));
        let running = store.start(&self.installed, copies).await;
        let running = running.with_context(|| format!("cannot start {}", store.title()))?;
        if store != ComparedStore::Pouchdb {
            let keys = if copies == Copies::None { store.keys() } else { store.keys() / 10 };
            let load = BenchLoad::fill(running.server, keys);
            load.run_in(&running.protocol).await.context("the first writes")?;
        }
        Ok(running)
    }

    fn explain(&mut self, store: ComparedStore, what: &str) {
        self.terms.push(format!("{} {what}", store.title()));
    }

    fn add_to_report(self, columns: &[StoreResults]) {
        let Options { seconds, warm_up_seconds, rounds, .. } = self.options;
        let bytes = load::VALUE_BYTES;
        let report = &mut self.run.report;
        let text = format!(
            "{bytes}-byte JSON values, {KEYS} keys, {seconds} s measured after \
             {warm_up_seconds} s; rounds: {rounds}, of which medians"
        );
        report.push("The stores", &self.terms.join("\n"), None);
        report.push("Side by side", &text, column::table(columns));
        column::add_goals(&self.options.stores, columns, report);
    }
}
