//! A rehearsal predicts what a move to `custom` makes of a table's items.

use serde_json::{Value, json};

use super::{contest, scanned_values, send_source};
use crate::support::{LocalCluster, LocalRegion};

const SOURCE: &str = r#"function resolve(writes) {
  if (writes[0].value === "bad") throw "no rule";
  if (writes[0].value !== "people") return writes.reduce((sum, it) => sum + it.value, 0);
}"#;

/// Rehearses up to `limit` items behind the key `after`. It joins the pages, because a page also ends after a time.
fn rehearse(region: &LocalRegion, source: &str, after: Option<&str>, limit: usize) -> Value {
    let mut items = Vec::new();
    let mut next = after.map(str::to_owned);
    loop {
        let after = next.map(|key| format!("&after={key}")).unwrap_or_default();
        let path = format!("/v1/tables/t/rehearsal?limit={}{after}", limit - items.len());
        let page = send_source(region, "POST", &path, source).expect(200);
        items.extend_from_slice(page["items"].as_array().unwrap());
        next = page["next"].as_str().map(str::to_owned);
        if next.is_none() || items.len() >= limit {
            return json!({"items": items, "next": next});
        }
    }
}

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
    let items = [
        json!({"key": "bad", "now": "bad", "error": "the function threw: no rule"}),
        json!({"key": "deleted", "now_deleted": true, "would_be": 7}),
        json!({"key": "equal", "now": 2, "would_be": 4}),
        json!({"key": "people", "now": "people", "would_be_siblings": ["people", "people"]}),
        json!({"key": "sum", "now": 2, "would_be": 3}),
    ];
    assert_eq!(rehearse(c, SOURCE, None, 100), json!({"items": items, "next": null}));
    let page = rehearse(c, SOURCE, Some("bad"), 2);
    assert_eq!(page, json!({"items": items[1..3], "next": "equal"}));
    let misplaced = a.call("GET", "/v1/tables/t/items?after=bad", None).expect(400);
    assert_eq!(misplaced["code"], "unknown_parameter");
    let refusal = |source| send_source(c, "POST", "/v1/tables/t/rehearsal", source).expect(422);
    let refused = refusal("function resolve() {\n  return 1 +; }");
    assert_eq!((&refused["code"], &refused["line"]), (&json!("bad_resolver"), &json!(2)));
    assert_eq!(refusal("let merge")["code"], "bad_resolver");
    assert_eq!(
        (cluster.converge(), c.describe()["resolver_failures"].clone()),
        (before, json!([]))
    );

    send_source(a, "PUT", "/v1/resolvers/f", SOURCE).expect(201);
    a.call("PATCH", "/v1/tables/t", Some(&json!({"resolver": "custom", "function": "f"})))
        .expect(200);
    assert_eq!(scanned_values(c), json!([null, 7, 4, null, 1, 3]));
    let page = rehearse(c, "const resolve = () => null", Some("equal"), 100);
    let items = json!([
        {"key": "people", "now_siblings": ["people", "people"], "would_be": null},
        {"key": "sum", "now": 3, "would_be": null},
    ]);
    assert_eq!(page["items"], items);

    a.define("hits", "counter");
    let refused = send_source(a, "POST", "/v1/tables/hits/rehearsal", SOURCE).expect(422);
    assert_eq!(refused["code"], "strategy_mismatch");
}
