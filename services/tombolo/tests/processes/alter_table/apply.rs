//! A refused definition lists its differences, and `tombolo tables apply` makes the safe changes.

use serde_json::{Value, json};

use crate::support::{CliRun, LocalCluster, LocalRegion, column, mock_region, mock_response};

const TABLE: &str = "/v1/tables/t";

fn apply(region: &LocalRegion, file: &impl ToString, options: &[&str]) -> CliRun {
    let arguments = [&["tables", "apply", "-", "--output", "table"], options].concat();
    CliRun::with_input(region, &arguments, &file.to_string())
}

#[test]
fn a_file_only_adds_and_can_be_applied_again() {
    let cluster = LocalCluster::start_alone(&|_| {});
    let a = cluster.at("a");
    let first = "\u{feff}[t]\ntype = 'document'\nindexes.i.fields = ['/a']";
    let mistyped = apply(a, &format!("{first}\n[u]\ntype = 'sett'"), &[]).expect(4);
    assert!(mistyped.errors.contains("Stopped at table u"), "{mistyped:?}");
    assert_eq!(apply(a, &first, &["--dry-run"]).expect(0).lines(), ["t would be created"]);
    assert_eq!(apply(a, &first, &[]).expect(0).lines(), ["t created"]);

    let second = json!({"t": {"type": "document", "fields": {"/n": {"type": "counter"}}}});
    let kept = "  keep index i, which the file lacks";
    assert_eq!(apply(a, &second, &["--dry-run"]).expect(0).lines()[0], "t would be altered");
    assert_eq!(apply(a, &second, &[]).expect(0).lines(), ["t altered", "  add field /n", kept]);
    assert_eq!(apply(a, &second, &[]).expect(0).lines(), ["t unchanged", kept]);
    assert_eq!(apply(a, &first, &[]).expect(0).lines()[0], "t unchanged");
    assert_eq!(apply(a, &a.get("/v1/tables"), &[]).expect(0).lines(), ["t unchanged"]);

    let third = json!({"t": {"type": "document", "ttl_ms": 5, "indexes": {"j": {"fields": ["/b"]}}}, "u": {"type": "set"}});
    let partly = apply(a, &third, &[]).expect(4);
    for line in ["not safe: The table has no `ttl_ms`", "add index j", "u created"] {
        assert!(partly.out.contains(line), "{partly:?}");
    }
    let table = a.get(TABLE);
    assert_eq!(table["ttl_ms"], Value::Null);
    assert_eq!(table["indexes"], json!({"i": {"fields": ["/a"]}, "j": {"fields": ["/b"]}}));
}

#[test]
fn each_difference_has_its_action() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    let index = json!({"fields": ["/a"]});
    let set = json!({"type": "set"});
    let mut current = json!({
        "ttl_ms": 50, "fields": {"/s": set}, "indexes": {"i": index}, "strategy": {"mode": "leader_follower", "home": "a"},
    });
    a.call("PUT", TABLE, Some(&json!({"type": "document", "ttl_ms": 10}))).expect(201);
    a.call("PATCH", TABLE, Some(&current)).expect(200);
    current["type"] = json!("document");
    let sixteen: Value = (0..16).map(|nth| (format!("j{nth}"), index.clone())).collect();
    for (member, requested, actions) in [
        ("ttl_ms", json!(60), vec!["patch"]),
        ("ttl_ms", Value::Null, vec!["patch"]),
        ("ttl_ms", json!(40), vec!["manual"]),
        ("ttl_ms", json!(10), vec!["keep"]),
        ("conflict_retention_s", json!(1), vec!["manual"]),
        ("consistency", json!("monotonic_reads"), vec!["manual"]),
        ("strategy", json!({"mode": "leader_follower", "home": "b"}), vec!["keep"]),
        ("strategy", json!({"mode": "quorum"}), vec!["manual"]),
        ("fields", json!({"/s": {"type": "counter"}}), vec!["new_table"]),
        ("fields", json!({"/s/x": set, "/t": set}), vec!["keep", "new_table", "patch"]),
        ("indexes", json!({"i": {"fields": ["/b"]}}), vec!["manual"]),
        ("indexes", sixteen, [vec!["keep"], vec!["manual"; 16]].concat()),
    ] {
        let mut definition = current.clone();
        definition[member] = requested;
        let refusal = cluster.at("b").call("PUT", TABLE, Some(&definition)).expect(409);
        assert_eq!(column(&refusal["differences"], "action"), json!(actions), "{refusal}");
        assert_eq!(refusal["patch"].is_object(), actions.contains(&"patch"), "{refusal}");
        for difference in refusal["differences"].as_array().unwrap() {
            assert!(
                refusal["detail"]
                    .as_str()
                    .unwrap()
                    .contains(difference["detail"].as_str().unwrap())
            );
        }
    }
}

#[test]
fn an_apply_that_is_always_overtaken_gives_up() {
    let refusal = json!({
        "status": 412, "code": "version_mismatch", "detail": "Changed", "differences": [], "patch": {}, "etag": "x",
    });
    let (address, region) = mock_region(vec![mock_response(412, "", &refusal.to_string()); 16]);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, r#"{"t":{"type":"set"}}"#).unwrap();
    CliRun::standalone(&["tables", "apply", file.path().to_str().unwrap(), "--url", &address])
        .expect(4);
    let requests = region.join().unwrap();
    assert_eq!(requests.iter().filter(|request| request.starts_with("PATCH")).count(), 8);
}
