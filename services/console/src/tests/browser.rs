//! The columns, filters and counts of the Items page, and the sentences of an item's page.

use std::sync::Arc;

use serde_json::{Value, json};
use tombolo_datatypes::DataType;
use tombolo_resolvers::ResolverKind;

use super::{Mock, OWN, assert_has, run, text};
use crate::url::encode;

fn listing(page: Value) -> Arc<Mock> {
    let mock = Mock::healthy();
    mock.edit(OWN, "tables/users/items", |body| *body = page);
    mock
}

fn targets(mock: &Mock) -> String {
    mock.calls.lock().iter().map(|call| call.target.as_str()).collect()
}

#[test]
fn columns_are_inferred_or_chosen_and_stay_text() {
    run(async {
        let value = json!({"<marquee>": "<marquee>", "title": "7", "by": {"a.b": 7}});
        let mock =
            listing(json!({"items": [{"key": "a", "value": value}, {"key": "b", "value": 5}]}));
        let page = mock.page("/console/items?table=users").await;
        assert_has(
            &page,
            &[
                "Key</th><th><div>title<",
                r">by.a\.b<",
                ">&#34;7&#34;<",
                "colspan=\"3\"",
                ">2 items<",
            ],
        );
        assert!(!page.contains("<marquee"), "{page}");
        let page = mock.page("/console/items?table=users&column=by&cursor=c").await;
        assert_has(
            &page,
            &["Key</th><th><div>by</div></th><th>Written", "column=%2Fby\">First page"],
        );
        assert_has(&targets(&mock), &["field=%2Fby"]);
    });
}

#[test]
fn conditions_become_one_selector_whose_refusal_keeps_the_form() {
    run(async {
        let mock = listing(
            json!({"status": 400, "code": "bad_parameter", "title": "", "detail": "at $x"}),
        );
        let page = "/console/items?table=users&where=n&operator=gt&operand=12345678901234567890123\
                    &where=&operator=contains&operand=a.b&where=&operator=eq&operand=&filter={\"$x\":1}";
        let response = mock.request(page, None).await;
        assert_eq!(response.status, 400);
        assert_has(&text(response), &["value=\"a.b\"", "<p>at $x</p>"]);
        let selector =
            r#"{"$and":[{"n":{"$gt":12345678901234567890123}},{"$regex":"(?i)a\\.b"},{"$x":1}]}"#;
        assert_has(&targets(&mock), &[&encode(selector)]);
    });
}

#[test]
fn a_search_and_a_count_that_spend_their_budget_say_so() {
    run(async {
        let mock = listing(json!({"items": [], "count": 2, "examined": 10, "next": "on"}));
        let page = mock.page("/console/items?table=users&filter={}").await;
        assert_has(
            &page,
            &["examined 2,000 items", "filter=%7B%7D&#38;cursor=on\">Keep searching"],
        );
        let count = "/console/items/count?table=users&filter={}&counted=5";
        assert_has(&mock.page(count).await, &["At least 405 matching items", "counted=405"]);
        mock.edit(OWN, "tables/users/items", |body| body["next"] = Value::Null);
        assert_eq!(mock.page(count).await.trim(), "7 matching items");
    });
}

#[test]
fn no_page_explains_an_item_by_another_type_or_strategy() {
    run(async {
        let mock = Mock::healthy();
        let write =
            json!({"path": "", "change": "", "region": OWN, "written_at": "", "stands": true});
        let history = json!({"key": "k", "version": "v", "writes": [write], "conflicts": []});
        mock.edit(OWN, "tables/users/item/history", |body| *body = history);
        mock.edit(OWN, "tables/users/item", |body| {
            *body = json!({"key": "k", "value": "", "version": "v"});
        });
        for data_type in DataType::ALL.into_iter().filter(|data_type| !data_type.is_redis()) {
            for resolver in ResolverKind::for_type(data_type) {
                let names = [data_type.name(), resolver.name()];
                mock.edit(OWN, "tables/users", |table| {
                    [table["type"], table["resolver"]] = names.map(Value::from);
                });
                let page = mock.page("/console/items/item?table=users&key=k").await;
                assert!(
                    !page.contains("none is lost") && !page.contains("A failover"),
                    "{names:?}"
                );
                assert_eq!(
                    page.contains("counter"),
                    data_type.name().ends_with("counter"),
                    "{names:?}"
                );
                let never_expires = matches!(
                    names,
                    ["bounded_counter" | "text" | "revisions", _]
                        | [_, "first_write_wins" | "max" | "min"]
                );
                assert_eq!(page.contains("ttl_ms"), !never_expires, "{names:?}");
            }
        }
    });
}
