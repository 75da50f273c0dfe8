//! The `peers` benchmark runs the load of `write` on Tombolo and other stores, alternating in one run.
//!
//! Every store starts with stated settings on the same disk. Clients use its own protocol, at about equal
//! cost. The stores first run alone, then with a replica. The last writes are read back after each trial. The
//! table names every store that beats Tombolo.

mod column;
mod copying;
mod couch;
mod etcd;
mod installed;
mod postgres;
mod redis;
mod running;
mod store;
mod tombolo;
mod turn;

use std::fs;
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use serde::Serialize;
use serde_json::Value;

use crate::load::{self, Extent, KEYS, Load, Work};
use crate::report;
use crate::run::{Benchmark, Run};
use column::{Column, KINDS};
use copying::Copying;
use installed::Installed;
use running::Running;
use store::{Copies, Store};

/// The number of connections that preload the items.
const FILL_CONNECTIONS: u32 = 64;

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
        default_values = ["redis", "redis-everysec", "postgres", "etcd", "pouchdb"]
    )]
    stores: Vec<Store>,
    /// Skips reads and replication, which have no goals.
    #[arg(long)]
    only_goals: bool,
}

impl Benchmark for Options {
    const NAME: &'static str = "peers";

    fn title(&self) -> String {
        "Tombolo and other stores, the same work in turns".to_owned()
    }

    async fn measure(&self, run: &mut Run) -> anyhow::Result<()> {
        let installed = Installed::fetch()?;
        let mut bench = Bench { options: self, run, installed, turn: 0, terms: Vec::new() };
        let mut columns = Vec::new();
        let measured = bench.measure(&mut columns).await;
        bench.tell(&columns)?;
        measured
    }
}

/// The state of a comparison.
struct Bench<'a> {
    options: &'a Options,
    run: &'a mut Run,
    installed: Installed,
    turn: u32,
    /// Each store's guarantees, or the reason for its absence.
    terms: Vec<String>,
}

impl Bench<'_> {
    /// Runs all trials. Results from before an error are kept.
    async fn measure(&mut self, columns: &mut Vec<Column>) -> anyhow::Result<()> {
        self.alone(columns).await?;
        if self.options.only_goals {
            return Ok(());
        }
        for column in columns {
            let title = column.store.title();
            report::progress(&format!("{title} with a copy"));
            match self.with_copy(column.store).await {
                Ok(copying) => column.copying = Some(copying),
                Err(error) if column.store.is_required() => return Err(error),
                Err(error) => self.explain(column.store, &format!("NO COPY MEASURED: {error:#}")),
            }
        }
        Ok(())
    }

    /// Starts every store and runs the rounds. A store that fails to start gets no column.
    async fn alone(&mut self, columns: &mut Vec<Column>) -> anyhow::Result<()> {
        let mut stores = Vec::new();
        for store in [Store::Tombolo].into_iter().chain(self.options.stores.iter().copied()) {
            if columns.iter().any(|column| column.store == store) {
                continue;
            }
            match self.start(store, Copies::None).await {
                Ok(running) => {
                    let version = store.version(&self.installed)?;
                    self.explain(store, &format!("{version}: {}", store.terms()));
                    stores.push(running);
                    columns.push(Column::new(store));
                }
                Err(error) if store.is_required() => return Err(error),
                Err(error) => self.explain(store, &format!("LEFT OUT: {error:#}")),
            }
        }
        for round in 1..=self.options.rounds {
            for (index, kind) in KINDS.into_iter().enumerate() {
                if self.options.only_goals && kind.work == Work::Get {
                    continue;
                }
                let Self { options, run, turn: last_turn, .. } = self;
                let surroundings = &mut run.report.surroundings;
                surroundings.look().await?;
                let taken = surroundings.round(round, stores.len(), async |place| {
                    let (store, running) = (columns[place].store, &stores[place]);
                    let title = format!("{}, {}", store.title(), kind.title());
                    report::progress(&format!("round {round}: {title}"));
                    *last_turn += 1;
                    let load = Load {
                        server: running.server,
                        connections: kind.connections,
                        keys: store.keys(),
                        turn: *last_turn,
                        work: kind.work,
                        extent: Extent::Time {
                            warm_up: Duration::from_secs(options.warm_up_seconds),
                            measured: Duration::from_secs(options.seconds),
                        },
                    };
                    turn::take(running, &load).await.context(title)
                });
                for (turn, column) in taken.await?.into_iter().zip(&mut *columns) {
                    column.turns[index].push(turn);
                }
            }
        }
        Ok(())
    }

    /// Starts a store with a replica and measures replication.
    async fn with_copy(&mut self, store: Store) -> anyhow::Result<Copying> {
        let running = self.start(store, Copies::Some).await?;
        let time = Duration::from_secs(self.options.seconds);
        let turn = self.next_turn();
        self.next_turn();
        let copying = copying::measure(&running, store.keys(), time, turn).await;
        copying.with_context(|| format!("{} with a copy", store.title()))
    }

    /// Starts a store in its own folder and preloads all items, or a tenth if it has a replica.
    async fn start(&mut self, store: Store, copies: Copies) -> anyhow::Result<Running> {
        let folder = self.run.folder().join(format!("{store:?}-{copies:?}"));
        fs::create_dir(&folder)?;
        report::progress(&format!("starting {}", store.title()));
        let running = store.start(&self.run.binary, &self.installed, &folder, copies).await;
        let running = running.with_context(|| format!("cannot start {}", store.title()))?;
        if store != Store::Pouchdb {
            let load = Load {
                server: running.server,
                connections: FILL_CONNECTIONS,
                keys: store.keys(),
                turn: self.next_turn(),
                work: Work::Fill { written: 0 },
                extent: Extent::Requests(match copies {
                    Copies::None => store.keys().into(),
                    Copies::Some => u64::from(store.keys()) / 10,
                }),
            };
            load.run_in(&running.language).await.context("the first writes")?;
        }
        Ok(running)
    }

    fn explain(&mut self, store: Store, what: &str) {
        self.terms.push(format!("{} {what}", store.title()));
    }

    fn next_turn(&mut self) -> u32 {
        self.turn += 1;
        self.turn
    }

    fn tell(self, columns: &[Column]) -> anyhow::Result<()> {
        let Options { seconds, warm_up_seconds, rounds, .. } = self.options;
        let (bytes, report) = (load::VALUE_BYTES, &mut self.run.report);
        let text = format!(
            "{bytes}-byte JSON values, {KEYS} keys, {seconds} s measured after \
             {warm_up_seconds} s; rounds: {rounds}, of which medians"
        );
        report.push("The stores", &self.terms.join("\n"), ());
        report.push("Side by side", &text, column::table(columns));
        for (index, kind) in KINDS.iter().enumerate() {
            let text = "Time to the answer, all rounds.";
            report.push(&kind.title(), text, column::times(columns, index)?);
        }
        column::want(&self.options.stores, columns, report);
        report.push("Every round", "", columns.iter().map(Column::rounds).collect::<Value>());
        Ok(())
    }
}
