//! These tests check cache headers and entity tags.

use crate::support::{Reply, Running, call, refused};

const TABLE: &str = "/v1/tables/before";

fn tag(reply: &Reply) -> &str {
    reply.header("etag").unwrap()
}

#[actix_rt::test]
async fn no_cache_gives_an_answer_to_another_session() {
    let running = Running::with_tables().await;
    let put = running.put("/v1/tables/reg/items/k", "1").await;
    let same = format!("If-None-Match: {}\r\n", tag(&put));
    let mut replies = vec![put];
    for (path, headers, status) in [
        ("/v1/tables/reg/items/k", "", 200),
        ("/v1/tables/reg/items/k", &*same, 304),
        ("/v1/tables/reg/items/none", "", 404),
        ("/v1/tables/reg/items/%ff", "", 400),
        ("/v1/tables/reg/items?session=x", "", 400),
        ("/v1/conflicts", "", 200),
        ("/v1/nowhere", "", 404),
        ("/livez", "", 200),
    ] {
        for address in [running.api, running.admin] {
            let reply = call(address, "GET", path, headers, "").await;
            assert_eq!(reply.status, status, "{path}");
            replies.push(reply);
        }
    }
    for reply in replies {
        assert_eq!(reply.header("cache-control"), Some("private, no-cache"), "{reply:?}");
        assert_eq!(reply.header("vary"), Some("tombolo-session"), "{reply:?}");
    }
    running.stop().await;
}

#[actix_rt::test]
async fn the_tag_of_a_table_changes_with_the_regions_that_it_shows() {
    let running = Running::start_partitioned(|_| {}).await;
    let json =
        |header: &str, tag: &str| format!("Content-Type: application/json\r\n{header}: {tag}\r\n");
    let send = async |method: &str, headers: &str, body: &str| {
        running.call(method, TABLE, headers, body).await
    };
    let two = running.get(TABLE).await;
    assert_eq!(send("GET", &json("If-None-Match", tag(&two)), "").await.status, 304);
    let removed = call(running.admin, "DELETE", "/v1/members/eu-west", "", "").await;
    assert_eq!(removed.status, 204);

    let one = send("GET", &json("If-None-Match", tag(&two)), "").await;
    assert_eq!(one.json()["regions"], serde_json::json!(["us-east"]));
    assert_ne!(tag(&one), tag(&two));
    let session = r#"{"consistency":"session"}"#;
    for (method, body) in [("GET", ""), ("PATCH", session), ("DELETE", "")] {
        let stale = send(method, &json("If-Match", tag(&two)), body).await;
        assert_eq!(stale.refusal(), refused(412, "version_mismatch"), "{method}");
    }
    let altered = send("PATCH", &json("If-Match", tag(&one)), session).await;
    assert_eq!((altered.status, tag(&altered)), (200, tag(&running.get(TABLE).await)));

    // Earlier releases tag a table with its version alone.
    let version = tag(&altered).split_once('.').unwrap().0;
    let legacy_condition = json("If-Match", &format!("{version}\""));
    assert_eq!(send("DELETE", &legacy_condition, "").await.status, 204);
    running.stop().await;
}
