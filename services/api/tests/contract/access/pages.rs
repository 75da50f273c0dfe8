//! These tests check what a watch needs of the pages of scans, queries and the feed.

use serde_json::{Value, json};

use super::Secured;
use crate::support::refused;

const FORM: &str = "Content-Type: application/x-www-form-urlencoded";

#[actix_rt::test]
async fn pages_name_the_readable_keys_of_their_table_and_prefix() {
    let secured = Secured::start().await;
    secured.root.define("t", r#"{"type":"document","indexes":{"n":{"fields":["/n"]}}}"#).await;
    let digest = async |prefixes: &[&str], within: &str| {
        let grant = |prefix| json!({"scopes": ["read"], "tables": ["t"], "key_prefix": prefix});
        let mut grants: Vec<Value> = prefixes.iter().map(grant).collect();
        grants.push(
            json!({"scopes": ["read"], "tables": ["reg"], "key_prefix": within.len().to_string()}),
        );
        let reader = secured.holder(json!({"grants": grants})).await;
        let mut digests = Vec::new();
        for path in ["/v1/tables/t/items?", "/v1/tables/t/indexes/n?", "/v1/changes?table=t&"] {
            let page = reader.get(&format!("{path}prefix={within}")).await;
            assert_eq!(page.header("cache-control"), Some("private, no-store"), "{page:?}");
            digests.push(page.header("tombolo-grants").unwrap().to_owned());
        }
        digests.dedup();
        assert_eq!(digests.len(), 1);
        digests.remove(0)
    };
    let before = digest(&["red/", "blue/"], "").await;
    assert_eq!(digest(&["blue/", "red/", "red/1"], "").await, before);
    assert_ne!(digest(&["red/", "green/"], "").await, before);
    assert_eq!(digest(&["red/", "green/"], "red/").await, digest(&["red/", "blue/"], "red/").await);
    secured.stop().await;
}

#[actix_rt::test]
async fn the_feed_takes_its_parameters_as_a_form() {
    let secured = Secured::start().await;
    for key in ["a%20%C3%A9", "b"] {
        secured
            .root
            .send("PUT", &format!("/v1/tables/reg/items/{key}"), "1")
            .await
            .assert_success();
    }
    let reader = secured.holder(json!({"scopes": ["read"]})).await;
    let post = async |query: &str, form: &str| {
        reader.with(FORM).send("POST", &format!("/v1/changes{query}"), form).await
    };
    let got = reader.get("/v1/changes?table=reg&prefix=a+%C3%A9").await.json();
    assert_eq!(got["changes"][0]["key"], "a é");
    assert_eq!(post("", "table=reg&prefix=a+%C3%A9").await.json()["changes"], got["changes"]);
    assert_eq!(post("?table=reg", "prefix=a").await.json()["changes"], got["changes"]);

    assert_eq!(post("", "tabel=reg").await.refusal(), refused(400, "unknown_parameter"));
    assert_eq!(post("?limit=1", "limit=2").await.refusal(), refused(400, "bad_parameter"));
    assert_eq!(
        post("", "session=x").await.refusal(),
        reader.get("/v1/changes?session=x").await.refusal()
    );
    let long = format!("prefix={}", "a".repeat(128 << 10));
    assert_eq!(post("", &long).await.refusal(), refused(413, "value_too_large"));
    let json =
        reader.with("Content-Type: application/json").send("POST", "/v1/changes", "{}").await;
    assert_eq!(json.refusal(), refused(415, "unsupported_media_type"));
    secured.stop().await;
}
