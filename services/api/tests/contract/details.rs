//! These tests check that a problem's detail names its subject and stands alone.

use crate::support::Running;

#[actix_rt::test]
async fn a_detail_names_the_key_the_table_or_the_cause() {
    let running = Running::start().await;
    running.define("users", r#"{"type":"register"}"#).await;
    running.define("once", r#"{"type":"register","resolver":"first_write_wins"}"#).await;
    let users = "/v1/tables/users";
    let alice = "/v1/tables/users/items/alice";
    let nobody = "/v1/tables/users/item?key=nobody";
    let once = "/v1/tables/once/items/a%2Fb";
    running.put(once, "1").await.assert_success();
    let first = running.put(alice, "1").await;
    running.put(alice, "2").await.assert_success();
    let stale = format!("If-Match: {}\r\n", first.header("etag").unwrap());
    let absent = "If-None-Match: *\r\n";
    let present = "If-Match: *\r\n";
    let not_found = r#"Key "nobody" not found in table "users""#;
    let counter = r#"{"type":"counter"}"#;
    let ttl = r#"{"type":"set","ttl":1}"#;
    let differs = concat!(
        r#"Table "users" already exists with a different definition. "#,
        r#"The table's `type` is "register", not "counter"; it cannot change, so copy the items to a new table"#
    );
    let immutable =
        r#"Key "a/b" in table "once": items of a `first_write_wins` table cannot be deleted"#;
    for (method, path, headers, body, detail) in [
        ("GET", nobody, "", "", not_found),
        ("DELETE", nobody, "", "", not_found),
        ("PUT", nobody, present, "1", not_found),
        ("PUT", alice, absent, "1", r#"Key "alice" already exists"#),
        ("PUT", alice, &stale, "1", r#"Key "alice" does not have that version"#),
        ("DELETE", once, "", "", immutable),
        ("GET", "/v1/tables/none/items/k", "", "", r#"Table "none" not found"#),
        ("PUT", users, "", counter, differs),
        ("PUT", users, absent, r#"{"type":"register"}"#, r#"Table "users" already exists"#),
        ("PUT", users, "", ttl, r#"Unknown field "ttl""#),
        ("PATCH", users, "", counter, "A table's type cannot be changed"),
        ("POST", "/v1/conflicts/x/undo", "", "", r#"Conflict "x" not found"#),
        ("DELETE", "/v1/tables", "", "", "DELETE is not allowed; use GET or HEAD"),
        ("PUT", &format!("{alice}?w=5"), "", "1", "w=5 exceeds the cluster's 1 region"),
    ] {
        let reply = running.call(method, path, headers, body).await;
        assert_eq!(reply.problem()["detail"], detail, "{method} {path}");
    }
    running.stop().await;
}
