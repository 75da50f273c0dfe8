//! Checks that the measured writes were durable. They must read back, also after SIGKILL, and a single
//! client's writes must not be faster than the disk.
//!
//! SIGKILL proves only that writes left the process. Their latency is the evidence that they were synced.

use std::fmt;

use anyhow::Context as _;
use serde::Serialize;

use super::comparison::FloorComparison;
use crate::cluster::BenchRegion;
use crate::load::{KeyNumber, StoreClient, StoreProtocol, Work, WriteNumber};
use crate::report::{median, milliseconds};

#[derive(Debug, Default, Serialize)]
pub(super) struct Checks {
    /// Writes read back after their trials. A missing one ends the run.
    read_back: usize,
    /// Writes of the last trial read back again after SIGKILL.
    read_back_after_crash: usize,
    /// The comparison with the disk, if a single client was measured.
    lone_put: Option<LonePut>,
    #[serde(skip)]
    last_written: Vec<(KeyNumber, WriteNumber)>,
}

/// A single client's PUT latency and the disk's sync latency.
#[derive(Debug, Clone, Copy, Serialize)]
struct LonePut {
    put_p50_us: f64,
    sync_p50_us: f64,
    /// The median of the rounds' ratios, which cancels changes in disk speed between rounds.
    put_over_sync: f64,
}

impl Checks {
    /// Fails unless a trial's writes read back as acknowledged.
    pub(super) async fn read_back(
        &mut self,
        region: &BenchRegion,
        written: Vec<(KeyNumber, WriteNumber)>,
    ) -> anyhow::Result<()> {
        if written.is_empty() {
            return Ok(());
        }
        self.read_back += read_all(region, &written).await?;
        self.last_written = written;
        Ok(())
    }

    /// Kills and restarts `region`, then reads back the last trial's writes.
    pub(super) async fn survive_crash(&mut self, region: &mut BenchRegion) -> anyhow::Result<()> {
        region.crash_and_start().await.context("after a SIGKILL")?;
        let written = std::mem::take(&mut self.last_written);
        let read = read_all(region, &written).await;
        self.read_back_after_crash = read.context("after a SIGKILL")?;
        Ok(())
    }

    /// Compares a single client's PUT latency with the disk's at the time.
    pub(super) fn compare_with_disk(&mut self, comparisons: &[FloorComparison]) {
        let is_lone = |one: &&FloorComparison| one.work == Work::Put && one.connections == 1;
        self.lone_put = comparisons.iter().find(is_lone).map(|lone| {
            let puts = lone.tombolo.iter().map(|trial| trial.latency().p50_us);
            let syncs = lone.disk.iter().map(|disk| disk.p50_us);
            let ratios = puts.clone().zip(syncs.clone()).map(|(put, sync)| put / sync.max(1.0));
            LonePut {
                put_p50_us: median(puts),
                sync_p50_us: median(syncs),
                put_over_sync: median(ratios),
            }
        });
    }

    pub(super) fn passed(&self) -> bool {
        self.lone_put.is_none_or(|lone| lone.put_over_sync >= 1.0)
    }
}

impl fmt::Display for Checks {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "read back as acknowledged: {} writes after their turns, {} after a SIGKILL",
            self.read_back, self.read_back_after_crash
        )?;
        match self.lone_put {
            None => write!(f, "not checked against the disk: no lone client was measured"),
            Some(LonePut { put_p50_us, sync_p50_us, put_over_sync }) => {
                let (put, sync) = (milliseconds(put_p50_us), milliseconds(sync_p50_us));
                write!(
                    f,
                    "lone PUT p50 {put} ms, write and fdatasync of 4 KiB beside it {sync} ms: "
                )?;
                write!(f, "× {put_over_sync:.2}, ")?;
                f.write_str(if self.passed() {
                    "at least × 1 holds"
                } else {
                    "FAILS: it was not durable, or the machine was not idle"
                })
            }
        }
    }
}

async fn read_all(
    region: &BenchRegion,
    written: &[(KeyNumber, WriteNumber)],
) -> anyhow::Result<usize> {
    StoreClient::open(region.api, &StoreProtocol::Tombolo).await?.read_back(written).await?;
    Ok(written.len())
}

#[cfg(test)]
mod tests {
    use super::super::comparison::tests::trial;
    use super::*;

    /// Runs the checks on pairs of PUT and disk latencies.
    fn checked(rounds_us: &[(u64, u64)]) -> Checks {
        let mut lone = FloorComparison::new(Work::Put, 1);
        for (put_p50_us, sync_p50_us) in rounds_us {
            lone.tombolo.push(trial(1.0, *put_p50_us));
            lone.disk.push(trial(1.0, *sync_p50_us).latency());
        }
        let mut checks = Checks::default();
        checks.compare_with_disk(&[FloorComparison::new(Work::Put, 64), lone]);
        checks
    }

    #[test]
    fn a_write_faster_than_the_disk_fails_the_check() {
        assert!(checked(&[(150, 150)]).passed());
        let checks = checked(&[(120, 150)]);
        assert!(!checks.passed());
        let shown = checks.to_string();
        assert!(shown.contains("beside it 0.150 ms: × 0.80, FAILS"), "{shown}");
    }

    #[test]
    fn one_slow_disk_round_does_not_fail_the_check() {
        assert!(checked(&[(300, 150), (1_400, 900), (310, 1_000)]).passed());
        assert!(!checked(&[(100, 150), (1_400, 1_500), (310, 150)]).passed());
    }

    #[test]
    fn without_a_lone_client_nothing_is_claimed_about_the_disk() {
        let mut checks = Checks::default();
        checks.compare_with_disk(&[FloorComparison::new(Work::Put, 8)]);
        assert!(checks.passed());
        assert!(checks.to_string().ends_with("no lone client was measured"));
    }
}
