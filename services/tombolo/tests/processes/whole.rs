//! Tests the files and the pages of whole exports. The tests of services/clients compare tables through their own clients.

use serde_json::{Value, json};

use crate::support::{CliRun, LocalCluster, LocalRegion, RespClient, column, listen_for_redis};

const GOLDEN: [&str; 6] = [
    include_str!("../../../files/golden/redis.ndjson"),
    include_str!("../../../files/golden/redis-bitmap.ndjson"),
    include_str!("../../../files/golden/revisions.ndjson"),
    include_str!("../../../files/golden/text.ndjson"),
    include_str!("../../../files/golden/register.ndjson"),
    include_str!("../../../files/golden/bounded_counter.ndjson"),
];

fn load(region: &LocalRegion, file: &str, options: &[&str]) -> CliRun {
    CliRun::with_input(region, &[&["put", "t", "--from", "-"], options].concat(), file)
}

/// Returns the status of each line.
fn import(region: &LocalRegion, table: &str, lines: &Value) -> Value {
    let path = format!("/v1/tables/{table}/import");
    let answer = region.call("POST", &path, Some(&json!({"lines": lines}))).expect(200);
    column(&answer["results"], "status")
}

fn page(region: &LocalRegion, table: &str, cursor: &Value) -> Value {
    let path = format!("/v1/tables/{table}/export");
    region.call("POST", &path, Some(&json!({"cursor": cursor}))).expect(200)
}

#[test]
fn a_whole_export_of_version_1_loads_twice_and_exports_as_it_was() {
    let cluster = LocalCluster::start_alone(&|_| ());
    let a = cluster.at("a");
    for file in GOLDEN {
        let (cut, _) = file.split_once("{\"tombolo_end").unwrap();
        assert!(load(a, cut, &[]).expect(1).errors.contains("is truncated"));
        assert!(load(a, file, &["--dry-run"]).expect(0).out.ends_with(" would be written\n"));
        a.call("GET", "/v1/tables/t", None).expect(404);
        for _ in 0..2 {
            let loaded = load(a, file, &[]);
            assert_eq!(loaded.code, 0, "{loaded:?}");
            let export = CliRun::at(a, &["export", "t", "--whole"]).expect(0);
            assert_eq!(export.lines()[1..], file.lines().collect::<Vec<_>>()[1..]);
        }
        CliRun::at(a, &["tables", "drop", "t"]).expect(0);
    }
    a.define("t", "flag");
    assert!(load(a, GOLDEN[0], &[]).expect(2).errors.contains("need a table of type redis"));
}

#[test]
fn a_whole_load_and_its_dry_run_keep_the_limits_of_values() {
    let cluster = LocalCluster::start_alone(&|settings| settings.http.value_bytes_max = 64 << 10);
    let a = cluster.at("a");
    let half = "x".repeat(40 << 10);
    let definition = json!({"type": "document", "resolver": "merge"});
    let file = [
        format!(r#"{{"tombolo_export":1,"table":"t","definition":{definition}}}"#),
        json!({"key": "fits", "value": {"a": half, "b": half}}).to_string(),
        json!({"key": "long", "value": {"a": [half, half]}}).to_string(),
        json!({"key": "scalar", "value": 1}).to_string(),
        json!({"tombolo_end": {"lines": 3}}).to_string(),
    ];
    for options in [&["--dry-run"][..], &[]] {
        let errors = load(a, &file.join("\n"), options).expect(4).errors;
        for expected in ["line 3", "value_too_large", "line 4", "wrong_value", "2 of 3"] {
            assert!(errors.contains(expected), "{errors}");
        }
    }
    assert_eq!(a.value("t", "fits"), json!({"a": half, "b": half}));
}

#[test]
fn a_repeated_part_adds_nothing_and_a_part_after_a_gap_is_refused() {
    let cluster = LocalCluster::start_alone(&|_| ());
    let a = cluster.at("a");
    a.define("t", "redis");
    let part = |offset| json!({"key": "l", "redis": {"type": "list", "offset": offset, "elements": ["a", "b"]}});
    let parts = json!([2, 0, 2, 2, 6].map(part));
    assert_eq!(import(a, "t", &parts), json!([400, 201, 200, 304, 400]));
    assert_eq!(a.value("t", "l"), json!(["a", "b", "a", "b"]));
}

#[test]
fn a_write_between_the_pages_of_a_collection_hides_no_other_element() {
    let cluster = LocalCluster::start_alone(&listen_for_redis);
    let a = cluster.at("a");
    let mut client = RespClient::to(a);
    let members = ["a", "b", "c", "d", "e", "f"].map(|letter| letter.repeat(900_000));
    let promotion = format!("ZADD k 0 {}", members[5]);
    for (add, between) in [("RPUSH k", "LPOP k"), ("ZADD k 1", &promotion)] {
        for member in &members {
            client.set_up(&format!("{add} {member}"));
        }
        let first = page(a, "redis-0", &Value::Null);
        client.set_up(between);
        let second = page(a, "redis-0", &first["next"]);
        assert_eq!((first["lines"].as_array().unwrap().len(), &second["next"]), (5, &Value::Null));
        let last = &second["lines"][0]["redis"];
        assert!(last["offset"] == 5 && last["elements"][0] == members[5], "{add}");
        assert_eq!(second["omitted"][0]["key"], "k");
        assert_eq!(client.ask("DEL k"), "1");
        assert_eq!(page(a, "redis-0", &first["next"])["omitted"][0]["key"], "k");
    }
}

#[test]
fn a_whole_export_follows_its_pages_up_to_its_limit() {
    let cluster = LocalCluster::start_alone(&|_| ());
    let a = cluster.at("a");
    let revision = json!({"path": ["1-a"], "body": {}});
    for (table, member, content) in
        [("flag", "value", json!(true)), ("revisions", "revision", revision)]
    {
        a.define(table, table);
        for keys in [1_000..2_000, 2_000..2_010] {
            import(
                a,
                table,
                &keys.map(|key| json!({"key": key.to_string(), member: content})).collect(),
            );
        }
        assert_eq!(page(a, table, &Value::Null)["lines"].as_array().unwrap().len(), 1_000);
        let export = CliRun::at(a, &["export", table, "--whole", "--from=1002", "--limit=1003"]);
        let [.., last, end] = export.lines()[..] else { panic!("{export:?}") };
        assert!(last.starts_with(r#"{"key":"2004""#), "{last}");
        assert_eq!(end, r#"{"tombolo_end":{"lines":1003}}"#);
    }
}

#[test]
fn a_load_that_would_damage_an_item_is_refused_before_it_writes() {
    let cluster = LocalCluster::start_alone(&|settings| settings.items.siblings_max = 2);
    let a = cluster.at("a");
    CliRun::at(a, &["tables", "define", "carts", "--type", "register", "--resolver", "siblings"])
        .expect(0);
    a.put("carts", "k", "kept");
    assert_eq!(import(a, "carts", &json!([{"key": "k", "siblings": [1, 2, 3]}]))[0], 400);
    assert_eq!(page(a, "carts", &Value::Null)["lines"][0]["value"], "kept");

    a.define("pads", "text");
    a.put("pads", "k", "first");
    let lines = page(a, "pads", &Value::Null)["lines"].clone();
    a.put("pads", "k", "SECOND");
    a.call("DELETE", "/v1/tables/pads/items/k", None).expect(204);
    // The tombstone may have been collected already.
    let result = import(a, "pads", &lines);
    assert!(result[0] == 400 || a.value("pads", "k") == "first", "{result}");
}
