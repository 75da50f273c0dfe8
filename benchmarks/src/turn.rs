//! A trial measures one server under one load.

use hdrhistogram::Histogram;

use crate::cluster::Process;
use crate::load::{self, Key, Load, Stamp};
use crate::report::{Percentiles, Times, per_second, quotient};

/// The results of one trial.
#[derive(Debug, Clone)]
pub(crate) struct Turn {
    /// Requests answered a second.
    pub(crate) per_second: f64,
    /// Time to the answer, in nanoseconds.
    pub(crate) latency_ns: Histogram<u64>,
    /// The server's CPU time per request, including warm-up and background work.
    pub(crate) cpu_us: f64,
}

impl Turn {
    pub(crate) fn latency(&self) -> Percentiles {
        Percentiles::of_ns(&self.latency_ns)
    }
}

/// Merges the latencies of several trials into one curve.
pub(crate) fn times(name: &str, turns: &[Turn]) -> anyhow::Result<Times> {
    let mut ns = load::histogram()?;
    for turn in turns {
        ns.add(&turn.latency_ns)?;
    }
    Ok(Times { name: name.to_owned(), ns })
}

/// Loads an idle server and waits until it is idle again. Also returns its last acknowledged writes.
pub(crate) async fn take(
    process: &Process,
    load: &Load,
) -> anyhow::Result<(Turn, Vec<(Key, Stamp)>)> {
    process.wait_rest().await?;
    let cpu_before = process.cpu()?;
    let outcome = load.run().await?;
    process.wait_rest().await?;
    let cpu = process.cpu()?.saturating_sub(cpu_before);
    let cpu_us = u64::try_from(cpu.as_micros()).unwrap_or(u64::MAX);
    let turn = Turn {
        per_second: per_second(outcome.latency_ns.len(), outcome.measured),
        latency_ns: outcome.latency_ns,
        cpu_us: quotient(cpu_us, outcome.answered),
    };
    Ok((turn, outcome.written))
}
