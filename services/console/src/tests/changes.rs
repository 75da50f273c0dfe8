//! The live page of changes.

use futures_util::StreamExt;
use serde_json::{Value, json};

use super::{Mock, OWN, SINCE, assert_has, run, text};
use crate::ResponseContent;

fn entry(key: &str) -> Value {
    json!({"table": "users", "key": key, "value": "<i>", "region": OWN, "written_at": SINCE})
}

fn positions(mock: &Mock) -> Vec<String> {
    let calls = mock.calls.lock();
    calls.iter().filter_map(|call| Some(call.target.split_once("since=")?.1.to_owned())).collect()
}

#[test]
fn the_stream_continues_from_the_page_and_keeps_the_latest_rows() {
    run(async {
        let mock = Mock::healthy();
        let answer = |feed: Value| mock.edit(OWN, "changes", |it| *it = feed);
        answer(json!({"changes": [], "next": "p1"}));
        assert_has(
            &text(mock.request("/console/changes", None).await),
            &["Waiting for changes", "since=p1"],
        );
        let response = mock.request("/console/events?live=changes&since=p1", None).await;
        let ResponseContent::Events(mut events) = response.body else { panic!("no stream") };

        let deletion = json!({"table": "users", "key": "<b>", "deleted": true, "region": OWN, "written_at": SINCE});
        answer(json!({"changes": [entry("first"), deletion], "next": "p2"}));
        let page = events.next().await.unwrap();
        assert!(
            page.contains("Deleted") && !page.contains("<i>") && !page.contains("<b>"),
            "{page}"
        );
        answer(json!({"status": 503, "code": "overloaded", "title": "", "detail": "busy"}));
        assert_eq!(events.next().await.unwrap(), "event: fault\ndata: busy\n\n");
        answer(json!({"changes": [entry("second")], "next": "p3"}));
        let page = events.next().await.unwrap();
        assert!(
            page.find(">second<").unwrap() < page.find(">first<").unwrap()
                && !page.contains("skipped")
        );

        answer(json!({"changes": vec![entry("many"); 60], "next": "p4", "more": true}));
        let page = events.next().await.unwrap();
        assert_eq!((page.matches("<tr id=").count(), page.contains("has skipped")), (50, true));
        assert_eq!(positions(&mock), ["now", "p1", "p2", "p2", "p3", "now"]);
    });
}
