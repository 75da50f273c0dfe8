//! A call that changes a group needs a token for all its tables.

use serde_json::json;

use super::{assert_refused, client, issue, start_alone};

#[test]
fn a_token_for_one_table_cannot_move_alter_or_join_a_group() {
    let cluster = start_alone(&|_| {});
    let a = cluster.at("a");
    let strategy = json!({"mode": "leader_follower", "home": "a", "group": "shop"});
    let definition = json!({"type": "register", "strategy": strategy});
    for table in ["/v1/tables/orders", "/v1/tables/stock"] {
        a.call("PUT", table, Some(&definition)).expect(201);
    }
    let token = issue(a, &json!({"name": "one", "scopes": ["administer"], "tables": ["orders*"]}));
    let call = |method, path, body| client(a.admin, &token).call(method, path, body).unwrap();
    let (moved, altered) = (json!({"region": "a"}), json!({"strategy": strategy}));
    assert_refused(&call("POST", "/v1/tables/orders/home", Some(&moved)), 403, "forbidden");
    assert_refused(&call("PATCH", "/v1/tables/orders", Some(&altered)), 403, "forbidden");
    assert_refused(&call("PUT", "/v1/tables/orders2", Some(&definition)), 403, "forbidden");
    call("PUT", "/v1/tables/orders", Some(&definition)).expect(200);
    let own = json!({"ttl_ms": 5, "consistency": "session"});
    call("PATCH", "/v1/tables/orders", Some(&own)).expect(200);
    let report = call("GET", "/v1/tables/orders/home", None).expect(200);
    assert_eq!(report["group_tables"], json!(["orders"]));
}
