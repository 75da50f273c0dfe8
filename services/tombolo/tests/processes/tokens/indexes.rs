//! A token's key prefix confines the results and the cursors of reverse scans and indexes.

use super::*;

#[test]
fn pages_are_the_same_with_and_without_foreign_items() {
    let cluster = start_alone(&|_| {});
    let a = cluster.at("a");
    a.define_as("t", &json!({"type": "register", "indexes": {"i": {"fields": [""]}}}));
    let token = issue(a, &json!({"name": "m", "scopes": ["read"], "key_prefix": "m-"}));
    let pages = |query: &str| {
        let mut pages = Vec::new();
        let mut cursor = Some(String::new());
        while let Some(after) = cursor {
            let path = format!("/v1/tables/t/{query}&limit=1&cursor={after}");
            let page = client(a.api, &token).call("GET", &path, None).unwrap().expect(200);
            cursor = page["next"].as_str().map(str::to_owned);
            pages.push((page["items"][0]["key"].clone(), cursor.clone()));
        }
        pages
    };
    let queries =
        ["indexes/i?from=0", "indexes/i?reverse=true", "items?reverse=true", "indexes/i?prefix=z"];
    for (key, value) in [("m-1", 4), ("m-2", 2)] {
        a.put("t", key, value);
    }
    let alone = queries.map(pages);
    let keys =
        alone.each_ref().map(|pages| pages.iter().map(|page| page.0.clone()).collect::<Value>());
    assert_eq!(json!(keys), json!([["m-2", "m-1"], ["m-1", "m-2"], ["m-2", "m-1"], [null]]));
    for key in ["a", "z"] {
        a.put("t", key, json!([1, 2, 3, 4, 5]));
    }
    assert_eq!(queries.map(pages), alone);
}
