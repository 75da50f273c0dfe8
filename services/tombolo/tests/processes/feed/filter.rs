//! A filter takes the values out of the entries that do not match it, in pages and streams alike.

use serde_json::{Value, json};

use super::{alone, ask, assert_refused, members};
use crate::support::{CliRun, FeedConsumer, FeedEvents, item};

/// `{"open":true}`
const OPEN: &str = "filter=%7B%22open%22:true%7D";
/// `{"text":{"$regex":"a{200}b"}}`
const COSTLY: &str = "filter=%7B%22text%22:%7B%22$regex%22:%22a%7B200%7Db%22%7D%7D";

#[test]
fn an_entry_that_does_not_match_has_no_value() {
    let cluster = alone(&|_| {});
    let a = cluster.at("a");
    a.put("notes", "gone", json!({"open": true}));
    let since = FeedConsumer::from_now(a).position;
    let selections = [String::new(), OPEN.into(), format!("{OPEN}&field=/n"), "field=/n".into()];
    let queries = selections.map(|selection| format!("since={since}&{selection}"));
    let streams = queries.each_ref().map(|query| FeedEvents::open(a, query, ""));
    a.put("notes", "yes", json!({"open": true, "n": 1}));
    a.put("notes", "no", json!({"open": false, "n": 2}));
    a.put("notes", "large", json!({"open": true, "n": 3, "body": "v".repeat(200_000)}));
    a.call("DELETE", &item("notes", "gone"), None).expect(204);

    let pages = queries.map(|query| ask(a, &query).expect(200));
    for (mut stream, page) in streams.into_iter().zip(&pages) {
        assert_eq!((0..4).map(|_| stream.entry()).collect::<Value>(), page["changes"]);
    }
    let [mut expected, filtered, both, projected] = pages;
    expected["changes"][1].as_object_mut().unwrap().remove("value");
    expected["changes"][1]["matches"] = json!(false);
    assert_eq!(filtered["changes"], expected["changes"]);
    assert_eq!(members(&both, "value"), json!([{"n": 1}, null, {"n": 3}, null]));
    assert_eq!(members(&projected, "value"), json!([{"n": 1}, {"n": 2}, {"n": 3}, null]));

    let printed = CliRun::at(a, &["changes", "--filter", r#"{"open":true}"#, "--field", "/n"]);
    assert_eq!(printed.expect(0).out.matches("(does not match)").count(), 1);
    assert_refused(a, "filter=%7B", 400, "bad_parameter");
}

#[test]
fn a_costly_filter_ends_only_its_own_stream_and_is_refused_when_it_resumes() {
    let cluster = alone(&|_| {});
    let a = cluster.at("a");
    let mut costly = FeedEvents::open(a, &format!("since=now&{COSTLY}"), "");
    let mut other = FeedEvents::open(a, &format!("since=now&{OPEN}"), "");
    a.put("notes", "short", json!({"text": "a"}));
    a.put("notes", "long", json!({"text": "a".repeat(500_000)}));
    assert_eq!(other.keys(2), ["short", "long"]);
    assert_eq!(costly.keys(1), ["short"]);
    assert_eq!(costly.entry(), None);
    assert_eq!(costly.comment, "filter_too_costly");

    let resumed = format!("since={}&{COSTLY}", costly.id);
    assert_eq!(FeedEvents::open(a, &resumed, "").status(), 422);
    let detail = ask(a, &resumed).expect(422)["detail"].to_string();
    assert!(detail.contains("long") && detail.contains("$regex"), "{detail}");
    assert_eq!(FeedEvents::open(a, COSTLY, "").keys(1), ["short"]);
}

/// The pattern matches at once, but is charged for the whole text.
#[test]
fn a_filter_has_a_budget_for_a_page_and_for_a_change() {
    let cluster = alone(&|_| {});
    let a = cluster.at("a");
    let value = json!({"text": "a".repeat(200) + &"b".repeat(8_000)});
    let mut consumer = FeedConsumer::from_now(a);
    for key in 0..8 {
        a.put("notes", &key.to_string(), value.clone());
    }
    assert_eq!(consumer.page(a, COSTLY)["more"], true);
    consumer.catch_up(a, COSTLY);
    assert_eq!(consumer.items.len(), 8);

    let write = |key: u8| json!({"table": "notes", "key": key.to_string(), "put": value});
    let writes: Value = (0..30).map(write).collect();
    a.call("POST", "/v1/transactions", Some(&json!({"writes": writes}))).expect(200);
    let query = format!("since={}&{COSTLY}", consumer.position);
    assert_refused(a, &query, 422, "filter_too_costly");
    assert_eq!(FeedEvents::open(a, &query, "").status(), 422);
}
