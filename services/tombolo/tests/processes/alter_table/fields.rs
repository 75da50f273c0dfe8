//! A table gains declared fields while it holds items.

use serde_json::{Value, json};

use crate::support::{CliRun, HttpReply, LocalCluster, LocalRegion};

const TABLE: &str = "/v1/tables/issues";

fn counter(pointer: &str) -> Value {
    json!({pointer: {"type": "counter"}})
}

fn declare(region: &LocalRegion, fields: &Value) -> HttpReply {
    region.call("PATCH", TABLE, Some(&json!({"fields": fields})))
}

fn patch(region: &LocalRegion, operations: &Value) -> HttpReply {
    region.call("PATCH", &format!("{TABLE}/items/k"), Some(operations))
}

#[test]
fn concurrent_declarations_all_hold_and_two_conversions_add_up() {
    let mut cluster = LocalCluster::start();
    cluster.at("a").define("issues", "document");
    cluster.at("a").put("issues", "k", json!({"a": 7}));
    std::thread::scope(|scope| {
        for region in cluster.all() {
            let mut client = region.client();
            let body = json!({"fields": counter(&format!("/{}", region.name))});
            scope.spawn(move || client.call("PATCH", TABLE, Some(&body)).unwrap().expect(200));
        }
    });
    cluster.at_mut("c").kill();
    cluster.at_mut("c").start_and_catch_up();
    cluster.converge();
    let [a, b, c] = cluster.all();
    for (fields, status) in [(json!({}), 200), (counter("/b"), 200), (counter("/d"), 409)] {
        c.call("PUT", TABLE, Some(&json!({"type": "document", "fields": fields}))).expect(status);
    }

    let increment = json!({"increment": {"/a": 1, "/b": 1, "/c": 1}});
    let refusal = patch(c, &increment).expect(422);
    assert!(
        refusal["detail"].as_str().unwrap().contains(r#""/a" holds a plain value"#),
        "{refusal}"
    );
    cluster.cut_off("c");
    for region in [a, c] {
        patch(region, &json!({"set": {"/a": 7}})).expect(200);
    }
    cluster.control_links_of("c", "resume");
    cluster.converge();
    assert_eq!(patch(b, &increment).expect(200)["value"], json!({"a": 15, "b": 1, "c": 1}));
}

#[test]
fn a_declaration_can_be_repeated_but_neither_changed_nor_removed() {
    let cluster = LocalCluster::start_alone(&|_| {});
    let a = cluster.at("a");
    a.define("issues", "document");
    let declared = declare(a, &counter("/n/*")).expect(200);
    for fields in
        [json!({"/n/*": {"type": "set"}}), json!({"/n/*": null}), counter("/n"), counter("/n/x")]
    {
        let refusal = declare(a, &fields).expect(422);
        assert_eq!(refusal["code"], "fixed_member");
        assert!(refusal["detail"].as_str().unwrap().contains(r#""/n/*""#), "{refusal}");
    }
    let hundred = (0..100).map(|nth| (format!("/{nth}"), json!({"type": "set"}))).collect();
    declare(a, &hundred).expect(400);
    assert_eq!(declare(a, &counter("/n/*")).expect(200), declared);
}

#[test]
fn a_whole_export_loads_with_the_values_that_do_not_fit() {
    let cluster = LocalCluster::start_alone(&|_| {});
    let a = cluster.at("a");
    let value = json!({"fits": 7, "object": {"x": 1}, "text": "many"});
    a.define("issues", "document");
    a.put("issues", "k", value.clone());
    CliRun::at(a, &["tables", "alter", "issues", "--fields", &counter("/*").to_string()]).expect(0);
    let export = CliRun::at(a, &["export", "issues", "--whole"]).out;
    let load = CliRun::with_input(a, &["put", "copy", "--from", "-"], &export);
    assert_eq!(load.code, 0, "{load:?}");
    assert_eq!(a.value("copy", "k"), value);
}
