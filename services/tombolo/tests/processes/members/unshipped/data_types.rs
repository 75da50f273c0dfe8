//! The export shows the writes of every data type in users' terms, and they can be put back.

use serde_json::{Value, json};

use super::{ExportOutput, write};
use crate::strategies::isolate;
use crate::support::{
    CliRun, Distance, LocalCluster, LocalRegion, RespClient, files, listen_for_redis,
};

const TYPES: [&str; 8] =
    ["register", "counter", "set", "flag", "document", "bounded_counter", "revisions", "text"];
const WRITE: [&str; 3] = ["key", "operation", "value"];

/// Returns the revision that it has shipped.
fn write_shipped(c: &LocalRegion) -> Value {
    for data_type in TYPES {
        c.define(data_type, data_type);
    }
    c.put("register", "gone", 1);
    c.increment("counter", "k", 100);
    write(c, "PUT", "set", "k", &json!(["old"]));
    write(c, "PUT", "document", "k", &json!({"kept": 1, "old": 2}));
    write(c, "PUT", "bounded_counter", "k", &json!({"value": 9_000}));
    write(c, "PUT", "text", "k", &json!("Hello"));
    assert_eq!(RespClient::to(c).ask("INCRBY n 10; HSET h old 1; SET gone 1"), "10; 1; OK");
    assert_eq!(RespClient::to(c).ask("SELECT 1; SET shipped 1"), "OK; OK");
    let file = json!({"content_type": "text/plain", "data": "aGk="});
    let document = json!({"_attachments": {"file": file}});
    c.call("PUT", "/couch/revisions/k", Some(&document)).expect(201)["rev"].clone()
}

fn write_unshipped(c: &LocalRegion, rev: &Value) {
    c.put("register", "k", json!({"line": "one\ntwo"}));
    write(c, "DELETE", "register", "gone", &Value::Null);
    c.increment("counter", "k", 5);
    write(c, "PATCH", "set", "k", &json!({"add": ["new"], "remove": ["old"]}));
    c.put("flag", "k?ttl_ms=3600000", true);
    write(c, "PATCH", "document", "k", &json!({"merge": {"new": 3}, "unset": ["/old"]}));
    c.increment("bounded_counter", "k", -4);
    write(c, "PATCH", "text", "k", &json!({"insert": {"at": 5, "text": ","}}));
    write(c, "PATCH", "text", "k", &json!({"insert": {"at": 6, "text": " you"}}));
    let revision = json!({"_rev": rev, "n": 2, "_attachments": {"file": {"stub": true}}});
    c.call("PUT", "/couch/revisions/k", Some(&revision)).expect(201);
    let transaction = json!({"writes": [
        {"table": "register", "key": "order", "put": "tea"},
        {"table": "counter", "key": "k", "patch": {"decrement": 2}},
    ]});
    c.call("POST", "/v1/transactions", Some(&transaction)).expect(200);
    let mut redis = RespClient::to(c);
    for command in [
        "SET s text EX 3600",
        "INCRBY n 3",
        "HSET h new 2",
        "HDEL h old",
        "SADD set m",
        "ZADD z 1.5 m",
        "PERSIST s",
        "DEL gone",
        "SETBIT bits 1030 1",
        "SETBIT bits 1030 0",
        "PFADD counted",
    ] {
        redis.set_up(command);
    }
    assert_eq!(redis.ask("SELECT 1; RPUSH list a b"), "OK; 2");
    assert_eq!(redis.ask("LPOP list"), "a");
    redis.set_up("HINCRBY h f 2");
    redis.set_up("MULTI; DEL h; HSET h g 1; EXEC");
    assert_eq!(redis.ask("HDEL h g"), "1");
    redis.send(&[vec![&b"SET"[..], b"k\xff", b"\xfe\x00"]]).unwrap();
    assert_eq!(redis.next_text(), "OK");
}

fn assert_rest_writes(export: &ExportOutput) {
    assert_eq!(
        export.rows("register", &WRITE),
        json!([["k", "put", {"line": "one\ntwo"}], ["gone", "delete", null], ["order", "put", "tea"]])
    );
    assert_eq!(
        export.rows("counter", &["value", "change_items"]),
        json!([[{"increment": 5}, null], [{"increment": -2}, 2]])
    );
    assert_eq!(
        export.rows("set", &WRITE),
        json!([["k", "patch", {"add": ["new"], "remove": ["old"]}]])
    );
    assert_eq!(export.rows("flag", &WRITE), json!([["k", "put", true]]));
    assert!(export.rows("flag", &["expires_at"])[0][0].is_string());
    assert_eq!(
        export.rows("document", &WRITE),
        json!([["k", "patch", {"merge": {"new": 3}, "unset": ["/old"]}]])
    );
    assert_eq!(export.rows("bounded_counter", &WRITE), json!([["k", "patch", {"increment": -4}]]));
    assert_eq!(
        export.rows("text", &WRITE),
        json!([["k", "edit", null], ["k", "edit", "Hello, you"]])
    );
    assert!(export.rows("text", &["update"])[0][0].is_string());
}

fn assert_redis_writes(export: &ExportOutput) {
    assert_eq!(
        export.rows("redis-0", &["key", "operation", "redis_type", "value"]),
        json!([
            ["s", "put", "string", "text"],
            ["n", "update", "string", [{"increment": "3"}]],
            ["h", "update", "hash", [{"name": "new", "value": "2"}]],
            ["h", "update", "hash", [{"name": "old", "deleted": true}]],
            ["set", "update", "set", [{"name": "m"}]],
            ["z", "update", "zset", [{"name": "m", "value": 1.5}]],
            ["s", "expire", null, null],
            ["gone", "delete", null, null],
            ["bits", "update", "string", [{"ones": [1030]}]],
            ["bits", "update", "string", [{"zeros": [1030]}]],
            ["counted", "update", "string", [{"encoding": "base64", "hyperloglog": "SFlMTAEAAAAAAAAAAAAAgH//"}]],
        ])
    );
    let deadlines = export.rows("redis-0", &["expires_at"]);
    assert!(deadlines[0][0].is_string() && deadlines[6][0].is_null(), "{deadlines}");

    let rows = export.rows("redis-1", &["operation", "value"]);
    let pushed = &rows[0][1];
    assert!(pushed[0]["value"] == "a" && pushed[1]["value"] == "b", "{pushed}");
    assert!(pushed[0]["position"].as_str() < pushed[1]["position"].as_str(), "{pushed}");
    assert_eq!(
        rows,
        json!([
            ["update", pushed],
            ["update", [{"position": pushed[0]["position"], "deleted": true}]],
            ["update", [{"name": "f", "increment": "2"}]],
            ["delete", null],
            ["update", [{"name": "g", "value": "1"}]],
            ["delete", [{"name": "g", "deleted": true}]],
            ["put", "/gA="],
        ])
    );
    assert_eq!(export.rows("redis-1", &["key_base64", "encoding"])[6], json!(["a/8=", "base64"]));
}

/// Puts the writes back as the manual says.
fn put_back(export: &ExportOutput, a: &LocalRegion) {
    for line in &export.lines {
        let operation = line["operation"].as_str().unwrap();
        match line["type"].as_str().unwrap() {
            "text" | "redis" => {}
            "revisions" => {
                let docs = json!({"new_edits": false, "docs": [line["value"]]});
                let refused =
                    a.call("POST", "/couch/revisions/_bulk_docs", Some(&docs)).expect(201);
                assert_eq!(refused, json!([]));
            }
            _ => {
                let operand = line.get("value").unwrap_or(&Value::Bool(true));
                let entry =
                    json!([{"table": line["table"], "key": line["key"], operation: operand}]);
                CliRun::at(a, &["transact", &entry.to_string()]).expect(0);
            }
        }
    }
}

#[test]
fn every_data_type_is_exported_without_a_change_and_can_be_put_back() {
    let mut cluster = LocalCluster::start_with(Distance::None, &listen_for_redis);
    let [a, _, c] = cluster.all();
    let rev = write_shipped(c);
    cluster.converge();
    isolate(&cluster, "c");
    write_unshipped(c, &rev);
    let values = |region: &LocalRegion| TYPES.map(|table| region.value(table, "k"));
    let values_of_a = values(a);
    let mut values_of_c = values(c);
    cluster.at_mut("c").kill();
    let [a, _, c] = cluster.all();
    let removed = CliRun::at(a, &["members", "remove", "c"]);
    assert!(removed.out.contains("tombolo export-unshipped --data-dir"), "{removed:?}");

    let before = files(&c.data_dir);
    let export = ExportOutput::of(c, a);
    assert!(files(&c.data_dir) == before, "the export has changed the directory");
    assert_eq!(values(a), values_of_a);
    assert_rest_writes(&export);
    assert_redis_writes(&export);
    let revision = &export.rows("revisions", &["value"])[0][0];
    assert_eq!(revision["_revisions"]["start"], 2);
    assert_eq!(revision["_attachments"]["file"]["data"], "aGk=");
    for line in &export.lines {
        assert!(line["written_at"].is_string() && line["void"] == false, "{line}");
    }
    assert_eq!(export.summary["writes"], export.lines.len());
    assert_eq!(export.summary["incomplete"], 0);

    put_back(&export, a);
    values_of_c[7] = json!("Hello");
    assert_eq!(values(a), values_of_c);
}
