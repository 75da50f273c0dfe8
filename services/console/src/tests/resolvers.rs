//! Custom resolvers: the editor, an item's inputs, and the alarm for a function that fails.

use std::sync::Arc;

use serde_json::json;

use super::{Mock, OWN, REGIONS, SINCE, assert_has, run, text};

const MARKUP: &str = "</textarea><marquee>";
const EDITOR: &str = "/console/resolvers/edit";
const REHEARSAL: &str = "POST /v1/tables/users/rehearsal?limit=50";

/// A cluster whose table `accounts` uses the function `f`, and whose table `users` has contested items.
fn cluster() -> Arc<Mock> {
    let mock = Mock::healthy();
    let function = json!({"name": "f", "version": 3, "source": MARKUP, "tables": ["accounts"]});
    let items = json!([
        {"key": MARKUP, "now": {"state": "new", "n": 1}, "would_be": {"state": MARKUP, "n": 1}},
        {"key": "same", "now": 1, "would_be": 1},
        {"key": "thrown", "now_siblings": [1, 2], "error": MARKUP},
    ]);
    for (name, body) in [
        ("resolvers", json!({"resolvers": [function]})),
        ("resolvers/f", function),
        ("tables/users/rehearsal", json!({"items": items, "next": "a&b"})),
    ] {
        mock.edit(OWN, name, |it| *it = body);
    }
    mock
}

/// Rehearses the source `a`, line break, `b`. Returns the page and its fingerprint.
async fn rehearse(mock: &Arc<Mock>) -> (String, String) {
    let page = text(mock.request(EDITOR, Some("name=f&table=users&source=a%0D%0Ab")).await);
    let fingerprint = page.split("name=\"rehearsed\" value=\"").nth(1).unwrap();
    let fingerprint = fingerprint.split('"').next().unwrap().to_owned();
    (page, fingerprint)
}

#[test]
fn a_source_stays_text_and_nothing_is_installed_before_a_rehearsal() {
    run(async {
        for page in ["edit", "delete"] {
            let html = cluster().page(&format!("/console/resolvers/{page}?name=f")).await;
            assert!(html.contains("marquee") && !html.contains("<marquee"), "{html}");
            assert!(!html.contains("id=\"install\""), "{html}");
        }
    });
}

#[test]
fn a_rehearsal_shows_differences_errors_and_the_tables_that_it_leaves_out() {
    run(async {
        let mock = cluster();
        let (page, _) = rehearse(&mock).await;
        assert_eq!((mock.changes(), mock.bodies()), (vec![REHEARSAL.into()], vec!["a\nb".into()]));
        let summary = "3 contested items: 1 would change, 1 would fail. The table has more items.";
        assert_has(&page, &[summary, "<td>/state</td>", "also changes accounts", "after=a%26b"]);
        assert!(!page.contains("<td>/n</td>") && !page.contains("<marquee"), "{page}");
    });
}

#[test]
fn only_the_rehearsed_source_is_installed_and_the_table_moves_on_request() {
    let put = "PUT /v1/resolvers/f";
    let patch = "PATCH /v1/tables/users";
    run(async {
        for (form, version, status, calls) in [
            ("source=a%0Ab", 3, 303, &[put][..]),
            ("source=a%0Ab&move=true", 3, 303, &[put, patch]),
            ("source=other&move=true", 3, 200, &[REHEARSAL]),
            ("source=a%0Ab", 4, 200, &[REHEARSAL]),
        ] {
            let mock = cluster();
            let (_, fingerprint) = rehearse(&mock).await;
            mock.edit(OWN, "resolvers", |it| it["resolvers"][0]["version"] = json!(version));
            let form = format!("name=f&table=users&install=true&rehearsed={fingerprint}&{form}");
            assert_eq!(mock.request(EDITOR, Some(&form)).await.status, status, "{form}");
            assert_eq!(mock.changes()[1..], *calls, "{form}");
        }
    });
}

#[test]
fn a_syntax_error_shows_its_line_and_keeps_the_source() {
    run(async {
        let mock = cluster();
        let problem =
            json!({"status": 422, "code": "bad_resolver", "title": "", "detail": "", "line": 2});
        mock.edit(OWN, "tables/users/rehearsal", |it| *it = problem);
        let response = mock.request(EDITOR, Some("name=f&table=users&source=a%0Awrong")).await;
        assert_eq!(response.status, 422);
        let line = "Line 2:</strong> <span class=\"excerpt\">wrong<";
        assert_has(&text(response), &[line, "data-line=\"2\">\na\nwrong</textarea>"]);
    });
}

#[test]
fn a_deletion_needs_the_typed_name() {
    run(async {
        let mock = cluster();
        for (form, status) in [("confirm=yes", 400), ("confirm=f", 303)] {
            let response = mock.request("/console/resolvers/delete?name=f", Some(form)).await;
            assert_eq!(response.status, status);
        }
        assert_eq!(mock.changes(), ["DELETE /v1/resolvers/f"]);
    });
}

#[test]
fn a_history_names_the_version_the_inputs_and_the_error() {
    run(async {
        let mock = cluster();
        let write = json!({"path": "", "value": 1, "change": "", "region": OWN, "written_at": SINCE, "stands": true});
        let resolution = json!({"function": "f", "version": 3, "error": MARKUP});
        let history = json!({"key": "k", "version": "v", "writes": [write, write], "conflicts": [], "resolution": resolution});
        let item = json!({"key": "k", "version": "v", "written_at": SINCE, "written_in": OWN});
        mock.edit(OWN, "tables/users/item", |it| *it = item);
        mock.edit(OWN, "tables/users/item/history", |it| *it = history);
        let page = mock.page("/console/items/item?table=users&key=k").await;
        assert_has(&page, &["Version 3 of the function", "It failed", "marquee"]);
        assert_eq!(page.matches(">Input<").count(), 2);
        assert!(!page.contains("<marquee"), "{page}");
    });
}

#[test]
fn the_failures_of_a_table_are_one_alarm_with_cause_and_remedy() {
    run(async {
        let mock = cluster();
        let failure = |key| json!({"table": "accounts", "count": 1, "function": "f", "version": 3, "key": key, "error": MARKUP});
        for region in REGIONS {
            mock.edit(region, "region", |it| {
                it["resolver_failures"] = json!([failure("a"), failure("b")]);
            });
        }
        let page = mock.page("/console").await;
        assert_eq!(page.matches("id=\"alarm-").count(), 1);
        let title = "Version 3 of the function f fails in accounts";
        assert_has(
            &page,
            &[title, "at least 2 items; key a in accounts:", "tombolo resolvers install f FILE"],
        );
        assert!(!page.contains("<marquee"), "{page}");
    });
}
