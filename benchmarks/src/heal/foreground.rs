//! Foreground clients write and read in all regions at a fixed rate.
//!
//! Latency counts from a request's due time (see [`Arrivals`]). Each region's clients write their own items,
//! so nothing conflicts. They read the items that the backlog changes.

use std::cell::RefCell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context as _, bail};
use hdrhistogram::Histogram;
use tokio::task::JoinSet;

use crate::arrivals::Arrivals;
use crate::cluster::BenchCluster;
use crate::load::{self, KeyNumber, StoreClient, StoreProtocol, WriteNumber};
use crate::report::{BenchReport, GoalThreshold, Percentiles, ReportTable};

/// The concurrent requests per kind and region. Reads have their own clients, so writes never block them.
const CLIENTS: usize = 64;
/// Items that the clients of one region write.
const OWN_KEYS: u32 = 10_000;
/// The first client number, above those of any [`load::BenchLoad`].
const FIRST_CLIENT: u32 = 5_000;
/// The factor by which p99 may grow during the drain.
const GROWTH_MAX: f64 = 2.0;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ForegroundRequest {
    Write,
    Read,
}

const KINDS: [ForegroundRequest; 2] = [ForegroundRequest::Write, ForegroundRequest::Read];

#[derive(Debug)]
pub(super) struct Foreground {
    regions: Vec<SocketAddr>,
    /// The time between two requests in one region.
    interval: Duration,
    phases: u32,
}

/// The latencies of one phase in nanoseconds, by region and then by [`KINDS`].
pub(super) type PhaseLatencies = Vec<Histogram<u64>>;

impl Foreground {
    /// Creates clients that send `per_second` requests over all regions together.
    pub(super) fn new(cluster: &BenchCluster, per_second: u32) -> anyhow::Result<Self> {
        let regions: Vec<_> = cluster.regions.iter().map(|region| region.api).collect();
        let interval = Duration::from_secs(1) * u32::try_from(regions.len())? / per_second;
        Ok(Self { regions, interval, phases: 0 })
    }

    /// Runs the clients until `meanwhile` completes and all due requests are answered.
    pub(super) async fn during<T>(
        &mut self,
        meanwhile: impl Future<Output = anyhow::Result<T>>,
    ) -> anyhow::Result<(PhaseLatencies, T)> {
        let mut clients = JoinSet::new();
        let mut groups = Vec::new();
        for (server, region) in self.regions.iter().zip(0..) {
            for (kind, slot) in KINDS.into_iter().zip(0..) {
                // Reads and writes alternate.
                let arrivals = (self.interval * 2, self.interval * slot);
                let group = ClientGroup { kind, region, phase: self.phases };
                groups.push(group.begin(*server, arrivals, &mut clients).await?);
            }
        }
        self.phases += 1;
        let done = tokio::select! {
            done = meanwhile => done?,
            ended = clients.join_next() => {
                ended.context("there are no clients")???;
                bail!("a client exited early")
            }
        };
        for (arrivals, _) in &groups {
            arrivals.end();
        }
        while let Some(ended) = clients.join_next().await {
            ended??;
        }
        let times = groups.iter().map(|(_, times_ns)| times_ns.borrow().clone()).collect();
        Ok((times, done))
    }
}

/// The clients of one request kind, region and phase.
#[derive(Debug, Clone, Copy)]
struct ClientGroup {
    kind: ForegroundRequest,
    region: u32,
    phase: u32,
}

/// The schedule and the latencies that a client group shares.
type ClientSchedule = (Rc<Arrivals>, Rc<RefCell<Histogram<u64>>>);

impl ClientGroup {
    /// Connects to `server` and sends one request per `interval`, after `offset`.
    async fn begin(
        self,
        server: SocketAddr,
        (interval, offset): (Duration, Duration),
        clients: &mut JoinSet<anyhow::Result<()>>,
    ) -> anyhow::Result<ClientSchedule> {
        let mut connections = Vec::new();
        for _ in 0..CLIENTS {
            connections.push(StoreClient::open(server, &StoreProtocol::Tombolo).await?);
        }
        let arrivals = Rc::new(Arrivals::start(interval, offset, u64::MAX)?);
        let shared = (arrivals, Rc::new(RefCell::new(load::histogram()?)));
        for client in connections {
            clients.spawn_local(self.run(client, shared.clone()));
        }
        Ok(shared)
    }

    async fn run(
        self,
        mut client: StoreClient,
        (arrivals, times_ns): ClientSchedule,
    ) -> anyhow::Result<()> {
        while let Some(arrival) = arrivals.next().await {
            match self.kind {
                ForegroundRequest::Read => client.get(read(arrival.nth)?).await?,
                ForegroundRequest::Write => {
                    let (key, stamp) = self.written(arrival.nth)?;
                    client.put(key, stamp).await?;
                }
            }
            load::record(&mut times_ns.borrow_mut(), arrival.intended.elapsed());
        }
        Ok(())
    }

    /// Returns the key and the number of the group's `nth` write.
    fn written(self, nth: u64) -> anyhow::Result<(KeyNumber, WriteNumber)> {
        let index = u32::try_from(nth % u64::from(OWN_KEYS))?;
        let before = WriteNumber::before(self.phase, FIRST_CLIENT + self.region);
        Ok((
            KeyNumber(load::KEYS + self.region * OWN_KEYS + index),
            WriteNumber(before.0 + nth + 1),
        ))
    }
}

/// Picks a preloaded key. Successive picks spread over the table.
fn read(nth: u64) -> anyhow::Result<KeyNumber> {
    /// A prime that does not divide the item count.
    const STEP: u64 = 7_919;
    Ok(KeyNumber(u32::try_from(nth * STEP % u64::from(load::KEYS))?))
}

/// Adds the latencies of all four phases, and their goal, to `report`.
pub(super) fn add_to_report(
    regions: &[&str],
    phases: &[PhaseLatencies; 4],
    report: &mut BenchReport,
) {
    const NAMES: [&str; 4] = ["before the cut", "cut off", "draining", "level again"];
    let columns =
        NAMES.iter().flat_map(|name| [(format!("{name}: p50"), 2), ("p99".to_owned(), 2)]);
    let mut table = ReportTable::new("ms", columns);
    let names = regions.iter().flat_map(|region| ["writes", "reads"].map(|kind| (region, kind)));
    for (index, (region, kind)) in names.enumerate() {
        let times = phases.each_ref().map(|phase| &phase[index]);
        table.push(format!("{region}, {kind}"), row(times));
    }
    let all = phases.each_ref().map(|phase| phase.iter().cloned().sum::<Histogram<u64>>());
    table.push("all", row(all.each_ref()));
    // Take the lower baseline, so that noise in one cannot make the drain look harmless.
    let [before, _, draining, after] = all.map(|times| Percentiles::of_ns(&times).p99_us);
    let quotient = draining / before.min(after);
    let text = "Of all regions, at a fixed rate; from when a request was due to its answer.";
    report.push("Clients meanwhile", text, table);
    let name = "p99 of clients, draining ÷ the lower one with all links up";
    report.add_goal(name, GoalThreshold::AtMost(GROWTH_MAX), quotient);
}

/// Returns p50 and p99 of each phase, in ms.
fn row(times: [&Histogram<u64>; 4]) -> impl Iterator<Item = f64> {
    times.map(Percentiles::of_ns).into_iter().flat_map(|of| [of.p50_us / 1e3, of.p99_us / 1e3])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_drain_is_compared_with_the_lower_baseline() {
        for (before_ms, after_ms) in [(2, 9), (9, 2)] {
            let phases = [before_ms, 1, 5, after_ms].map(|ms: u64| {
                let mut times = load::histogram().unwrap();
                times.record(ms * 1_000_000).unwrap();
                vec![times.clone(), times]
            });
            let mut report = BenchReport::for_tests("heal");
            add_to_report(&["us-east"], &phases, &mut report);
            let found = report.goals[0].figure.unwrap();
            assert!((found - 2.5).abs() < 0.01, "{found}");
        }
    }
}
