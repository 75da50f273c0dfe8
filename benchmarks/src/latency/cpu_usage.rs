//! Tracks CPU use during a measurement. On a saturated machine, latency is mostly waiting for a processor.

use std::time::Duration;

use tokio::time::Instant;

use crate::cluster::{self, BenchCluster};
use crate::noise::Ticks;

/// The utilization above which the machine counts as saturated.
const SHARE_MAX: f64 = 0.8;
const TOO_BUSY: &str = " TOO BUSY: these times are mostly spent waiting for a processor; leave the \
                        machine alone, or take fewer regions or a lower --rate.";

/// The CPU counters at the start of a measurement.
#[derive(Debug)]
pub(super) struct CpuUsage {
    began: Instant,
    machine: Ticks,
    regions: Duration,
    own: Duration,
}

impl CpuUsage {
    pub(super) fn begin(cluster: &BenchCluster) -> anyhow::Result<Self> {
        let (began, machine) = (Instant::now(), Ticks::now()?);
        Ok(Self { began, machine, regions: regions(cluster)?, own: cluster::own_cpu()? })
    }

    /// Describes the CPU use since the start.
    pub(super) fn summary(&self, cluster: &BenchCluster) -> anyhow::Result<String> {
        let elapsed_s = self.began.elapsed().as_secs_f64();
        let processors = |now: Duration, before| {
            let used = now.saturating_sub(before);
            used.as_secs_f64() / elapsed_s
        };
        let regions = processors(regions(cluster)?, self.regions);
        let own = processors(cluster::own_cpu()?, self.own);
        let share = Ticks::now()?.busy_share_since(self.machine);
        let summary = format!(
            "The regions kept {regions:.1} processors busy, the relay between them and this program \
             {own:.1}; with whatever else ran, the machine was {:.0} % busy.",
            100.0 * share
        );
        Ok(if share > SHARE_MAX { summary + TOO_BUSY } else { summary })
    }
}

fn regions(cluster: &BenchCluster) -> anyhow::Result<Duration> {
    cluster.regions.iter().map(|region| region.process.cpu()).sum()
}
