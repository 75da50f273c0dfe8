//! `tombolo demo --tour` shows the replication strategies on three regions, and checks all that it shows.
//!
//! The short tour tells one story, and the full one has a chapter for each topic. In both, each step runs this
//! program with the arguments that it prints, so a reader can repeat it against `tombolo demo`.

mod conflicts;
mod full;
mod latency;
mod read_levels;
mod runner;
mod short;
mod step;
mod strategies;
mod transcript;

use std::time::Duration;

use anyhow::{Context as _, bail};
use tokio::signal::unix::{SignalKind, signal};
use tombolo_server::{Signals, open_files};

use self::runner::Runner;
use self::transcript::Transcript;
use super::test_cluster::{ClusterOptions, TestCluster};
use crate::cli::Demo;

/// The longest wait for a condition. A failover, the slowest, takes a few seconds.
const TIMEOUT: Duration = Duration::from_secs(20);
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

pub(super) fn run(arguments: &Demo) -> anyhow::Result<()> {
    open_files::raise_limit();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        let mut signals = Signals::catch().context("cannot install signal handlers")?;
        let mut hangup = signal(SignalKind::hangup()).context("cannot install signal handlers")?;
        // Dropping the tour kills its regions and deletes their data.
        tokio::select! {
            biased;
            () = signals.next() => bail!("the tour was interrupted"),
            _ = hangup.recv() => bail!("the tour's terminal was closed"),
            ended = Box::pin(tour(arguments)) => ended,
        }
    })
}

async fn tour(arguments: &Demo) -> anyhow::Result<()> {
    let cluster = TestCluster::start(&ClusterOptions::like_demo(arguments.base_port)).await?;
    let mut runner = Runner::new(cluster, Transcript::new(&arguments.tour));
    if arguments.tour.full {
        full::show(&mut runner, arguments.base_port).await
    } else {
        short::show(&mut runner).await
    }
}
