//! The `join` benchmark measures how fast an empty region copies a peer's state over a long link.
//!
//! The peer takes writes all the while. The time runs from the start of the empty region until it is ready, so it
//! includes the replay of those writes.

use std::fs;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{bail, ensure};
use clap::Args;
use futures_util::future::{try_join, try_join_all};
use serde::Serialize;
use tokio::time::{Instant, sleep};

use crate::arrivals::Arrivals;
use crate::cluster::{BenchCluster, BenchRegion, NetworkOptions};
use crate::http::{self, KeepAliveConnection};
use crate::report::GoalThreshold::{AtLeast, AtMost};
use crate::report::{self, ReportTable, per_second, quotient};
use crate::run::{BenchRun, Benchmark};

const REGIONS: [&str; 2] = ["us-east", "au-southeast"];
const TABLE: &str = "users";
const WRITE_CONNECTIONS: u32 = 32;
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const JOIN_TIMEOUT: Duration = Duration::from_hours(1);
const CONVERGE_TIMEOUT: Duration = Duration::from_mins(2);

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The number of items.
    #[arg(long, default_value_t = 10_000_000, value_parser = clap::value_parser!(u32).range(1..=1_000_000_000))]
    items: u32,
    /// The round trip between the regions, in ms.
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u64).range(0..=500))]
    round_trip_ms: u64,
    /// The writes a second during the copy.
    #[arg(long, default_value_t = 2_000, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    rate: u32,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let network = NetworkOptions::default();
        let (mut cluster, wan) = BenchCluster::start_apart(&run.site, &REGIONS, network).await?;
        wan.set_round_trip(REGIONS[0], REGIONS[1], Duration::from_millis(self.round_trip_ms))?;
        cluster.define(&format!("/v1/tables/{TABLE}"), "register").await?;
        let [donor, recipient] = cluster.regions.as_mut_slice() else {
            bail!("expected two regions")
        };
        recipient.process.kill();
        fs::remove_dir_all(&recipient.data_dir)?;
        report::progress(&format!("writing {} items", self.items));
        http::fill(donor.api, TABLE, self.items, |n| (key(n.into()), value(n.into()))).await?;
        donor.wait_at_rest().await?;

        report::progress("joining");
        let donor_cpu = donor.process.cpu()?;
        let carried_bytes = wan.carried_bytes(REGIONS[0], REGIONS[1])?;
        let arrivals =
            Arrivals::start(Duration::from_secs(1) / self.rate, Duration::ZERO, u64::MAX)?;
        let started = Instant::now();
        let load = try_join_all((0..WRITE_CONNECTIONS).map(|_| self.write(donor.api, &arrivals)));
        let (writes, time) = try_join(load, join(recipient, &arrivals)).await?;
        let write_rate = per_second(writes.into_iter().sum(), started.elapsed());

        let items = u64::from(self.items);
        let copies = quotient(recipient.metric("tombolo_transfer_copies_total").await?, 1);
        let donor_cpu = donor.process.cpu()?.saturating_sub(donor_cpu);
        let carried_bytes = wan.carried_bytes(REGIONS[0], REGIONS[1])? - carried_bytes;
        let us_per_item = |cpu: Duration| cpu.as_secs_f64() * 1e6 / f64::from(self.items);
        let mut table = ReportTable::new("", [("measured", 1)]);
        for (name, figure) in [
            ("seconds until ready", time.as_secs_f64()),
            ("writes a second meanwhile", write_rate),
            ("bytes on the link for an item", quotient(carried_bytes, items)),
            ("cpu µs for an item in the donor, with its writes", us_per_item(donor_cpu)),
            ("cpu µs for an item in the recipient", us_per_item(recipient.process.cpu()?)),
            ("peak MiB of the recipient", quotient(recipient.process.peak_bytes()?, 1 << 20)),
        ] {
            table.push(name, [figure]);
        }
        run.report.push("An empty region joins", "Values have 100 bytes.", table);
        let goals = &mut run.report;
        let goal = "items copied a second";
        goals.add_goal(goal, AtLeast(100_000.0), per_second(items, time));
        goals.add_goal("copies of the state", AtMost(1.0), copies);
        let share = write_rate / f64::from(self.rate);
        let goal = "writes during the copy ÷ those asked for";
        goals.add_goal(goal, AtLeast(0.95), share);

        cluster.wait_converged(CONVERGE_TIMEOUT).await?;
        cluster.check_digests().await
    }
}

impl Options {
    /// Overwrites items all over the table until the arrivals end. Returns the number of writes.
    async fn write(&self, server: SocketAddr, arrivals: &Arrivals) -> anyhow::Result<u64> {
        let mut connection = KeepAliveConnection::open(server).await?;
        let mut writes = 0;
        while let Some(due) = arrivals.next().await {
            let item = scatter(due.nth) % u64::from(self.items);
            let path = format!("/v1/tables/{TABLE}/items/{}", key(item));
            let request = http::request(server, "PUT", &path, Some(&value(!due.nth)));
            connection.exchange(request.as_bytes()).await?.check()?;
            writes += 1;
        }
        Ok(writes)
    }
}

/// Starts the empty region, and returns the time until it is ready. Then ends the `arrivals`.
async fn join(region: &mut BenchRegion, arrivals: &Arrivals) -> anyhow::Result<Duration> {
    let started = Instant::now();
    region.start_again()?;
    region.process.wait_ready(region.admin, "/v1/region").await?;
    while region.get("/v1/region").await?["catching_up"] == true {
        ensure!(started.elapsed() < JOIN_TIMEOUT, "the region is not ready after {JOIN_TIMEOUT:?}");
        sleep(POLL_INTERVAL).await;
    }
    region.wait_ready().await?;
    arrivals.end();
    let copies = region.metric("tombolo_transfer_copies_total").await?;
    ensure!(copies > 0, "the region has started without a copy");
    Ok(started.elapsed())
}

fn key(item: u64) -> String {
    format!("user-{item:010}")
}

/// Returns a JSON string of 100 bytes that does not repeat itself.
fn value(seed: u64) -> String {
    let words = core::iter::successors(Some(scatter(seed)), |word| Some(scatter(*word)));
    let digits = words.take(7).map(|word| format!("{word:016x}")).collect::<Vec<_>>().concat();
    format!("\"{}\"", &digits[..98])
}

/// Spreads consecutive numbers over all 64 bits.
fn scatter(number: u64) -> u64 {
    number.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29)
}
