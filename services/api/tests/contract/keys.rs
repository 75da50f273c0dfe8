//! A key is any UTF-8 text, decoded once. The path and the query address the same item.

use crate::support::{Running, call, refused};

#[actix_rt::test]
async fn both_addresses_name_the_same_item_whatever_its_key() {
    let running = Running::with_tables().await;
    for (encoded, key) in [
        ("alice", "alice"),
        ("a%2Fb%2Fc", "a/b/c"),
        ("a%2fb", "a/b"),
        ("%252F", "%2F"),
        ("caf%C3%A9", "café"),
        ("%F0%9F%98%80", "😀"),
        ("a%20b%2Bc", "a b+c"),
        ("%00%0A%22%5C", "\0\n\"\\"),
        ("...", "..."),
        ("%3Fw=2", "?w=2"),
        ("history", "history"),
    ] {
        let path = format!("/v1/tables/reg/items/{encoded}");
        let query = format!("/v1/tables/reg/item?key={encoded}");
        let put = running.put(&path, "1").await;
        assert_eq!((put.status, &put.json()["key"]), (201, &key.into()), "{encoded}");
        let read = running.get(&query).await.json();
        assert_eq!((&read["key"], &read["value"]), (&key.into(), &1.into()), "{encoded}");
        assert_eq!(running.put(&query, "2").await.status, 200, "{encoded}");
        assert_eq!(running.get(&path).await.json()["value"], 2, "{encoded}");
        assert_eq!(running.delete(&query).await.status, 204, "{encoded}");
        assert_eq!(running.get(&path).await.status, 404, "{encoded}");
    }
    running.stop().await;
}

#[actix_rt::test]
async fn a_plus_is_itself_in_a_path_and_a_space_in_a_query() {
    let running = Running::with_tables().await;
    assert_eq!(running.put("/v1/tables/reg/items/a+b", "1").await.json()["key"], "a+b");
    assert_eq!(running.put("/v1/tables/reg/item?key=a+b", "1").await.json()["key"], "a b");
    running.stop().await;
}

#[actix_rt::test]
async fn an_invalid_key_is_refused_in_path_and_query() {
    let running = Running::with_tables().await;
    let long = "k".repeat(513);
    let wide = "%C3%A9".repeat(257);
    for encoded in ["%ff", "%C3", "%", "%2", "%zz", ".", "..", "%2E", "%2e%2E", "", &long, &wide] {
        for path in [
            format!("/v1/tables/reg/items/{encoded}"),
            format!("/v1/tables/reg/item?key={encoded}"),
        ] {
            for reply in [running.get(&path).await, running.put(&path, "1").await] {
                assert_eq!(reply.refusal(), refused(400, "bad_key"), "{path}");
            }
        }
    }
    let none = running.get("/v1/tables/reg/item").await;
    assert_eq!(none.refusal(), refused(400, "bad_key"));
    let twice = running.get("/v1/tables/reg/item?key=a&key=b").await;
    assert_eq!(twice.refusal(), refused(400, "bad_parameter"));
    running.stop().await;
}

#[actix_rt::test]
async fn a_key_may_have_512_bytes() {
    let running = Running::with_tables().await;
    let path = format!("/v1/tables/reg/items/{}", "%C3%A9".repeat(256));
    assert_eq!(running.put(&path, "1").await.json()["key"], "é".repeat(256));
    running.stop().await;
}

#[actix_rt::test]
async fn an_unescaped_slash_gets_a_hint() {
    let running = Running::with_tables().await;
    assert_eq!(running.put("/v1/tables/reg/items/a", "1").await.status, 201);
    for (method, path, (status, code), written) in [
        ("GET", "items/a/b", (404, "no_such_route"), "items/a%2Fb"),
        ("GET", "items/../reg", (404, "no_such_route"), "items/..%2Freg"),
        ("PUT", "items/a/b/c", (404, "no_such_route"), "items/a%2Fb%2Fc"),
        ("PATCH", "items/a//b", (404, "no_such_route"), "items/a%2F%2Fb"),
        ("DELETE", "items/a/", (404, "no_such_route"), "items/a%2F"),
        ("GET", "items/a/b/history", (404, "no_such_route"), "items/a%2Fb/history"),
        ("DELETE", "items/a/history", (405, "method_not_allowed"), "items/a%2Fhistory"),
    ] {
        let reply = running.call(method, &format!("/v1/tables/reg/{path}"), "", "1").await;
        assert_eq!(reply.refusal(), refused(status, code), "{method} {path}");
        let detail = reply.problem()["detail"].as_str().unwrap().to_owned();
        assert!(detail.ends_with(&format!("%2F: {written:?}")), "{method} {path}: {detail}");
    }
    let items = running.get("/v1/tables/reg/items").await.json();
    assert_eq!(items["items"].as_array().unwrap().len(), 1);
    running.stop().await;
}

#[actix_rt::test]
async fn a_path_longer_than_any_resource_s_is_414() {
    let running = Running::with_tables().await;
    let path = |length: usize| format!("/v1/tables/reg/items/{}", "k".repeat(length - 21));
    for address in [running.api, running.admin] {
        for method in ["GET", "PUT", "OPTIONS"] {
            let reply = call(address, method, &path(8_193), "", "1").await;
            assert_eq!(reply.refusal(), refused(414, "path_too_long"), "{method}");
        }
        let key = call(address, "GET", &path(8_192), "", "").await;
        assert_eq!(key.refusal(), refused(400, "bad_key"));
    }
    running.stop().await;
}
