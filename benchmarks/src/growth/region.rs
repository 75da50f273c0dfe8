//! Fills, loads and kills one lone region.

use std::cell::Cell;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep};

use super::{CONNECTIONS, SHORT_SECONDS};
use crate::cluster::{BenchCluster, BenchRegion};
use crate::load::{
    BenchLoad, KeyNumber, LoadLength, RequestKind, StoreClient, StoreProtocol, WriteNumber,
};
use crate::report::{self, per_second, whole};
use crate::run::BenchRun;
use crate::trial::LoadTrial;

const FILL_CONNECTIONS: u32 = 4;
const FILL_BATCH_ITEMS: u32 = 1_000;
const PROGRESS_ITEMS: u32 = 1_000_000;

pub(crate) struct GrowingRegion {
    pub(crate) region: BenchRegion,
    items: u32,
    /// The number of loads so far.
    trials: Cell<u32>,
}

impl GrowingRegion {
    pub(super) async fn start(run: &BenchRun, name: &str) -> anyhow::Result<Self> {
        // The goal for disk use leaves out the journal that is kept for the change feed.
        let region = BenchCluster::start_one(&run.site, name, |settings| {
            settings.changes.bytes_max = Some(0);
        });
        Ok(Self::new(region.await?))
    }

    /// Takes an empty region.
    pub(crate) fn new(region: BenchRegion) -> Self {
        Self { region, items: 0, trials: Cell::default() }
    }

    /// Adds items in key order until there are `items`. Returns their rate, up to the region's rest.
    pub(crate) async fn fill(&mut self, items: u32) -> anyhow::Result<f64> {
        let before = std::mem::replace(&mut self.items, items);
        let next = Cell::new(before);
        let started = Instant::now();
        let rate = |written: u32| per_second((written - before).into(), started.elapsed());
        let connections = (0..FILL_CONNECTIONS).map(|_| async {
            let mut client = StoreClient::open(self.region.api, &StoreProtocol::Tombolo).await?;
            while next.get() < items {
                let end = items.min(next.get() + FILL_BATCH_ITEMS);
                let write = |key| (KeyNumber(key), WriteNumber(key.into()));
                client.put_all(&(next.replace(end)..end).map(write).collect::<Vec<_>>()).await?;
                if end % PROGRESS_ITEMS < FILL_BATCH_ITEMS {
                    self.progress(&format!("{} loaded, {}/s", whole(end.into()), whole(rate(end))));
                }
            }
            anyhow::Ok(())
        });
        try_join_all(connections).await?;
        self.region.wait_at_rest().await?;
        Ok(rate(items))
    }

    /// Runs a load and reads back its last writes.
    pub(crate) async fn run(
        &self,
        work: RequestKind,
        length: LoadLength,
    ) -> anyhow::Result<LoadTrial> {
        let cpu_before = self.region.process.cpu()?;
        let outcome = self.load(work, length).run().await?;
        let cpu = self.region.process.cpu()?.saturating_sub(cpu_before);
        self.read_back(&outcome.written).await?;
        Ok(LoadTrial::new(&outcome, cpu))
    }

    /// Writes for `seconds`, and leaves the process stopped.
    pub(super) async fn turn(&self, seconds: u64) -> anyhow::Result<LoadTrial> {
        let puts = self.run(RequestKind::Put, LoadLength::seconds(0, seconds));
        let trial = self.region.process.turn(puts).await?;
        self.progress(&format!("{} PUT/s for {seconds} s", whole(trial.per_second)));
        Ok(trial)
    }

    /// Kills the region under load, and returns the seconds of its restart. Fails if a write is lost.
    pub(super) async fn crash(&mut self) -> anyhow::Result<f64> {
        let after = Duration::from_secs(SHORT_SECONDS);
        let started = Instant::now();
        let load = self.load(RequestKind::Put, LoadLength::UntilKilled { after });
        let writes = async {
            let outcome = load.run().await?;
            ensure!(started.elapsed() >= after, "the region ended before it was killed");
            Ok(outcome.written)
        };
        let kill = async {
            sleep(after).await;
            self.region.process.kill();
            Ok(())
        };
        let (written, ()) = tokio::try_join!(writes, kill)?;
        let took = self.region.restart().await.context("after a SIGKILL")?.as_secs_f64();
        self.read_back(&written).await.context("after a SIGKILL")?;
        self.progress(&format!("ready {took:.2} s after a SIGKILL"));
        Ok(took)
    }

    /// Returns the peak memory of batches for `seconds` and of reads, with a bound of `mebibytes`.
    pub(super) async fn peak_under(&mut self, mebibytes: u32, seconds: u64) -> anyhow::Result<u64> {
        self.progress(&format!("batches and reads within {mebibytes} MiB"));
        self.restart_with_bound((mebibytes as usize) << 20).await?;
        // The start has replayed a journal that was written without the bound.
        self.region.wait_at_rest().await?;
        self.region.process.reset_peak()?;
        self.run(RequestKind::Batch(16), LoadLength::seconds(0, seconds)).await?;
        self.run(RequestKind::Get, LoadLength::seconds(0, 1)).await?;
        self.region.wait_at_rest().await?;
        let peak = self.region.process.peak_bytes()?;
        self.restart_with_bound(0).await?;
        Ok(peak)
    }

    pub(crate) fn progress(&self, step: &str) {
        report::progress(&format!("{} items: {step}", whole(self.items.into())));
    }

    async fn restart_with_bound(&mut self, bytes: usize) -> anyhow::Result<()> {
        self.region.settings.region.memory_bytes_max = bytes;
        self.region.crash_and_start().await
    }

    pub(crate) async fn read_back(
        &self,
        written: &[(KeyNumber, WriteNumber)],
    ) -> anyhow::Result<()> {
        StoreProtocol::Tombolo.read_back(self.region.api, written).await
    }

    fn load(&self, work: RequestKind, length: LoadLength) -> BenchLoad {
        self.trials.set(self.trials.get() + 1);
        let server = self.region.api;
        let trial = self.trials.get();
        BenchLoad { server, connections: CONNECTIONS, keys: self.items, trial, work, length }
    }
}
