//! A trial measures one server under one load.

use hdrhistogram::Histogram;

use crate::cluster::ServerProcess;
use crate::load::{self, KeyNumber, Load, WriteNumber};
use crate::report::{LatencyCurve, Percentiles, per_second, quotient};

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
    let cpu_us = u64::try_from(cpu.as_micros()).unwrap_or(u64::MAX);
    let trial = LoadTrial {
        per_second: per_second(outcome.latency_ns.len(), outcome.measured),
        latency_ns: outcome.latency_ns,
        cpu_us: quotient(cpu_us, outcome.answered),
    };
    Ok((trial, outcome.written))
}
