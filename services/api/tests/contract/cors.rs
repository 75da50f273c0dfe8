//! These tests check that allowed origins may call the API listener, and none may call the admin listener.

use crate::support::{Reply, Running, call, exchange, refused};

const PAGE: &str = "Origin: https://shop.example\r\n";

async fn start(origins: &[&str]) -> Running {
    let origins = origins.iter().map(|origin| origin.parse().unwrap()).collect();
    let running = Running::start_with(|settings| settings.http.cors_allow_origins = origins).await;
    running.define("reg", r#"{"type":"register"}"#).await;
    running
}

fn allowed_origin(reply: &Reply) -> Option<&str> {
    reply.header("access-control-allow-origin")
}

#[actix_rt::test]
async fn a_page_that_is_allowed_may_ask_send_and_read() {
    let running = start(&["https://shop.example", "http://localhost:3000"]).await;
    let path = "/v1/tables/reg/items/k";
    let preflight_headers = format!(
        "{PAGE}Access-Control-Request-Method: PUT\r\n\
         Access-Control-Request-Headers: content-type, if-match\r\n"
    );
    let preflight = running.call("OPTIONS", path, &preflight_headers, "").await;
    assert_eq!((preflight.status, preflight.body.len()), (204, 0));
    assert_eq!(allowed_origin(&preflight), Some("https://shop.example"));
    let methods = preflight.header("access-control-allow-methods").unwrap();
    assert_eq!(methods, "GET, HEAD, PUT, PATCH, DELETE");
    let headers = preflight.header("access-control-allow-headers").unwrap();
    for name in [
        "content-type",
        "if-match",
        "idempotency-key",
        "idempotency-ttl",
        "tombolo-session",
        "traceparent",
        "tracestate",
    ] {
        assert!(headers.split(", ").any(|header| header == name), "{name}: {headers}");
    }
    assert_eq!(preflight.header("vary"), Some("origin, tombolo-session"));

    let json = format!("{PAGE}Content-Type: application/json\r\n");
    for (method, body, status) in [("PUT", "1", 201), ("GET", "", 200), ("PUT", "{", 400)] {
        let reply = running.call(method, path, &json, body).await;
        assert_eq!(reply.status, status, "{reply:?}");
        assert_eq!(allowed_origin(&reply), Some("https://shop.example"), "errors too: {reply:?}");
        let exposed = reply.header("access-control-expose-headers").unwrap();
        for name in ["etag", "retry-after", "location", "tombolo-region", "tombolo-session"] {
            assert!(exposed.split(", ").any(|header| header == name), "{name}: {exposed}");
        }
    }
    running.stop().await;
}

#[actix_rt::test]
async fn a_page_is_allowed_with_and_without_its_scheme_s_own_port() {
    let running = start(&["http://a.example:80", "https://b.example", "http://[::1]:80"]).await;
    for (origin, is_allowed) in [
        ("http://a.example", true),
        ("http://a.example:80", true),
        ("https://b.example:443", true),
        ("http://[::1]", true),
        ("https://a.example", false),
        ("https://b.example:80", false),
        ("null", false),
    ] {
        let reply = running.call("GET", "/v1/tables", &format!("Origin: {origin}\r\n"), "").await;
        assert_eq!(allowed_origin(&reply), Some(origin).filter(|_| is_allowed), "{origin}");
    }
    running.stop().await;
}

#[actix_rt::test]
async fn other_origins_get_no_cors_headers() {
    let running = start(&["https://shop.example"]).await;
    let path = "/v1/tables/reg/items/k";
    for origin in
        ["https://evil.example", "http://shop.example", "https://shop.example:8443", "null"]
    {
        let preflight_headers =
            format!("Origin: {origin}\r\nAccess-Control-Request-Method: PUT\r\n");
        let preflight = running.call("OPTIONS", path, &preflight_headers, "").await;
        assert_eq!(preflight.refusal(), refused(403, "foreign_origin"), "{origin}");
        assert_eq!(allowed_origin(&preflight), None, "{origin}");
        let reply = running.call("GET", path, &format!("Origin: {origin}\r\n"), "").await;
        assert_eq!((reply.status, allowed_origin(&reply)), (403, None), "{origin}");
    }
    let nowhere = format!("{PAGE}Access-Control-Request-Method: PUT\r\n");
    let nowhere = running.call("OPTIONS", "/v1/nowhere", &nowhere, "").await;
    assert_eq!(nowhere.refusal(), refused(404, "no_such_route"));
    running.stop().await;
}

#[actix_rt::test]
async fn every_page_may_be_allowed() {
    // The wildcard overrides the other origins.
    let running = start(&["https://shop.example", "*"]).await;
    let reply = running.call("GET", "/v1/tables", PAGE, "").await;
    assert_eq!(
        (allowed_origin(&reply), reply.header("vary")),
        (Some("*"), Some("tombolo-session"))
    );
    running.stop().await;
}

#[actix_rt::test]
async fn cors_is_off_by_default_and_on_the_admin_listener() {
    let running = start(&["https://shop.example"]).await;
    let preflight_headers = format!("{PAGE}Access-Control-Request-Method: POST\r\n");
    for (method, headers) in [("GET", PAGE), ("OPTIONS", &preflight_headers)] {
        let reply = call(running.admin, method, "/v1/links", headers, "").await;
        assert_eq!(
            (allowed_origin(&reply), reply.header("vary")),
            (None, Some("tombolo-session")),
            "{method}"
        );
    }
    running.stop().await;

    let running = start(&[]).await;
    let preflight = running.call("OPTIONS", "/v1/tables", &preflight_headers, "").await;
    assert_eq!(preflight.refusal(), refused(403, "foreign_origin"));
    let reply = running.call("GET", "/v1/tables", PAGE, "").await;
    assert_eq!((allowed_origin(&reply), reply.header("vary")), (None, Some("tombolo-session")));
    running.stop().await;
}

#[actix_rt::test]
async fn a_name_that_is_allowed_is_the_listeners_own() {
    let running = Running::start_with(|settings| {
        settings.admin.hosts_allowed = vec!["db.example".parse().unwrap()];
    })
    .await;
    let put = async |host: &str, origin: &str| {
        let head = format!(
            "PUT /v1/tables/t HTTP/1.1\r\nHost: {host}\r\n{origin}Connection: close\r\n\
             Content-Length: 19\r\n\r\n{{\"type\":\"register\"}}"
        );
        exchange(running.admin, head.as_bytes()).await
    };
    assert_eq!(put("db.example", "").await.status, 201);
    assert_eq!(put("db.example:7402", "Origin: https://db.example\r\n").await.status, 200);
    assert_eq!(put("a.db.example", "").await.refusal(), refused(403, "foreign_host"));
    let page = put("db.example", "Origin: https://evil.example\r\n").await;
    assert_eq!(page.refusal(), refused(403, "foreign_origin"));
    running.stop().await;
}

#[actix_rt::test]
async fn without_tokens_a_page_that_calls_by_its_own_name_is_refused_with_the_setting() {
    let running = start(&["https://shop.example"]).await;
    let send = async |address, line: &str, page: &str| {
        let head = format!("{line} HTTP/1.1\r\nHost: {page}\r\nOrigin: http://{page}\r\n\r\n");
        exchange(address, head.as_bytes()).await
    };
    for (address, setting) in
        [(running.api, "http.cors_allow_origins"), (running.admin, "admin.hosts_allowed")]
    {
        for line in ["DELETE /v1/tables/reg", "GET /v1/tables", "GET /livez", "OPTIONS /v1/batch"] {
            let reply = send(address, line, "evil.example:7401").await;
            assert_eq!(reply.status, 403, "{line}");
            assert!(reply.problem()["detail"].as_str().unwrap().contains(setting), "{reply:?}");
        }
        for page in ["localhost:3000", "[::1]", "10.0.0.5:7401"] {
            assert_eq!(send(address, "GET /v1/tables/reg", page).await.status, 200, "{page}");
        }
    }
    running.stop().await;
}
