//! The `latency` benchmark measures local write latency and the time until other regions see a write.
//!
//! Regions run as processes at real distances. All write at a fixed rate, and latency counts from a write's
//! due time. Readers in all regions follow a sample of the writes. Then links are cut and healed.

mod cpu_usage;
mod findings;
mod level;
mod missing;
mod observers;
mod partition;
mod probe;
mod rounds;
mod site;
mod subject;
mod writer;

use std::net::Ipv4Addr;
use std::num::NonZeroU64;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use serde::Serialize;
use tokio::net::TcpListener;

use crate::binary::Binary;
use crate::cluster::{BenchCluster, EmulatedWan, NetworkOptions};
use crate::disk::SyncProbe;
use crate::report;
use crate::run::{BenchRun, Benchmark};
use site::Site;
use subject::SUBJECTS;

/// The regions' places, in the order of use.
const PLACES: [&str; 8] = [
    "us-east",
    "eu-west",
    "ap-southeast",
    "us-west",
    "eu-central",
    "sa-east",
    "ap-northeast",
    "au-southeast",
];
const CONVERGENCE_TIMEOUT: Duration = Duration::from_mins(1);

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The number of regions.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u8).range(2..=8))]
    regions: u8,
    /// The total writes per second, over all regions.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    rate: u32,
    /// The measured time over all rounds, in seconds.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    seconds: u64,
    /// The number of rounds. A round with much CPU steal time is repeated.
    #[arg(long, default_value_t = 4, value_parser = clap::value_parser!(u32).range(1..=100))]
    rounds: u32,
    /// The warm-up before each round, in seconds.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u64).range(0..=600))]
    warm_up_seconds: u64,
    /// The bandwidth of each direction of a link, in megabits per second.
    #[arg(long, default_value_t = 1_000, value_parser = clap::value_parser!(u64).range(1..=100_000))]
    megabits: u64,
    /// Skips the network partitions at the end.
    #[arg(long)]
    no_cuts: bool,
}

/// The regions, the network between them and the probe listener.
#[derive(Debug)]
struct Testbed {
    places: &'static [&'static str],
    cluster: BenchCluster,
    sites: Vec<Rc<Site>>,
    wan: EmulatedWan,
    /// Receives the network probes of all places.
    probe: TcpListener,
}

impl Benchmark for Options {
    const NAME: &'static str = "latency";

    fn title(&self) -> String {
        format!("Tombolo, latency within and between {} regions", self.regions)
    }

    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        run.report.surroundings.sample().await?;
        report::progress("starting the regions");
        let testbed = Testbed::start(self, &run.binary, run.folder()).await?;
        let disk = SyncProbe::create(&run.folder().join("sync.probe"))?;
        let written = rounds::run(self, &testbed, disk, &mut run.report).await?;
        if !self.no_cuts {
            report::progress("cutting links, and healing them");
            let chart = partition::run(&testbed, self.rate, written).await?;
            let text = "How old the oldest write is that is not shown yet, and what the region \
                        itself tells of that link.";
            run.report.push("Lag through cuts", text, chart);
        }
        run.report.push("Not measured", &missing::describe(&testbed.sites[0]).await?, ());
        testbed.cluster.wait_converged(CONVERGENCE_TIMEOUT).await?;
        testbed.cluster.check_digests().await?;
        drop(testbed);
        run.report.surroundings.sample().await
    }
}

impl Testbed {
    /// Starts the regions and creates a table for each subject.
    async fn start(options: &Options, binary: &Binary, folder: &Path) -> anyhow::Result<Self> {
        let places = &PLACES[..options.regions.into()];
        let bandwidth =
            NonZeroU64::new(options.megabits * 125_000).context("--megabits must be above 0")?;
        let probe = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let network = NetworkOptions {
            bandwidth_bytes_per_s: Some(bandwidth),
            probe: Some(probe.local_addr()?),
        };
        let started = BenchCluster::start_apart(binary, folder, places, network);
        let (cluster, wan) = started.await?;
        let regions = cluster.regions.iter();
        let sites: Vec<_> =
            regions.map(|region| Rc::new(Site::new(region.name(), region.api))).collect();
        for subject in SUBJECTS {
            let definition = subject.definition();
            let defined = sites[0].send("PUT", &subject.table(), Some(&definition)).await;
            defined?.require_success().with_context(|| subject.name())?;
        }
        Ok(Self { places, cluster, sites, wan, probe })
    }
}
