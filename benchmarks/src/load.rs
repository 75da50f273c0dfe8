//! Generates closed-loop load: each connection sends its next request after the last response.
//!
//! The load shares the machine with the server, so it uses one thread and prepared requests. All stores get this
//! socket loop instead of their own client libraries, so that none pays for a heavier client.
//!
//! The load does not correct for coordinated omission, unless it has a fixed rate. A write to an overloaded region is
//! repeated; any other refusal ends the load.

mod client;
mod dialect;
pub(crate) mod order;
mod request;
mod worker;

use std::cell::RefCell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use hdrhistogram::Histogram;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use crate::arrivals::Arrivals;
pub(crate) use client::StoreClient;
pub(crate) use dialect::{DATABASE_PATH, Revisions, StoreProtocol, postgres};
pub(crate) use request::{
    ITEMS_PATH, KEY_BYTES, KEYS_MAX, KeyNumber, TABLE_PATH, VALUE_BYTES, WriteNumber, parsed_value,
    value,
};
use worker::{LoadWorker, MeasuredWindow};

/// The default item count.
pub(crate) const KEYS: u32 = 100_000;
/// The overrun after which the server counts as stuck.
const GRACE: Duration = Duration::from_mins(1);
/// The rate of items that sets the timeout of a counted load.
const PER_SECOND_MIN: u64 = 500;

/// A load on one server.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BenchLoad {
    /// Its API.
    pub(crate) server: SocketAddr,
    pub(crate) connections: u32,
    /// The number of items that the load spreads over, at least one per connection.
    pub(crate) keys: u32,
    /// The number of this load in the run, so that no two write the same values.
    pub(crate) trial: u32,
    pub(crate) work: RequestKind,
    pub(crate) length: LoadLength,
}

/// The kind of requests that a load sends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RequestKind {
    /// Write the items in order, one per request.
    Fill,
    /// The same, and remember every write. No item may get two.
    Insert,
    /// Write random items. Each connection has its own share.
    Put,
    /// The same, with this many items in a request.
    Batch(u32),
    /// Read items in random order.
    Get,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum LoadLength {
    /// A warm-up, then a measured time.
    Time { warm_up: Duration, measured: Duration },
    /// A number of requests, all measured.
    Requests(u64),
    /// Requests at a fixed rate, all measured from the moment when they are due.
    Paced { per_second: u32, seconds: u32 },
    /// The load lasts until the server is killed. Any other load fails then.
    UntilKilled {
        /// The expected time until the kill.
        after: Duration,
    },
}

#[derive(Debug)]
pub(crate) struct LoadResults {
    /// The latency of every measured request.
    pub(crate) latency_ns: Histogram<u64>,
    /// Requests answered, measured or not.
    pub(crate) answered: u64,
    pub(crate) measured: Duration,
    /// Each connection's last acknowledged writes. None has been overwritten.
    pub(crate) written: Vec<(KeyNumber, WriteNumber)>,
    /// The clients, still connected, so that their cost to the server can be measured.
    pub(crate) clients: Vec<StoreClient>,
}

impl LoadResults {
    /// Returns the rate of the measured requests.
    pub(crate) fn per_second(&self) -> f64 {
        crate::report::per_second(self.latency_ns.len(), self.measured)
    }
}

impl BenchLoad {
    /// Returns the load that writes each of `keys` items once.
    pub(crate) fn fill(server: SocketAddr, keys: u32) -> Self {
        let length = LoadLength::Requests(keys.into());
        Self { server, connections: 64, keys, trial: 0, work: RequestKind::Fill, length }
    }

    /// Returns the load that overwrites random items.
    pub(crate) fn put(server: SocketAddr, keys: u32, trial: u32, length: LoadLength) -> Self {
        Self { trial, work: RequestKind::Put, length, ..Self::fill(server, keys) }
    }

    /// Connects, runs to the end and returns once every request is answered.
    pub(crate) async fn run(&self) -> anyhow::Result<LoadResults> {
        self.run_in(&StoreProtocol::Tombolo).await
    }

    pub(crate) async fn run_in(&self, protocol: &StoreProtocol) -> anyhow::Result<LoadResults> {
        let mut clients = Vec::new();
        for _ in 0..self.connections {
            clients.push(StoreClient::open(self.server, protocol).await?);
        }
        self.run_over(clients).await
    }

    /// Runs over the connections of an earlier load, which must be as many as this one's.
    pub(crate) async fn run_over(&self, clients: Vec<StoreClient>) -> anyhow::Result<LoadResults> {
        let bound = GRACE + self.length.duration(self.work);
        let done = timeout(bound, self.run_with(clients)).await;
        done.unwrap_or_else(|_| {
            Err(anyhow!("the server is stuck: the load did not finish within {bound:?}"))
        })
    }

    async fn run_with(&self, clients: Vec<StoreClient>) -> anyhow::Result<LoadResults> {
        // All workers share a histogram, because one each would not fit the cache.
        let latency_ns = Rc::new(RefCell::new(histogram()?));
        let window = MeasuredWindow::starting(Instant::now(), self.length);
        let arrivals = self.length.start_arrivals()?.map(Rc::new);
        let mut workers = JoinSet::new();
        for (index, client) in (0..).zip(clients) {
            let worker = LoadWorker::new(self, index, client, window, &latency_ns);
            workers.spawn_local(worker.run(arrivals.clone()));
        }
        let mut answered = 0;
        let mut written = Vec::new();
        let mut clients = Vec::new();
        while let Some(done) = workers.join_next().await {
            let done = done.context("a client failed")??;
            answered += done.answered;
            written.extend(done.written);
            clients.push(done.client);
        }
        let measured = match self.length {
            LoadLength::Time { measured, .. } => measured,
            LoadLength::Requests(_) | LoadLength::Paced { .. } | LoadLength::UntilKilled { .. } => {
                window.measured_from.elapsed()
            }
        };
        let latency_ns = latency_ns.borrow().clone();
        Ok(LoadResults { latency_ns, answered, measured, written, clients })
    }
}

impl LoadLength {
    pub(crate) fn seconds(warm_up: u64, measured: u64) -> Self {
        Self::Time {
            warm_up: Duration::from_secs(warm_up),
            measured: Duration::from_secs(measured),
        }
    }

    /// Starts the schedule of a paced load.
    fn start_arrivals(self) -> std::io::Result<Option<Arrivals>> {
        let Self::Paced { per_second, seconds } = self else { return Ok(None) };
        let count = u64::from(per_second) * u64::from(seconds);
        Arrivals::start(Duration::from_secs(1) / per_second, Duration::ZERO, count).map(Some)
    }

    /// Returns the planned duration, or its upper bound.
    fn duration(self, work: RequestKind) -> Duration {
        let items = if let RequestKind::Batch(items) = work { u64::from(items) } else { 1 };
        match self {
            Self::Time { warm_up, measured } => warm_up + measured,
            Self::Requests(requests) => Duration::from_secs(requests * items / PER_SECOND_MIN),
            Self::Paced { seconds, .. } => Duration::from_secs(seconds.into()),
            Self::UntilKilled { after } => after,
        }
    }
}

/// Creates a histogram from a microsecond to a minute, with three significant digits.
pub(crate) fn histogram() -> anyhow::Result<Histogram<u64>> {
    Ok(Histogram::new_with_bounds(1_000, 60_000_000_000, 3)?)
}

pub(crate) fn record(times_ns: &mut Histogram<u64>, time: Duration) {
    times_ns.saturating_record(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_counted_load_gets_time_for_each_item_of_its_batches() {
        let batched = LoadLength::Requests(1_000).duration(RequestKind::Batch(100));
        assert_eq!(batched, LoadLength::Requests(100_000).duration(RequestKind::Put));
    }
}
