//! A token learns nothing about items from a function's failures that it may not read.

use serde_json::json;

use super::{issue, start_alone};
use crate::custom_resolvers::{define, put_beside, send_source};
use crate::support::item;

#[test]
fn failures_and_rehearsals_are_confined_to_the_grant() {
    let mut cluster = start_alone(&|_| {});
    let a = cluster.at_mut("a");
    let source = "function resolve(writes) { throw writes[1].value }";
    define(a, source, &json!({"mode": "multi_leader"}));
    let version = a.call("PUT", &item("t", "k"), Some(&json!(0))).expect(201)["version"].clone();
    a.put("t", "k", 1);
    put_beside(a, "k", &version, "42");
    let cases = [
        (json!({"name": "a", "scopes": ["monitor", "read"]}), json!("the function threw: 42")),
        (json!({"name": "b", "scopes": ["monitor"]}), json!("the function threw")),
        (json!({"name": "c", "scopes": ["administer"], "key_prefix": "x"}), json!(null)),
        (json!({"name": "d", "scopes": ["administer"], "tables": ["other"]}), json!(null)),
    ];
    for (token, error) in cases.map(|(request, error)| (issue(a, &request), error)) {
        a.credentials.token = Some(token);
        assert_eq!(a.describe()["resolver_failures"][0]["error"], error);
        send_source(a, "POST", "/v1/tables/t/rehearsal", source).expect(403);
    }
}
