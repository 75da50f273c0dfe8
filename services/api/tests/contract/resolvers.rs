//! These tests cover the calls on custom resolvers, and the tables that name one.

use serde_json::json;

use crate::openapi::check;
use crate::support::{Reply, Running, call, refused};

const RESOLVER: &str = "/v1/resolvers/{name}";
const JAVASCRIPT: &str = "Content-Type: text/javascript; charset=utf-8\r\n";
const SOURCE: &str = "function resolve(writes) { return writes.length; }";

async fn on(running: &Running, method: &str, name: &str, source: &str) -> Reply {
    call(running.admin, method, &format!("/v1/resolvers/{name}"), JAVASCRIPT, source).await
}

#[actix_rt::test]
async fn a_resolver_is_installed_read_listed_and_deleted() {
    let running = Running::start().await;
    let document = call(running.admin, "GET", "/openapi.json", "", "").await.json();
    let next = format!("{SOURCE} // é");
    for (method, source, status, version) in
        [("PUT", SOURCE, 201, 1), ("PUT", SOURCE, 200, 1), ("PUT", &next, 200, 2)]
    {
        let reply = on(&running, method, "f", source).await;
        let expected = json!({"name": "f", "version": version, "source": source, "tables": []});
        assert_eq!((reply.status, reply.json()), (status, expected.clone()));
        check(&document, (method, RESOLVER), &reply);
        assert_eq!(on(&running, "GET", "f", "").await.json(), expected);
    }
    running.define("t", r#"{"type":"register","resolver":"custom","function":"f"}"#).await;
    let listed = call(running.admin, "GET", "/v1/resolvers", "", "").await;
    assert_eq!(listed.json(), json!({"resolvers": [{"name": "f", "version": 2, "tables": ["t"]}]}));
    check(&document, ("GET", "/v1/resolvers"), &listed);
    assert_eq!(running.get("/v1/resolvers").await.refusal(), refused(404, "no_such_route"));

    assert_eq!(on(&running, "DELETE", "f", "").await.refusal(), refused(409, "resolver_in_use"));
    running.delete("/v1/tables/t").await.assert_success();
    assert_eq!(on(&running, "DELETE", "f", "").await.status, 204);
    for (method, name) in [("GET", "f"), ("DELETE", "f"), ("GET", "F"), ("DELETE", "F")] {
        let reply = on(&running, method, name, "").await;
        assert_eq!(reply.refusal(), refused(404, "no_such_resolver"));
        check(&document, (method, RESOLVER), &reply);
    }
    let audit = call(running.admin, "GET", "/v1/audit", "", "").await;
    assert!(audit.text().contains(r#""/v1/resolvers/f version=2""#), "{}", audit.text());
    running.stop().await;
}

#[actix_rt::test]
async fn a_bad_source_is_refused_with_its_line_and_installs_nothing() {
    let running = Running::start().await;
    let reply = on(&running, "PUT", "f", "function resolve(writes) {\n  return 1 +;\n}").await;
    assert_eq!(
        (reply.refusal(), &reply.problem()["line"]),
        (refused(422, "bad_resolver"), &json!(2))
    );
    for (name, headers, source, status, code) in [
        ("f", JAVASCRIPT, "", 422, "bad_resolver"),
        ("f", JAVASCRIPT, "function other() {}", 422, "bad_resolver"),
        ("F", JAVASCRIPT, SOURCE, 422, "bad_resolver"),
        ("f", "Content-Type: application/json\r\n", SOURCE, 415, "unsupported_media_type"),
        ("f", "If-None-Match: *\r\n", SOURCE, 422, "not_supported_yet"),
    ] {
        let reply =
            call(running.admin, "PUT", &format!("/v1/resolvers/{name}"), headers, source).await;
        assert_eq!(reply.refusal(), refused(status, code), "{name} {headers} {source}");
    }
    assert_eq!(running.region().data().view().catalog().functions().len(), 0);
    running.stop().await;
}

#[actix_rt::test]
async fn a_source_may_have_32_kibibytes() {
    let running = Running::start().await;
    let source = format!("{SOURCE:32768}");
    assert_eq!(on(&running, "PUT", "f", &source).await.status, 201);
    let longer = on(&running, "PUT", "f", &format!("{source} ")).await;
    assert_eq!(longer.refusal(), refused(413, "value_too_large"));
    running.stop().await;
}

#[actix_rt::test]
async fn a_table_takes_a_function_only_if_it_fits() {
    const INDEXES: &str = r#""indexes":{"i":{"fields":["/a"]}}"#;
    const MOVE: &str = r#""resolver":"custom","function":"f""#;
    let running = Running::start().await;
    on(&running, "PUT", "f", SOURCE).await.assert_success();
    running.define("plain", r#"{"type":"register"}"#).await;
    running.define("largest", r#"{"type":"register","resolver":"max"}"#).await;
    running.define("hits", r#"{"type":"counter"}"#).await;
    running.define("indexed", &format!(r#"{{"type":"register",{INDEXES}}}"#)).await;
    running.define("custom", &format!(r#"{{"type":"register",{MOVE}}}"#)).await;
    let before = running.get("/v1/tables").await.json();
    for (table, members, status, code) in [
        ("new", r#""type":"register","function":"f""#, 400, "bad_definition"),
        ("new", r#""type":"register","resolver":"custom","function":"F""#, 400, "bad_definition"),
        ("new", r#""type":"register","resolver":"custom","function":"g""#, 422, "no_such_resolver"),
        ("new", &format!(r#""type":"set",{MOVE}"#), 422, "resolver_mismatch"),
        ("new", &format!(r#""type":"register",{MOVE},{INDEXES}"#), 422, "schema_mismatch"),
        ("plain", r#""resolver":"custom""#, 400, "bad_definition"),
        ("plain", r#""function":"f""#, 400, "bad_definition"),
        ("plain", r#""resolver":"custom","function":"g""#, 422, "no_such_resolver"),
        ("plain", r#""resolver":"siblings""#, 422, "fixed_member"),
        ("largest", MOVE, 422, "fixed_member"),
        ("hits", MOVE, 422, "fixed_member"),
        ("indexed", MOVE, 422, "schema_mismatch"),
        ("custom", INDEXES, 422, "schema_mismatch"),
        ("custom", r#""function":null"#, 400, "bad_definition"),
        ("custom", r#""resolver":"last_write_wins""#, 422, "fixed_member"),
    ] {
        let (path, body) = (format!("/v1/tables/{table}"), format!("{{{members}}}"));
        let method = if table == "new" { "PUT" } else { "PATCH" };
        let reply = running.call(method, &path, "", &body).await;
        assert_eq!(reply.refusal(), refused(status, code), "{table} {body}");
    }
    assert_eq!(running.get("/v1/tables").await.json(), before);

    let unindexed = format!(r#"{{{MOVE},"indexes":{{"i":null}}}}"#);
    let moved = running.patch("/v1/tables/indexed", &unindexed).await.json();
    assert_eq!((&moved["resolver"], &moved["function"]), (&json!("custom"), &json!("f")));
    let first = format!(r#"{{"type":"register",{INDEXES}}}"#);
    let repeated = running.put("/v1/tables/indexed", &first).await;
    assert_eq!((repeated.status, repeated.json()), (200, moved));
    running.stop().await;
}
