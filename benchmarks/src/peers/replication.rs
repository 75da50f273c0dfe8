//! Measures a store's replication lag and bytes per write.
//!
//! Lag runs from the acknowledgement until the replica returns the write. The replica is polled, so the
//! resolution is one read. A relay counts the bytes and adds some hundredths of a millisecond.

use std::time::Duration;

use anyhow::{Context as _, bail};
use hdrhistogram::Histogram;
use tokio::time::Instant;

use super::running::{RunningStore, StoreReplica};
use crate::load::{self, BenchLoad, KeyNumber, LoadLength, StoreClient, WriteNumber};
use crate::report::quotient;

const ARRIVAL_TIME_MAX: Duration = Duration::from_mins(2);
/// The longest idle time before reconnecting. Some servers close a connection after five seconds.
const IDLE_TIME_MAX: Duration = Duration::from_secs(1);

#[derive(Debug, Clone)]
pub(super) struct ReplicationCost {
    /// The time from an acknowledgement until the replica returns the write.
    pub(super) lag_ns: Histogram<u64>,
    /// TCP payload bytes in both directions, per write and replica.
    pub(super) bytes_per_write: f64,
}

/// Measures lag and bytes for about `time` each. Uses the trial numbers `trial` and `trial + 1`.
pub(super) async fn measure(
    running: &RunningStore,
    keys: u32,
    time: Duration,
    trial: u32,
) -> anyhow::Result<ReplicationCost> {
    let replica = running.replica.as_ref().context("the store has no replica")?;
    let mut stamp = WriteNumber::before(trial, 0);
    let mut clients = ClientPair::open(running, replica).await?;
    // The first write arrives once the replica has caught up.
    clients.lag(KeyNumber(0), stamp).await?;

    let mut lag_ns = load::histogram()?;
    let mut was_idle = true;
    let started = Instant::now();
    for key in (1..keys).map(KeyNumber).cycle() {
        if started.elapsed() > time {
            break;
        }
        if was_idle {
            clients = ClientPair::open(running, replica).await?;
        }
        stamp = stamp.next();
        let lag = clients.lag(key, stamp).await?;
        load::record(&mut lag_ns, lag);
        was_idle = lag > IDLE_TIME_MAX;
    }
    let bytes_per_write = bytes_per_write(running, replica, keys, time, trial + 1).await?;
    Ok(ReplicationCost { lag_ns, bytes_per_write })
}

/// A client of the primary and one of the replica.
struct ClientPair {
    writer: StoreClient,
    reader: StoreClient,
}

impl ClientPair {
    async fn open(running: &RunningStore, replica: &StoreReplica) -> anyhow::Result<Self> {
        let writer = StoreClient::open(running.server, &running.protocol).await?;
        let reader = StoreClient::open(replica.server, &running.protocol).await?;
        Ok(Self { writer, reader })
    }

    /// Writes an item and returns the time until the replica has it.
    async fn lag(&mut self, key: KeyNumber, stamp: WriteNumber) -> anyhow::Result<Duration> {
        self.writer.put(key, stamp).await?;
        let written = Instant::now();
        arrival(&mut self.reader, key, stamp).await?;
        Ok(written.elapsed())
    }
}

async fn bytes_per_write(
    running: &RunningStore,
    replica: &StoreReplica,
    keys: u32,
    time: Duration,
    trial: u32,
) -> anyhow::Result<f64> {
    running.wait_idle().await?;
    let before = replica.carried_bytes()?;
    let length = LoadLength::Time { warm_up: Duration::ZERO, measured: time };
    let load = BenchLoad::put(running.server, keys, trial, length);
    let outcome = load.run_in(&running.protocol).await?;
    let mut reader = StoreClient::open(replica.server, &running.protocol).await?;
    for (key, stamp) in outcome.written {
        arrival(&mut reader, key, stamp).await?;
    }
    let bytes = replica.carried_bytes()? - before;
    Ok(quotient(bytes, outcome.answered * replica.replicas))
}

/// Polls until `reader` sees the write, which must be the item's last.
async fn arrival(
    reader: &mut StoreClient,
    key: KeyNumber,
    stamp: WriteNumber,
) -> anyhow::Result<()> {
    let expected = Some(load::parsed_value(stamp)?);
    let started = Instant::now();
    while reader.value(key).await? != expected {
        if started.elapsed() > ARRIVAL_TIME_MAX {
            bail!("{key} has not arrived after {ARRIVAL_TIME_MAX:?}");
        }
    }
    Ok(())
}
