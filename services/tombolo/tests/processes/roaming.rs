//! Clients move between regions with their session tokens while links are paused and resumed. The settings
//! are the defaults.

mod client;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use tombolo_simulation::Random;
use tombolo_simulation::history::{Operation, Promise, RecordedOutcome};
use tombolo_wan::LinkShape;

use self::client::RoamingClient;
use crate::support::{
    Distance, LINKS, LocalCluster, NAMES, Recorder, SessionTokens, TestSeed, assert_guarantees,
};

/// The one-way delay between regions.
const DELAY: Duration = Duration::from_millis(15);
const CLIENTS: usize = 6;
const OPERATIONS: usize = 1_500;

fn delayed_cluster() -> LocalCluster {
    let cluster = LocalCluster::start_with(Distance::Relay(LinkShape::with_delay(DELAY)), &|_| {});
    cluster.at("a").define("notes", "register");
    cluster.wait_links("up");
    cluster
}

fn paused(links: [bool; 3]) -> usize {
    links.into_iter().filter(|is_paused| *is_paused).count()
}

/// Pauses and resumes links at intervals counted in operations, until enough have ended. Returns the number
/// of pauses.
fn toggle_links(cluster: &LocalCluster, recorder: &Recorder, random: &mut Random) -> usize {
    let mut is_paused = [false; 3];
    let mut count = 0;
    // Timing decides how many pauses and refusals fit in, so the run goes on until there are enough.
    let is_enough = |pauses| {
        recorder.len() >= OPERATIONS
            && pauses > 10
            && tally(recorder.history().operations()).get("stale_replica") > Some(&10)
    };
    while !is_enough(count) && recorder.len() < 4 * OPERATIONS {
        let nth = usize::try_from(random.below(3)).unwrap();
        let (one, other) = LINKS[nth];
        let action = if is_paused[nth] { "resume" } else { "pause" };
        // At most one region is isolated.
        if is_paused[nth] || paused(is_paused) < 2 {
            cluster.at(one).control_link(other, action);
            is_paused[nth] = !is_paused[nth];
            count += usize::from(is_paused[nth]);
        }
        // Keep isolation short: a client that leaves the isolated region times out, which takes seconds with
        // forwarding.
        let is_one_alone = paused(is_paused) == 2;
        let some = if is_one_alone { 5 + random.below(20) } else { 20 + random.below(60) };
        let some = usize::try_from(some).unwrap();
        recorder.wait_for(recorder.len() + some);
    }
    cluster.control_links("resume");
    count
}

/// Counts operations by outcome, and those that waited for replication or were forwarded.
fn tally<'a>(history: impl Iterator<Item = &'a Operation>) -> BTreeMap<String, usize> {
    let mut tally = BTreeMap::new();
    for operation in history {
        let what = match &operation.outcome {
            RecordedOutcome::Done(_) if operation.asked.is_read() => "read",
            RecordedOutcome::Done(_) => "written",
            RecordedOutcome::Refused(code) => code,
            RecordedOutcome::Unknown => "unknown",
        };
        let is_done = matches!(operation.outcome, RecordedOutcome::Done(_));
        let took = Duration::from_micros(operation.ended.at_us - operation.began.at_us);
        let waited = (is_done && took > DELAY / 2).then_some("waited");
        let forwarded = (operation.served_by != operation.region).then_some("forwarded");
        for what in [Some(what), waited, forwarded].into_iter().flatten() {
            *tally.entry(what.to_owned()).or_default() += 1;
        }
    }
    tally
}

#[test]
fn session_guarantees_hold_for_roaming_clients() {
    let test = "session_guarantees_hold_for_roaming_clients";
    let seed = TestSeed::of(test, 1);
    let mut random = Random::new(seed.get());
    let cluster = delayed_cluster();
    let recorder = Arc::new(Recorder::new(&[("notes", "last_write_wins")]));
    let is_over = Arc::new(AtomicBool::new(false));
    let clients: Vec<_> = (0..CLIENTS)
        .map(|session| {
            let mut client = RoamingClient::new(&cluster, session, SessionTokens::Kept, &recorder);
            let mut random = Random::new(random.next_u64());
            let is_over = Arc::clone(&is_over);
            thread::spawn(move || {
                while !is_over.load(Ordering::Relaxed) {
                    client.step(&mut random);
                }
                client
            })
        })
        .collect();
    let pauses = toggle_links(&cluster, &recorder, &mut random);
    is_over.store(true, Ordering::Relaxed);
    let mut clients: Vec<_> = clients.into_iter().map(|t| t.join().unwrap()).collect();
    cluster.converge();
    recorder.record_convergence();
    // After convergence, every region serves every session.
    let before = recorder.len();
    for client in &mut clients {
        for region in NAMES {
            client.read_all(region);
        }
    }
    let history = recorder.history();
    assert_guarantees(&history);

    let at_rest = tally(history.operations().skip(before));
    assert!(at_rest.keys().all(|what| ["read", "waited"].contains(&&**what)), "{at_rest:?}");
    let all = tally(history.operations().take(before));
    let count = |what: &str| all.get(what).copied().unwrap_or_default();
    assert!(count("read") > 300 && count("written") > 200, "too little was done: {all:?}");
    assert!(count("waited") > 50, "no region was behind: {all:?}");
    assert!(count("stale_replica") > 10, "no region was alone: {all:?}");
    let missing = count("stale_replica") + count("overloaded") + count("unknown");
    assert!(missing < before / 4, "too little was answered: {all:?}");
    assert!(pauses > 10, "{pauses} pauses");
}

/// Returns the guarantees that break for two clients without tokens while `c` is isolated.
fn found_without_tokens(travel: impl Fn(&mut RoamingClient, &mut RoamingClient)) -> Vec<Promise> {
    let cluster = delayed_cluster();
    let recorder = Arc::new(Recorder::new(&[("notes", "last_write_wins")]));
    cluster.cut_off("c");
    let client =
        |session| RoamingClient::new(&cluster, session, SessionTokens::Forgotten, &recorder);
    travel(&mut client(0), &mut client(1));
    recorder.history().violations().iter().map(|broken| broken.promise).collect()
}

#[test]
fn without_tokens_each_of_the_guarantees_is_seen_to_break() {
    let found = found_without_tokens(|one, other| {
        one.write("a", "x");
        one.read("c", "x");
        other.read("a", "x");
        other.read("c", "x");
    });
    assert_eq!(found, [Promise::ReadYourWrites, Promise::MonotonicReads]);

    let found = found_without_tokens(|one, other| {
        one.write("a", "x");
        one.write("c", "y");
        other.read("c", "y");
        other.read("c", "x");
    });
    assert_eq!(found, [Promise::MonotonicWrites]);

    let found = found_without_tokens(|one, other| {
        other.write("a", "x");
        one.read("a", "x");
        one.write("c", "y");
        one.write("c", "x");
    });
    assert_eq!(found, [Promise::WritesFollowReads]);
}
