//! A sample holds the counts of the users and of each region at one moment. Figures are medians over samples.

use std::time::Duration;

use anyhow::Context as _;
use tokio::time::{Instant, timeout};

use super::users::{UserCounts, Users};
use crate::cluster::{BenchCluster, BenchRegion};
use crate::disk;
use crate::report::{median, mib, quotient};

const READ_TIMEOUT: Duration = Duration::from_mins(1);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RegionState {
    Healthy,
    Down,
    /// The region has started, and has not caught up yet.
    Returning,
}

#[derive(Debug, Clone)]
pub(super) struct EnduranceSample {
    pub(super) at: Instant,
    pub(super) counts: UserCounts,
    pub(super) users_cpu: Duration,
    /// The use of each region that has been healthy since the previous sample.
    pub(super) regions: Vec<Option<RegionUse>>,
}

/// The counters begin at the start of the region's process.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct RegionUse {
    pub(super) memory_bytes: u64,
    pub(super) disk_bytes: u64,
    /// The journal's part of the disk.
    pub(super) journal_bytes: u64,
    pub(super) cpu: Duration,
    pub(super) written_bytes: u64,
    pub(super) layers: u64,
    pub(super) collected_items: u64,
    pub(super) conflicts: u64,
}

/// The medians of one region over a span.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct RegionMedians {
    pub(super) memory_mib: f64,
    pub(super) disk_mib: f64,
    pub(super) journal_mib: f64,
    pub(super) bytes_per_write: f64,
    pub(super) cpu_us_per_write: f64,
    /// The region's CPU time divided by that of the users. A change of the machine's speed affects both.
    pub(super) cpu_to_users: f64,
}

impl EnduranceSample {
    pub(super) async fn take(
        cluster: &BenchCluster,
        states: &[RegionState],
        users: Option<&mut Users>,
    ) -> anyhow::Result<Self> {
        let mut counts = UserCounts::default();
        let mut users_cpu = Duration::ZERO;
        if let Some(users) = users {
            counts = users.counts().await?;
            users_cpu = users.process.cpu()?;
        }
        let at = Instant::now();
        let mut regions = Vec::new();
        for (region, state) in cluster.regions.iter().zip(states) {
            let is_healthy = *state == RegionState::Healthy;
            regions.push(if is_healthy { Some(RegionUse::read(region).await?) } else { None });
        }
        Ok(Self { at, counts, users_cpu, regions })
    }

    /// Returns the writes that were acknowledged since an earlier sample.
    pub(super) fn writes_since(&self, earlier: &Self) -> u64 {
        self.counts.acknowledged() - earlier.counts.acknowledged()
    }
}

impl RegionUse {
    async fn read(region: &BenchRegion) -> anyhow::Result<Self> {
        let cpu = region.process.cpu()?;
        let metrics = timeout(READ_TIMEOUT, region.metrics()).await;
        let metrics = metrics.with_context(|| format!("{} does not answer", region.name()))??;
        let metric = |series| region.metric_in(&metrics, series);
        Ok(Self {
            memory_bytes: region.process.resident_bytes()?,
            disk_bytes: disk::used_bytes(&region.data_dir)?,
            journal_bytes: metric("tombolo_journal_kept_bytes")?,
            cpu,
            written_bytes: metric("tombolo_journal_written_bytes_total")?,
            layers: metric("tombolo_materialize_duration_seconds_count")?,
            collected_items: metric("tombolo_items_forgotten_total")?,
            conflicts: metric("tombolo_conflicts_opened_total")?,
        })
    }
}

impl RegionMedians {
    /// Takes the costs of a write from windows of `steps` steps. Returns `None` unless the region was healthy, and
    /// the users wrote, in one of them.
    pub(super) fn of(samples: &[EnduranceSample], region: usize, steps: usize) -> Option<Self> {
        let mut bytes = Vec::new();
        let mut cpu_us = Vec::new();
        let mut cpu_to_users = Vec::new();
        for window in samples.windows(steps + 1).step_by(steps) {
            // A restart resets the counters. It leaves a gap in the window.
            let uses: Option<Vec<_>> = window.iter().map(|sample| sample.regions[region]).collect();
            let writes = window[steps].writes_since(&window[0]);
            if let Some([first, .., last]) = uses.as_deref()
                && writes > 0
            {
                bytes
                    .push(quotient(last.written_bytes.saturating_sub(first.written_bytes), writes));
                let cpu = last.cpu.saturating_sub(first.cpu);
                let users_cpu = window[steps].users_cpu.saturating_sub(window[0].users_cpu);
                cpu_us.push(microseconds_each(cpu, writes));
                cpu_to_users.push(cpu.div_duration_f64(users_cpu));
            }
        }
        let median_mib = |bytes_of: fn(RegionUse) -> u64| {
            median(
                samples.iter().filter_map(|sample| sample.regions[region]).map(bytes_of).map(mib),
            )
        };
        (!bytes.is_empty()).then(|| Self {
            memory_mib: median_mib(|used| used.memory_bytes),
            disk_mib: median_mib(|used| used.disk_bytes),
            journal_mib: median_mib(|used| used.journal_bytes),
            bytes_per_write: median(bytes),
            cpu_us_per_write: median(cpu_us),
            cpu_to_users: median(cpu_to_users),
        })
    }
}

pub(super) fn microseconds_each(time: Duration, count: u64) -> f64 {
    time.as_secs_f64() * quotient(1_000_000, count)
}
