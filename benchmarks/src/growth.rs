//! The `growth` benchmark measures speed, memory, disk use and restart time as a region grows.
//!
//! At each size the region alternates with one that stays small, so that only the item count differs. Then it
//! is killed under load once per round, and must keep its acknowledged writes.

mod region;
mod size;

use anyhow::Context as _;
use clap::Args;
use serde::Serialize;

use crate::disk;
use crate::load::{KEYS_MAX, LoadLength, RequestKind};
use crate::noise::MachineNoise;
use crate::report::whole;
use crate::run::{BenchRun, Benchmark};
pub(crate) use region::GrowingRegion;
use size::{FOOTPRINT_GOAL_ITEMS, SPEED_GOAL_ITEMS, Size};

const CONNECTIONS: u32 = 64;
/// A sorted load leaves no runs in the state file. These writes fill them, so that the turns pay for whole merges.
const SCATTERED_WRITES: u32 = 2_500_000;
/// The length of a trial of reads, and of the load before a kill.
const SHORT_SECONDS: u64 = 3;

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The item counts to measure. The smallest of several is the baseline.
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
    /// The length of a turn of writes, in seconds. It should span several layers.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// The warm-up before reads, in seconds.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(0..=600))]
    warm_up_seconds: u64,
    /// The number of rounds, and of kills, at each size.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// The memory bound for the last step at each size, in MiB. 0 skips that step.
    #[arg(long, default_value_t = 256)]
    memory_mib: u32,
    /// Skips the steps that have no goal.
    #[arg(long)]
    only_goals: bool,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let mut items = self.items.clone();
        items.sort_unstable();
        items.dedup();
        let smallest = *items.first().context("--items needs at least one count")?;
        let mut small = None;
        if items.len() > 1 {
            let region = small.insert(GrowingRegion::start(run, "eu-west").await?);
            region.fill(smallest).await?;
            region.turn(1).await?;
        }
        let mut growing = GrowingRegion::start(run, "us-east").await?;
        let mut sizes = Vec::new();
        let measured = async {
            for items in items {
                let noise = &mut run.report.surroundings;
                let size = self.grow(&mut growing, small.as_ref(), items, noise).await;
                sizes.push(size.with_context(|| format!("with {} items", whole(items.into())))?);
            }
            Ok(())
        };
        let measured = measured.await;
        size::add_to_report(&sizes, self, &mut run.report);
        measured
    }
}

impl Options {
    /// Grows the region to `items` and measures it.
    async fn grow(
        &self,
        growing: &mut GrowingRegion,
        small: Option<&GrowingRegion>,
        items: u32,
        noise: &mut MachineNoise,
    ) -> anyhow::Result<Size> {
        let is_asked_for = |goal_items| !self.only_goals || items == goal_items;
        let mut size =
            Size { items, loaded_per_second: growing.fill(items).await?, ..Size::default() };
        if items <= FOOTPRINT_GOAL_ITEMS && is_asked_for(FOOTPRINT_GOAL_ITEMS) {
            for nth in 1..=self.updates {
                growing.progress(&format!("update {nth} of {}", self.updates));
                growing.run(RequestKind::Put, LoadLength::Requests(items.into())).await?;
            }
        }
        growing.region.wait_at_rest().await?;
        noise.sample().await?;
        size.disk_bytes = disk::used_bytes(&growing.region.data_dir)?;
        size.resident_bytes = growing.region.process.resident_bytes()?;
        // Only a large state file makes merges long.
        let quarter = self.seconds.div_ceil(4);
        let seconds = if items >= FOOTPRINT_GOAL_ITEMS { self.seconds } else { quarter };
        if is_asked_for(SPEED_GOAL_ITEMS) {
            growing.progress("scattering writes");
            let batches = SCATTERED_WRITES.min(items) / 100;
            growing.run(RequestKind::Batch(100), LoadLength::Requests(batches.into())).await?;
            // The first turn must inherit background work, as the others do.
            growing.turn(quarter).await?;
            for round in 1..=self.rounds {
                let turn = async |side| match small {
                    Some(small) if side == 1 => small.turn(quarter).await,
                    _ => growing.turn(seconds).await,
                };
                let mut turns = noise.round(round, 1 + usize::from(small.is_some()), turn).await?;
                size.baseline_puts.extend(turns.split_off(1));
                size.puts.extend(turns);
            }
            growing.region.process.resume().await;
        }
        if !self.only_goals {
            growing.progress("reading");
            growing.region.wait_at_rest().await?;
            let length = LoadLength::seconds(self.warm_up_seconds, SHORT_SECONDS);
            for _ in 0..self.rounds {
                size.gets.push(growing.run(RequestKind::Get, length).await?);
            }
        }
        size.peak_bytes = growing.region.process.peak_bytes()?;
        for _ in 0..self.rounds {
            size.restarts_s.push(growing.crash().await?);
        }
        if self.memory_mib > 0 {
            size.bounded_peak_bytes =
                Some(growing.peak_under(self.memory_mib, seconds.div_ceil(2)).await?);
        }
        Ok(size)
    }
}
