//! Every region derives its indexes from its own items, and a cursor works in any region.

use std::time::Duration;

use serde_json::{Value, json};
use tombolo_settings::Settings;

use crate::state_transfer::{cluster_without_c, has_caught_up, reconnect, write_many};
use crate::support::{Distance, LocalCluster, LocalRegion, eventually, item};

const TABLE: &str = "/v1/tables/orders";

/// Returns the keys of all pages of `path`. The regions answer in turn.
#[track_caller]
fn keys(regions: &[&LocalRegion], path: &str) -> Vec<String> {
    let mut keys = Vec::new();
    let mut cursor = String::new();
    for region in regions.iter().cycle() {
        let page = region.get(&format!("{path}&cursor={cursor}"));
        for item in page["items"].as_array().unwrap() {
            let has_value = item.get("value").or(item.get("siblings")).is_some();
            assert_eq!(has_value, !path.contains("keys_only"), "{item}");
            keys.push(item["key"].as_str().unwrap().to_owned());
        }
        let Some(next) = page["next"].as_str() else { break };
        next.clone_into(&mut cursor);
    }
    keys
}

fn refusal(region: &LocalRegion, path: &str) -> (u16, Value) {
    let reply = region.call("GET", path, None);
    (reply.status, reply.body["code"].clone())
}

fn await_ready(region: &LocalRegion, table: &str) {
    eventually("the index is ready", || {
        let listed = region.call("GET", &format!("{table}/indexes"), None);
        listed.body["indexes"][0]["state"] == "ready"
    });
}

#[test]
fn pages_run_in_both_directions_across_regions() {
    let cluster = LocalCluster::start();
    let all @ [a, b, _] = cluster.all();
    let indexes = json!({"i": {"fields": ["/customer", "/total"]}});
    a.call("PUT", TABLE, Some(&json!({"type": "register", "indexes": indexes}))).expect(201);
    for (key, value) in [
        ("o1", json!({"customer": "c7", "total": 30})),
        ("o2", json!({"customer": "c7", "total": 5.0})),
        ("o3", json!({"customer": ["c7", "c8"], "total": [5, 40]})),
        ("o4", json!({"customer": "c7"})),
        ("o5", json!({"total": 5})),
        ("o6", json!({"customer": "c7", "total": 6})),
    ] {
        b.put("orders", key, value);
    }
    b.call("DELETE", &item("orders", "o6"), None).expect(204);
    cluster.converge();
    for (query, expected) in [
        ("items?reverse=true", &["o5", "o4", "o3", "o2", "o1"][..]),
        ("items?reverse=true&keys_only=true&from=o2&to=o5", &["o4", "o3", "o2"]),
        ("items?keys_only=true&prefix=o", &["o1", "o2", "o3", "o4", "o5"]),
        ("indexes/i?equal=c7", &["o4", "o2", "o3", "o1"]),
        ("indexes/i?equal=c7&reverse=true&keys_only=true", &["o3", "o1", "o2", "o4"]),
        ("indexes/i?equal=c7&equal=5", &["o2", "o3"]),
        ("indexes/i?equal=c7&from=6&to=40", &["o1"]),
        ("indexes/i?from=c8", &["o3"]),
    ] {
        for limit in [1, 100] {
            assert_eq!(keys(&all, &format!("{TABLE}/{query}&limit={limit}")), expected, "{query}");
        }
    }
    let page = a.get(&format!("{TABLE}/indexes/i?limit=1"));
    let cursor = page["next"].as_str().unwrap();
    for (query, status, code) in [
        (format!("items?cursor={cursor}"), 400, "bad_cursor"),
        (format!("indexes/i?reverse=true&cursor={cursor}"), 400, "bad_cursor"),
        ("indexes/i?equal=c7&equal=5&from=1".to_owned(), 400, "bad_parameter"),
        ("indexes/j".to_owned(), 404, "no_such_index"),
    ] {
        assert_eq!(refusal(a, &format!("{TABLE}/{query}")), (status, json!(code)), "{query}");
    }
}

#[test]
fn an_added_index_is_built_and_follows_a_cut_and_a_crash() {
    let mut cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.state.cache_bytes = 1 << 20;
    });
    let [a, _, c] = cluster.all();
    a.call("PUT", TABLE, Some(&json!({"type": "register", "resolver": "siblings"}))).expect(201);
    for nth in 100..400 {
        a.put("orders", &nth.to_string(), json!({"n": nth % 100, "pad": "x".repeat(10_000)}));
    }
    cluster.converge();
    a.call("PATCH", TABLE, Some(&json!({"indexes": {"i": {"fields": ["/n"]}}}))).expect(200);
    cluster.control_links_to("c", "pause");
    a.put("orders", "107", json!({"n": 8}));
    c.put("orders", "107", json!({"n": 9}));
    cluster.at_mut("b").crash_and_start();
    let [a, _, c] = cluster.all();
    let find = |region, n: u8| keys(&[region], &format!("{TABLE}/indexes/i?equal={n}"));
    await_ready(c, TABLE);
    assert_eq!(
        [find(c, 8), find(c, 9)],
        [&["108", "208", "308"][..], &["107", "109", "209", "309"]]
    );
    cluster.control_links_to("c", "resume");
    cluster.converge();
    for region in cluster.all() {
        await_ready(region, TABLE);
        assert_eq!(find(region, 7), ["207", "307"]);
        assert_eq!(find(region, 8), ["107", "108", "208", "308"]);
        assert_eq!(find(region, 9), ["107", "109", "209", "309"]);
        assert!(region.metric("tombolo_building_indexes") < 1.0);
    }
    a.call("PATCH", TABLE, Some(&json!({"indexes": {"i": null}}))).expect(200);
    assert_eq!(refusal(a, &format!("{TABLE}/indexes/i")), (404, json!("no_such_index")));
}

#[test]
fn an_index_reads_the_merged_fields_of_documents() {
    let cluster = LocalCluster::start();
    let [a, _, c] = cluster.all();
    let fields = json!({"/tags": {"type": "set"}, "/stats/views": {"type": "counter"}});
    let indexes = json!({"i": {"fields": ["/tags", "/stats/views", "/lines/0/sku"]}});
    let table = json!({"type": "document", "fields": fields, "indexes": indexes});
    a.call("PUT", TABLE, Some(&table)).expect(201);
    a.put("orders", "o1", json!({"tags": ["x"], "stats": {"views": 1}, "lines": [{"sku": "s"}]}));
    cluster.converge();
    cluster.control_links_to("c", "pause");
    for (region, patch) in [
        (a, json!({"increment": {"/stats/views": 2}, "remove": {"/tags": ["x"]}})),
        (c, json!({"increment": {"/stats/views": 4}, "add": {"/tags": ["y"]}})),
    ] {
        region.call("PATCH", &item("orders", "o1"), Some(&patch)).expect(200);
    }
    cluster.control_links_to("c", "resume");
    cluster.converge();
    for region in cluster.all() {
        let count = |query| keys(&[region], &format!("{TABLE}/indexes/i?{query}")).len();
        assert_eq!(["equal=y&equal=7&equal=s", "equal=y&to=7", "equal=x"].map(count), [1, 0, 0]);
    }
}

#[test]
fn a_state_transfer_brings_the_items_of_an_index() {
    let cluster = cluster_without_c(Distance::None);
    let [a, b, c] = cluster.all();
    let notes = "/v1/tables/notes";
    let index = json!({"indexes": {"i": {"fields": [""]}}});
    let added = a.call("PATCH", &format!("{notes}?timeout_ms=500"), Some(&index));
    assert!(added.status == 200 || added.body["code"] == "definition_pending", "{added:?}");
    await_ready(a, notes);
    a.call("DELETE", &item("notes", "gone"), None).expect(204);
    a.put("notes", "after", 1);
    write_many(a, 1);
    write_many(b, 2);
    reconnect(&cluster);
    eventually("it took the state, not the log", || has_caught_up(c));
    cluster.converge();
    await_ready(c, notes);
    assert_eq!(keys(&[c], &format!("{notes}/indexes/i?equal=1")), ["after", "before"]);
    let mut indexed = keys(&[c], &format!("{notes}/indexes/i?keys_only=true"));
    indexed.sort();
    assert_eq!(indexed, keys(&[a], &format!("{notes}/items?keys_only=true")));
}

#[test]
fn expired_items_leave_the_index_and_the_state_file_of_an_idle_region() {
    let cluster = LocalCluster::start_with(Distance::None, &|settings: &mut Settings| {
        settings.items.removals_forgotten_every = Duration::from_millis(100);
    });
    let a = cluster.at("a");
    let table = json!({"type": "register", "ttl_ms": 300, "indexes": {"i": {"fields": [""]}}});
    a.call("PUT", TABLE, Some(&table)).expect(201);
    a.call("PUT", &item("orders", "stays?ttl_ms=none"), Some(&json!(1))).expect(201);
    (0..20).for_each(|nth| a.put("orders", &nth.to_string(), nth));
    for region in cluster.all() {
        eventually("the items are collected", || {
            region.metric("tombolo_items_forgotten_total") >= 20.0
        });
        assert_eq!(keys(&[region], &format!("{TABLE}/indexes/i?limit=5")), ["stays"]);
    }
    assert_eq!(cluster.converge().items, 1);
}

#[test]
fn a_query_that_examines_too_much_ends_its_page_and_goes_on() {
    let cluster = LocalCluster::start();
    let a = cluster.at("a");
    let table = json!({"type": "register", "indexes": {"i": {"fields": ["/n"]}}});
    a.call("PUT", TABLE, Some(&table)).expect(201);
    for nth in 0..36 {
        a.put("orders", &nth.to_string(), json!({"n": nth, "pad": "x".repeat(1_000_000)}));
    }
    let path = format!("{TABLE}/indexes/i?keys_only=true");
    assert_eq!(a.get(&path)["items"].as_array().unwrap().len(), 34);
    assert_eq!(keys(&[a], &path), (0..36).map(|nth| nth.to_string()).collect::<Vec<_>>());
}
