//! The `filters` benchmark counts and lists the same documents in one region and in Postgres, without an index.

use std::net::SocketAddr;

use anyhow::{Context as _, ensure};
use clap::Args;
use serde::Serialize;
use serde_json::{Value, json};
use tokio::time::Instant;
use tombolo_harness::escaped;

use super::installed::StorePrograms;
use super::{postgres, tombolo};
use crate::application::define;
use crate::http;
use crate::load::postgres::{execute, select};
use crate::report::{GoalThreshold, ReportTable, median, per_second};
use crate::run::{BenchRun, Benchmark};

const SIDES: [&str; 3] = ["Tombolo", "PostgreSQL, one process", "PostgreSQL, parallel"];
/// The name of each query, its selector, and the same in SQL.
const QUERIES: [[&str; 3]; 2] = [
    [
        "count",
        r#"{"status":"open","priority":{"$gte":3}}"#,
        "count(*) FROM bench WHERE value->>'status' = 'open' AND value->'priority' >= '3'",
    ],
    [
        "scan",
        r#"{"owner":"user-7"}"#,
        "json_agg(value ORDER BY key) FROM bench WHERE value->>'owner' = 'user-7'",
    ],
];

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The number of rounds.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// The number of documents.
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u32).range(1_000..=10_000_000))]
    items: u32,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let ours = tombolo::alone(&run.site).await?;
        let theirs = postgres::alone(&StorePrograms::fetch(&run.site)?).await?;
        define(ours.server, "issues", &json!({ "type": "document" })).await?;
        http::fill(ours.server, "issues", self.items, issue).await?;
        for first in (0..self.items).step_by(10_000) {
            let issues = (first..self.items).take(10_000).map(issue);
            let rows: Vec<_> = issues.map(|(key, value)| format!("('{key}','{value}')")).collect();
            execute(theirs.server, &format!("INSERT INTO bench VALUES {}", rows.join(","))).await?;
        }
        execute(theirs.server, "VACUUM ANALYZE bench").await?;
        tokio::try_join!(ours.wait_idle(), theirs.wait_idle())?;
        let mut table = ReportTable::new("documents/s", SIDES.map(|side| (side, 0)));
        for [name, selector, sql] in QUERIES {
            let serial = format!("SET max_parallel_workers_per_gather = 0; SELECT {sql}");
            let expected = select(theirs.server, &serial).await?;
            let turn = async |side: usize| {
                let began = Instant::now();
                let found = match side {
                    0 => scan(ours.server, selector, name == "count").await?,
                    1 => select(theirs.server, &serial).await?,
                    _ => select(theirs.server, &format!("SELECT {sql}")).await?,
                };
                let rate = per_second(self.items.into(), began.elapsed());
                ensure!(found == expected, "the {name} of {} has another result", SIDES[side]);
                Ok(rate)
            };
            turn(0).await?;
            let rounds = run.report.surroundings.rounds(name, self.rounds, 3, turn).await?;
            table.push(name, [0, 1, 2].map(|side| median(rounds.iter().map(|rates| rates[side]))));
            let ratios: Vec<_> = rounds.iter().map(|rates| rates[0] / rates[1]).collect();
            let goal = format!("a filtered {name}: documents/s ÷ {}", SIDES[1]);
            run.report.add_median_goal(&goal, GoalThreshold::AtLeast(0.5), &ratios);
        }
        run.report.push("Filters", &format!("One client, {} documents.", self.items), table);
        Ok(())
    }
}

fn issue(nth: u32) -> (String, String) {
    let status = if nth.is_multiple_of(3) { "open" } else { "closed" };
    let owner = format!("user-{}", nth % 997);
    let title = format!("Something is wrong with part {nth}");
    let value = json!({ "status": status, "priority": nth % 5, "owner": owner, "title": title });
    (format!("{nth:08}"), value.to_string())
}

/// Reads all pages. Returns the number of matches, or their values.
async fn scan(server: SocketAddr, selector: &str, is_count: bool) -> anyhow::Result<Value> {
    let filter = escaped(selector);
    let first = format!("/v1/tables/issues/items?limit=1000&count={is_count}&filter={filter}");
    let mut path = first.clone();
    let mut count = 0;
    let mut values = Vec::new();
    loop {
        let page = http::call(server, "GET", &path, None).await?;
        match page["items"].as_array() {
            Some(items) => values.extend(items.iter().map(|item| item["value"].clone())),
            None => count += page["count"].as_u64().context("a page has no count")?,
        }
        match page["next"].as_str() {
            Some(next) => path = format!("{first}&cursor={}", escaped(next)),
            None => return Ok(if is_count { count.into() } else { values.into() }),
        }
    }
}
