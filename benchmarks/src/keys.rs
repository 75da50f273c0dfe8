//! The `keys` benchmark fills one region with idempotency keys, under a bound on its memory.
//!
//! The writes go to few items, so only the keys grow. The region must still know the first key at the end, and keyed
//! writes must stay fast beside unkeyed ones.

use anyhow::{Context as _, ensure};
use clap::Args;
use serde::Serialize;
use serde_json::Value;
use tokio::time::Instant;

use crate::cluster::{BenchCluster, BenchRegion};
use crate::disk;
use crate::http::{self, KeepAliveConnection};
use crate::load::{BenchLoad, LoadLength, StoreProtocol};
use crate::report::GoalThreshold::{AtLeast, AtMost};
use crate::report::{self, ReportTable, median, mib, per_second, quotient, whole};
use crate::run::{BenchRun, Benchmark};

const ITEMS: u32 = 10_000;
/// The load has this many parts, each with a row in the report.
const PARTS: u32 = 10;
const COUNTERS_PATH: &str = "/v1/tables/counters";
const FIRST_KEY: &str = "5f0c1d9a7be24c6f8a3e92d4b17c60e5";

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The number of keyed writes before the repetition.
    #[arg(long, default_value_t = 10_000_000, value_parser = clap::value_parser!(u64).range(1_000..=1_000_000_000))]
    writes: u64,
    /// The region's memory bound, in MiB.
    #[arg(long, default_value_t = 512, value_parser = clap::value_parser!(u32).range(192..))]
    memory_mib: u32,
    /// The length of a turn, in seconds. It should span several layers.
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// The number of rounds of keyed and unkeyed writes.
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
}

/// A region, and the number of its loads so far.
struct KeyedRegion {
    region: BenchRegion,
    trials: u32,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let mut cluster = BenchCluster::start(&run.site, &["us-east"], |settings| {
            settings.region.memory_bytes_max = (self.memory_mib as usize) << 20;
        })
        .await?;
        cluster.define(COUNTERS_PATH, "counter").await?;
        let region = cluster.regions.pop().context("the cluster has no regions")?;
        let mut subject = KeyedRegion { region, trials: 0 };
        let report = &mut run.report;
        let first = subject.increment().await?;
        BenchLoad::fill(subject.region.api, ITEMS).run().await?;
        subject.region.wait_at_rest().await?;

        let columns = ["PUT/s", "peak MiB", "journal MiB", "state MiB", "state bytes a key"]
            .map(|name| (name, 0));
        let mut table = ReportTable::new("keys", columns);
        let before = subject.changes().await?;
        let filled = self.fill(&mut subject, &mut table).await;
        let text = "Single writes of 100 bytes, each with a new key. The state is the disk less the journal.";
        report.push("Load", text, table);
        filled?;
        let taken = quotient(subject.changes().await? - before, 1);
        report.add_goal("keyed writes taken", AtLeast(quotient(self.writes, 1)), taken);

        subject.repeat(&first).await?;
        let protocols = [StoreProtocol::KeyedTombolo, StoreProtocol::Tombolo];
        let length = LoadLength::seconds(0, self.seconds);
        let turn = async |side: usize| subject.write(&protocols[side], length).await;
        let rates = report.surroundings.rounds("PUT/s", self.rounds, 2, turn).await?;
        let ratios: Vec<_> = rates.iter().map(|pair| pair[0] / pair[1]).collect();
        report.add_median_goal("keyed ÷ unkeyed PUT/s", AtLeast(0.6), &ratios);
        let mut table = ReportTable::new("", [("PUT/s", 0)]);
        for (side, name) in ["keyed", "unkeyed"].into_iter().enumerate() {
            table.push(name, [median(rates.iter().map(|pair| pair[side]))]);
        }
        let text = "Each turn includes the flush of its sealed layers.";
        report.push("Writes at that size", text, table);
        let peak_bytes = subject.region.process.peak_bytes()?;

        subject.region.process.kill();
        let restart = subject.region.restart().await?;
        let counted = subject.repeat(&first).await.context("after a SIGKILL")?;
        report.add_goal("times that the first write is done", AtMost(1.0), counted);
        let peak_mib = mib(peak_bytes.max(subject.region.process.peak_bytes()?));
        report.add_goal("peak memory with the keys, MiB", AtMost(self.memory_mib.into()), peak_mib);
        let text =
            format!("The region was ready {restart:.2?} after a SIGKILL, and knew the first key.");
        report.push("Restart", &text, None);
        Ok(())
    }
}

impl Options {
    /// Makes the keyed writes, and adds a row for each part.
    async fn fill(&self, subject: &mut KeyedRegion, table: &mut ReportTable) -> anyhow::Result<()> {
        let (_, empty_bytes) = subject.journal_and_state_bytes().await?;
        let mut written = 0;
        for part in 1..=PARTS {
            let keys = self.writes * u64::from(part) / u64::from(PARTS);
            let length = LoadLength::Requests(keys - written);
            let rate = subject.write(&StoreProtocol::KeyedTombolo, length).await?;
            written = keys;
            let peak_mib = mib(subject.region.process.peak_bytes()?);
            let (journal_bytes, state_bytes) = subject.journal_and_state_bytes().await?;
            let key_bytes = quotient(state_bytes.saturating_sub(empty_bytes), keys);
            let name = whole(quotient(keys, 1));
            report::progress(&format!(
                "{name} keys: {} PUT/s, at most {peak_mib:.0} MiB of memory, {key_bytes:.0} bytes of disk a key",
                whole(rate)
            ));
            table.push(name, [rate, peak_mib, mib(journal_bytes), mib(state_bytes), key_bytes]);
        }
        let repeated = subject.region.metric("tombolo_requests_repeated_total").await?;
        ensure!(repeated == 0, "the region took {repeated} new keys for repetitions");
        Ok(())
    }
}

impl KeyedRegion {
    /// Runs a load and reads back its last writes. Returns its rate, up to the flush of its sealed layers.
    async fn write(&mut self, protocol: &StoreProtocol, length: LoadLength) -> anyhow::Result<f64> {
        self.trials += 1;
        let server = self.region.api;
        let load = BenchLoad::put(server, ITEMS, self.trials, length);
        let began = Instant::now();
        let outcome = load.run_in(protocol).await?;
        self.region.wait_flushed().await?;
        let rate = per_second(outcome.answered, began.elapsed());
        protocol.read_back(server, &outcome.written).await?;
        self.region.process.wait_idle().await?;
        Ok(rate)
    }

    /// Sends the first write, which increments a counter, and returns its answer.
    async fn increment(&self) -> anyhow::Result<Value> {
        let path = format!("{COUNTERS_PATH}/items/first");
        let request = http::request(self.region.api, "PATCH", &path, Some(r#"{"increment":1}"#));
        let request = http::with_header(&request, "Idempotency-Key", FIRST_KEY);
        let mut connection = KeepAliveConnection::open(self.region.api).await?;
        let answer = connection.exchange(request.as_bytes()).await?;
        answer.check()?;
        serde_json::from_slice(answer.body()).context("the answer is not JSON")
    }

    /// Repeats the first write, and returns the counter. Fails unless that is 1, and the answer is the `first`.
    async fn repeat(&self, first: &Value) -> anyhow::Result<Option<f64>> {
        let again = self.increment().await?;
        let path = format!("{COUNTERS_PATH}/items/first");
        let item = http::call(self.region.api, "GET", &path, None).await?;
        ensure!(item["value"] == 1, "the first write was not done exactly once: {item}");
        ensure!(again == *first, "the first write got {first}, and its repetition {again}");
        Ok(item["value"].as_f64())
    }

    async fn changes(&self) -> anyhow::Result<u64> {
        self.region.metric(r#"tombolo_changes_applied_total{origin="local"}"#).await
    }

    async fn journal_and_state_bytes(&self) -> anyhow::Result<(u64, u64)> {
        let journal_bytes = self.region.metric("tombolo_journal_kept_bytes").await?;
        Ok((journal_bytes, disk::used_bytes(&self.region.data_dir)?.saturating_sub(journal_bytes)))
    }
}
