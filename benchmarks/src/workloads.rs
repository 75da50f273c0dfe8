//! The `workloads` benchmark runs the core workloads of YCSB in several regions at once.
//!
//! Each client uses one region. Records are loaded through all regions, which converge after each workload
//! and must end with equal digests. Reads are `eventual`, and writes are locally durable.

mod choice;
mod client;
mod mix;
mod records;
mod table;

use std::cell::RefCell;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::Args;
use serde::Serialize;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use crate::binary::Binary;
use crate::cluster::BenchCluster;
use crate::http::KeepAliveConnection;
use crate::report::{self, per_second, whole};
use crate::run::{BenchRun, Benchmark};
use choice::{KeyChooser, Popularity};
use client::YcsbClient;
use mix::YcsbWorkload;
use records::ReadableRecords;
use table::{WorkloadResults, WorkloadTrial};

const REGIONS: [&str; 9] = [
    "us-east",
    "eu-west",
    "ap-southeast",
    "us-west",
    "eu-central",
    "ap-northeast",
    "sa-east",
    "au-southeast",
    "ap-south",
];
const CONVERGENCE_TIMEOUT: Duration = Duration::from_mins(30);
/// The overrun after which a region counts as stuck.
const GRACE: Duration = Duration::from_mins(1);

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The number of preloaded records. Each takes more than a kilobyte in every region.
    #[arg(long, default_value_t = 50_000, value_parser = clap::value_parser!(u64).range(10_000..=10_000_000))]
    items: u64,
    /// The number of regions under load.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..=9))]
    regions: u64,
    /// The total number of clients, over all regions.
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u64).range(1..=1_024))]
    connections: u64,
    /// The measured time of each workload, in seconds.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// The warm-up before each workload, in seconds.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u64).range(0..=600))]
    warm_up_seconds: u64,
    /// The number of rounds.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// The workloads to run, in this order.
    #[arg(long, value_delimiter = ',', default_values = ["a", "b", "c", "f", "d", "e"])]
    workloads: Vec<YcsbWorkload>,
    /// Overrides the workloads' key distribution.
    #[arg(long)]
    popularity: Option<Popularity>,
}

impl Benchmark for Options {
    const NAME: &'static str = "workloads";

    fn title(&self) -> String {
        "Tombolo, the core workloads of YCSB".to_owned()
    }

    /// Fails if the regions end with different items.
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        run.report.surroundings.sample().await?;
        let mut bench = Bench::start(self, &run.binary, run.folder()).await?;
        let mut results: Vec<WorkloadResults> = Vec::new();
        for round in 1..=self.rounds {
            for (index, workload) in self.workloads.iter().enumerate() {
                run.report.surroundings.sample().await?;
                report::progress(&format!("round {round}, {}", workload.title()));
                let trial = bench.work(*workload).await.with_context(|| workload.title())?;
                match results.get_mut(index) {
                    Some(results) => results.trials.push(trial),
                    None => {
                        results.push(WorkloadResults { workload: *workload, trials: vec![trial] });
                    }
                }
            }
        }
        run.report.push("Workloads", &bench.caption(), table::table(&results));
        for results in &results {
            let text = "Time to the answer, all regions and rounds.";
            run.report.push(results.workload.title(), text, results.times()?);
        }
        bench.cluster.check_digests().await?;
        let text = format!("The digests of all regions ({}) are equal.", self.regions);
        run.report.push("Checks", &text, ());
        Ok(())
    }
}

/// The regions and each one's readable records.
struct Bench<'a> {
    options: &'a Options,
    cluster: BenchCluster,
    records: Vec<Rc<RefCell<ReadableRecords>>>,
    /// The number of clients so far, which gives each its own seed.
    clients: u64,
    loaded_per_second: f64,
}

impl<'a> Bench<'a> {
    async fn start(options: &'a Options, binary: &Binary, folder: &Path) -> anyhow::Result<Self> {
        let names = REGIONS.iter().zip(0..options.regions).map(|(name, _)| *name);
        let names: Vec<&str> = names.collect();
        let cluster = BenchCluster::start(binary, folder, &names, |_| {}).await?;
        let records = (0..options.regions).map(|region| {
            Rc::new(RefCell::new(ReadableRecords::new(options.items, region, options.regions)))
        });
        let mut bench = Self {
            options,
            cluster,
            records: records.collect(),
            clients: 0,
            loaded_per_second: 0.0,
        };
        bench.load().await?;
        Ok(bench)
    }

    /// Writes every record once, each through one of the regions.
    async fn load(&mut self) -> anyhow::Result<()> {
        let Options { items, connections, .. } = *self.options;
        let started = Instant::now();
        let mut loading = JoinSet::new();
        for (mut client, first) in self.connect(Popularity::Uniform).await?.into_iter().zip(0..) {
            loading.spawn_local(async move {
                for number in (first..items).step_by(usize::try_from(connections)?) {
                    client.write(&records::key(number)).await?;
                }
                anyhow::Ok(())
            });
        }
        while let Some(done) = loading.join_next().await {
            done.context("a client failed")?.context("loading")?;
        }
        self.loaded_per_second = per_second(items, started.elapsed());
        self.cluster.wait_converged(CONVERGENCE_TIMEOUT).await
    }

    fn caption(&self) -> String {
        let Options { items, regions, connections, seconds, warm_up_seconds, rounds, .. } =
            self.options;
        format!(
            "{items} records of 10 fields of 100 bytes, loaded at {}/s; regions: {regions}; \
             connections of all: {connections}; {seconds} s measured after {warm_up_seconds} s; \
             rounds: {rounds}, of which medians",
            whole(self.loaded_per_second)
        )
    }

    async fn work(&mut self, workload: YcsbWorkload) -> anyhow::Result<WorkloadTrial> {
        self.cluster.wait_idle().await?;
        let popularity = self.options.popularity.unwrap_or(workload.popularity());
        let clients = self.connect(popularity).await?;
        let times_ns = Rc::new(RefCell::new(client::times()?));
        let measured_from = Instant::now() + Duration::from_secs(self.options.warm_up_seconds);
        let measured = Duration::from_secs(self.options.seconds);
        let end = measured_from + measured;
        let mut working = JoinSet::new();
        for client in clients {
            working.spawn_local(client.run(workload, measured_from, end, Rc::clone(&times_ns)));
        }
        let all = async {
            while let Some(done) = working.join_next().await {
                done.context("a client failed")??;
            }
            anyhow::Ok(())
        };
        let bound = end - Instant::now() + GRACE;
        let Ok(done) = timeout(bound, all).await else {
            bail!("the workload did not finish within {bound:?}")
        };
        done?;
        let finished_at = Instant::now();
        self.cluster.wait_converged(CONVERGENCE_TIMEOUT).await?;
        let times_ns = Rc::into_inner(times_ns)
            .context("a client is still running after the workload ended")?
            .into_inner();
        Ok(WorkloadTrial { times_ns, measured, convergence: finished_at.elapsed() })
    }

    /// Connects new clients to the regions, round-robin.
    async fn connect(&mut self, popularity: Popularity) -> anyhow::Result<Vec<YcsbClient>> {
        let regions = self.cluster.regions.iter().zip(&self.records).cycle();
        let mut clients = Vec::new();
        for ((region, records), _) in regions.zip(0..self.options.connections) {
            self.clients += 1;
            clients.push(YcsbClient {
                server: region.api,
                connection: KeepAliveConnection::open(region.api).await?,
                chooser: KeyChooser::new(popularity, self.options.items, self.clients)?,
                records: Rc::clone(records),
            });
        }
        Ok(clients)
    }
}
