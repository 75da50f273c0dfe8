//! Measures latency and staleness on a healthy cluster.
//!
//! Every read starts right after a write in the first region was acknowledged. That is the hardest moment: a
//! read level then either waits or misses the write.

use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep};

use super::client::TableClient;
use super::configuration::{CONFIGURATIONS, Configuration, STALENESS_BOUND_MS};
use crate::cluster::BenchCluster;
use crate::report::median;

/// The pause before a stale read is repeated.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The pause between writes, and between the starts of two configurations. It keeps clients from queueing.
const PAUSE: Duration = Duration::from_millis(37);

/// A write that stays invisible for this long fails the run.
const VISIBLE_WITHIN: Duration = Duration::from_secs(10);

/// The figures of one configuration. Latencies are medians, by region.
#[derive(Debug)]
pub(super) struct Measured {
    pub(super) configuration: Configuration,
    pub(super) write_ms: Vec<f64>,
    pub(super) reads: Vec<ReadFigures>,
}

/// The figures of one read level.
#[derive(Debug)]
pub(super) struct ReadFigures {
    pub(super) level: &'static str,
    pub(super) latency_ms: Vec<f64>,
    pub(super) count: usize,
    /// For each read that missed the write: how long after the acknowledgement a read last missed it.
    pub(super) stale_ms: Vec<f64>,
}

impl ReadFigures {
    pub(super) fn staleness_ms(&self) -> Option<f64> {
        self.stale_ms.iter().copied().reduce(f64::max)
    }
}

impl Measured {
    /// The read levels that were staler than they may be.
    pub(super) fn broken(&self) -> impl Iterator<Item = String> {
        self.reads.iter().filter_map(|reads| {
            let configuration = self.configuration;
            let level = reads.level;
            let ms = reads.staleness_ms()?;
            let is_past_bound = level == "bounded" && ms > f64::from(STALENESS_BOUND_MS);
            (is_past_bound || configuration.guarantees_freshness(level))
                .then(|| format!("{configuration}: a read at {level} was stale by {ms:.0} ms"))
        })
    }
}

pub(super) async fn measure(cluster: &BenchCluster, samples: u32) -> anyhow::Result<Vec<Measured>> {
    try_join_all(CONFIGURATIONS.into_iter().zip(0..).map(|(configuration, nth)| {
        let clients: Vec<_> = cluster
            .regions
            .iter()
            .map(|region| TableClient { api: region.api, configuration })
            .collect();
        async move {
            sleep(PAUSE * nth).await;
            let writers = clients.iter().map(|client| write_latency(*client, samples));
            let write_ms = try_join_all(writers).await.context(configuration)?;
            let mut reads = Vec::new();
            for level in configuration.levels() {
                reads.push(
                    read_level(&clients, level, samples)
                        .await
                        .context(level)
                        .context(configuration)?,
                );
            }
            Ok(Measured { configuration, write_ms, reads })
        }
    }))
    .await
}

async fn write_latency(client: TableClient, samples: u32) -> anyhow::Result<f64> {
    let mut times = Vec::new();
    for nth in 0..=samples {
        let key = format!("{}-{nth}", client.api.port());
        times.push(client.write(&key).await?.success()?.latency_ms());
        sleep(PAUSE).await;
    }
    // The first write connects the regions.
    Ok(median(times.into_iter().skip(1)))
}

async fn read_level(
    clients: &[TableClient],
    level: &'static str,
    samples: u32,
) -> anyhow::Result<ReadFigures> {
    let mut rounds = Vec::new();
    for nth in 0..samples {
        let key = format!("{level}-{nth}");
        let written = clients[0].write(&key).await?.success()?;
        let read = |client: &TableClient| {
            read_until_fresh(*client, key.clone(), level, written.session.clone(), written.received)
        };
        rounds.push(try_join_all(clients.iter().map(read)).await?);
    }
    let latency = |region: usize| median(rounds.iter().map(|round| round[region].0));
    Ok(ReadFigures {
        level,
        latency_ms: (0..clients.len()).map(latency).collect(),
        count: rounds.len() * clients.len(),
        stale_ms: rounds.iter().flatten().filter_map(|(_, stale_ms)| *stale_ms).collect(),
    })
}

/// Returns the latency of the first read, and the write's age when the last stale read began, in ms.
async fn read_until_fresh(
    client: TableClient,
    key: String,
    level: &'static str,
    session: String,
    acknowledged: Instant,
) -> anyhow::Result<(f64, Option<f64>)> {
    let mut reply = client.read(&key, level, &session).await?;
    let latency_ms = reply.latency_ms();
    let mut stale_ms = None;
    while reply.status == 404 {
        let age = reply.sent - acknowledged;
        ensure!(age < VISIBLE_WITHIN, "a write is not visible after {VISIBLE_WITHIN:?}");
        stale_ms = Some(age.as_secs_f64() * 1e3);
        sleep(POLL_INTERVAL).await;
        reply = client.read(&key, level, &session).await?;
    }
    reply.success()?;
    Ok((latency_ms, stale_ms))
}

#[cfg(test)]
mod tests {
    use super::super::configuration::ASYNC;
    use super::*;

    #[test]
    fn staleness_fails_a_run_only_where_it_is_ruled_out() {
        let broken = |(level, ms)| {
            let reads =
                vec![ReadFigures { level, latency_ms: vec![], count: 1, stale_ms: vec![ms] }];
            Measured { configuration: ASYNC, write_ms: vec![], reads }.broken().count()
        };
        let cases = [("eventual", 900.0), ("bounded", 499.0), ("bounded", 501.0), ("strong", 0.0)];
        assert_eq!(cases.map(broken), [0, 0, 1, 1]);
    }
}
