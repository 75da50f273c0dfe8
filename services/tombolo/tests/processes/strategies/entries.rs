//! Tests the calls that take many entries: transactions, batches and reads.

mod batches;
mod reads;
mod transactions;

use serde_json::{Value, json};

use super::wait_serving;
use crate::support::{HttpReply, LocalCluster, LocalRegion, home_at};

fn post(region: &LocalRegion, target: &str, key: Option<&str>, body: &Value) -> HttpReply {
    let headers: Vec<_> = key.map(|key| ("Idempotency-Key", key)).into_iter().collect();
    let path = format!("/v1/{target}");
    region.client().send("POST", &path, &headers, body.to_string().as_bytes()).unwrap()
}

fn writes(entries: impl IntoIterator<Item = Value>) -> Value {
    json!({"writes": entries.into_iter().collect::<Vec<_>>()})
}

fn put(table: &str, key: &str, value: impl Into<Value>) -> Value {
    json!({"table": table, "key": key, "put": value.into()})
}

fn add(table: &str, key: &str, by: i64) -> Value {
    json!({"table": table, "key": key, "patch": {"increment": by}})
}

fn check(table: &str, key: &str) -> Value {
    json!({"table": table, "key": key, "check": true})
}

fn if_absent(mut entry: Value) -> Value {
    entry["if_none_match"] = json!("*");
    entry
}

fn if_match(mut entry: Value, version: &Value) -> Value {
    entry["if_match"] = version.clone();
    entry
}

/// Returns the status, the code and the index of a refusal.
fn refusal(reply: &HttpReply) -> Value {
    json!([reply.status, reply.body["code"], reply.body["index"]])
}

/// Defines the counters `accounts` and the registers `transfers`, as one `semi_sync` group at `a`.
fn define_bank(cluster: &LocalCluster) {
    let mut strategy = home_at("a", "semi_sync");
    strategy["group"] = json!("bank");
    for (table, data_type) in [("accounts", "counter"), ("transfers", "register")] {
        cluster.at("a").define_with(table, data_type, &strategy);
        wait_serving(cluster.at("a"), table);
    }
}
