//! These tests take one principal of several grants through every route and protocol.
//!
//! Ann reads `acme-` and `pub-`, and writes `acme-ann-` and `inbox-`. She also has each scope on some other table, so
//! a check that combines two grants lets her through.

mod couch;
mod lists;
mod redis;
mod rooms;
mod routes;

use serde_json::{Value, json};

use super::issue;
use crate::support::LocalRegion;

/// Keys before, within, between and after Ann's prefixes. Those that she may not read contain [`UNSEEN`].
const KEYS: [&str; 7] =
    ["a-unseen", "acme-ann-1", "acme-bob-1", "inbox-unseen", "m-unseen", "pub-1", "z-unseen"];
const UNSEEN: &str = "unseen";
const READABLE: [&str; 3] = ["acme-ann-1", "acme-bob-1", "pub-1"];
const WRITABLE: [&str; 2] = ["acme-ann-1", "inbox-unseen"];

fn grants_of_ann() -> Vec<Value> {
    let tables = ["docs", "redis-0", "redis-channels"];
    vec![
        json!({"scopes": ["read"], "tables": tables, "key_prefix": "pub-"}),
        json!({"scopes": ["read"], "tables": tables, "key_prefix": "acme-"}),
        json!({"scopes": ["read"], "tables": ["d*"], "key_prefix": "acme-bob-"}),
        json!({"scopes": ["write"], "tables": tables, "key_prefix": "inbox-"}),
        json!({"scopes": ["write"], "tables": tables, "key_prefix": "acme-ann-"}),
        json!({"scopes": ["read"], "tables": ["wiki", "redis-1"]}),
        json!({"scopes": ["write"], "tables": ["outbox"]}),
        json!({"scopes": ["monitor", "operate"], "tables": ["watched"]}),
        json!({"scopes": ["administer"], "tables": ["own"]}),
    ]
}

fn issue_with(region: &LocalRegion, grants: &[Value]) -> String {
    issue(region, &json!({"name": "ann", "grants": grants}))
}

fn issue_to_ann(region: &LocalRegion) -> String {
    issue_with(region, &grants_of_ann())
}
