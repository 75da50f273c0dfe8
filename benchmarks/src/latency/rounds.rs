//! Runs the writers and their readers, with network and disk probes as baselines.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use anyhow::bail;
use tokio::time::Instant;

use super::cpu_usage::CpuUsage;
use super::findings::LatencyResults;
use super::level::Level;
use super::observers::Observers;
use super::site::Site;
use super::subject::SUBJECTS;
use super::writer::{self, TimedWrite, WriteSchedule};
use super::{Options, Testbed, probe};
use crate::disk::SyncProbe;
use crate::report::{self, BenchReport, LatencyCurve, Percentiles, milliseconds};

/// One in this many writes is followed. Every region reads it, so more would cost more than the writes do.
/// The number is coprime with the number of subjects, so each subject is sampled.
const FOLLOWED_EVERY: u64 = 11;

/// Runs all rounds and reports them. Returns a number above that of every write.
pub(super) async fn run(
    options: &Options,
    testbed: &Testbed,
    disk: SyncProbe,
    report: &mut BenchReport,
) -> anyhow::Result<u64> {
    let disk = disk.in_background()?;
    let busy = CpuUsage::begin(&testbed.cluster)?;
    let mut findings = LatencyResults::new(testbed.places)?;
    let mut written = 0;
    for nth in 1..=options.rounds {
        report::progress(&format!("round {nth} of {}", options.rounds));
        let taken = report.surroundings.round(nth, 1, async |_| {
            let pace = schedule(options, written);
            written += u64::from(pace.per_second) * pace.time.as_secs().saturating_add(1);
            run_round(options, pace, testbed).await
        });
        taken.await?.iter().for_each(|round| findings.add(&round.borrow()));
    }
    let busy = busy.summary(&testbed.cluster)?;
    let disk_ns = disk.end()?;
    let disk = Percentiles::of_ns(&disk_ns);
    let [p50, p99, max] = [disk.p50_us, disk.p99_us, disk.max_us].map(milliseconds);
    let text = format!(
        "{} writes/s in all regions together. {busy}\nThe disk that they share took p50 {p50} ms, p99 \
         {p99} ms and at most {max} ms for a write and fdatasync of 4 KiB, one of which was due every 10 ms \
         meanwhile: so long a region waits for it at least.",
        options.rate,
    );
    report.push("Load", &text, ());
    let times = LatencyCurve { name: "write and fdatasync of 4 KiB".to_owned(), ns: disk_ns };
    report.push("The disk that the regions share", "", vec![times]);
    findings.add_to_report(report);
    Ok(written)
}

/// Returns the schedule of a round that follows `after` writes.
fn schedule(options: &Options, after: u64) -> WriteSchedule {
    let time = warm_up(options) + Duration::from_secs(options.seconds) / options.rounds;
    WriteSchedule { per_second: options.rate, time, after, regions_min: writer::mostly_own_region }
}

fn warm_up(options: &Options) -> Duration {
    Duration::from_secs(options.warm_up_seconds)
}

/// Runs one round of writes and network probes.
async fn run_round(
    options: &Options,
    schedule: WriteSchedule,
    testbed: &Testbed,
) -> anyhow::Result<Rc<RefCell<LatencyResults>>> {
    let findings = Rc::new(RefCell::new(LatencyResults::new(testbed.places)?));
    let on_arrival = {
        let findings = Rc::clone(&findings);
        move |from, to, took| findings.borrow_mut().record_probe(from, to, took)
    };
    tokio::select! {
        written = write(&testbed.sites, schedule, warm_up(options), &findings) => written?,
        ended = probe::send(&testbed.wan, &testbed.probe, testbed.places, Rc::new(on_arrival)) => {
            ended?;
            bail!("the link probe stopped early")
        }
    }
    Ok(findings)
}

/// Writes in all regions and records the results after the warm-up.
async fn write(
    sites: &[Rc<Site>],
    schedule: WriteSchedule,
    warm_up: Duration,
    findings: &Rc<RefCell<LatencyResults>>,
) -> anyhow::Result<()> {
    let observers = {
        let findings = Rc::clone(findings);
        Observers::new(sites, move |written, level, seen| {
            findings.borrow_mut().record_read(written, level, seen);
        })
    };
    let measured_from = Instant::now() + warm_up;
    let acknowledged = {
        let (findings, observers) = (Rc::clone(findings), Rc::clone(&observers));
        let regions = sites.len();
        move |written: TimedWrite| {
            if written.intended < measured_from {
                return;
            }
            findings.borrow_mut().record_write(&written);
            if written.regions_min == 1 && written.nth.is_multiple_of(FOLLOWED_EVERY) {
                let remotes = (0..regions).filter(|to| *to != written.from).collect();
                let level = level_of(written.nth);
                observers.follow(written, level, remotes);
            }
        }
    };
    writer::write(sites, schedule, Rc::new(acknowledged)).await?;
    observers.finish().await
}

/// Picks the read level of a followed write, so that every subject meets every level.
fn level_of(nth: u64) -> Level {
    let cycle = nth / FOLLOWED_EVERY / SUBJECTS.len() as u64;
    Level::ALL[usize::try_from(cycle).unwrap_or_default() % Level::ALL.len()]
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_subject_is_read_at_every_level() {
        let followed = (0..).step_by(usize::try_from(FOLLOWED_EVERY).unwrap());
        let pairs = followed.take(SUBJECTS.len() * Level::ALL.len()).map(|nth: u64| {
            // The writer rotates subjects in the same way.
            (usize::try_from(nth).unwrap() % SUBJECTS.len(), level_of(nth))
        });
        let pairs: BTreeSet<_> = pairs.collect();
        assert_eq!(pairs.len(), SUBJECTS.len() * Level::ALL.len());
    }
}
