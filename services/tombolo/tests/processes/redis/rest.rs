//! REST and the command line show Redis keys, and write only strings.

use serde_json::{Value, json};
use tombolo_resp::Reply;

use super::start_alone;
use crate::backups::{back_up, restore};
use crate::support::{
    CliRun, Distance, LocalCluster, LocalRegion, RespClient, item, led_by, listen_for_redis,
};

const TABLE: &str = "redis-0";

/// Writes a key of each kind, and returns their items.
pub(super) fn fill(client: &mut RespClient) -> Value {
    for line in [
        &b"HSET h f 1 g 2"[..],
        b"RPUSH l b a b",
        b"INCRBY n 7",
        b"SADD s b a",
        b"SET t text PXAT 4102444800000",
        b"ZADD z 0.1 a inf b",
        b"SET \xff \x80",
    ] {
        client.send(&[line.split(|byte| *byte == b' ').collect()]).unwrap();
        let reply = client.receive().unwrap();
        assert!(!matches!(reply, Reply::Error(_)), "{reply:?}");
    }
    json!([
        {"key": "h", "type": "hash", "value": {"f": "1", "g": "2"}},
        {"key": "l", "type": "list", "value": ["b", "a", "b"]},
        {"key": "n", "type": "string", "value": "7"},
        {"key": "s", "type": "set", "value": ["a", "b"]},
        {"key": "t", "type": "string", "value": "text", "expires_at": "2100-01-01T00:00:00.000Z"},
        {"key": "z", "type": "zset", "value": {"a": 0.1, "b": "inf"}},
        {"key": "\u{fffd}_w", "key_base64": "/w==", "type": "string", "encoding": "base64", "value": "gA=="},
    ])
}

#[test]
fn a_key_of_2_kib_is_replicated_stored_and_served_by_rest() {
    let mut cluster = super::start();
    let [first, second] = ["a", "b"].map(|letter| letter.repeat(2_048));
    let written = RespClient::to(cluster.at("a")).ask(&format!("SET {first} 1; WAIT 2 0"));
    assert_eq!(written, "OK; 2");
    cluster.at_mut("b").restart();
    let b = cluster.at("b");
    b.put(TABLE, &second, "2");
    assert_eq!(RespClient::to(b).ask(&format!("MGET {first} {second} {second}x")), "[1 2 nil]");
    assert_eq!(b.call("GET", &item(TABLE, &format!("{second}x")), None).status, 400);

    let page = |query: &str| b.get(&format!("/v1/tables/{TABLE}/items?limit=1{query}"));
    let cursor = page("")["next"].as_str().unwrap().to_owned();
    assert_eq!(page(&format!("&cursor={cursor}"))["items"][0]["key"], second);
}

/// Removes the members that tell where and when an item was written.
fn content(value: &Value) -> Value {
    if let Some(all) = value.as_array() {
        return all.iter().map(content).collect();
    }
    let origin = ["version", "written_at", "written_in", "position", "table", "region", "change"];
    let members = value.as_object().unwrap().clone().into_iter();
    members.filter(|(name, _)| !origin.contains(&name.as_str())).collect()
}

pub(super) fn export(region: &LocalRegion, table: &str) -> Value {
    let run = CliRun::at(region, &["export", table]);
    assert_eq!(run.code, 0, "{run:?}");
    run.out.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()).collect()
}

#[test]
fn every_read_shows_types_and_encodings_at_the_home_and_when_forwarded() {
    let cluster = LocalCluster::start_with(Distance::None, &listen_for_redis);
    let [a, b, _] = cluster.all();
    let strategy = led_by("a", "semi_sync");
    let definition = json!({"type": "redis", "consistency": "strong", "strategy": strategy});
    a.define_as("redis-0", &definition);
    let items = fill(&mut RespClient::to(a));
    cluster.converge();
    let reads = json!({"reads": [{"table": TABLE, "key": "h"}]});
    let binary = "/v1/tables/redis-0/items/%EF%BF%BD_w";
    for region in [a, b] {
        assert_eq!(content(&region.get(binary)), items[6]);
        assert_eq!(content(&region.get("/v1/tables/redis-0/items")["items"]), items);
        let keys = region.get("/v1/tables/redis-0/items?keys_only=true");
        assert_eq!(content(&keys["items"][6]), json!({"key": "\u{fffd}_w", "key_base64": "/w=="}));
        let read = region.call("POST", "/v1/reads", Some(&reads)).expect(200);
        assert_eq!(content(&read["items"][0]), items[0]);
        assert_eq!(content(&region.get("/v1/changes")["changes"]), items);
        let history = region.get(&format!("{binary}/history"));
        let write = json!({"path": "", "type": "string", "encoding": "base64", "value": "gA==", "stands": true});
        assert_eq!(
            (&history["key_base64"], content(&history["writes"])),
            (&json!("/w=="), json!([write]))
        );
    }
    assert_eq!(export(b, TABLE), items);
    let printed = CliRun::at(b, &["scan", TABLE]).expect(0).out;
    assert!(printed.ends_with("  string,base64  \"gA==\"\n"), "{printed}");

    let lookalike = json!({"type": "string", "value": "x"});
    a.define("notes", "register");
    a.put("notes", "k", lookalike.clone());
    assert_eq!(a.value("notes", "k"), lookalike);
}

#[test]
fn rest_sets_and_deletes_a_redis_key_and_refuses_all_else() {
    let cluster = start_alone(&|_| ());
    let a = cluster.at("a");
    let mut client = RespClient::to(cluster.at("a"));
    let key = item(TABLE, "h");
    fill(&mut client);
    for (method, body) in
        [("PUT", json!({"f": "1"})), ("PUT", json!(1)), ("PATCH", json!({"increment": 1}))]
    {
        a.call(method, &key, Some(&body)).expect(422);
    }
    let put = a.call("PUT", &format!("{key}?ttl_ms=3600000"), Some(&json!("é"))).expect(200);
    assert_eq!(client.call("GET h"), Reply::bulk("é"));
    let Reply::Integer(at_ms) = client.call("PEXPIRETIME h") else { panic!("no integer") };
    let expires_at = tombolo_api::rfc3339(at_ms.try_into().unwrap());
    assert_eq!(content(&put), json!({"key": "h", "expires_at": expires_at}));
    a.put(TABLE, "h", "lasting");
    assert_eq!(client.call("TTL h"), Reply::Integer(-1));
    a.call("DELETE", &key, None).expect(204);
    assert_eq!(client.call("EXISTS h"), Reply::Integer(0));

    for (mut body, codes) in [
        (json!({"strategy": {"mode": "quorum"}}), ["strategy_mismatch"; 2]),
        (json!({"ttl_ms": 5}), ["expiry_unsupported"; 2]),
        (json!({"indexes": {"i": {"fields": ["/a"]}}}), ["schema_mismatch"; 2]),
        (json!({"fields": {"/a": {"type": "counter"}}}), ["fixed_member", "fields_mismatch"]),
    ] {
        let altered = a.call("PATCH", "/v1/tables/redis-0", Some(&body)).expect(422);
        body["type"] = json!("redis");
        let defined = a.call("PUT", "/v1/tables/redis-1", Some(&body)).expect(422);
        assert_eq!([altered, defined].map(|problem| problem["code"].clone()), codes);
    }
}

#[test]
fn a_lost_string_field_or_type_is_listed_restored_and_undone() {
    let cluster = LocalCluster::start_with(Distance::None, &listen_for_redis);
    let [a, b, c] = cluster.all();
    b.define(TABLE, "redis");
    cluster.control_links_of("c", "pause");
    assert_eq!(RespClient::to(a).ask("SET s a; HSET h f a; SADD k a"), "OK; 1; 1");
    assert_eq!(RespClient::to(c).ask("SET s c; HSET h f c; SET k c"), "OK; 1; OK");
    cluster.control_links_of("c", "resume");
    cluster.converge();
    for (key, path, writes) in [
        ("s", "", [("string", json!("a")), ("string", json!("c"))]),
        ("h", "/f", [("hash", json!("a")), ("hash", json!("c"))]),
        ("k", "", [("set", json!(["a"])), ("string", json!("c"))]),
    ] {
        let listed = b.get(&format!("/v1/conflicts?key={key}"));
        let [conflict] = &listed["conflicts"].as_array().unwrap()[..] else { panic!("{listed}") };
        assert_eq!(conflict["path"], path);
        for (action, side) in [("restore", &conflict["lost"]), ("undo", &conflict["kept"])] {
            let (kind, value) = &writes[usize::from(side["region"] == "c")];
            assert_eq!(content(side), json!({"type": kind, "value": value}));
            CliRun::at(b, &["conflicts", action, conflict["id"].as_str().unwrap()]).expect(0);
            cluster.converge();
            assert_eq!(c.value(TABLE, key).pointer(path), Some(value), "{action} {key}");
        }
    }
}

#[test]
fn a_plain_file_loads_only_text_and_a_backup_restores_all() {
    let root = tempfile::tempdir().unwrap();
    let backups = root.path().to_str().unwrap();
    let mut cluster = start_alone(&|it| it.backup.directory = backups.parse().unwrap());
    let a = cluster.at("a");
    let backup = root.path().join("a");
    let items = fill(&mut RespClient::to(a));
    CliRun::at(a, &["export", TABLE, "--format", "csv"]).expect(2);
    a.define("texts", "redis");
    a.define("notes", "register");
    let load = |table, rows: &Value| {
        CliRun::with_input(a, &["put", table, "--from", "-"], &rows.to_string())
    };
    for other in [&items[0], &items[6]] {
        let refused = load("texts", &json!([items[4], other])).expect(1);
        assert!(refused.errors.contains("loads only strings of UTF-8 text"), "{refused:?}");
        assert!(load("notes", other).expect(1).errors.contains("unknown field"));
    }
    let texts =
        json!([items[2], {"key": "\u{fffd}", "key_base64": "", "type": "string", "value": ""}]);
    load("texts", &texts).expect(0);
    assert_eq!(export(a, "texts"), texts);

    back_up(a, &backup);
    let from = backup.to_str().unwrap();
    let copy = CliRun::at(a, &["restore", "--from", from, "--table", TABLE, "--as", "copy"]);
    assert_eq!(copy.code, 0, "{copy:?}");
    assert_eq!(export(a, "copy"), items);

    cluster.at_mut("a").kill_and_wipe();
    restore(cluster.at("a"), &backup).expect(0);
    cluster.at_mut("a").start_and_catch_up();
    assert_eq!(export(cluster.at("a"), TABLE), items);
}
