//! A change that cannot be applied is quarantined. It is neither visible nor counted, and all streams
//! continue.

use std::io::Write as _;
use std::net::TcpStream;
use std::sync::Arc;

use serde_json::{Value, json};
use tombolo_causality::{Dot, HybridTimestamp, ReplicaId, VersionVector};
use tombolo_datatypes::{
    CounterDelta, Delta, DeltaBody, JsonText, RegisterDelta, Tally, Write as Written,
};
use tombolo_protocol::{BaseVector, BatchFrame, Frame, Purpose, encode_frame, seal};
use tombolo_replication::{Body, Change, ItemDelta, Key, RunningHash, TableId};

use super::impostor::{connect_as_b, replica};
use super::{cluster, links_lost};
use crate::state_transfer::{cluster_without_c, has_caught_up, reconnect, write_many};
use crate::support::{Distance, LocalCluster, LocalRegion, dot, eventually, item};

fn table(region: &LocalRegion, name: &str) -> TableId {
    let shown = region.get(&format!("/v1/tables/{name}"));
    TableId(dot(shown["id"].as_str().unwrap()))
}

/// Builds the impostor's change number `seq`, which applies `body` to one item.
fn change(seq: u64, table: TableId, key: &str, body: DeltaBody) -> Change {
    let delta = Delta::new(Vec::new(), body);
    Change {
        dot: Dot::new(replica("b"), seq),
        // An old stamp lets the real regions' writes win.
        stamp: HybridTimestamp::new(seq, 0),
        deps: Arc::default(),
        horizon: Arc::default(),
        body: Body::Items(vec![ItemDelta { table, key: Key::new(key).unwrap(), delta }]),
        idempotency: None,
        span: None,
        tentative: None,
    }
}

fn counter() -> DeltaBody {
    DeltaBody::Counter(CounterDelta::Adjusted(Tally { up: 1, ..Tally::default() }))
}

fn register(number: i64) -> DeltaBody {
    let value = Some(JsonText::from(number));
    DeltaBody::Register(RegisterDelta(Some(Written { value, generation: None })))
}

/// Ships `changes`, which begin the stream or follow `before`.
fn ship(stream: &mut TcpStream, before: &[Change], changes: &[Change]) {
    let sealed = |changes: &[Change]| -> Vec<Arc<[u8]>> {
        changes.iter().map(|change| seal(change.clone()).unwrap().bytes).collect()
    };
    let hash = sealed(before).iter().fold(RunningHash::default(), |hash, b| hash.after(b));
    let origin = replica("b");
    let changes = sealed(changes);
    let batch = BatchFrame::pack(origin, hash, changes.iter().map(|bytes| &**bytes), 1).unwrap();
    let frame = Frame::RelativeBatch { base: BaseVector::default().id(), batch };
    stream.write_all(&encode_frame(&frame).unwrap()).unwrap();
}

/// Returns a region's digest and quarantined changes, from one snapshot.
fn digest(region: &LocalRegion) -> Value {
    region.call_admin("GET", "/v1/digests").expect(200)
}

fn eventually_the_same(cluster: &LocalCluster) -> Value {
    eventually("all regions hold and set aside the same", || {
        let [a, b, c] = cluster.all().map(digest);
        a == b && b == c
    });
    digest(cluster.at("a"))
}

#[test]
fn an_invalid_change_is_quarantined_everywhere_and_streams_continue() {
    let mut cluster = cluster();
    // The real `b` would displace the impostor's connection.
    cluster.at_mut("b").kill();
    let a = cluster.at("a");
    let notes = table(a, "notes");
    let forged = change(1, notes, "k", counter());
    let next = change(2, notes, "l", register(7));
    ship(&mut connect_as_b(a, Purpose::Replicate), &[], &[forged.clone(), next]);

    // The stream continues past the quarantined change, as do dependent changes.
    eventually("what came behind it is shown", || a.value("notes", "l") == 7);
    let expected = json!([{"dot": forged.dot.to_string(), "reason": "wrong_type"}]);
    assert_eq!(a.describe()["exceptions"], expected);
    assert_eq!(a.value("notes", "k"), 1);
    assert!(a.describe()["version_vector"][replica("b").to_string()].as_u64() >= Some(2));
    cluster.at_mut("b").start();
    let a = cluster.at("a");
    a.put("notes", "after", 1);
    let shown = eventually_the_same(&cluster);
    assert_eq!(shown["exceptions"], expected);
    for region in cluster.all() {
        let verified = region.call_admin("POST", "/v1/verify").expect(200);
        for peer in verified["regions"].as_array().unwrap() {
            assert_eq!(
                (&peer["identical"], &peer["differing_exceptions"]),
                (&json!(true), &json!(0))
            );
        }
    }
    for region in cluster.all() {
        assert_eq!(region.metric("tombolo_set_aside_changes").to_string(), "1");
        eventually("it says so", || region.log().contains("cannot apply a change; quarantined it"));
        // New writes still replicate to all regions.
        let path = format!("{}?w=3", item("notes", &region.name));
        region.call("PUT", &path, Some(&json!(1))).expect(201);
    }

    // The quarantine survives both a kill (by replay) and a clean stop (in the state).
    cluster.at_mut("a").crash_and_start();
    assert_eq!(cluster.at("a").describe()["exceptions"], expected);
    cluster.at_mut("a").restart();
    assert_eq!(cluster.at("a").describe()["exceptions"], expected);
    cluster.at("b").put("notes", "at-last", 1);
    assert_eq!(eventually_the_same(&cluster)["exceptions"], expected);
}

/// No journal retains the change, so the donor must report that its state excludes it.
#[test]
fn state_transfer_carries_the_quarantine() {
    let mut cluster = cluster_without_c(Distance::None);
    cluster.at_mut("b").kill();
    let a = cluster.at("a");
    let notes = table(a, "notes");
    let forged = change(1, notes, "k", counter());
    let next = change(2, notes, "l", register(7));
    ship(&mut connect_as_b(a, Purpose::Replicate), &[], &[forged.clone(), next]);
    eventually("what came behind it is shown", || a.value("notes", "l") == 7);
    cluster.at_mut("b").start();
    write_many(cluster.at("a"), 1);
    reconnect(&cluster);
    eventually("c catches up", || has_caught_up(cluster.at("c")));

    let expected = json!([{"dot": forged.dot.to_string(), "reason": "wrong_type"}]);
    let same = eventually_the_same(&cluster);
    assert_eq!(same["exceptions"], expected);
    let c = cluster.at("c");
    assert_eq!((c.value("notes", "k"), c.value("notes", "l")), (Value::Null, json!(7)));
    cluster.at_mut("c").crash_and_start();
    assert_eq!(cluster.at("c").describe()["exceptions"], expected);
    // The restart has written a start record, which moves only the vector.
    let mut restarted = eventually_the_same(&cluster);
    restarted["version_vector"] = same["version_vector"].clone();
    assert_eq!(restarted, same);
}

#[test]
fn a_full_quarantine_refuses_the_connection_and_loses_nothing() {
    let mut cluster = cluster();
    cluster.at_mut("b").kill();
    let a = cluster.at("a");
    let notes = table(a, "notes");
    let forged: Vec<_> = (1..=1_002).map(|seq| change(seq, notes, "k", counter())).collect();
    let mut stream = connect_as_b(a, Purpose::Replicate);
    ship(&mut stream, &[], &forged[..1_000]);
    let count = || a.describe()["exceptions"].as_array().unwrap().len();
    eventually("as many are set aside as may be", || count() == 1_000);
    ship(&mut stream, &forged[..1_000], &forged[1_000..]);
    let refused = super::read_to_the_end(&mut stream);
    let expected = "the quarantine is full at 1000 changes";
    assert!(String::from_utf8_lossy(&refused).contains(expected), "{refused:?}");
    assert_eq!(count(), 1_000);
    let vector = a.describe()["version_vector"].clone();
    assert_eq!(vector[replica("b").to_string()], 1_000);
    // Other streams continue, while each retry of this stream stops at the same change.
    ship(&mut connect_as_b(a, Purpose::Replicate), &forged[..1_000], &forged[1_000..]);
    cluster.at("c").put("notes", "from-c", 1);
    eventually("what c writes arrives", || a.value("notes", "from-c") == 1);
    a.put("notes", "from-a", 1);
    eventually("what a writes arrives", || cluster.at("c").value("notes", "from-a") == 1);
    assert_eq!(count(), 1_000);
    assert!(links_lost(a) < 100, "it does not go round and round");
}

/// A region assumes that it holds every change of its own stream that peers can have seen.
#[test]
fn a_dependency_on_an_unwritten_local_change_is_refused() {
    let mut cluster = cluster();
    cluster.at_mut("b").kill();
    let a = cluster.at("a");
    let notes = table(a, "notes");
    let own = ReplicaId::new(notes.0.replica.region, notes.0.replica.incarnation);
    let deps = Arc::new([(own, 1 << 40)].into_iter().collect());
    let forged = Change { deps, ..change(1, notes, "l", register(7)) };
    let mut stream = connect_as_b(a, Purpose::Replicate);
    ship(&mut stream, &[], &[forged]);
    let refused = super::read_to_the_end(&mut stream);
    let expected = "which this region never wrote";
    assert!(String::from_utf8_lossy(&refused).contains(expected), "{refused:?}");
    a.put("notes", "k", 2);
    eventually("what a writes arrives", || cluster.at("c").value("notes", "k") == 2);
    assert_eq!(a.value("notes", "l"), Value::Null);
}

/// The impostor is the only other region here.
#[test]
fn a_region_that_quarantined_a_write_does_not_count_towards_w() {
    let mut cluster = cluster();
    cluster.at_mut("b").kill();
    cluster.at_mut("c").kill();
    let a = cluster.at("a");
    let own = dot(&format!(
        "{}:0",
        a.describe()["version_vector"]
            .as_object()
            .unwrap()
            .iter()
            .map(|(replica, _)| replica)
            .find(|replica| replica.starts_with("a:"))
            .unwrap()
    ))
    .replica;
    let seq = a.describe()["version_vector"][own.to_string()].as_u64().unwrap();
    let mut stream = connect_as_b(a, Purpose::Replicate);
    let mut send = |frame: Frame| stream.write_all(&encode_frame(&frame).unwrap()).unwrap();
    let watermark: VersionVector = [(own, seq + 2)].into_iter().collect();
    send(Frame::Quarantined { dots: vec![Dot::new(own, seq + 1)] });
    send(Frame::Heartbeat { sent_us: 1, watermark, others: Vec::new() });
    eventually("it is heard", || a.link("b")["last_heard_ms"].as_u64().is_some_and(|ms| ms < 300));

    let put = |key: &str, expected: u16| {
        let path = format!("{}?w=2&timeout_ms=1500", item("notes", key));
        a.call("PUT", &path, Some(&json!(1))).expect(expected)
    };
    assert_eq!(put("first", 504)["code"], "write_concern_unmet");
    put("second", 201);
}
