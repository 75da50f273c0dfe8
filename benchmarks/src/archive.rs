//! The `archive` benchmark measures the archive's cost for writes, and the speed of a restore to a time.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, ensure};
use clap::{Args, value_parser};
use serde::Serialize;
use serde_json::Value;
use tokio::time::{Instant, sleep};
use tombolo_harness::{ProcessSession, Tether, without_settings};
use tombolo_settings::{Backup, Settings};

use crate::cluster::{BenchCluster, BenchRegion, ServerProcess, retry};
use crate::load::{self, BenchLoad, LoadLength, StoreProtocol};
use crate::pair::{ClusterPair, ComparedCluster, REGIONS};
use crate::report::GoalThreshold::AtLeast;
use crate::report::{self, ReportTable, mib, per_second};
use crate::run::{BenchRun, BenchSite, Benchmark};

/// The schedule takes its only backup at the start.
const BACKUP_INTERVAL: Duration = Duration::from_hours(24);
/// The pieces must fall into the turn whose writes they hold.
const ARCHIVE_INTERVAL: Duration = Duration::from_secs(1);
const ARCHIVE_TIMEOUT: Duration = Duration::from_mins(1);
const LISTING_INTERVAL: Duration = Duration::from_millis(200);
const SAMPLE_INTERVAL: Duration = Duration::from_millis(10);

/// The benchmark's options.
#[derive(Debug, Args, Serialize)]
pub(crate) struct Options {
    /// The length of a turn, in seconds.
    #[arg(long, default_value_t = 3, value_parser = value_parser!(u64).range(1..=600))]
    seconds: u64,
    /// The number of rounds.
    #[arg(long, default_value_t = 8, value_parser = value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// The number of items.
    #[arg(long, default_value_t = load::KEYS, value_parser = value_parser!(u32).range(64..=1_000_000))]
    items: u32,
    /// The number of changes that the restore replays.
    #[arg(long, default_value_t = 1_000_000, value_parser = value_parser!(u64).range(64..=100_000_000))]
    changes: u64,
}

impl Benchmark for Options {
    async fn measure(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        self.measure_writes(run).await?;
        self.measure_restore(run).await?;
        run.report.surroundings.sample().await
    }
}

impl Options {
    async fn measure_writes(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let side = async |name: &'static str, interval| {
            let cluster = start(&run.site, &run.site.folder().join(name), interval).await?;
            anyhow::Ok(ComparedCluster { name, cluster, protocol: StoreProtocol::Tombolo })
        };
        let pair = ClusterPair {
            title: "Writes with an archive",
            sides: [
                side("without", Duration::ZERO).await?,
                side("archive", ARCHIVE_INTERVAL).await?,
            ],
            keys: self.items,
            rounds: self.rounds,
            measured: Duration::from_secs(self.seconds),
        };
        let ratios = pair.measure(&mut run.report).await?;
        run.report.add_median_goal("PUT/s with an archive ÷ without", AtLeast(0.95), &ratios);
        Ok(())
    }

    async fn measure_restore(&self, run: &mut BenchRun) -> anyhow::Result<()> {
        let folder = run.site.folder().join("restore");
        let mut region = start(&run.site, &folder, ARCHIVE_INTERVAL).await?.regions.remove(0);
        report::progress(&format!("writing {} changes", self.changes));
        let length = LoadLength::Requests(self.changes);
        let load = BenchLoad::put(region.api, self.items, 1, length).run().await?;
        let until = wait_archived(&run.site, &folder).await?;
        let original = region.get("/v1/digests").await?;
        region.process.kill();

        region.settings.cluster.id = "restored".parse()?;
        region.settings.region.data_dir = region.data_dir.with_extension("restored");
        region.settings.backup = Backup::default();
        let Restore { took, peak_bytes } = restore(&region, &folder, until).await?;

        region.restart().await?;
        StoreProtocol::Tombolo.read_back(region.api, &load.written).await?;
        let restored = region.get("/v1/digests").await?;
        ensure!(restored["digest"] == original["digest"], "restored {restored}, not {original}");

        let rate = per_second(load.answered, took);
        let mut table = ReportTable::new("", [("seconds", 1), ("changes/s", 0), ("peak MiB", 0)]);
        table.push("restore --until", [took.as_secs_f64(), rate, mib(peak_bytes)]);
        let text = format!("The whole command, for {} changes.", load.answered);
        run.report.push("A restore to a time", &text, table);
        run.report.add_goal("changes/s of a restore to a time", AtLeast(50_000.0), rate);
        Ok(())
    }
}

/// Starts one region that keeps its backups in the new `folder`. An `archive_interval` of zero turns the archive off.
async fn start(
    site: &BenchSite,
    folder: &Path,
    archive_interval: Duration,
) -> anyhow::Result<BenchCluster> {
    fs::create_dir(folder).context("cannot create the folder for backups")?;
    let backup = Backup {
        directory: folder.to_string_lossy().parse()?,
        interval: BACKUP_INTERVAL,
        archive_interval,
        ..Backup::default()
    };
    let adjust = |settings: &mut Settings| settings.backup = backup.clone();
    let cluster = BenchCluster::start(site, &REGIONS[..1], adjust).await?;
    // The backup precedes all writes, so the archive gets each.
    if !archive_interval.is_zero() {
        wait_archived(site, folder).await?;
    }
    Ok(cluster)
}

fn tombolo(site: &BenchSite) -> Command {
    without_settings(site.command(Tether::kill(ProcessSession::Shared), &site.binary.path))
}

/// Waits until the archive in `folder` has passed the present time. Returns the end of its range.
async fn wait_archived(site: &BenchSite, folder: &Path) -> anyhow::Result<SystemTime> {
    let now = SystemTime::now();
    let list = async || {
        let output = tombolo(site).arg("backups").arg(folder).args(["-o", "json"]).output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let listing: Value = serde_json::from_slice(&output.stdout)?;
        let until = listing["backups"][0]["until"].as_str().context("there is no backup")?;
        let until = humantime::parse_rfc3339(until)?;
        ensure!(until > now, "the archive is behind: {listing}");
        Ok(until)
    };
    retry(LISTING_INTERVAL, ARCHIVE_TIMEOUT, list).await.context("the changes were not archived")
}

/// The cost of one restore.
struct Restore {
    took: Duration,
    peak_bytes: u64,
}

/// Restores `folder` into the directory that the region's settings name.
async fn restore(
    region: &BenchRegion,
    folder: &Path,
    until: SystemTime,
) -> anyhow::Result<Restore> {
    let config = region.site.folder().join("new.toml");
    fs::write(&config, region.settings.to_toml()).context("cannot write the settings")?;
    let until = humantime::format_rfc3339_millis(until).to_string();
    let mut command = tombolo(&region.site);
    command.args(["restore", "--until", &until, "--foreign", "--from"]).arg(folder);
    command.arg("--config").arg(&config);
    let began = Instant::now();
    let mut process = ServerProcess::start("restore", &mut command, &config.with_extension("log"));
    let mut peak_bytes = 0;
    loop {
        // A process that has exited no longer tells its memory.
        peak_bytes = process.peak_bytes().unwrap_or(peak_bytes);
        if let Some(status) = process.exit_status() {
            ensure!(status.success(), "the restore failed: {status}\n{}", process.log());
            return Ok(Restore { took: began.elapsed(), peak_bytes });
        }
        sleep(SAMPLE_INTERVAL).await;
    }
}
