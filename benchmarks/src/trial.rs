//! A trial measures one server under one load.

use std::time::Duration;

use hdrhistogram::Histogram;

use crate::cluster::ServerProcess;
use crate::load::{self, KeyNumber, Load, LoadResults, WriteNumber};
use crate::report::{LatencyCurve, Percentiles, quotient};

#[derive(Debug, Clone)]
pub(crate) struct LoadTrial {
    /// Requests answered a second.
    pub(crate) per_second: f64,
    /// Time to the answer, in nanoseconds.
    pub(crate) latency_ns: Histogram<u64>,
    /// The server's CPU time per request, including warm-up and background work.
    pub(crate) cpu_us: f64,
}

impl LoadTrial {
    /// Summarizes a load that cost the server `cpu`.
    pub(crate) fn new(outcome: &LoadResults, cpu: Duration) -> Self {
        let cpu_us = cpu.as_secs_f64() * quotient(1_000_000, outcome.answered);
        Self { per_second: outcome.per_second(), latency_ns: outcome.latency_ns.clone(), cpu_us }
    }

    pub(crate) fn latency(&self) -> Percentiles {
        Percentiles::of_ns(&self.latency_ns)
    }
}

/// Merges the latencies of several trials into one curve.
pub(crate) fn times(name: &str, trials: &[LoadTrial]) -> anyhow::Result<LatencyCurve> {
    let mut ns = load::histogram()?;
    for trial in trials {
        ns.add(&trial.latency_ns)?;
    }
    Ok(LatencyCurve { name: name.to_owned(), ns })
}

/// Loads an idle server and waits until it is idle again. Also returns its last acknowledged writes.
pub(crate) async fn run(
    process: &ServerProcess,
    load: &Load,
) -> anyhow::Result<(LoadTrial, Vec<(KeyNumber, WriteNumber)>)> {
    process.wait_idle().await?;
    let cpu_before = process.cpu()?;
    let outcome = load.run().await?;
    process.wait_idle().await?;
    let cpu = process.cpu()?.saturating_sub(cpu_before);
    Ok((LoadTrial::new(&outcome, cpu), outcome.written))
}
