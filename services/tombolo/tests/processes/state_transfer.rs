//! A region that is behind its peers' journals uses state transfer. It keeps its own writes and exposes no
//! partial state.

mod lost_donor;
mod spool;

use std::num::NonZeroU64;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};
use tombolo_settings::Settings;
use tombolo_simulation::Random;
use tombolo_wan::LinkShape;

use crate::support::{
    CliRun, DataSummary, Distance, HttpClient, LocalCluster, LocalRegion, WAIT_TIMEOUT, WriteLoad,
    WriteTally, eventually, item, noise, throttle, until,
};

/// Enough writes to exceed the journal's retention.
const MANY: usize = 200;
/// Characters of each value.
const CHARACTERS: usize = 12_000;

/// The interval between reads during a transfer.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Minimizes journal retention.
fn short_log(settings: &mut Settings) {
    settings.http.value_bytes_max = 16 << 10;
    settings.leader.group_bytes_max = 128 << 10;
    settings.journal.segment_bytes = 256 << 10;
    settings.journal.journal_bytes_max = 1 << 20;
    settings.overlay.seal_bytes = 256 << 10;
    settings.overlay.replay_bytes = 256 << 10;
    settings.overlay.sealed_layers_max = 64;
}

/// Starts a cluster with minimal journal retention, and applies `change` to its settings.
pub(crate) fn cluster_of_short_logs(change: &dyn Fn(&mut Settings)) -> LocalCluster {
    LocalCluster::start_with(Distance::None, &|settings| {
        short_log(settings);
        change(settings);
    })
}

/// A cluster in which `c` has been cut off after a first write.
pub(crate) fn cluster_without_c(distance: Distance) -> LocalCluster {
    cut_off_c(LocalCluster::start_with(distance, &short_log))
}

fn cut_off_c(cluster: LocalCluster) -> LocalCluster {
    let [a, _, c] = cluster.all();
    a.define("notes", "register");
    WriteLoad::prepare(&cluster);
    a.put("notes", "before", 1);
    a.put("notes", "gone", 1);
    cluster.converge();
    cluster.control_links_to("c", "pause");
    c.increment("hits", "home", 1);
    c.put("notes", "of_c", "written while away");
    cluster
}

/// Writes more than the journal retains. Each write depends on the previous one.
pub(crate) fn write_many(region: &LocalRegion, seed: u64) {
    let value = noise(&mut Random::new(seed), CHARACTERS);
    for nth in 0..MANY {
        region.put("notes", &key(region, nth), value.as_str());
    }
    eventually("the log has moved on", || is_trimmed(region));
}

/// Returns true if the journal of `region` retains less than [`write_many`] writes.
fn is_trimmed(region: &LocalRegion) -> bool {
    region.metric("tombolo_journal_kept_bytes") < 2_000_000.0
}

fn key(region: &LocalRegion, nth: usize) -> String {
    format!("many-{}-{nth:03}", region.name)
}

/// Reconnects `c` once both peers have trimmed the changes that it missed.
pub(crate) fn reconnect(cluster: &LocalCluster) {
    let [a, b, _] = cluster.all();
    // Writes may go on meanwhile, so the two vectors need never be equal.
    for (author, reader) in [(a, b), (b, a)] {
        let written = author.describe()["version_vector"].as_object().unwrap().clone();
        eventually("a and b have each other's writes", || {
            let shown = &reader.describe()["version_vector"];
            written.iter().all(|(replica, seq)| shown[replica].as_u64() >= seq.as_u64())
        });
    }
    eventually("the logs of a and b have moved on", || is_trimmed(a) && is_trimmed(b));
    cluster.control_links_to("c", "resume");
}

/// Waits until all regions serve requests and have converged.
fn converge(cluster: &LocalCluster) -> DataSummary {
    eventually("all have the same vector and may be asked", || {
        let shown = cluster.all().map(|region| {
            let reply = region.call_admin("GET", "/v1/digests");
            assert!(reply.status == 200 || reply.body["code"] == "catching_up", "{reply:?}");
            (reply.status, reply.body["version_vector"].clone())
        });
        shown[0].0 == 200 && shown[0] == shown[1] && shown[0] == shown[2]
    });
    let summary = cluster.converge();
    cluster.wait_links_of("c", "up");
    summary
}

pub(crate) fn has_caught_up(region: &LocalRegion) -> bool {
    region.log().contains("state transfer finished")
}

/// Checks repeatedly that `later` is never visible without its dependency `earlier`.
fn watch(mut client: HttpClient, later: &str, earlier: &str, is_over: &AtomicBool) {
    let mut shown = |path: &str| {
        let reply = client.call("GET", path, None).unwrap();
        let is_refused = reply.status == 503 && reply.body["code"] == "catching_up";
        assert!(is_refused || matches!(reply.status, 200 | 404), "{reply:?}");
        assert_eq!(reply.header("retry-after").is_some(), is_refused, "{reply:?}");
        (!is_refused).then_some(reply.status == 200)
    };
    while !is_over.load(Ordering::Relaxed) {
        if shown(later) == Some(true) {
            assert_ne!(shown(earlier), Some(false), "{later} without {earlier}");
        }
        throttle(POLL_INTERVAL);
    }
}

#[test]
fn a_region_behind_all_journals_uses_state_transfer() {
    let cluster = cluster_without_c(Distance::None);
    let [a, b, c] = cluster.all();
    a.call("DELETE", &item("notes", "gone"), None).expect(204);
    b.increment("hits", "home", 10);
    let idempotent = |region: &LocalRegion| {
        let body = br#"{"increment":100}"#;
        let headers = [("Idempotency-Key", "only-once")];
        region.client().send("PATCH", &item("hits", "home"), &headers, body).unwrap().expect(200)
    };
    let answered = idempotent(a);
    write_many(a, 1);
    // The definition times out on c, but is applied here.
    let later = json!({"type": "flag"});
    assert_eq!(a.call("PUT", "/v1/tables/lit", Some(&later)).status, 503);
    a.call("PUT", &item("lit", "hall"), Some(&json!(true))).expect(201);

    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        let last = item("notes", &key(a, MANY - 1));
        let first = item("notes", &key(a, 0));
        let client = c.client();
        let is_over = &is_over;
        scope.spawn(move || watch(client, &last, &first, is_over));
        reconnect(&cluster);
        converge(&cluster);
        is_over.store(true, Ordering::Relaxed);
    });
    eventually("only c has caught up", || cluster.all().map(has_caught_up) == [false, false, true]);
    for region in cluster.all() {
        assert_eq!(region.value("notes", "of_c"), "written while away");
        assert_eq!(region.value("notes", "gone"), Value::Null);
        assert_eq!(region.value("hits", "home"), 111);
        assert_eq!(region.value("lit", "hall"), true);
        assert_ne!(region.value("notes", &key(a, MANY / 2)), Value::Null);
    }
    // The idempotency record was transferred too, so the retry is not applied.
    assert_eq!(idempotent(c), answered);
    eventually("c compares itself with the others", || {
        c.log().contains("compared data with a peer")
    });
    // Journal shipping resumes in both directions.
    c.put("notes", "after", 1);
    a.put("notes", "after", 2);
    converge(&cluster);
    assert_eq!(c.log().matches("state transfer finished").count(), 1);
}

#[test]
fn regions_that_are_all_behind_catch_up_with_each_other() {
    let cluster = cluster_without_c(Distance::None);
    let [a, b, c] = cluster.all();
    write_many(a, 1);
    write_many(c, 2);
    a.increment("hits", "home", 10);
    reconnect(&cluster);
    let summary = converge(&cluster);
    eventually("all have caught up", || cluster.all().into_iter().all(has_caught_up));
    assert_eq!(summary.items, 2 * MANY as u64 + 4);
    for region in [a, b, c] {
        assert_eq!(region.value("hits", "home"), 11);
        for nth in [0, MANY - 1] {
            assert_ne!(region.value("notes", &key(a, nth)), Value::Null);
            assert_ne!(region.value("notes", &key(c, nth)), Value::Null);
        }
    }
}

#[test]
fn an_interrupted_transfer_exposes_nothing_and_resumes() {
    let shape = LinkShape::with_delay(Duration::from_millis(2));
    let mut cluster = cluster_without_c(Distance::Relay(shape));
    write_many(cluster.at("a"), 1);
    // The state takes seconds to cross, so both restarts interrupt it.
    let narrow = shape.bandwidth(NonZeroU64::new(256 << 10).unwrap());
    for peer in ["a", "b"] {
        cluster.wan().slow(peer, "c", narrow).unwrap();
    }
    let ready = |cluster: &LocalCluster| cluster.at("c").call("GET", "/readyz", None).status == 200;
    for kill in [true, false] {
        if kill {
            reconnect(&cluster);
        }
        eventually("it catches up", || !ready(&cluster));
        let refused = cluster.at("c").call("PUT", &item("notes", "of_c"), Some(&json!(2)));
        assert_eq!((refused.status, &refused.body["code"]), (503, &json!("catching_up")));
        if kill {
            cluster.at_mut("c").kill();
        } else {
            cluster.at_mut("c").stop();
        }
        cluster.at_mut("c").start();
        assert!(!ready(&cluster));
        let refused = cluster.at("c").call("GET", &item("notes", "of_c"), None);
        assert_eq!((refused.status, &refused.body["code"]), (503, &json!("catching_up")));
    }
    for peer in ["a", "b"] {
        cluster.wan().slow(peer, "c", shape).unwrap();
    }
    converge(&cluster);
    for region in cluster.all() {
        assert_eq!(region.value("notes", "of_c"), "written while away");
        assert_eq!(region.value("hits", "home"), 1);
    }
}

/// No journal retains the writes of the region's earlier incarnation.
#[test]
fn state_transfer_restores_a_lost_directory() {
    let mut cluster = cluster_without_c(Distance::None);
    reconnect(&cluster);
    converge(&cluster);
    write_many(cluster.at("a"), 1);
    converge(&cluster);
    cluster.at_mut("c").kill_and_wipe();
    cluster.at_mut("c").start_and_catch_up();
    eventually("c has caught up", || has_caught_up(cluster.at("c")));
    eventually("c has recorded its loss", || converge(&cluster).replicas("c").len() == 2);
    let c = cluster.at("c");
    assert_eq!(c.value("notes", "of_c"), "written while away");
    c.put("notes", "anew", 1);
    assert_eq!(converge(&cluster).replicas("c").len(), 2);
}

#[test]
fn writes_go_on_in_all_regions_while_one_catches_up_and_none_is_lost() {
    let cluster = cluster_without_c(Distance::None);
    let mut tally = WriteTally::default();
    let before = WriteLoad::begin(&cluster, 1);
    write_many(cluster.at("a"), 1);
    before.end(&mut tally);
    let meanwhile = WriteLoad::begin(&cluster, 2);
    reconnect(&cluster);
    eventually("c catches up", || has_caught_up(cluster.at("c")));
    meanwhile.end(&mut tally);
    converge(&cluster);
    tally.check(&cluster);
    // After a state transfer, a region runs its own comparison and refuses a second one.
    let run = until(WAIT_TIMEOUT, "c is free to compare", || {
        let run = CliRun::at(cluster.at("c"), &["verify"]);
        if run.errors.contains("verify_running") { Err(run.errors) } else { Ok(run.expect(0)) }
    });
    assert_eq!(run.lines().len(), 3, "{run:?}");
}
