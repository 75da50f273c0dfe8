//! A text, and with `latest=true` any item, gets one entry for many changes.

use serde_json::{Value, json};

use super::{alone, ask, assert_refused, members};
use crate::support::{CliRun, FeedConsumer, FeedEvents, LocalRegion, item};

#[track_caller]
fn patch(region: &LocalRegion, table: &str, key: &str, patch: &Value) {
    let headers = [("Prefer", "return=minimal")];
    let body = patch.to_string();
    let reply = region.client().send("PATCH", &item(table, key), &headers, body.as_bytes());
    assert!(reply.unwrap().status < 300);
}

#[test]
fn a_text_has_one_entry_and_other_items_on_request() {
    let cluster = alone(&|_| {});
    let a = cluster.at("a");
    a.define("pages", "text");
    for nth in 0..3 {
        a.put("pages", "p", nth.to_string());
        a.put("notes", "n", nth);
    }
    assert_eq!(members(&ask(a, "").expect(200), "key"), json!(["n", "n", "p", "n"]));
    assert_eq!(FeedEvents::open(a, "", "").keys(4), ["n", "n", "p", "n"]);
    let page = ask(a, "latest=true&limit=2").expect(200);
    assert_eq!(members(&page, "value"), json!(["2", 2]));
    assert_eq!(page["more"], Value::Null);
    let printed = CliRun::at(a, &["changes", "--latest", "-o", "json"]);
    assert_eq!(printed.expect(0).out.lines().count(), 2);
    assert_refused(a, "latest=yes", 400, "bad_parameter");
}

#[test]
fn large_items_that_change_in_turn_come_once_over_several_pages() {
    let cluster = alone(&|_| {});
    let a = cluster.at("a");
    a.define("posts", "document");
    let keys = ["0", "1", "2", "3", "4"];
    for key in keys {
        a.put("posts", key, json!({"body": "v".repeat(1_000_000)}));
    }
    let mut consumer = FeedConsumer::from_now(a);
    for key in keys.repeat(3) {
        patch(a, "posts", key, &json!({"merge": {"seen": true}}));
    }
    assert_eq!(members(&consumer.page(a, "latest=true"), "key"), json!(keys[..4]));
    assert_eq!(consumer.catch_up(a, "latest=true"), ["posts/4"]);
}

/// The buffers of a socket hold only a few of the entries.
#[test]
fn a_stream_that_falls_behind_skips_the_repeats() {
    const CHANGES: usize = 40;
    let cluster = alone(&|_| {});
    let a = cluster.at("a");
    a.define("posts", "document");
    a.put("posts", "k", json!({"body": "v".repeat(1_000_000)}));
    let mut stream = FeedEvents::open(a, "since=now&latest=true", "");
    for nth in 1..=CHANGES {
        patch(a, "posts", "k", &json!({"merge": {"nth": nth}}));
    }
    a.put("notes", "end", 1);
    let entries = std::iter::from_fn(|| stream.entry()).take_while(|entry| entry["key"] == "k");
    let seen: Vec<_> = entries.map(|entry| entry["value"]["nth"].clone()).collect();
    assert!(seen.len() < CHANGES, "{seen:?}");
    assert_eq!(seen.last(), Some(&json!(CHANGES)));
}

#[test]
fn a_page_that_reaches_the_present_has_a_time_and_only_whole_transactions() {
    const RING: usize = 50;
    let cluster = alone(&|_| {});
    let a = cluster.at("a");
    let mut consumer = FeedConsumer::from_now(a);
    let put =
        |key: usize, n: u8| json!({"table": "notes", "key": (key % RING).to_string(), "put": n});
    std::thread::scope(|scope| {
        // Each transaction passes a 1 on to the next key.
        scope.spawn(|| {
            for at in 0..200 {
                let writes = json!({"writes": [put(at, 0), put(at + 1, 1)]});
                a.call("POST", "/v1/transactions", Some(&writes)).expect(200);
            }
            a.put("notes", "end", 0);
        });
        while !consumer.items.contains_key("notes/end") {
            let page = consumer.page(a, "latest=true&limit=8&wait_ms=10000");
            assert_eq!(page["time"].is_string(), page["more"].is_null());
            if page["more"].is_null() {
                assert_eq!(consumer.items.values().filter_map(Value::as_u64).sum::<u64>(), 1);
            }
        }
    });
}
