//! A forwarded request gets the answer that the home gives to its own clients.

use serde_json::json;

use super::{assert_refused, put, wait_serving};
use crate::support::{Distance, HttpReply, LocalCluster, home_at, item};

#[test]
fn a_follower_answers_each_request_on_items_as_the_home_does() {
    let cluster = LocalCluster::start();
    let [a, b, _] = cluster.all();
    for (table, data_type) in [("t", "register"), ("s", "set")] {
        a.define_with(table, data_type, &home_at("a", "sync"));
        wait_serving(a, table);
    }
    for key in ["k", "m"] {
        put(a, "t", key, &[], 1).expect(201);
    }
    let cursor = a.get("/v1/tables/t/items?limit=1")["next"].clone();
    let foreign = format!("s/items?consistency=strong&cursor={}", cursor.as_str().unwrap());
    let (json, keyed) = (("Content-Type", "application/json"), ("Idempotency-Key", "1"));
    let minimal = [json, ("Idempotency-Key", "2"), ("Prefer", "return=minimal")];
    // Each write has a key, so the second region to get it repeats the first answer.
    let requests: [(&str, &str, &[_], &str, u16); 11] = [
        ("PUT", "t/items/new", &[keyed], r#"{"n":1.0}"#, 201),
        ("PUT", "t/items/k", &[("If-None-Match", "*")], "2", 412),
        ("PATCH", "s/items/k", &[json, keyed], r#"{"add":["x",1e2]}"#, 200),
        ("PATCH", "s/items/k", &minimal, r#"{"add":["y"]}"#, 200),
        ("PATCH", "s/items/k", &minimal[..2], r#"{"add":["y"]}"#, 200),
        ("PUT", "s/items/k", &[], "1", 422),
        ("DELETE", "t/items/m", &[keyed], "", 204),
        ("GET", "t/items/new?consistency=strong", &[], "", 200),
        ("GET", "t/items/m?consistency=strong", &[], "", 404),
        ("GET", "t/items?consistency=strong&limit=1", &[], "", 200),
        ("GET", &foreign, &[], "", 400),
    ];
    let seen = |reply: &HttpReply| {
        let headers = "etag content-type tombolo-served-by tombolo-acks tombolo-condition-scope \
                       preference-applied tombolo-value";
        let headers: Vec<_> = headers.split(' ').map(|name| reply.header(name)).collect();
        json!([reply.status, reply.text(), headers])
    };
    for (method, target, headers, body, status) in requests {
        let [forwarded, direct] = [b, a].map(|region| {
            let path = format!("/v1/tables/{target}");
            region.client().send(method, &path, headers, body.as_bytes()).unwrap()
        });
        assert_eq!(
            (forwarded.status, forwarded.header("tombolo-region")),
            (status, Some("b")),
            "{target}"
        );
        assert_eq!(seen(&forwarded), seen(&direct), "{method} {target}");
    }
}

#[test]
fn a_request_that_fits_only_as_text_still_reaches_the_home() {
    const BODY_BYTES: usize = 8 << 20;
    let cluster = LocalCluster::start_with(Distance::None, &|settings| {
        settings.http.value_bytes_max = BODY_BYTES;
        settings.leader.group_bytes_max = 2 * BODY_BYTES;
        settings.journal.segment_bytes = 4 * BODY_BYTES as u64;
        settings.replication.frame_bytes_max = 12 * BODY_BYTES;
        // A busy machine must not time the request out.
        settings.replication.forward_timeout *= 10;
    });
    let [a, b, _] = cluster.all();
    a.define_with("s", "set", &home_at("a", "async"));
    wait_serving(a, "s");
    // An element of 128 bytes takes 129 as text, and 130 in a typed request.
    let elements: Vec<_> = (0..BODY_BYTES / 129 - 1).map(|nth| format!("{nth:0126}")).collect();
    let reply = b.call("PATCH", &item("s", "k"), Some(&json!({"add": elements})));
    // Only the home checks the size of the set, which counts 24 more bytes for each element.
    assert_refused(&reply, 413, "value_too_large", "not_applied");
    assert_eq!(reply.header("tombolo-served-by"), Some("a"));
}
