//! A node without the lease answers the reads whose guarantees it can keep.

use serde_json::json;

use super::{NodePair, await_following, is_local};
use crate::support::{FeedConsumer, FeedEvents, eventually, item};

#[test]
fn a_node_answers_reads_and_the_feed_itself_and_relays_the_others() {
    let mut pair = NodePair::start();
    let [holder, node, _] = &*pair.cluster.processes();
    let indexed = json!({"type": "document", "indexes": {"by_n": {"fields": ["/n"]}}});
    node.define_as("d", &indexed);
    holder.put("d", "k", json!({"n": 1}));
    let many =
        |count| json!({"reads": vec![json!({"table": "d", "key": "k".repeat(count)}); count]});
    for (method, path, body) in [
        ("GET", "/v1/tables/d/items/k", None),
        ("GET", "/v1/tables/d/items", None),
        ("GET", "/v1/tables/d/indexes/by_n?equal=1", None),
        ("GET", "/v1/changes", None),
        ("POST", "/v1/reads", Some(&many(1))),
    ] {
        eventually(path, || {
            let mut text = String::new();
            is_local(node, || text = node.call(method, path, body).text())
                && text.contains(r#"{"n":1}"#)
        });
    }
    let homed = json!({"type": "register", "strategy": {"mode": "leader_follower", "home": "a", "acks": "async"}});
    node.define_as("h", &homed);
    node.put("h", "k", 1);
    eventually("the node has the item", || {
        is_local(node, || drop(node.value("h", "k?consistency=eventual")))
    });
    for (method, path, body, status) in [
        ("GET", "/v1/tables/h/items/k?consistency=strong", None, 200),
        ("GET", "/v1/tables/d/items/k?max_staleness_ms=9000", None, 200),
        ("GET", "/v1/tables/d/items/missing", None, 404),
        ("POST", "/v1/reads?max_staleness_ms=9000", Some(&many(1)), 200),
        ("POST", "/v1/reads", Some(&many(300)), 200),
    ] {
        assert!(!is_local(node, || drop(node.call(method, path, body).expect(status))), "{path}");
    }

    let mut consumer = FeedConsumer::from_now(holder);
    let mut events = None;
    eventually("the node streams", || {
        is_local(node, || events = Some(FeedEvents::open(node, "table=t", "")))
    });
    holder.put("t", "new", 2);
    assert_eq!(events.unwrap().entry().unwrap()["key"], "new");
    assert_eq!(consumer.catch_up(node, ""), ["t/new"]);
}

#[test]
fn a_session_holds_across_nodes() {
    let mut pair = NodePair::start();
    let [holder, node, _] = &*pair.cluster.processes();
    await_following(node);
    let mut clients = [holder.client(), node.client()];
    let path = item("t", "k");
    for value in 0..40 {
        let written = clients[value % 2].call("PUT", &path, Some(&json!(value))).unwrap();
        let session = [("tombolo-session", written.header("tombolo-session").unwrap())];
        let mut read = || {
            assert_eq!(
                clients[1].send("GET", &path, &session, b"").unwrap().expect(200)["value"],
                value
            );
        };
        read();
        if value == 0 {
            eventually("the node covers the session", || is_local(node, &mut read));
        }
    }
}
