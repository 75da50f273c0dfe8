//! A trial measures one server under one load.

use std::time::Duration;

use crate::cluster::{ServerProcess, own_cpu};
use crate::load::{BenchLoad, KeyNumber, LoadResults, StoreProtocol, WriteNumber};
use crate::report::{Percentiles, quotient};

#[derive(Debug, Clone, Default)]
pub(crate) struct LoadTrial {
    /// Requests answered a second.
    pub(crate) per_second: f64,
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
    /// The server's CPU time per request, including warm-up and background work.
    pub(crate) cpu_us: f64,
    /// The same of the load generator.
    pub(crate) load_cpu_us: f64,
    /// The server's memory at the end, with all clients still connected.
    pub(crate) resident_bytes: u64,
    /// The last acknowledged writes.
    pub(crate) written: Vec<(KeyNumber, WriteNumber)>,
}

impl LoadTrial {
    /// Summarizes a load that cost the server `cpu`.
    pub(crate) fn new(outcome: &LoadResults, cpu: Duration) -> Self {
        let latency = Percentiles::of_ns(&outcome.latency_ns);
        Self {
            per_second: outcome.per_second(),
            p50_ms: latency.p50_us / 1e3,
            p99_ms: latency.p99_us / 1e3,
            cpu_us: cpu.as_secs_f64() * quotient(1_000_000, outcome.answered),
            written: outcome.written.clone(),
            ..Self::default()
        }
    }

    /// Loads the processes of an idle server, and waits until they are idle again.
    pub(crate) async fn run(
        processes: &[ServerProcess],
        protocol: &StoreProtocol,
        load: &BenchLoad,
    ) -> anyhow::Result<Self> {
        let cpu_at_rest = async || -> anyhow::Result<Duration> {
            for process in processes {
                process.wait_idle().await?;
            }
            processes.iter().map(ServerProcess::cpu).sum()
        };
        let cpu_before = cpu_at_rest().await?;
        let own_before = own_cpu()?;
        let outcome = load.run_in(protocol).await?;
        let own = own_cpu()?.saturating_sub(own_before);
        let mut trial = Self::new(&outcome, cpu_at_rest().await?.saturating_sub(cpu_before));
        trial.load_cpu_us = own.as_secs_f64() * quotient(1_000_000, outcome.answered);
        for process in processes {
            trial.resident_bytes += process.tree_bytes()?;
        }
        drop(outcome.clients);
        Ok(trial)
    }

    /// Returns the rate, p50, p99 and CPU time, as the tables show them.
    pub(crate) fn figures(&self) -> [f64; 4] {
        [self.per_second, self.p50_ms, self.p99_ms, self.cpu_us]
    }
}

/// Divides a figure of `ours` by that of `theirs` within each round, whose trials shared their conditions.
pub(crate) fn ratios(
    ours: &[LoadTrial],
    theirs: &[LoadTrial],
    of: fn(&LoadTrial) -> f64,
) -> Vec<f64> {
    ours.iter().zip(theirs).map(|(ours, theirs)| of(ours) / of(theirs).max(f64::EPSILON)).collect()
}
