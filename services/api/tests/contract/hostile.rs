//! These tests send invalid HTTP and unusual requests.

use crate::space;
use crate::support::{Running, exchange, exchange_all, refused};

#[actix_rt::test]
async fn invalid_http_gets_a_status_and_no_body() {
    let running = Running::with_tables().await;
    // This head fills the server's buffer without ending.
    let endless = |begin: &str| {
        let mut head = space::addressed(begin);
        head.resize(128 << 10, b'x');
        head
    };
    let huge_header = endless("GET /livez HTTP/1.1\r\nHost: a\r\nX: ");
    let huge_path = endless("GET /");
    let many_headers = format!("GET /livez HTTP/1.1\r\nHost: a\r\n{}\r\n", "X: y\r\n".repeat(500));
    for request in [
        &b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03\r\n\r\n"[..],
        b"GET\r\n\r\n",
        b"GET /livez HTTP/9.9\r\nHost: a\r\n\r\n",
        b"GET /livez HTTP/1.1\r\n\r\n",
        b"GET /\xff\xfe HTTP/1.1\r\nHost: a\r\n\r\n",
        b"GET /livez HTTP/1.1\r\nHost: a\r\nBad Header\r\n\r\n",
        b"PUT /livez HTTP/1.1\r\nHost: a\r\nContent-Length: -1\r\n\r\n",
        b"PUT /livez HTTP/1.1\r\nHost: a\r\nContent-Length: 99999999999999999999\r\n\r\n",
        b"PUT /livez HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n1",
        b"PUT /livez HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n1",
        &huge_header, &huge_path,
        many_headers.as_bytes(),
    ] {
        let reply = exchange(running.api, request).await;
        let beginning = String::from_utf8_lossy(&request[..request.len().min(60)]);
        assert!((400..500).contains(&reply.status), "{beginning:?}: {reply:?}");
        assert!(reply.body.is_empty(), "{beginning:?}: {reply:?}");
    }
    assert_eq!(running.get("/livez").await.status, 200);
    running.stop().await;
}

#[actix_rt::test]
async fn a_header_name_beyond_64_kib_gets_400() {
    let running = Running::start().await;
    let request = format!("GET /livez HTTP/1.1\r\nHost: a\r\n{}: 1\r\n\r\n", "a".repeat(66_000));
    for listener in [running.api, running.admin] {
        let reply = exchange(listener, request.as_bytes()).await;
        assert_eq!((reply.status, reply.text()), (400, ""));
    }
    assert_eq!(running.get("/livez").await.status, 200);
    running.stop().await;
}

/// A proxy could read each of these differently than the region.
#[actix_rt::test]
async fn an_ambiguous_head_gets_400() {
    let running = Running::start().await;
    for request in [
        "GET /livez#a HTTP/1.1\r\nHost: a\r\n\r\n",
        "GET * HTTP/1.1\r\nHost: a\r\n\r\n",
        "GET http://user@a/livez HTTP/1.1\r\nHost: a\r\n\r\n",
        "GET /livez HTTP/1.1\r\nHost:\r\n\r\n",
        "GET /livez HTTP/1.1\r\nHost: user@a\r\n\r\n",
        "GET /livez HTTP/1.1\r\nHost: a/b\r\n\r\n",
        "GET /livez HTTP/1.1\r\nHost: a\r\nContent-Type: a/b\r\nContent-Type: c/d\r\n\r\n",
    ] {
        let reply = exchange(running.api, request.as_bytes()).await;
        assert_eq!((reply.status, reply.text()), (400, ""), "{request:?}");
    }
    running.stop().await;
}

/// Some proxies add these headers to every request.
#[actix_rt::test]
async fn a_write_that_offers_a_websocket_is_stored() {
    let running = Running::with_tables().await;
    for (key, connection) in [("a", ""), ("b", "Connection: Upgrade\r\n")] {
        let path = format!("/v1/tables/reg/items/{key}");
        let request = format!(
            "PUT {path} HTTP/1.1\r\nHost: a\r\n{connection}Upgrade: websocket\r\n\
             Content-Length: 2\r\n\r\n42"
        );
        let reply = exchange(running.api, request.as_bytes()).await;
        assert_eq!(reply.status, 201, "{reply:?}");
        assert_eq!(running.get(&path).await.json()["value"], 42);
    }
    running.stop().await;
}

/// `serde_json` reserves this name, and makes no `RawValue` of a text that has it.
#[actix_rt::test]
async fn a_value_with_a_reserved_name_is_returned_as_sent_and_named_by_the_export() {
    let running = Running::with_tables().await;
    let path = "/v1/tables/reg/items/k";
    let value = r#"{"$serde_json::private::RawValue":"1"}"#;
    assert_eq!(running.put(path, value).await.status, 201);
    let reply = running.get(path).await;
    assert!(reply.text().contains(&format!(r#""value":{value},"#)), "{reply:?}");
    let export = running
        .call("POST", "/v1/tables/reg/export", "Content-Type: application/json\r\n", "{}")
        .await;
    assert_eq!(export.status, 500, "{export:?}");
    assert!(export.text().contains(r#"value of \"k\" has the reserved name"#), "{export:?}");
    running.stop().await;
}

/// `serde_json` parses the string behind that name, and each such string would begin at depth 0 again.
#[actix_rt::test]
async fn nested_reserved_names_overflow_no_stack() {
    let running = Running::with_tables().await;
    let mut body = "1".to_owned();
    for _ in 0..200 {
        let nested = format!("{}{body}{}", "[".repeat(120), "]".repeat(120));
        let escaped = nested.replace('\\', "\\u005c").replace('"', "\\u0022");
        body = format!(r#"{{"$serde_json::private::RawValue":"{escaped}"}}"#);
    }
    let reply = running.patch("/v1/tables/reg", &format!(r#"{{"indexes":{body}}}"#)).await;
    assert_eq!(reply.status, 400, "{reply:?}");
    running.stop().await;
}

#[actix_rt::test]
async fn malformed_chunks_are_a_body_that_did_not_arrive() {
    let running = Running::with_tables().await;
    let head = "PUT /v1/tables/reg/items/k HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\
        Transfer-Encoding: chunked\r\n\r\n";
    let long_size_line = format!("1;{}", "x".repeat(4_094));
    for chunks in [
        "zz\r\n1\r\n",
        // A proxy could see the body's end elsewhere, and so pass on a hidden request.
        "0\r\n\n",
        "0\r\nX: y\n\r\n",
        "1;x=\"\\\"\r\n1\r\n0\r\n\r\n",
        long_size_line.as_str(),
    ] {
        let reply = exchange(running.api, format!("{head}{chunks}").as_bytes()).await;
        assert_eq!(reply.refusal(), refused(400, "body_incomplete"), "{chunks:?}");
    }
    running.stop().await;
}

#[actix_rt::test]
async fn odd_requests_get_problems() {
    let running = Running::with_tables().await;
    let bad_key = space::below("/v1/tables/reg/items/%ff");
    for (request, status, code) in [
        ("OPTIONS * HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n", 404, "no_such_route"),
        ("CONNECT a:1 HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n", 404, "no_such_route"),
        (
            "TRACE /livez HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n",
            405,
            "method_not_allowed",
        ),
        (
            &format!("GET http://a{bad_key} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n"),
            400,
            "bad_key",
        ),
        ("GET /v1/tables/reg/items/k HTTP/1.0\r\n\r\n", 404, "no_such_item"),
        ("GET /v1/tables/reg/items/k HTTP/1.0\r\nHost:\r\n\r\n", 404, "no_such_item"),
        (
            "PUT /v1/tables/reg/items/k HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\
             Expect: 100-continue\r\nContent-Length: 2000000\r\n\r\n",
            413,
            "value_too_large",
        ),
    ] {
        let reply = exchange(running.api, request.as_bytes()).await.after_interim();
        assert_eq!(reply.refusal(), refused(status, code), "{request}");
    }
    running.stop().await;
}

#[actix_rt::test]
async fn requests_on_one_connection_are_answered_in_order() {
    let running = Running::with_tables().await;
    let put = |key: &str, connection: &str| {
        format!(
            "PUT /v1/tables/reg/items/{key} HTTP/1.1\r\nHost: a\r\n{connection}\
             Content-Length: 1\r\n\r\n1"
        )
    };
    let pipelined = [put("a", ""), put("b", ""), put("c", "Connection: close\r\n")]
        .map(space::addressed)
        .concat();
    let answers = exchange_all(running.api, &pipelined).await;
    let all = format!("{}{}", answers.head, answers.text());
    let keys: Vec<_> =
        all.match_indices("{\"key\":\"").map(|(at, _)| &all[at + 8..at + 9]).collect();
    assert_eq!((answers.status, keys), (201, vec!["a", "b", "c"]));
    running.stop().await;
}
