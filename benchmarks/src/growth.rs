//! The `growth` benchmark measures speed, memory, disk use and restart time as a region grows.
//!
//! At each size the region alternates with one that stays small, so that only the item count differs. Then it
//! is killed under load once per round, and must keep its acknowledged writes.

mod crash;
mod size;
mod sustained;

use std::cell::Cell;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use serde::Serialize;

use crate::binary::Binary;
use crate::cluster::{Cluster, Region};
use crate::disk;
use crate::load::{Extent, KEYS_MAX, Load, Work};
use crate::report::{self, whole};
use crate::run::{Benchmark, Run};
use crate::surroundings::Surroundings;
use crate::turn::{self, Turn};
use size::{ITEMS_OF_ROOM, ITEMS_OF_SPEED, Size};

/// The number of connections of every load.
const CONNECTIONS: u32 = 64;
/// The writes between checks of the overlay. Clients pause before a full overlay would refuse them.
const WRITES_AT_ONCE: u32 = 2_000 * CONNECTIONS;

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The item counts to measure. The smallest is the baseline.
    #[arg(
        long,
        value_delimiter = ',',
        default_values_t = [10_000, 100_000, 1_000_000],
        value_parser = clap::value_parser!(u32).range(1_000..=i64::from(KEYS_MAX))
    )]
    items: Vec<u32>,
    /// The mean number of random updates per item before disk use is measured. Sizes above a million get
    /// none, since that would take hours.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(0..=100))]
    updates: u32,
    /// The length of a trial, and of the load before a kill, in seconds. Write trials continue until a layer
    /// is materialized.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// The warm-up before reads, in seconds.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(0..=600))]
    warm_up_seconds: u64,
    /// The number of rounds, and of kills, at each size.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// Skips reads and the item counts that have no goal.
    #[arg(long)]
    only_goals: bool,
}

impl Benchmark for Options {
    const NAME: &'static str = "growth";

    fn title(&self) -> String {
        "Tombolo, one region with more and more items".to_owned()
    }

    async fn measure(&self, run: &mut Run) -> anyhow::Result<()> {
        let mut items = self.items.clone();
        items.sort_unstable();
        items.dedup();
        let smallest = *items.first().context("no number of items")?;
        let mut bench = Bench::start(self, &run.binary, run.folder(), smallest).await?;
        let mut sizes = Vec::new();
        let measured = async {
            for items in items {
                let size = bench.grow(items, &mut run.report.surroundings).await;
                sizes.push(size.with_context(|| format!("with {} items", whole(items.into())))?);
            }
            Ok(())
        };
        let measured = measured.await;
        size::tell(&sizes, self, &mut run.report)?;
        measured
    }
}

/// Both regions.
struct Bench<'a> {
    options: &'a Options,
    growing: Region,
    /// The baseline region, which keeps the smallest item count.
    small: Region,
    items_of_small: u32,
    /// The item count of the growing region.
    items: u32,
    /// The number of loads so far.
    turns: Cell<u32>,
}

/// Selects one of the two regions.
#[derive(Debug, Clone, Copy)]
enum Which {
    Growing,
    Small,
}

impl<'a> Bench<'a> {
    async fn start(
        options: &'a Options,
        binary: &Binary,
        folder: &Path,
        items_of_small: u32,
    ) -> anyhow::Result<Self> {
        let mut regions = Vec::new();
        // The regions are separate clusters.
        for name in ["us-east", "eu-west"] {
            regions.extend(Cluster::start(binary, folder, &[name], |_| {}).await?.regions);
        }
        let (small, growing) = regions.pop().zip(regions.pop()).context("not two regions")?;
        let turns = Cell::default();
        let bench = Self { options, growing, small, items_of_small, items: 0, turns };
        bench.write(Which::Small, items_of_small, 0, |written| Work::Fill { written }).await?;
        Ok(bench)
    }

    /// Grows the region to `items` and measures it.
    async fn grow(&mut self, items: u32, surroundings: &mut Surroundings) -> anyhow::Result<Size> {
        let Options { updates, only_goals, .. } = *self.options;
        let is_asked_for = |goals_are_about| !only_goals || items == goals_are_about;
        let written = self.items - self.items % CONNECTIONS;
        self.write(Which::Growing, items, written, |written| Work::Fill { written }).await?;
        self.items = items;
        if items <= ITEMS_OF_ROOM && is_asked_for(ITEMS_OF_ROOM) {
            for _ in 0..updates {
                self.write(Which::Growing, items, 0, |_| Work::Put).await?;
            }
        }
        self.growing.process.wait_rest().await?;
        let mut size = Size::new(items, disk::used_bytes(&self.growing.data_dir)?);
        size.saw_memory(self.growing.process.resident_bytes()?);
        if is_asked_for(ITEMS_OF_SPEED) {
            self.take_turns(&mut size, surroundings).await?;
        }
        if is_asked_for(ITEMS_OF_ROOM) {
            self.crash(&mut size).await?;
        }
        Ok(size)
    }

    /// Measures writes in both regions and reads in the growing one.
    async fn take_turns(
        &self,
        size: &mut Size,
        surroundings: &mut Surroundings,
    ) -> anyhow::Result<()> {
        let Options { seconds, warm_up_seconds, rounds, only_goals, .. } = *self.options;
        let [warm_up, measured] = [warm_up_seconds, seconds].map(Duration::from_secs);
        // Every trial must begin just after a layer was materialized, the first one too.
        self.put(Which::Growing, Duration::ZERO).await?;
        for round in 1..=rounds {
            let items = whole(self.items.into());
            report::progress(&format!("{items} items: round {round} of {rounds}"));
            surroundings.look().await?;
            let taken = surroundings.round(round, 2, async |side| {
                self.put([Which::Growing, Which::Small][side], measured).await
            });
            let sides = [&mut size.puts, &mut size.puts_of_small];
            taken.await?.into_iter().zip(sides).for_each(|(turn, turns)| turns.push(turn));
            size.saw_memory(self.growing.process.resident_bytes()?);
            if !only_goals {
                let extent = Extent::Time { warm_up, measured };
                let get = self.load(Which::Growing, self.items, Work::Get, extent);
                size.gets.push(turn::take(&self.growing.process, &get).await?.0);
                size.saw_memory(self.growing.process.resident_bytes()?);
            }
        }
        Ok(())
    }

    /// Runs a write trial in one region.
    async fn put(&self, region: Which, time_min: Duration) -> anyhow::Result<Turn> {
        let items = match region {
            Which::Growing => self.items,
            Which::Small => self.items_of_small,
        };
        let load = |extent| self.load(region, items, Work::Put, extent);
        sustained::take(self.region(region), time_min, load).await
    }

    /// Kills the growing region under load and restarts it.
    async fn crash(&mut self, size: &mut Size) -> anyhow::Result<()> {
        let Options { seconds, rounds, .. } = *self.options;
        let after = Duration::from_secs(seconds);
        for round in 1..=rounds {
            let items = whole(self.items.into());
            report::progress(&format!("{items} items: SIGKILL {round} of {rounds}"));
            let until_killed = Extent::UntilKilled { after };
            let put = self.load(Which::Growing, self.items, Work::Put, until_killed);
            size.restarts.push(crash::restart(&mut self.growing, &put, after).await?);
        }
        Ok(())
    }

    /// Makes `items - first` writes at full speed, then waits until all sealed layers are materialized.
    /// `work` maps the number of earlier writes to the next part's work.
    async fn write(
        &self,
        region: Which,
        items: u32,
        first: u32,
        work: fn(u32) -> Work,
    ) -> anyhow::Result<()> {
        for written in (first..items).step_by(WRITES_AT_ONCE as usize) {
            let [done, all] = [written, items].map(|items| whole(items.into()));
            report::progress(&format!("{all} items: {done} written"));
            let part = Extent::Requests(WRITES_AT_ONCE.min(items - written).into());
            self.region(region).wait_materialized(1).await?;
            self.load(region, items, work(written), part).run().await?;
        }
        self.region(region).wait_materialized(0).await
    }

    /// Builds the next load for one region.
    fn load(&self, region: Which, keys: u32, work: Work, extent: Extent) -> Load {
        self.turns.set(self.turns.get() + 1);
        let (server, turn) = (self.region(region).api, self.turns.get());
        Load { server, connections: CONNECTIONS, keys, turn, work, extent }
    }

    fn region(&self, region: Which) -> &Region {
        match region {
            Which::Growing => &self.growing,
            Which::Small => &self.small,
        }
    }
}
