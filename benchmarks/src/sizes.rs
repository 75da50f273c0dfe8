//! The `sizes` benchmark measures the disk space and the disk writes of what applications store.
//!
//! A load in key order fills each page and writes it once. Random keys leave pages partly empty, and rewrite a page for
//! each few items. An index does the same again.

mod items;
mod real_file;
mod region;

use clap::Args;
use serde::Serialize;

use self::items::{ItemShape, KeyOrder};
use self::region::SizedRegion;
use crate::report::GoalThreshold::AtMost;
use crate::report::{ReportTable, mib, progress, quotient};
use crate::run::{BenchRun, Benchmark};

const VALUE_BYTES: usize = 100;
const RANDOM: ItemShape = ItemShape {
    table: "items",
    order: KeyOrder::Random,
    value_bytes: VALUE_BYTES,
    has_index: false,
};
const LOADS: [(&str, ItemShape); 3] = [
    ("keys in order", ItemShape { order: KeyOrder::Ascending, ..RANDOM }),
    ("random keys", RANDOM),
    ("random keys, one index", ItemShape { has_index: true, ..RANDOM }),
];
const MODELS_GIB: [u64; 3] = [1, 128, 1_024];
/// A model must have so many items that its layers become runs, and must still fit the smallest file.
const MODEL_ITEMS: u64 = 1_500_000;

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The number of items of each load.
    #[arg(long, default_value_t = 3_000_000, value_parser = clap::value_parser!(u64).range(1_000..))]
    items: u64,
    /// The region's memory bound, in MiB.
    #[arg(long, default_value_t = 4_096, value_parser = clap::value_parser!(u32).range(192..))]
    memory_mib: u32,
    /// Measures only one real file. It grows for this many minutes, or until the disk is nearly full.
    #[arg(long, value_name = "MINUTES")]
    real_file: Option<u64>,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        if let Some(minutes) = self.real_file {
            return real_file::measure(run, self, minutes).await;
        }
        self.measure_loads(run).await?;
        self.measure_models(run).await
    }
}

impl Options {
    async fn measure_loads(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let columns = [
            ("state MiB", 0),
            ("÷ data", 1),
            ("bytes a write", 0),
            ("backup s", 1),
            ("writes meanwhile", 0),
            ("growth, bytes a write", 0),
        ];
        let mut table = ReportTable::new("load", columns);
        for (name, shape) in LOADS {
            progress(name);
            let region = SizedRegion::start(run, shape, self.memory_mib).await?;
            region.fill(self.items).await?;
            let state_bytes = region.state_bytes()?;
            let over_data = quotient(state_bytes, region.data_bytes());
            let write_bytes = region.bytes_per_write().await?;
            let backup = region.write_during_backup().await?;
            let growth = quotient(backup.growth_bytes, backup.writes);
            let writes = quotient(backup.writes, 1);
            let seconds = backup.time.as_secs_f64();
            table.push(name, [mib(state_bytes), over_data, write_bytes, seconds, writes, growth]);
        }
        let text = "Keys have 32 bytes and values 100. The bytes of a write include the journal's.";
        run.report.push("Loads", text, table);
        Ok(())
    }

    async fn measure_models(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let mut table = ReportTable::new("file", [("bytes a write", 0)]);
        let mut costs = Vec::new();
        for gib in MODELS_GIB {
            progress(&format!("a model of {gib} GiB"));
            let mut region = SizedRegion::start(run, RANDOM, self.memory_mib).await?;
            region.fill(self.items.min(MODEL_ITEMS)).await?;
            region.extend_file(gib << 30).await?;
            let write_bytes = region.bytes_per_write().await?;
            table.push(format!("{gib} GiB"), [write_bytes]);
            costs.push(write_bytes);
        }
        let text = "Each file has the same random keys, and a hole. redb's map of free pages has its real size.";
        run.report.push("Models", text, table);
        let excess = costs.last().zip(costs.first()).map(|(largest, smallest)| largest - smallest);
        run.report.add_goal("bytes a write, largest less smallest model", AtMost(4_000.0), excess);
        Ok(())
    }
}
