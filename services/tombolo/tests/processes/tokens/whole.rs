//! A grant confines a whole export and its import, also at a distant home.

use serde_json::{Value, json};

use super::{SERVED, await_verdict, client, issue, start};
use crate::support::{Distance, column, led_by};

#[test]
fn a_whole_export_and_an_import_stay_within_the_grant() {
    let cluster = start(Distance::None, &|_| {});
    let [a, b, _] = cluster.all();
    let strategy = led_by("a", "sync");
    a.define_as("t", &json!({"type": "redis", "consistency": "strong", "strategy": strategy}));
    a.put("t", "y", "secret");
    let grant =
        json!({"name": "ann", "scopes": ["read", "write"], "tables": ["t"], "key_prefix": "x"});
    let token = issue(b, &grant);
    await_verdict(b, &token, SERVED);
    let post = |path: &str, body: Value| {
        client(b.api, &token).call("POST", &format!("/v1/tables/{path}"), Some(&body)).unwrap()
    };
    let part = |key, offset| json!({"key": key, "redis": {"type": "list", "offset": offset, "elements": ["e"]}});
    let lines = json!({"lines": [part("x", 0), part("x", 1), part("y", 0), part("y", 1)]});
    let answer = post("t/import", lines.clone()).expect(200);
    assert_eq!(column(&answer["results"], "status"), json!([201, 200, 403, 403]));
    assert_eq!([a.value("t", "x"), a.value("t", "y")], [json!(["e", "e"]), json!("secret")]);
    assert_eq!(column(&post("t/export", json!({})).expect(200)["lines"], "key"), json!(["x"]));
    post("other/export", json!({})).expect(403);
    post("other/import", lines).expect(403);
}
