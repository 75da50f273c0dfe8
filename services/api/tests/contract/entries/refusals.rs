//! These tests check that a refusal of several items names its place, and writes nothing.

use serde_json::{Value, json};

use super::{BATCH, READS, TRANSACTIONS, column, keys, post, write};
use crate::support::{Reply, Running, refused};

const FINE: &str = r#"{"table":"reg","key":"fine","put":1}"#;

/// Returns the status, the code, the index and the detail in one line.
fn summary(reply: &Reply) -> String {
    let problem = reply.problem();
    let [code, detail] = ["code", "detail"].map(|name| problem[name].as_str().unwrap());
    format!("{} {code} {} {detail}", reply.status, problem["index"])
}

async fn after_a_fine_entry(running: &Running, path: &str, entry: &str) -> Reply {
    post(running, path, "", &format!(r#"{{"writes":[{FINE},{entry}]}}"#)).await
}

#[actix_rt::test]
async fn a_malformed_entry_fails_a_transaction_and_a_batch() {
    let running = Running::with_tables().await;
    let one_of =
        r#"An entry needs exactly one of "put":VALUE, "patch":{…}, "delete":true and "check":true"#;
    let ttl = r#"`ttl_ms` must be an integer from 1 to 3155760000000, or "none""#;
    for (members, detail) in [
        (r#""put":1"#, "`key` is missing"),
        (r#""key":7,"put":1"#, "`key` must be a string"),
        (r#""key":"k""#, one_of),
        (r#""key":"k","delete":false"#, one_of),
        (r#""key":"k","put":1,"check":true"#, one_of),
        (r#""key":"k","delete":true,"ttl_ms":5"#, "`ttl_ms` needs `put` or `patch`"),
        (r#""key":"k","put":1,"if_match":null"#, "`if_match` must be a string"),
        (r#""key":"k","put":1,"if_none_match":"AQ""#, r#"`if_none_match` must be "*""#),
    ] {
        for path in [TRANSACTIONS, BATCH] {
            let entry = format!(r#"{{"table":"reg",{members}}}"#);
            let reply = after_a_fine_entry(&running, path, &entry).await;
            assert_eq!(summary(&reply), format!("400 bad_entry 1 Entry 1: {detail}"));
        }
    }
    for lifetime in ["0", r#""5""#] {
        let entry = format!(r#"{{"table":"reg","key":"k","put":1,"ttl_ms":{lifetime}}}"#);
        let reply = after_a_fine_entry(&running, TRANSACTIONS, &entry).await;
        assert_eq!(summary(&reply), format!("400 bad_entry 1 Entry 1: {ttl}"));
    }
    let unknown = after_a_fine_entry(&running, BATCH, r#"{"value":1}"#).await;
    assert_eq!(summary(&unknown), r#"422 unknown_member 1 Entry 1: Unknown field "value""#);
    assert_eq!(keys(&running, "reg").await, json!([]));
    running.stop().await;
}

#[actix_rt::test]
async fn a_malformed_body_or_a_condition_on_the_whole_call_is_refused() {
    let running = Running::with_tables().await;
    for (path, body, expected) in [
        (BATCH, "[]", r#"400 bad_entry null The body must be {"writes":[…]}"#),
        (READS, r#"{"reads":{}}"#, r#"400 bad_entry null The body must be {"reads":[…]}"#),
        (READS, r#"{"reads":[[]]}"#, "400 bad_entry 0 Entry 0: An entry must be an object"),
        (READS, r#"{"writes":[]}"#, r#"422 unknown_member null Unknown field "writes""#),
        (TRANSACTIONS, r#"{"writes":[]}"#, "400 bad_entry null A transaction needs an entry"),
        (
            READS,
            r#"{"reads":[{"table":"reg","key":"k"},{"table":"none","key":"k"}]}"#,
            r#"404 no_such_table 1 Entry 1: Table "none" not found"#,
        ),
    ] {
        assert_eq!(summary(&post(&running, path, "", body).await), expected);
    }
    for (body, index, offset) in [
        (r#"{"writes":[}"#, Value::Null, 11),
        (r#"{"writes":[],"writes":[]}"#, Value::Null, 22),
        (r#"{"writes":[{"table":"reg","key":"k","put":{"a":1,"a":2}}]}"#, json!(0), 49),
    ] {
        let problem = post(&running, TRANSACTIONS, "", body).await.problem();
        let seen = [&problem["code"], &problem["index"], &problem["offset"]];
        assert_eq!(seen, [&json!("malformed_json"), &index, &json!(offset)], "{body}");
    }
    let body = format!(r#"{{"writes":[{FINE}]}}"#);
    let conditional = post(&running, TRANSACTIONS, "If-None-Match: *\r\n", &body).await;
    assert_eq!(conditional.refusal(), refused(400, "bad_header"));
    running.stop().await;
}

#[actix_rt::test]
async fn a_refused_transaction_names_its_entry_and_writes_nothing() {
    let running = Running::with_tables().await;
    for (entry, expected) in [
        (FINE, r#"422 duplicate_key 1 Entry 1: Key "fine" appears twice in one transaction"#),
        (r#"{"table":"reg","key":".","put":1}"#, "400 bad_key 1 Entry 1: A key cannot be"),
        (
            r#"{"table":"none","key":"k","patch":{"increment":1}}"#,
            r#"404 no_such_table 1 Entry 1: Table "none" not found"#,
        ),
        (
            r#"{"table":"reg","key":"k","check":true,"if_match":"*"}"#,
            r#"412 version_mismatch 1 Entry 1: Key "k" not found in table "reg""#,
        ),
        (
            r#"{"table":"cnt","key":"k","patch":{"add":[1]}}"#,
            r#"422 wrong_type_operation 1 Entry 1: Key "k" in table "cnt": a counter does not support add"#,
        ),
    ] {
        let seen = summary(&after_a_fine_entry(&running, TRANSACTIONS, entry).await);
        assert!(seen.starts_with(expected), "{seen}");
    }
    assert_eq!(keys(&running, "reg").await, json!([]));
    running.stop().await;
}

#[actix_rt::test]
async fn a_thousand_entries_are_taken_and_one_more_is_not() {
    let running = Running::with_tables().await;
    let entries = |count: usize, more: Value| -> Value {
        let entry = |nth: usize| {
            let mut entry = more.clone();
            (entry["table"], entry["key"]) = (json!("reg"), json!(nth.to_string()));
            entry
        };
        (0..count).map(entry).collect()
    };
    let too_many = "422 too_many_entries 1000 Entry 1000: A request takes at most 1000 entries";
    for path in [TRANSACTIONS, BATCH] {
        let put = json!({"put": "v".repeat(2_000)});
        assert_eq!(summary(&write(&running, path, entries(1_001, put.clone())).await), too_many);
        let results = write(&running, path, entries(1_000, put)).await.json()["results"].take();
        assert!((0..1_000).all(|nth| results[nth]["version"].is_string()), "{}", results[999]);
    }
    let reads = |count| json!({"reads": entries(count, json!({}))}).to_string();
    assert_eq!(summary(&post(&running, READS, "", &reads(1_001)).await), too_many);
    assert_eq!(post(&running, READS, "", &reads(1_000)).await.json()["items"][999]["key"], "999");
    running.stop().await;
}

#[actix_rt::test]
async fn the_limits_of_a_value_apply_to_each_entry() {
    let running = Running::start_with(|settings| settings.http.value_bytes_max = 1_024).await;
    running.define("reg", r#"{"type":"register"}"#).await;
    let text = |bytes: usize| json!("v".repeat(bytes - 2));
    let nested = |depth| (0..depth).fold(json!(1), |inner, _| json!([inner]));
    let values = [text(1_024), text(1_025), nested(64), nested(65)];
    let writes = values.map(|value| json!({"table": "reg", "key": "k", "put": value}));
    let results = write(&running, BATCH, json!(writes)).await.json()["results"].take();
    assert_eq!(column(&results, "status"), json!([201, 413, 200, 400]));
    let large = r#"413 value_too_large 0 Entry 0: Key "k" in table "reg": the value is longer than 1024 bytes"#;
    assert_eq!(summary(&write(&running, TRANSACTIONS, json!([writes[1]])).await), large);
    running.stop().await;
}

#[actix_rt::test]
async fn a_body_with_entries_may_have_four_mebibytes() {
    let running = Running::with_tables().await;
    let mut body = format!(r#"{{"writes":[{FINE}]}}"#);
    body.push_str(&" ".repeat((4 << 20) - body.len()));
    assert_eq!(post(&running, BATCH, "", &body).await.status, 200);
    body.push(' ');
    let too_long = "413 value_too_large null The body is longer than 4194304 bytes";
    assert_eq!(summary(&post(&running, BATCH, "", &body).await), too_long);
    running.stop().await;
}
