//! Runs one trial of a store and reads back its acknowledged writes.

use std::time::Duration;

use hdrhistogram::Histogram;

use super::running::RunningStore;
use crate::cluster::own_cpu;
use crate::load::{Load, StoreClient};
use crate::report::{per_second, quotient};

#[derive(Debug, Clone)]
pub(super) struct StoreTrial {
    /// Requests answered a second.
    pub(super) per_second: f64,
    /// Time to the answer, in nanoseconds.
    pub(super) latency_ns: Histogram<u64>,
    /// The store's CPU time per 100,000 requests, including warm-up and background work.
    pub(super) cpu_s: f64,
    /// The load client's CPU time per 100,000 requests.
    pub(super) load_cpu_s: f64,
    /// Memory of the whole store at the end, with all clients still connected.
    pub(super) resident_bytes: u64,
}

/// Loads an idle store, waits until it is idle again and reads back the last writes.
pub(super) async fn run(running: &RunningStore, load: &Load) -> anyhow::Result<StoreTrial> {
    running.wait_idle().await?;
    let (cpu_before, own_before) = (running.cpu()?, own_cpu()?);
    let outcome = load.run_in(&running.protocol).await?;
    let own = own_cpu()?.saturating_sub(own_before);
    running.wait_idle().await?;
    let cpu = running.cpu()?.saturating_sub(cpu_before);
    let resident_bytes = running.resident_bytes()?;
    drop(outcome.clients);
    let mut reader = StoreClient::open(running.server, &running.protocol).await?;
    reader.read_back(&outcome.written).await?;
    let each_100_000 = |cpu: Duration| {
        let microseconds = u64::try_from(cpu.as_micros()).unwrap_or(u64::MAX);
        quotient(microseconds, outcome.answered) / 10.0
    };
    Ok(StoreTrial {
        per_second: per_second(outcome.latency_ns.len(), outcome.measured),
        latency_ns: outcome.latency_ns,
        cpu_s: each_100_000(cpu),
        load_cpu_s: each_100_000(own),
        resident_bytes,
    })
}
