//! Background clients write to every region and track the outcome of each write.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use serde_json::{Value, json};
use tombolo_simulation::Random;

use super::{
    Counter, HttpCallError, HttpClient, HttpReply, LocalCluster, LocalRegion, item, throttle,
};

/// Clients of each region.
const CLIENTS: u64 = 2;
/// The pause after a refused or unsent increment.
const BACKOFF: Duration = Duration::from_millis(20);

/// The outcomes of all writes.
#[derive(Debug, Default)]
pub(crate) struct WriteTally {
    counters: BTreeMap<String, Counter>,
    /// Acknowledged registers, each written once with its key as its value.
    registers: Vec<String>,
}

#[derive(Debug)]
pub(crate) struct WriteLoad {
    is_over: Arc<AtomicBool>,
    clients: Vec<JoinHandle<WriteTally>>,
}

enum LoadWriteOutcome {
    Acknowledged,
    NotApplied,
    Unknown,
}

/// Returns the outcome of a refused write, or panics if the refusal is not allowed.
type Judge = fn(&HttpReply) -> LoadWriteOutcome;

impl WriteLoad {
    /// Defines the tables that [`WriteLoad::begin`] writes to.
    pub(crate) fn prepare(cluster: &LocalCluster) {
        cluster.at("a").define("hits", "counter");
        cluster.at("a").define("marks", "register");
    }

    /// Starts clients in every region. `seed` decides their writes, and must be unique among the cluster's
    /// loads.
    pub(crate) fn begin(cluster: &LocalCluster, seed: u64) -> Self {
        Self::begin_in(&cluster.all(), seed)
    }

    /// Starts clients in these regions only.
    pub(crate) fn begin_in(regions: &[&LocalRegion], seed: u64) -> Self {
        Self::start(regions, seed, not_applied)
    }

    /// Starts clients whose writes may be answered with an unknown outcome, as when a database or a node fails.
    pub(crate) fn begin_on_nodes(nodes: &[&LocalRegion]) -> Self {
        Self::start(nodes, 0, |reply| match (reply.status, reply.body["outcome"].as_str()) {
            (500 | 503 | 504, Some("unknown")) => LoadWriteOutcome::Unknown,
            _ => not_applied(reply),
        })
    }

    fn start(regions: &[&LocalRegion], seed: u64, judge: Judge) -> Self {
        let is_over = Arc::new(AtomicBool::new(false));
        let mut seeds = Random::new(seed);
        let places = regions.iter().flat_map(|region| (0..CLIENTS).map(move |_| region));
        let clients = places.enumerate().map(|(nth, region)| {
            let client = region.client();
            let is_over = Arc::clone(&is_over);
            let client_id = format!("{seed}-{}-{nth}", region.name);
            let random = Random::new(seeds.next_u64());
            thread::spawn(move || work(client, &client_id, random, &is_over, judge))
        });
        let clients = clients.collect();
        Self { is_over, clients }
    }

    /// Stops the clients after their last responses, and adds their outcomes to `tally`.
    pub(crate) fn end(self, tally: &mut WriteTally) {
        self.is_over.store(true, Ordering::Relaxed);
        for client in self.clients {
            tally.add(client.join().unwrap());
        }
    }
}

fn work(
    mut client: HttpClient,
    client_id: &str,
    mut random: Random,
    is_over: &AtomicBool,
    judge: Judge,
) -> WriteTally {
    let mut tally = WriteTally::default();
    for nth in 0_u64.. {
        if is_over.load(Ordering::Relaxed) {
            break;
        }
        let mark = format!("{client_id}-{nth}");
        let put = attempt(&mut client, "PUT", &item("marks", &mark), &json!(mark), judge);
        if let LoadWriteOutcome::Acknowledged = put {
            tally.registers.push(mark);
        }
        for counter in ["everyone", client_id] {
            let by = i64::try_from(1 + random.below(1_000)).unwrap();
            let body = json!({"increment": by});
            let outcome = attempt(&mut client, "PATCH", &item("hits", counter), &body, judge);
            let counter = tally.counters.entry(counter.to_owned()).or_default();
            match outcome {
                LoadWriteOutcome::Acknowledged => counter.acknowledged += by,
                LoadWriteOutcome::Unknown => counter.unknown.push(by),
                LoadWriteOutcome::NotApplied => throttle(BACKOFF),
            }
        }
    }
    tally
}

fn attempt(
    client: &mut HttpClient,
    method: &str,
    path: &str,
    body: &Value,
    judge: Judge,
) -> LoadWriteOutcome {
    match client.call(method, path, Some(body)) {
        Ok(reply) if reply.status < 300 => LoadWriteOutcome::Acknowledged,
        Ok(reply) => judge(&reply),
        Err(HttpCallError::NotSent(_)) => LoadWriteOutcome::NotApplied,
        Err(HttpCallError::Unanswered(_)) => LoadWriteOutcome::Unknown,
    }
}

fn not_applied(reply: &HttpReply) -> LoadWriteOutcome {
    assert_eq!(reply.status, 503, "{reply:?}");
    assert_eq!(reply.body["outcome"], "not_applied", "{reply:?}");
    LoadWriteOutcome::NotApplied
}

impl WriteTally {
    fn add(&mut self, other: Self) {
        for (key, counter) in other.counters {
            let sum = self.counters.entry(key).or_default();
            sum.acknowledged += counter.acknowledged;
            sum.unknown.extend(counter.unknown);
        }
        self.registers.extend(other.registers);
    }

    /// Returns the number of acknowledged register writes.
    pub(crate) fn registers(&self) -> usize {
        self.registers.len()
    }

    /// Asserts that the converged cluster holds every acknowledged write exactly once. Any other increment
    /// must be one with an unknown outcome.
    #[track_caller]
    pub(crate) fn check(&self, cluster: &LocalCluster) {
        self.check_in(&cluster.all());
    }

    /// Runs the same check in these regions only.
    #[track_caller]
    pub(crate) fn check_in(&self, regions: &[&LocalRegion]) {
        for region in regions {
            let mut client = region.client();
            let mut value = |table: &str, key: &str| {
                let reply = client.call("GET", &item(table, key), None).unwrap();
                assert!(matches!(reply.status, 200 | 404), "{reply:?}");
                reply.body["value"].clone()
            };
            for (key, counter) in &self.counters {
                let shown = value("hits", key).as_i64().unwrap_or_default();
                assert!(counter.may_be(shown), "{}: {key} is {shown}: {counter:?}", region.name);
            }
            for mark in &self.registers {
                assert_eq!(value("marks", mark), *mark, "{}", region.name);
            }
        }
    }
}
