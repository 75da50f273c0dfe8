//! A model has the size of a large file, but not its data. This part grows a real one, and kills the region under load.
//!
//! Small items would take a day to fill a disk. So long values fill it, and a table of small items then takes the load.

use std::time::Duration;

use anyhow::{Context as _, bail};
use tokio::time::{Instant, sleep};

use super::items::{ItemLoad, ItemShape};
use super::region::SizedRegion;
use super::{Options, RANDOM};
use crate::report::GoalThreshold::AtMost;
use crate::report::{ReportTable, mib, progress, quotient, whole};
use crate::run::BenchRun;

const LONG_VALUES: ItemShape = ItemShape { table: "long", value_bytes: 32_000, ..RANDOM };
/// The file stops growing once the disk has less room.
const FREE_BYTES_MIN: u64 = 12 << 30;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(30);
/// The times under load before each kill. They differ, so that the kills meet different steps of a layer.
const KILLS_AFTER_S: [u64; 3] = [10, 13, 17];
/// These batches include all that were only in the journal.
const READ_BATCHES: u64 = 400;

pub(super) async fn measure(
    run: &mut BenchRun,
    options: &Options,
    minutes: u64,
) -> anyhow::Result<()> {
    let mut subject = SizedRegion::start(run, RANDOM, options.memory_mib).await?;
    let long = ItemLoad::start(subject.region.api, LONG_VALUES).await?;
    grow(&subject, &long, Duration::from_mins(minutes)).await?;
    progress("adding the small items");
    subject.fill(options.items).await?;
    let write_bytes = subject.bytes_per_write().await?;
    let peak_mib = mib(subject.region.process.peak_bytes()?);
    let state_mib = mib(subject.state_bytes()?);
    let columns = ["state MiB", "long items", "small items", "bytes a write", "peak MiB"];
    let mut table = ReportTable::new("", columns.map(|name| (name, 0)));
    let [long_items, small_items] = [&long, &subject.load].map(|load| quotient(load.items(), 1));
    table.push("before the kills", [state_mib, long_items, small_items, write_bytes, peak_mib]);
    run.report.push("A real file", "All keys are random. The writes are of small items.", table);

    let mut slowest_s = 0.0;
    for seconds in KILLS_AFTER_S {
        slowest_s = crash(&mut subject, Duration::from_secs(seconds)).await?.max(slowest_s);
    }
    run.report.add_goal("slowest restart after a SIGKILL, s", AtMost(10.0), slowest_s);
    progress("counting the items");
    subject.load.check_count().await?;
    long.check_count().await
}

/// Runs `load` for `time`, or until the disk is nearly full.
async fn grow(subject: &SizedRegion, load: &ItemLoad, time: Duration) -> anyhow::Result<()> {
    let end = Instant::now() + time;
    while Instant::now() < end {
        let disk = rustix::fs::statvfs(&subject.region.data_dir)?;
        if disk.f_bavail * disk.f_frsize < FREE_BYTES_MIN {
            break;
        }
        let began = Instant::now();
        load.write_until(|| began.elapsed() >= PROGRESS_INTERVAL).await?;
        progress(&format!("{} MiB", whole(mib(subject.state_bytes()?))));
    }
    Ok(())
}

/// Kills the region under load, and returns the seconds of its restart. Fails if a recent write is lost.
async fn crash(subject: &mut SizedRegion, after: Duration) -> anyhow::Result<f64> {
    tokio::select! {
        ended = subject.load.write_until(|| false) => {
            ended?;
            bail!("the load ended before the kill");
        }
        () = async { sleep(after).await; subject.region.process.kill() } => {}
    }
    let seconds = subject.region.restart().await.context("after a SIGKILL")?.as_secs_f64();
    progress(&format!("ready {seconds:.2} s after a SIGKILL"));
    subject.load.repeat_unanswered().await?;
    subject.load.read_back(READ_BATCHES).await.context("after a SIGKILL")?;
    Ok(seconds)
}
