//! Many clients in all regions read and write items of every type, mostly on a few hot keys. Every response
//! and each region's final state are then checked against the acknowledged writes.
//!
//! `TOMBOLO_MIXED_OPERATIONS` sets the number of operations. The default suits a full test run.

mod client;
mod zipf;

use std::collections::BTreeMap;
use std::env;
use std::fs;
use std::io::Write as _;
use std::sync::Arc;
use std::thread;
use std::time::Instant;

use serde_json::{Value, json};
use tombolo_simulation::Random;
use tombolo_simulation::history::{ClientHistory, RecordedOutcome, RecordedRequest};

use self::client::MixedClient;
use self::zipf::Zipf;
use crate::support::{
    CallOptions, LocalCluster, NAMES, Recorder, RecordingClient, SessionTokens, TestSeed,
    assert_guarantees,
};

const OPERATIONS: u64 = 40_000;
/// Clients of each region.
const CLIENTS: usize = 4;

/// The initial items: the measured round trips between the fifteen places.
const ROUND_TRIPS: &str = "../../regions/settings/data/round_trips.ndjson";

/// The name, type and resolver of each table.
const TABLES: [(&str, &str, &str); 6] = [
    ("round_trips", "register", "last_write_wins"),
    ("drafts", "register", "last_write_wins"),
    ("best", "register", "max"),
    ("hits", "counter", "merge"),
    ("tags", "set", "add_wins"),
    ("lit", "flag", "enable_wins"),
];

/// Defines the tables, writes the round trips and returns their keys.
fn prepare(cluster: &LocalCluster, recorder: &Arc<Recorder>) -> Vec<String> {
    for (table, data_type, resolver) in TABLES {
        cluster.at("a").define_as(table, &json!({"type": data_type, "resolver": resolver}));
    }
    let mut caller = RecordingClient::new(cluster, usize::MAX, SessionTokens::None, recorder);
    let lines = fs::read_to_string(ROUND_TRIPS).unwrap();
    let items = lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let keys = items.map(|item| {
        let key = item["key"].as_str().unwrap();
        let value = item["value"].to_string();
        let written = caller.send(
            "a",
            ("round_trips", key),
            RecordedRequest::Put(value),
            CallOptions::default(),
        );
        assert!(matches!(written, RecordedOutcome::Done(_)), "{written:?}");
        key.to_owned()
    });
    let keys = keys.collect();
    assert_eq!(cluster.converge().items, 210);
    keys
}

/// Runs the clients, which share `operations` equally.
fn work(
    cluster: &LocalCluster,
    recorder: &Arc<Recorder>,
    keys: &[String],
    seed: u64,
    operations: u64,
) {
    let mut seeds = Random::new(seed);
    let places = NAMES.iter().flat_map(|name| (0..CLIENTS).map(move |_| *name));
    let share = operations / (NAMES.len() * CLIENTS) as u64;
    let workers: Vec<_> = places
        .enumerate()
        .map(|(nth, name)| {
            let caller = RecordingClient::new(cluster, nth, SessionTokens::None, recorder);
            let random = Random::new(seeds.next_u64());
            let zipf = Zipf::new(keys.to_vec());
            let mut worker = MixedClient::new(nth, name, caller, random, zipf);
            thread::spawn(move || (0..share).for_each(|_| worker.step()))
        })
        .collect();
    for worker in workers {
        worker.join().unwrap();
    }
}

/// Counts the refused operations by code.
fn refused(history: &ClientHistory) -> BTreeMap<&str, usize> {
    let mut refused = BTreeMap::new();
    for operation in history.operations() {
        if let RecordedOutcome::Refused(code) = &operation.outcome {
            *refused.entry(code.as_str()).or_default() += 1;
        }
    }
    refused
}

/// Counts the open conflicts that the first region lists.
fn lost(history: &ClientHistory) -> usize {
    let lists = history.operations().filter(|o| o.asked == RecordedRequest::ReadLost);
    let of_one = lists.filter(|o| o.served_by.as_str() == NAMES[0]);
    of_one.filter_map(|list| Some(list.answer()?.shown.as_ref()?.len())).sum()
}

#[test]
fn under_mixed_load_every_acknowledged_write_is_accounted_for_in_every_region() {
    let test = "under_mixed_load_every_acknowledged_write_is_accounted_for_in_every_region";
    let seed = TestSeed::of(test, 1);
    let operations = env::var("TOMBOLO_MIXED_OPERATIONS");
    let operations = operations.map_or(OPERATIONS, |count| count.parse().unwrap());
    let cluster = LocalCluster::start();
    let recorder = Arc::new(Recorder::new(&TABLES.map(|(table, _, resolver)| (table, resolver))));
    let keys = prepare(&cluster, &recorder);

    let began = Instant::now();
    work(&cluster, &recorder, &keys, seed.get(), operations);
    let took = began.elapsed();
    cluster.converge();
    let converged = began.elapsed();
    let (_, history) = cluster.final_reads(&recorder);
    assert_guarantees(&history);

    let lost = lost(&history);
    let refused = refused(&history);
    let report = format!(
        "{operations} operations in {took:.1?}, level after {converged:.1?}, checked after {:.1?}; \
         {lost} conflicts open; refused: {refused:?}\n",
        began.elapsed()
    );
    std::io::stderr().write_all(report.as_bytes()).unwrap();
    assert!(lost > 0, "nothing was written at the same time");
    let refused: usize = refused.values().sum();
    assert!(refused * 10 < usize::try_from(operations).unwrap(), "too much was refused");
}
