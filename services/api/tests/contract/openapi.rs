//! These tests check real responses against the API document.

use serde_json::Value;

use crate::support::{Reply, Running, call, refused};

const GENERIC_HEADERS: [&str; 4] = ["connection", "content-length", "content-type", "date"];
const PAGE_SECURITY_HEADERS: [&str; 4] =
    ["cache-control", "content-security-policy", "referrer-policy", "x-content-type-options"];

/// Checks a response's status, media type, headers and body. Nothing may be missing or undocumented.
pub(crate) fn check(document: &Value, (method, path): (&str, &str), reply: &Reply) {
    let operation = &document["paths"][path][method.to_lowercase()];
    let documented = resolve(document, &operation["responses"][reply.status.to_string()]);
    assert!(documented.is_object(), "{method} {path}: {reply:?}");
    let headers = documented["headers"].as_object().unwrap();
    let is_required = |header| resolve(document, header)["required"] == true;
    for (name, _) in headers.iter().filter(|(_, header)| is_required(*header)) {
        let is_there = reply.header(&name.to_lowercase()).is_some();
        assert!(is_there, "{method} {path}: {name}: {}", reply.head);
    }
    for line in reply.head.lines().skip(1) {
        let name = line.split(':').next().unwrap().to_lowercase();
        let is_documented = headers.keys().any(|header| header.to_lowercase() == name);
        let is_known =
            GENERIC_HEADERS.iter().chain(&PAGE_SECURITY_HEADERS).any(|known| *known == name);
        assert!(is_documented || is_known, "{method} {path}: {}: {}", reply.status, line);
    }
    let Some(content) = documented.get("content") else {
        assert!(reply.body.is_empty(), "{method} {path}: {reply:?}");
        return;
    };
    let media = reply.header("content-type").unwrap().split(';').next().unwrap();
    let schema = &content[media]["schema"];
    let reference = schema.pointer("/anyOf/0").unwrap_or(schema)["$ref"].as_str().unwrap();
    if media.ends_with("json") {
        let body = serde_json::from_slice(&reply.body).unwrap();
        assert_schema(document, reference, &body);
        if let Some(code) = body["code"].as_str() {
            let codes = documented["description"].as_str().unwrap();
            assert!(codes.contains(&format!("`{code}`")), "{method} {path}: {code}");
        }
    }
}

/// Returns the component that `part` refers to, or else `part` itself.
fn resolve<'a>(document: &'a Value, part: &'a Value) -> &'a Value {
    part["$ref"].as_str().map_or(part, |reference| document.pointer(&reference[1..]).unwrap())
}

/// Asserts that `body` matches the schema that `reference` names.
fn assert_schema(document: &Value, reference: &str, body: &Value) {
    let name = reference.strip_prefix("#/components/schemas/").unwrap();
    let mut schema = &document["components"]["schemas"][name];
    if let Some(shapes) = schema["oneOf"].as_array() {
        if let Some(mode) = body.get("mode") {
            let has_mode = |shape: &&Value| shape["properties"]["mode"]["enum"][0] == *mode;
            schema = shapes.iter().find(has_mode).unwrap();
        } else {
            let mut names = shapes.iter().map(|shape| shape["$ref"].as_str().unwrap());
            // An item's members determine its schema.
            let wanted = if body.get("siblings").is_some() { "Siblings" } else { "Value" };
            return assert_schema(
                document,
                names.find(|name| name.ends_with(wanted)).unwrap(),
                body,
            );
        }
    }
    let Some(properties) = schema["properties"].as_object() else { return };
    let required = schema["required"].as_array();
    for member in required.into_iter().flatten().map(|member| member.as_str().unwrap()) {
        assert!(body.get(member).is_some(), "{name} has {member}: {body}");
    }
    for (member, value) in body.as_object().unwrap() {
        assert!(properties.contains_key(member), "{name} has no {member}: {body}");
        let of = &properties[member];
        if let Some(reference) = of["$ref"].as_str() {
            assert_schema(document, reference, value);
        }
        if let Some(reference) = of["items"]["$ref"].as_str() {
            value
                .as_array()
                .unwrap()
                .iter()
                .for_each(|value| assert_schema(document, reference, value));
        }
    }
}

#[actix_rt::test]
async fn responses_match_the_document() {
    let running = Running::with_tables().await;
    running.define("set", r#"{"type":"set"}"#).await;
    running.define("flag", r#"{"type":"flag"}"#).await;
    running.define("max", r#"{"type":"register","resolver":"max"}"#).await;
    running.define("first", r#"{"type":"register","resolver":"first_write_wins"}"#).await;
    let document = running.get("/openapi.json").await.json();
    let table = "/v1/tables/{table}";
    let items = "/v1/tables/{table}/items";
    let item = &*format!("{items}/{{key}}");
    let history = format!("{items}/{{key}}/history");
    for (method, path, of, body, status) in [
        ("PUT", "/v1/tables/new", table, r#"{"type":"register"}"#, 201),
        ("PUT", "/v1/tables/new", table, r#"{"type":"register"}"#, 200),
        ("PUT", "/v1/tables/new", table, r#"{"type":"counter"}"#, 409),
        ("PUT", "/v1/tables/new", table, r#"{"type":"colour"}"#, 400),
        ("GET", "/v1/tables/new", table, "", 200),
        ("GET", "/v1/tables", "/v1/tables", "", 200),
        ("DELETE", "/v1/tables/new", table, "", 204),
        ("DELETE", "/v1/tables/new", table, "", 404),
        ("PUT", "/v1/tables/reg/items/k", item, "1", 201),
        ("PUT", "/v1/tables/reg/items/k", item, "2", 200),
        ("PUT", "/v1/tables/reg/items/k", item, "{", 400),
        ("GET", "/v1/tables/reg/items/k", item, "", 200),
        ("GET", "/v1/tables/reg/items/other", item, "", 404),
        ("GET", "/v1/tables/reg/items/k?r=2", item, "", 422),
        ("PATCH", "/v1/tables/cnt/items/k", item, r#"{"increment":2}"#, 200),
        ("PATCH", "/v1/tables/reg/items/k", item, r#"{"increment":2}"#, 422),
        ("DELETE", "/v1/tables/reg/items/k", item, "", 204),
        ("GET", "/v1/tables/cnt/item?key=k", "/v1/tables/{table}/item", "", 200),
        ("PATCH", "/v1/tables/set/items/k", item, r#"{"add":["a",1,null]}"#, 200),
        ("PUT", "/v1/tables/set/items/k", item, "1", 422),
        ("PATCH", "/v1/tables/flag/items/k", item, r#"{"enable":true}"#, 200),
        ("GET", "/v1/tables/flag/items/k", item, "", 200),
        ("PUT", "/v1/tables/max/items/k", item, "2", 201),
        ("PUT", "/v1/tables/max/items/k", item, "1", 200),
        ("PUT", "/v1/tables/first/items/k", item, "1", 201),
        ("PUT", "/v1/tables/first/items/k", item, "2", 409),
        ("DELETE", "/v1/tables/first/items/k", item, "", 422),
        ("PUT", "/v1/tables/reg/items/k?w=2", item, "1", 422),
        ("PUT", "/v1/tables/reg/items/k?session=none", item, "1", 400),
        ("GET", "/v1/tables/max/items/k/history", &history, "", 200),
        ("GET", "/v1/tables/cnt/item/history?key=k", "/v1/tables/{table}/item/history", "", 200),
        ("GET", "/v1/tables/max/items/none/history", &history, "", 404),
        ("GET", "/v1/tables/max/items", items, "", 200),
        ("GET", "/v1/tables/max/items?cursor=none", items, "", 400),
        ("GET", "/v1/conflicts", "/v1/conflicts", "", 200),
        ("GET", "/v1/conflicts?limit=0", "/v1/conflicts", "", 400),
        ("POST", "/v1/conflicts/none/dismiss", "/v1/conflicts/{id}/dismiss", "", 404),
        ("POST", "/v1/conflicts/none/undo", "/v1/conflicts/{id}/undo", "", 404),
        ("GET", "/v1/region", "/v1/region", "", 200),
        ("GET", "/livez", "/livez", "", 200),
        ("GET", "/readyz", "/readyz", "", 200),
        ("GET", "/openapi.json", "/openapi.json", "", 200),
        ("GET", "/", "/", "", 200),
        ("GET", "/docs", "/docs", "", 200),
        ("GET", "/docs.js", "/docs.js", "", 200),
    ] {
        let json = "Content-Type: application/json\r\n";
        let reply = running.call(method, path, if body.is_empty() { "" } else { json }, body).await;
        assert_eq!(reply.status, status, "{method} {path}: {reply:?}");
        check(&document, (method, of), &reply);
    }
    let conflicts = running.get("/v1/conflicts").await.json();
    let id = conflicts["conflicts"][0]["id"].as_str().unwrap();
    for (action, status) in
        [("restore", 422), ("undo", 409), ("dismiss", 200), ("dismiss", 409), ("undo", 200)]
    {
        let path = format!("/v1/conflicts/{id}/{action}");
        let reply = running.call("POST", &path, "", "").await;
        assert_eq!(reply.status, status, "{path}: {reply:?}");
        check(&document, ("POST", &format!("/v1/conflicts/{{id}}/{action}")), &reply);
    }
    running.stop().await;
}

#[actix_rt::test]
async fn conditional_and_idempotent_requests_match_the_document() {
    let running = Running::with_tables().await;
    let document = running.get("/openapi.json").await.json();
    let path = "/v1/tables/reg/items/k";
    for (header, body, status) in [
        ("If-None-Match: *", "1", 201),
        ("If-None-Match: *", "1", 412),
        ("If-None-Match: x", "1", 400),
        ("Idempotency-Key: a", "1", 200),
        ("Idempotency-Key: a", "2", 422),
    ] {
        let headers = format!("Content-Type: application/json\r\n{header}\r\n");
        let reply = running.call("PUT", path, &headers, body).await;
        assert_eq!(reply.status, status, "{header}: {reply:?}");
        check(&document, ("PUT", "/v1/tables/{table}/items/{key}"), &reply);
    }
    running.define("sib", r#"{"type":"register","resolver":"siblings"}"#).await;
    let first = running.put("/v1/tables/sib/items/k", "1").await;
    running.put("/v1/tables/sib/items/k", "2").await.assert_success();
    let tag = first.header("etag").unwrap();
    let beside = format!("Content-Type: application/json\r\nIf-Match: {tag}\r\n");
    assert_eq!(running.call("PUT", "/v1/tables/sib/items/k", &beside, "3").await.status, 200);
    for (path, of) in [
        ("/v1/tables/sib/items/k", "/v1/tables/{table}/items/{key}"),
        ("/v1/tables/sib/items", "/v1/tables/{table}/items"),
        ("/v1/tables/sib/items/k/history", "/v1/tables/{table}/items/{key}/history"),
    ] {
        let reply = running.get(path).await;
        assert_eq!(reply.status, 200, "{path}");
        check(&document, ("GET", of), &reply);
    }
    running.stop().await;
}

#[actix_rt::test]
async fn admin_responses_match_the_admin_document() {
    let running = Running::start_partitioned(|_| {}).await;
    let send = async |method: &str, path: &str, host: &str| {
        call(running.admin, method, path, host, "").await
    };
    let document = send("GET", "/openapi.json", "").await.json();
    for (method, path, of) in [
        ("GET", "/v1/links", "/v1/links"),
        ("POST", "/v1/links/eu-west/pause", "/v1/links/{peer}/pause"),
        ("POST", "/v1/links/eu-west/resume", "/v1/links/{peer}/resume"),
        ("POST", "/v1/links/eu-west/resync", "/v1/links/{peer}/resync"),
        ("POST", "/v1/links/mars/pause", "/v1/links/{peer}/pause"),
        ("POST", "/v1/verify", "/v1/verify"),
        ("POST", "/v1/backups", "/v1/backups"),
        ("GET", "/v1/digests", "/v1/digests"),
        ("GET", "/v1/digests?table=absent", "/v1/digests"),
        ("GET", "/metrics", "/metrics"),
        ("GET", "/console", "/console"),
        ("GET", "/console.js", "/console.js"),
        ("GET", "/v1/tables/absent", "/v1/tables/{table}"),
    ] {
        check(&document, (method, of), &send(method, path, "").await);
    }
    let page = "Origin: http://evil.example\r\n";
    let foreign = send("POST", "/v1/links/eu-west/pause", page).await;
    assert_eq!(foreign.refusal(), refused(403, "foreign_origin"));
    check(&document, ("POST", "/v1/links/{peer}/pause"), &foreign);

    let regional = running.get("/openapi.json").await.json();
    let is_there = |document: &Value, path: &str| document["paths"][path].is_object();
    assert!(is_there(&document, "/v1/links") && !is_there(&regional, "/v1/links"));
    assert!(is_there(&regional, "/v1/tables"));
    running.stop().await;
}

#[actix_rt::test]
async fn pages_forbid_external_resources() {
    let running = Running::start().await;
    let console = call(running.admin, "GET", "/console", "", "").await;
    for page in [running.get("/docs").await, console] {
        assert_eq!(page.header("content-type"), Some("text/html; charset=utf-8"));
        let policy = page.header("content-security-policy").unwrap();
        assert!(policy.starts_with("default-src 'none'"), "{policy}");
        assert_eq!(page.header("x-content-type-options"), Some("nosniff"));
    }
    assert_eq!(running.get("/console").await.refusal(), refused(404, "no_such_route"));
    running.stop().await;
}

#[actix_rt::test]
async fn strategies_homes_and_claims_are_answered_as_the_document_says() {
    let running = Running::with_tables().await;
    let document = call(running.admin, "GET", "/openapi.json", "", "").await.json();
    let table = "/v1/tables/{table}";
    let home = "/v1/tables/{table}/home";
    let item = "/v1/tables/{table}/items/{key}";
    let all = "/v1/failover";
    let quorum = r#"{"strategy":{"mode":"quorum","preset":"balanced"}}"#;
    let led = r#"{"strategy":{"mode":"leader_follower","home":"us-east"}}"#;
    let to_here = r#"{"region":"us-east","dry_run":true}"#;
    let absent = "If-None-Match: *\r\n";
    for (method, path, of, headers, body, status) in [
        ("PUT", "/v1/tables/reg/items/k?scope=global", item, absent, "1", 201),
        ("PUT", "/v1/tables/reg/items/k?scope=global", item, absent, "1", 412),
        ("PATCH", "/v1/tables/reg", table, "", r#"{"consistency":"bounded"}"#, 200),
        ("PATCH", "/v1/tables/reg", table, "", quorum, 200),
        ("GET", "/v1/tables/reg/items/k?r=1", item, "", "", 200),
        ("GET", "/v1/tables/reg/items/k?r=2", item, "", "", 422),
        ("GET", "/v1/tables/reg/home", home, "", "", 422),
        ("PATCH", "/v1/tables/reg", table, "", led, 200),
        ("GET", "/v1/tables/reg/items/k?consistency=strong", item, "", "", 200),
        ("GET", "/v1/tables/reg/home", home, "", "", 200),
        ("POST", "/v1/tables/reg/home", home, "", to_here, 200),
        ("POST", "/v1/tables/reg/home", home, "", r#"{"region":"mars"}"#, 422),
        ("POST", "/v1/tables/reg/home", home, "", "{}", 400),
        ("POST", all, all, "", r#"{"from":"us-east","to":"us-east"}"#, 200),
        ("POST", all, all, "", r#"{"from":"us-east","to":"us-east","dry_run":true}"#, 200),
        ("POST", all, all, "", r#"{"from":"mars","to":"us-east"}"#, 422),
        ("POST", all, all, "", r#"["us-east","us-east"]"#, 400),
        ("GET", "/v1/members", "/v1/members", "", "", 200),
        ("POST", "/v1/promotion", "/v1/promotion", "", "", 200),
    ] {
        let reply = call(running.admin, method, path, headers, body).await;
        assert_eq!(reply.status, status, "{method} {path}: {}", reply.text());
        check(&document, (method, of), &reply);
    }
    running.stop().await;
}
