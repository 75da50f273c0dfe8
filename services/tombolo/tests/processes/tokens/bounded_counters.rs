//! A principal that may not read sells from a bounded counter, and learns no amount.

use serde_json::json;

use super::{SERVED, await_verdict, client, issue, start};
use crate::strategies::isolate;
use crate::support::{Distance, eventually, item};

#[test]
fn a_token_that_may_not_read_borrows_and_gets_no_amounts() {
    let cluster = start(Distance::None, &|_| {});
    let [a, b, _] = cluster.all();
    a.define("stock", "bounded_counter");
    let till = issue(b, &json!({"name": "till", "scopes": ["write"], "tables": ["stock"]}));
    await_verdict(b, &till, SERVED);
    let send =
        |method, path: &str, body| client(b.api, &till).call(method, path, Some(&body)).unwrap();
    let tea = item("stock", "tea");
    let created = send("PUT", &tea, json!({"floor": 1_000, "value": 91_000})).expect(201);
    eventually("c has a share", || {
        b.call("GET", &tea, None).body["shares"]["c"].as_i64() > Some(0)
    });
    let below = send("PATCH", &tea, json!({"decrement": 90_001})).expect(409);
    isolate(&cluster, "c");
    let sold = send("PATCH", &tea, json!({"decrement": 40_000})).expect(200);
    for answer in [created, sold] {
        assert_eq!(answer, json!({"key": "tea", "version": answer["version"]}));
    }

    let rest = json!({"decrement": 50_000});
    let writes = json!({"writes": [{"table": "stock", "key": "tea", "patch": rest}]});
    let exhausted = [
        send("PATCH", &format!("{tea}?timeout_ms=500"), rest).expect(409),
        send("POST", "/v1/transactions?timeout_ms=500", writes.clone()).expect(409),
        send("POST", "/v1/batch?timeout_ms=500", writes).expect(200)["results"][0].take(),
    ];
    assert_eq!(below["code"], "below_floor");
    assert!(exhausted.iter().all(|it| it["code"] == "allowance_exhausted"), "{exhausted:?}");
    for problem in exhausted.iter().chain([&below]) {
        assert_eq!(problem.get("shares"), None);
        let detail = problem["detail"].as_str().unwrap();
        assert!(!detail.contains("000"), "{detail}");
    }
}
