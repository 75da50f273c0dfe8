//! The `scans` benchmark runs workload E of YCSB on one region and on Postgres, with the same rows.

use clap::Args;
use serde::Serialize;

use super::installed::StorePrograms;
use super::{postgres, tombolo};
use crate::load::postgres::execute;
use crate::report::{self, GoalThreshold, ReportTable, median};
use crate::run::{BenchRun, Benchmark};
use crate::workloads::{YcsbDriver, YcsbWorkload};

/// The goal is against `jsonb`, as in `peers`. Postgres returns `text` without converting it.
const COLUMN_TYPES: [&str; 2] = ["jsonb", "text"];

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The length of a turn, in seconds.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// The number of rounds.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// The number of preloaded records.
    #[arg(long, default_value_t = 50_000, value_parser = clap::value_parser!(u64).range(10_000..=10_000_000))]
    items: u64,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let installed = StorePrograms::fetch(&run.site)?;
        let mut names = vec!["Tombolo".to_owned()];
        let mut stores = vec![tombolo::alone(&run.site).await?];
        for column in COLUMN_TYPES {
            let store = postgres::alone(&installed).await?;
            execute(store.server, &format!("ALTER TABLE bench ALTER value TYPE {column}")).await?;
            // Postgres would plan each scan anew, because its limit is a parameter.
            execute(store.server, "ALTER ROLE bench SET plan_cache_mode = force_generic_plan")
                .await?;
            stores.push(store);
            names.push(format!("PostgreSQL, {column}"));
        }
        let mut drivers = Vec::new();
        for (store, name) in stores.iter().zip(&names) {
            report::progress(&format!("loading {name}"));
            let mut driver =
                YcsbDriver::new(&[store.server], store.protocol.clone(), self.items, 64);
            driver.load().await?;
            store.wait_idle().await?;
            drivers.push(driver);
        }
        for store in &stores[1..] {
            execute(store.server, "VACUUM ANALYZE bench").await?;
        }
        let turn = async |side: usize| {
            let scans = drivers[side].work(YcsbWorkload::E, 1, self.seconds);
            Ok(stores[side].turn(scans).await?.per_second())
        };
        let rounds = run.report.surroundings.rounds("/s", self.rounds, stores.len(), turn).await?;
        let ratios = |side: usize| rounds.iter().map(|it| it[0] / it[side]).collect::<Vec<_>>();
        let mut table = ReportTable::new("", [("/s", 0), ("Tombolo ÷ it", 2)]);
        for (side, name) in names.iter().enumerate() {
            table
                .push(name, [median(rounds.iter().map(|rates| rates[side])), median(ratios(side))]);
        }
        let text = format!("YCSB E on {} records, 64 connections.", self.items);
        run.report.push("Short scans", &text, table);
        let goal = format!("short scans (YCSB E): /s ÷ {}", names[1]);
        run.report.add_median_goal(&goal, GoalThreshold::AtLeast(1.5), &ratios(1));
        Ok(())
    }
}
