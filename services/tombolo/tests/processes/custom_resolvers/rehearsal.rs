//! A rehearsal predicts what a move to `custom` makes of a table's items.

use serde_json::{Value, json};

use super::{contest, send_source};
use crate::support::{LocalCluster, column};

const SOURCE: &str = r#"function resolve(writes) {
  if (writes[0].value === "bad") throw "no rule";
  if (writes[0].value !== "people") return writes.reduce((sum, it) => sum + it.value, 0);
}"#;

#[test]
fn a_rehearsal_changes_nothing_and_shows_what_the_move_does() {
    let cluster = LocalCluster::start();
    let [a, _, c] = cluster.all();
    a.define("t", "register");
    let writes = [
        ("bad", json!("bad"), json!("bad")),
        ("deleted", json!(7), Value::Null),
        ("equal", json!(2), json!(2)),
        ("people", json!("people"), json!("people")),
        ("sum", json!(1), json!(2)),
    ];
    contest(&cluster, &writes);
    a.put("t", "plain", 1);
    let before = cluster.converge();
    let rehearse = |query: &str, source| {
        send_source(c, "POST", &format!("/v1/tables/t/rehearsal{query}"), source)
    };
    let items = [
        json!({"key": "bad", "now": "bad", "error": "the function threw: no rule"}),
        json!({"key": "deleted", "now_deleted": true, "would_be": 7}),
        json!({"key": "equal", "now": 2, "would_be": 4}),
        json!({"key": "people", "now": "people", "would_be_siblings": ["people", "people"]}),
        json!({"key": "sum", "now": 2, "would_be": 3}),
    ];
    assert_eq!(rehearse("", SOURCE).expect(200), json!({"items": items, "next": null}));
    let page = rehearse("?after=bad&limit=2", SOURCE).expect(200);
    assert_eq!(page, json!({"items": items[1..3], "next": "equal"}));
    let misplaced = a.call("GET", "/v1/tables/t/items?after=bad", None).expect(400);
    assert_eq!(misplaced["code"], "unknown_parameter");
    let refused = rehearse("", "function resolve() {\n  return 1 +; }").expect(422);
    assert_eq!((&refused["code"], &refused["line"]), (&json!("bad_resolver"), &json!(2)));
    assert_eq!(rehearse("", "let merge").expect(422)["code"], "bad_resolver");
    assert_eq!(
        (cluster.converge(), c.describe()["resolver_failures"].clone()),
        (before, json!([]))
    );

    send_source(a, "PUT", "/v1/resolvers/f", SOURCE).expect(201);
    a.call("PATCH", "/v1/tables/t", Some(&json!({"resolver": "custom", "function": "f"})))
        .expect(200);
    let values = column(&c.get("/v1/tables/t/items")["items"], "value");
    assert_eq!(values, json!([null, 7, 4, null, 1, 3]));
    let page = rehearse("?after=equal", "const resolve = () => null").expect(200);
    let items = json!([
        {"key": "people", "now_siblings": ["people", "people"], "would_be": null},
        {"key": "sum", "now": 3, "would_be": null},
    ]);
    assert_eq!(page["items"], items);

    a.define("hits", "counter");
    let refused = send_source(a, "POST", "/v1/tables/hits/rehearsal", SOURCE).expect(422);
    assert_eq!(refused["code"], "strategy_mismatch");
}
