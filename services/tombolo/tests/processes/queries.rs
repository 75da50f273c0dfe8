//! Scans and index queries filter, count and project what a read shows, in every region.

mod model;

use serde_json::{Value, json};

use crate::support::{CliRun, LocalCluster, LocalRegion, RespClient, column, item};

/// Returns the parameter for `selector`.
pub(crate) fn filter(selector: &Value) -> String {
    let bytes: Vec<_> = selector.to_string().bytes().map(|byte| format!("%{byte:02X}")).collect();
    format!("filter={}", bytes.concat())
}

/// The sum of all pages of one listing.
#[derive(Default)]
pub(crate) struct AllPages {
    pub(crate) items: Vec<Value>,
    pub(crate) count: u64,
    pub(crate) examined: u64,
    pages: usize,
}

pub(crate) fn all_pages(region: &LocalRegion, target: &str) -> AllPages {
    let mut all = AllPages::default();
    let mut cursor = String::new();
    loop {
        let page = region.get(&format!("/v1/tables/{target}&cursor={cursor}"));
        match page["items"].as_array() {
            Some(items) => all.items.extend_from_slice(items),
            None => all.count += page["count"].as_u64().unwrap(),
        }
        all.examined += page["examined"].as_u64().unwrap();
        all.pages += 1;
        let Some(next) = page["next"].as_str() else { return all };
        next.clone_into(&mut cursor);
    }
}

#[test]
fn a_filter_judges_the_shown_value_of_every_type() {
    let cluster = crate::redis::start_alone(&|_| {});
    let a = cluster.at("a");
    assert_eq!(RespClient::to(a).ask("HSET yes f 1 g 2; SET no 1"), "2; OK");
    let mut cases = vec![("redis-0", json!({"f": "1"}), json!({"f": "1"}))];
    for (table, yes, no, selector) in [
        (
            "register",
            json!(9_007_199_254_740_993_u64),
            json!(1_u64 << 53),
            json!({"$gt": 1_u64 << 53}),
        ),
        ("counter", json!(7), json!(3), json!({"$gt": 5})),
        ("flag", json!(true), json!(false), json!({"$eq": true})),
        ("set", json!(["x", "y"]), json!(["y"]), json!({"$in": ["x"]})),
        ("text", json!("a pear"), json!("a plum"), json!({"$regex": "pear"})),
        ("revisions", json!({"f": 1}), json!({"f": 2}), json!({"f": 1})),
    ] {
        a.define(table, table);
        for (key, value) in [("yes", yes.clone()), ("no", no)] {
            if table == "counter" {
                a.call("PATCH", &item(table, key), Some(&json!({"increment": value}))).expect(200);
            } else {
                a.put(table, key, value);
            }
        }
        cases.push((table, selector, yes));
    }
    for (table, selector, projected) in cases {
        let list = |rest| all_pages(a, &format!("{table}/items?{}&{rest}", filter(&selector)));
        let read = a.get(&item(table, "yes"));
        assert_eq!(
            list("keys_only=true").items,
            [json!({"key": "yes", "version": read["version"]})]
        );
        assert_eq!(list("limit=1&reverse=true").items, [read]);
        assert_eq!(list("field=/f").items[0]["value"], projected);
        let counted = list("count=true&limit=1");
        assert_eq!((counted.count, counted.examined), (1, 2), "{table}");
    }
}

#[test]
fn a_forwarded_query_gets_the_answer_of_the_home() {
    let cluster = LocalCluster::start();
    let [a, b, _] = cluster.all();
    let strategy = json!({"mode": "leader_follower", "home": "a"});
    a.define_as("t", &json!({"type": "document", "strategy": strategy}));
    for n in 0..4 {
        a.put("t", &n.to_string(), json!({"n": n, "title": "x"}));
    }
    a.call("DELETE", &item("t", "3"), None).expect(204);
    let positive = filter(&json!({"n": {"$gt": 0}}));
    for (query, member, expected) in [
        (format!("{positive}&field=/n"), "/items/0/value", json!({"n": 1})),
        (format!("{positive}&limit=1"), "/examined", json!(2)),
        (format!("{positive}&count=true"), "/count", json!(2)),
    ] {
        let reply = b.call("GET", &format!("/v1/tables/t/items?consistency=strong&{query}"), None);
        assert_eq!(reply.header("tombolo-served-by"), Some("a"));
        assert_eq!(reply.expect(200).pointer(member), Some(&expected));
    }
    let run = |words: &[&str]| {
        CliRun::at(a, &[words, &["t", "--filter", r#"{"n":2}"#]].concat()).expect(0).json()
    };
    assert_eq!(run(&["scan", "--count", "-o", "json"])["count"], 1);
    assert_eq!(run(&["export", "--field", "/n"])["value"], json!({"n": 2}));
}

#[test]
fn a_costly_filter_ends_its_page_or_names_the_key() {
    let cluster = LocalCluster::start_alone(&|_| {});
    let a = cluster.at("a");
    a.define_as("t", &json!({"type": "register", "indexes": {"i": {"fields": ["/n"]}}}));
    for (key, length) in [("a1", 1), ("a2", 9_000), ("a3", 9_000), ("a4", 9_000), ("b", 30_000)] {
        a.put("t", key, json!({"n": 1, "text": "x".repeat(length)}));
    }
    // The pattern pays for each byte, though it matches at the first.
    let costly = filter(&json!({"text": {"$regex": "x|y{500}"}}));
    for listing in ["t/items", "t/indexes/i"] {
        let page = a.get(&format!("/v1/tables/{listing}?{costly}"));
        assert_eq!(column(&page["items"], "key"), json!(["a1", "a2", "a3"]));
        let counted = all_pages(a, &format!("{listing}?{costly}&prefix=a&count=true"));
        assert_eq!((counted.count, counted.pages), (4, 2));
        let refusal =
            a.call("GET", &format!("/v1/tables/{listing}?{costly}&prefix=b"), None).expect(422);
        assert_eq!(refusal["code"], "filter_too_costly");
        let detail = refusal["detail"].as_str().unwrap();
        assert!(detail.contains(r#"on key "b", at "/text/$regex""#), "{detail}");
    }
    for (method, target, cause) in [
        ("GET", "t/items?filter=%7Bn", "line 1, column 2"),
        ("GET", "t/items?field=n", "it must begin with /"),
        ("DELETE", "t/items/b?filter=%7B%7D", "filter"),
        ("DELETE", "t?filter=%7B%7D", "filter"),
    ] {
        let refusal = a.call(method, &format!("/v1/tables/{target}"), None).expect(400);
        assert!(refusal["detail"].as_str().unwrap().contains(cause), "{refusal}");
    }
}
