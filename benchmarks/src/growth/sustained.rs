//! Measures sustained writes, including the cost of materializing them.
//!
//! A region materializes a layer every few seconds, at a cost that grows with the item count. A short trial
//! would include that only by chance, so each trial here runs from one materialization to another. Clients
//! pause while too many layers wait, and the pauses count.

use std::time::Duration;

use anyhow::bail;
use tokio::time::Instant;

use crate::cluster::BenchRegion;
use crate::load::{self, Load, LoadLength};
use crate::report::{per_second, quotient};
use crate::trial::LoadTrial;

/// The load between two checks of the region.
const PART: LoadLength =
    LoadLength::Time { warm_up: Duration::ZERO, measured: Duration::from_secs(1) };
/// The extra time that a trial may wait for a materialization.
const GRACE: Duration = Duration::from_mins(5);

/// Writes for at least `time_min`, then until a layer is materialized and none waits.
pub(super) async fn run(
    region: &BenchRegion,
    time_min: Duration,
    load: impl Fn(LoadLength) -> Load,
) -> anyhow::Result<LoadTrial> {
    region.process.wait_idle().await?;
    let cpu_before = region.process.cpu()?;
    let (started, mut latency_ns, mut answered) = (Instant::now(), load::histogram()?, 0);
    let mut layers = region.layers_materialized().await?;
    loop {
        region.wait_materialized(1).await?;
        let outcome = load(PART).run().await?;
        latency_ns.add(&outcome.latency_ns)?;
        answered += outcome.answered;
        let layers_before = std::mem::replace(&mut layers, region.layers_materialized().await?);
        if layers > layers_before && started.elapsed() >= time_min {
            break;
        }
        if started.elapsed() > time_min + GRACE {
            bail!("{} flushed no write buffer after {answered} writes", region.name());
        }
    }
    region.wait_materialized(0).await?;
    let took = started.elapsed();
    region.process.wait_idle().await?;
    let cpu = region.process.cpu()?.saturating_sub(cpu_before);
    let cpu_us = quotient(u64::try_from(cpu.as_micros())?, answered);
    Ok(LoadTrial { per_second: per_second(answered, took), latency_ns, cpu_us })
}
