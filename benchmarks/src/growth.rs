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
use crate::cluster::{BenchCluster, BenchRegion};
use crate::disk;
use crate::load::{KEYS_MAX, Load, LoadLength, Work};
use crate::noise::MachineNoise;
use crate::report::{self, whole};
use crate::run::{BenchRun, Benchmark};
use crate::trial::{self, LoadTrial};
use size::{FOOTPRINT_GOAL_ITEMS, SPEED_GOAL_ITEMS, Size};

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
    /// The length of a trial, and of the load before a kill, in seconds. Write trials continue until a
    /// write buffer is flushed.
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

    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let mut items = self.items.clone();
        items.sort_unstable();
        items.dedup();
        let smallest = *items.first().context("--items needs at least one count")?;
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
        size::add_to_report(&sizes, self, &mut run.report)?;
        measured
    }
}

struct Bench<'a> {
    options: &'a Options,
    growing: BenchRegion,
    /// The baseline region, which keeps the smallest item count.
    small: BenchRegion,
    baseline_items: u32,
    /// The item count of the growing region.
    items: u32,
    /// The number of loads so far.
    trials: Cell<u32>,
}

#[derive(Debug, Clone, Copy)]
enum RegionRole {
    Growing,
    Small,
}

impl<'a> Bench<'a> {
    async fn start(
        options: &'a Options,
        binary: &Binary,
        folder: &Path,
        baseline_items: u32,
    ) -> anyhow::Result<Self> {
        let mut regions = Vec::new();
        // The goal for disk use leaves out the journal that is kept for the change feed.
        let has_feed = binary.has_feed()?;
        let without_feed = |settings: &mut tombolo_topology::Settings| {
            if has_feed {
                settings.changes.bytes_max = 0;
            }
        };
        // The regions are separate clusters.
        for name in ["us-east", "eu-west"] {
            regions
                .extend(BenchCluster::start(binary, folder, &[name], without_feed).await?.regions);
        }
        let (small, growing) = regions.pop().zip(regions.pop()).context("expected two regions")?;
        let trials = Cell::default();
        let bench = Self { options, growing, small, baseline_items, items: 0, trials };
        bench.write(RegionRole::Small, baseline_items, 0, |written| Work::Fill { written }).await?;
        Ok(bench)
    }

    /// Grows the region to `items` and measures it.
    async fn grow(&mut self, items: u32, noise: &mut MachineNoise) -> anyhow::Result<Size> {
        let Options { updates, only_goals, .. } = *self.options;
        let is_asked_for = |goal_items| !only_goals || items == goal_items;
        let written = self.items - self.items % CONNECTIONS;
        self.write(RegionRole::Growing, items, written, |written| Work::Fill { written }).await?;
        self.items = items;
        if items <= FOOTPRINT_GOAL_ITEMS && is_asked_for(FOOTPRINT_GOAL_ITEMS) {
            for _ in 0..updates {
                self.write(RegionRole::Growing, items, 0, |_| Work::Put).await?;
            }
        }
        self.growing.process.wait_idle().await?;
        let mut size = Size::new(items, disk::used_bytes(&self.growing.data_dir)?);
        size.record_memory(self.growing.process.resident_bytes()?);
        if is_asked_for(SPEED_GOAL_ITEMS) {
            self.run_trials(&mut size, noise).await?;
        }
        if is_asked_for(FOOTPRINT_GOAL_ITEMS) {
            self.crash(&mut size).await?;
        }
        Ok(size)
    }

    /// Measures writes in both regions and reads in the growing one.
    async fn run_trials(&self, size: &mut Size, noise: &mut MachineNoise) -> anyhow::Result<()> {
        let Options { seconds, warm_up_seconds, rounds, only_goals, .. } = *self.options;
        let [warm_up, measured] = [warm_up_seconds, seconds].map(Duration::from_secs);
        // Every trial must begin just after a layer was materialized, the first one too.
        self.put(RegionRole::Growing, Duration::ZERO).await?;
        for round in 1..=rounds {
            let items = whole(self.items.into());
            report::progress(&format!("{items} items: round {round} of {rounds}"));
            noise.sample().await?;
            let results = noise.round(round, 2, async |side| {
                self.put([RegionRole::Growing, RegionRole::Small][side], measured).await
            });
            let sides = [&mut size.puts, &mut size.baseline_puts];
            results.await?.into_iter().zip(sides).for_each(|(trial, trials)| trials.push(trial));
            size.record_memory(self.growing.process.resident_bytes()?);
            if !only_goals {
                let extent = LoadLength::Time { warm_up, measured };
                let get = self.load(RegionRole::Growing, self.items, Work::Get, extent);
                size.gets.push(trial::run(&self.growing.process, &get).await?.0);
                size.record_memory(self.growing.process.resident_bytes()?);
            }
        }
        Ok(())
    }

    async fn put(&self, region: RegionRole, time_min: Duration) -> anyhow::Result<LoadTrial> {
        let items = match region {
            RegionRole::Growing => self.items,
            RegionRole::Small => self.baseline_items,
        };
        let load = |extent| self.load(region, items, Work::Put, extent);
        sustained::run(self.region(region), time_min, load).await
    }

    /// Kills the growing region under load and restarts it.
    async fn crash(&mut self, size: &mut Size) -> anyhow::Result<()> {
        let Options { seconds, rounds, .. } = *self.options;
        let after = Duration::from_secs(seconds);
        for round in 1..=rounds {
            let items = whole(self.items.into());
            report::progress(&format!("{items} items: SIGKILL {round} of {rounds}"));
            let until_killed = LoadLength::UntilKilled { after };
            let put = self.load(RegionRole::Growing, self.items, Work::Put, until_killed);
            size.restarts.push(crash::restart(&mut self.growing, &put, after).await?);
        }
        Ok(())
    }

    /// Makes `items - first` writes at full speed, then waits until all sealed layers are materialized.
    /// `work` maps the number of earlier writes to the next part's work.
    async fn write(
        &self,
        region: RegionRole,
        items: u32,
        first: u32,
        work: fn(u32) -> Work,
    ) -> anyhow::Result<()> {
        for written in (first..items).step_by(WRITES_AT_ONCE as usize) {
            let [done, all] = [written, items].map(|items| whole(items.into()));
            report::progress(&format!("{all} items: {done} written"));
            let part = LoadLength::Requests(WRITES_AT_ONCE.min(items - written).into());
            self.region(region).wait_materialized(1).await?;
            self.load(region, items, work(written), part).run().await?;
        }
        self.region(region).wait_materialized(0).await
    }

    fn load(&self, region: RegionRole, keys: u32, work: Work, length: LoadLength) -> Load {
        self.trials.set(self.trials.get() + 1);
        let (server, trial) = (self.region(region).api, self.trials.get());
        Load { server, connections: CONNECTIONS, keys, trial, work, length }
    }

    fn region(&self, region: RegionRole) -> &BenchRegion {
        match region {
            RegionRole::Growing => &self.growing,
            RegionRole::Small => &self.small,
        }
    }
}
