//! Fills one lone region, and measures its state file and its disk writes.

use std::cell::Cell;
use std::fs::{self, File};
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context as _;
use serde_json::json;
use tokio::time::Instant;
use tombolo_settings::Backup;

use super::items::{ItemLoad, ItemShape};
use crate::cluster::{BenchCluster, BenchRegion};
use crate::http::{self, KeepAliveConnection};
use crate::report::quotient;
use crate::run::{BenchRun, BenchSite};

/// The cost of a write is the mean over this many layers.
const MEASURED_LAYERS: u64 = 5;

#[derive(Debug)]
pub(super) struct SizedRegion {
    pub(super) region: BenchRegion,
    pub(super) load: ItemLoad,
    backups: BenchSite,
}

/// The events during one backup.
#[derive(Debug)]
pub(super) struct BackupLoad {
    pub(super) time: Duration,
    pub(super) writes: u64,
    pub(super) growth_bytes: u64,
}

impl SizedRegion {
    pub(super) async fn start(
        run: &BenchRun,
        shape: ItemShape,
        memory_mib: u32,
    ) -> anyhow::Result<Self> {
        let backups = run.site.nested()?;
        let directory = backups.folder().to_string_lossy().parse()?;
        let backup = Backup { directory, ..Backup::default() };
        let region = BenchCluster::start_one(&run.site, "us-east", |settings| {
            settings.region.memory_bytes_max = (memory_mib as usize) << 20;
            // The change feed would keep gigabytes of the journal.
            settings.changes.bytes_max = Some(0);
            settings.backup = backup.clone();
        })
        .await?;
        Ok(Self { load: ItemLoad::start(region.api, shape).await?, region, backups })
    }

    /// Adds items until there are `items`, and waits until the region is at rest.
    pub(super) async fn fill(&self, items: u64) -> anyhow::Result<()> {
        self.load.write_until(|| self.load.items() >= items).await?;
        self.load.read_back(1).await?;
        self.region.wait_at_rest().await
    }

    /// Returns the size of all keys and values.
    pub(super) fn data_bytes(&self) -> u64 {
        self.load.items() * self.load.shape.bytes()
    }

    /// Returns the disk space of the state file, without its holes.
    pub(super) fn state_bytes(&self) -> anyhow::Result<u64> {
        Ok(fs::metadata(self.state_file())?.blocks() * 512)
    }

    /// Stops the region, extends its state file to `bytes` with a hole, and starts it again.
    pub(super) async fn extend_file(&mut self, bytes: u64) -> anyhow::Result<()> {
        self.region.process.stop();
        let file = File::options().write(true).open(self.state_file())?;
        // redb's pages follow a header of one page.
        file.set_len((bytes + 4_096).max(file.metadata()?.len()))?;
        self.region.restart().await.map(drop)
    }

    /// Returns the bytes that the region writes for one more item.
    pub(super) async fn bytes_per_write(&self) -> anyhow::Result<f64> {
        self.write_layers(1).await?;
        let items_before = self.load.items();
        let bytes_before = self.written_bytes()?;
        self.write_layers(MEASURED_LAYERS).await?;
        Ok(quotient(self.written_bytes()? - bytes_before, self.load.items() - items_before))
    }

    /// Writes at full speed for as long as a backup takes.
    pub(super) async fn write_during_backup(&self) -> anyhow::Result<BackupLoad> {
        let items_before = self.load.items();
        let bytes_before = self.state_bytes()?;
        let began = Instant::now();
        let time = Cell::new(None);
        let backup = async {
            let body = json!({"path": self.backups.folder().join("one")}).to_string();
            let request = http::request(self.region.admin, "POST", "/v1/backups", Some(&body));
            let mut connection = KeepAliveConnection::open(self.region.admin).await?;
            connection.exchange(request.as_bytes()).await?.check()?;
            time.set(Some(began.elapsed()));
            anyhow::Ok(())
        };
        tokio::try_join!(backup, self.load.write_until(|| time.get().is_some()))?;
        self.region.wait_at_rest().await?;
        Ok(BackupLoad {
            time: time.get().context("the backup has not ended")?,
            writes: self.load.items() - items_before,
            growth_bytes: self.state_bytes()?.saturating_sub(bytes_before),
        })
    }

    /// Writes until the state file has taken `layers` more. The active layer is then nearly empty.
    async fn write_layers(&self, layers: u64) -> anyhow::Result<()> {
        let written = async || {
            self.region.wait_flushed().await?;
            self.region.metric("tombolo_materialize_duration_seconds_count").await
        };
        let goal = written().await? + layers;
        while written().await? < goal {
            self.load.write_batch().await?;
        }
        Ok(())
    }

    fn written_bytes(&self) -> anyhow::Result<u64> {
        Ok(procfs::process::Process::new(self.region.process.pid().try_into()?)?.io()?.wchar)
    }

    fn state_file(&self) -> PathBuf {
        self.region.data_dir.join("state.redb")
    }
}
