//! A table's `fields`, `ttl_ms` and `indexes` are defined and altered through any region.

use serde_json::{Value, json};

use crate::support::{HttpReply, LocalCluster, LocalRegion};

const TABLE: &str = "/v1/tables/orders";

fn send(region: &LocalRegion, method: &str, headers: &[(&str, &str)], body: &Value) -> HttpReply {
    region.client().send(method, TABLE, headers, body.to_string().as_bytes()).unwrap()
}

fn schema(table: &Value) -> Value {
    json!([table["fields"], table["ttl_ms"], table["indexes"]])
}

#[test]
fn a_schema_is_altered_once_and_its_first_definition_stays_a_repetition() {
    let mut cluster = LocalCluster::start();
    let [a, b, c] = cluster.all();
    let fields = json!({"/views": {"type": "counter"}});
    let index = |field| json!({"fields": [field]});
    let indexes = json!({"kept": index("/a"), "old": index("/b"), "other": index("/c")});
    let first = json!({"type": "document", "fields": fields, "ttl_ms": 60_000, "indexes": indexes});
    let defined = send(b, "PUT", &[], &first);
    let tag = defined.header("etag").unwrap().to_owned();
    assert_eq!(schema(&defined.expect(201)), json!([fields, 60_000, indexes]));

    let change = json!({
        "ttl_ms": null,
        "indexes": {"new": index("/d"), "old": null, "other": index("/e"), "absent": null},
        "strategy": {"mode": "leader_follower", "home": "c"},
        "consistency": "session",
    });
    let headers = [("If-Match", tag.as_str()), ("Idempotency-Key", "once")];
    let indexes = json!({"kept": index("/a"), "new": index("/d"), "other": index("/e")});
    let expected = json!([fields, null, indexes]);
    for region in [c, a] {
        let altered = send(region, "PATCH", &headers, &change).expect(200);
        assert_eq!(schema(&altered), expected);
        assert_eq!(
            json!([altered["strategy"]["home"], altered["consistency"]]),
            json!(["c", "session"])
        );
    }
    send(b, "PATCH", &headers[..1], &json!({"ttl_ms": 5})).expect(412);
    send(b, "PATCH", &[], &json!({"fields": {}})).expect(422);

    cluster.at_mut("a").kill();
    cluster.at_mut("a").start_and_catch_up();
    let with = |indexes: Value| json!({"type": "document", "fields": fields, "indexes": indexes});
    for region in cluster.all() {
        assert_eq!(schema(&send(region, "PUT", &[], &first).expect(200)), expected);
        send(region, "PUT", &[], &with(indexes.clone())).expect(200);
        send(region, "PUT", &[], &with(json!({}))).expect(409);
    }
}

#[test]
fn concurrent_alterations_keep_all_their_indexes() {
    let cluster = LocalCluster::start();
    cluster.at("a").define("orders", "register");
    std::thread::scope(|scope| {
        for region in cluster.all() {
            let mut client = region.client();
            let name = region.name.clone();
            let body = json!({"indexes": {name: {"fields": [""]}}});
            scope.spawn(move || client.call("PATCH", TABLE, Some(&body)).unwrap().expect(200));
        }
    });
    let table = cluster.at("b").get(TABLE);
    assert_eq!(table["indexes"].as_object().unwrap().keys().collect::<Vec<_>>(), ["a", "b", "c"]);
}
