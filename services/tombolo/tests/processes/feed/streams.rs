//! Streams send each entry as an event, resume, and end when they must.

use std::time::Duration;

use serde_json::json;

use super::{alone, transact};
use crate::support::{FeedEvents, eventually, item};

#[test]
fn a_stream_catches_up_follows_and_resumes_after_a_stop() {
    let mut cluster = alone(&|it| it.http.cors_allow_origins = vec!["*".parse().unwrap()]);
    let a = cluster.at_mut("a");
    a.put("notes", "old", 1);
    let mut all = FeedEvents::open(a, "table=notes", "Origin: https://shop.example\r\n");
    for line in ["content-type: text/event-stream", "access-control-allow-origin: *"] {
        assert!(all.head.contains(line), "{}", all.head);
    }
    let mut some = FeedEvents::open(a, "since=now&prefix=t1", "");
    transact(a, &["t1", "t2"]);
    a.client().send("PUT", &item("notes", "lines"), &[], b"[1,\r\n\n2]").unwrap().expect(201);
    a.put("notes", "large", "v".repeat(200_000));
    assert_eq!(all.keys(2), ["old", "t1"]);
    let within = all.id.clone();
    assert_eq!((all.keys(1), some.keys(1)), (vec!["t2".to_owned()], vec!["t1".to_owned()]));
    assert_eq!(some.id, all.id);
    assert_eq!(all.entry().unwrap()["value"], json!([1, 2]));
    assert_eq!(all.entry().unwrap()["value"], "v".repeat(200_000));

    a.stop();
    assert_eq!((all.entry(), all.comment.as_str()), (None, "stopping"));
    a.start();
    let mut resumed =
        FeedEvents::open(a, "since=now&table=notes", &format!("Last-Event-ID: {within}\r\n"));
    assert_eq!(resumed.keys(4), ["t1", "t2", "lines", "large"]);
    a.call("DELETE", "/v1/tables/notes", None).expect(204);
    assert_eq!(resumed.entry().unwrap()["dropped"], true);
    assert_eq!((resumed.entry(), resumed.comment.as_str()), (None, "no_such_table"));
    assert_eq!(FeedEvents::open(a, "", "Last-Event-ID: nothing\r\n").status(), 400);
}

#[test]
fn an_idle_stream_advances_past_the_changes_that_it_leaves_out() {
    let cluster = alone(&|_| {});
    let a = cluster.at("a");
    let mut idle = FeedEvents::open(a, "since=now&prefix=x", "");
    let mut all = FeedEvents::open(a, "since=now", "");
    a.put("notes", "k", 1);
    assert_eq!(all.keys(1), ["k"]);
    while idle.id != all.id {
        assert_eq!((idle.block(), idle.comment.as_str()), (Some(json!(null)), "keep-alive"));
    }
}

#[test]
fn streams_up_to_the_limit_all_get_every_entry() {
    const STREAMS: usize = 200;
    let cluster = alone(&|settings| settings.changes.streams_max = STREAMS);
    let a = cluster.at("a");
    let mut streams: Vec<_> = (0..STREAMS).map(|_| FeedEvents::open(a, "since=now", "")).collect();
    assert_eq!(FeedEvents::open(a, "since=now", "").status(), 503);
    assert_eq!(
        a.call("GET", "/v1/changes?since=now&wait_ms=1000", None).expect(503)["code"],
        "overloaded"
    );
    let keys: Vec<_> = (0..20).map(|nth| nth.to_string()).collect();
    for key in &keys {
        a.put("notes", key, 1);
    }
    for stream in &mut streams {
        assert_eq!(stream.keys(keys.len()), keys);
    }
    drop(streams);
    eventually("the streams have ended", || {
        a.put("notes", "k", 1);
        a.metric("tombolo_feed_streams") < 0.5
    });
}

#[test]
fn a_stream_that_falls_behind_the_others_reads_the_journal() {
    let cluster = alone(&|_| {});
    let a = cluster.at("a");
    let mut fast = FeedEvents::open(a, "since=now", "");
    let mut slow = FeedEvents::open(a, "since=now", "");
    let mut written = Vec::new();
    for round in 0..10 {
        // The large item fills the slow stream's connection.
        a.put("notes", "large", "v".repeat(1_000_000));
        let keys: Vec<_> = (0..1_000).map(|nth| format!("{round}-{nth}")).collect();
        transact(a, &keys.iter().map(String::as_str).collect::<Vec<_>>());
        let keys = [vec!["large".to_owned()], keys].concat();
        assert_eq!(fast.keys(keys.len()), keys);
        written.extend(keys);
    }
    assert_eq!(slow.keys(written.len()), written);
}

#[test]
fn a_consumer_that_reads_nothing_is_cut_off() {
    let cluster = alone(&|settings| settings.http.stall_timeout = Duration::from_secs(1));
    let a = cluster.at("a");
    let _stalled = FeedEvents::open(a, "since=now", "");
    a.put("notes", "large", "v".repeat(1_000_000));
    eventually("the stream is cut off", || {
        a.put("notes", "large", "v".repeat(100_000));
        a.metric("tombolo_feed_streams") < 0.5
    });
}
