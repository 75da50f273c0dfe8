//! A token confines the change feed, and its end is the end of its streams.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use serde_json::json;

use super::provider::Provider;
use super::{issue, revoke, start_alone};
use crate::support::{FeedConsumer, FeedEvents};

#[test]
fn the_feed_shows_a_token_its_own_items_until_it_is_revoked_or_expires() {
    let mut cluster = start_alone(&|_| {});
    let a = cluster.at_mut("a");
    a.define("notes", "register");
    a.define("secrets", "register");
    let mut consumer = FeedConsumer::from_now(a);
    let reader =
        json!({"name": "al", "scopes": ["read"], "tables": ["notes"], "key_prefix": "al-"});
    let reader = issue(a, &reader);
    let writer = issue(a, &json!({"name": "w", "scopes": ["write"]}));
    for (table, key) in [("secrets", "al-1"), ("notes", "bo-1"), ("notes", "al-1")] {
        a.put(table, key, 1);
    }
    let operator = a.credentials.token.replace(writer);
    a.call("GET", "/v1/changes", None).expect(403);
    a.credentials.token = Some(reader.clone());
    a.call("GET", "/v1/changes?table=secrets", None).expect(403);
    assert_eq!(consumer.catch_up(a, ""), ["notes/al-1"]);
    let (mut busy, mut idle) = (FeedEvents::open(a, "", ""), FeedEvents::open(a, "prefix=bo", ""));
    assert_eq!(busy.keys(1), ["al-1"]);

    a.credentials.token = operator;
    for (table, key) in [("secrets", "al-2"), ("notes", "bo-2"), ("notes", "al-3")] {
        a.put(table, key, 1);
    }
    assert_eq!(busy.keys(1), ["al-3"]);
    revoke(a, &reader);
    a.put("notes", "al-4", 1);
    let brief = issue(a, &json!({"name": "brief", "scopes": ["read"], "expires_in_s": 2}));
    a.credentials.token = Some(brief);
    for stream in [&mut busy, &mut idle, &mut FeedEvents::open(a, "since=now", "")] {
        assert_eq!((stream.entry(), stream.comment.as_str()), (None, "unauthenticated"));
    }
}

#[test]
fn a_stream_shows_a_jwt_its_own_keys_until_it_expires() {
    let provider = Provider::new(1);
    let mut cluster = start_alone(&|settings| provider.configure(settings));
    let a = cluster.at_mut("a");
    a.define("notes", "register");
    a.put("notes", "bo-1", 1);
    a.put("notes", "al-1", 1);
    let now = || SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let expiry_s = now().as_secs() + 4;
    a.credentials.token = Some(provider.sign("exp", expiry_s));
    let mut stream = FeedEvents::open(a, "", "");
    assert_eq!(stream.keys(1), ["al-1"]);
    assert_eq!((stream.entry(), stream.comment.as_str()), (None, "unauthenticated"));
    assert!(now() >= Duration::from_secs(expiry_s));
    assert_eq!(FeedEvents::open(a, "", "").status(), 401);
}
