//! Routing, access, errors and event streams.

use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::stream::LocalBoxStream;
use serde_json::json;

use super::{Mock, OWN, assert_has, header, run, text};
use crate::events::EVENT_STREAMS_MAX;
use crate::{ConsoleAccess, ResponseContent};

async fn events(mock: &Arc<Mock>) -> LocalBoxStream<'static, String> {
    match mock.request("/console/events?live=links", None).await.body {
        ResponseContent::Events(events) => events,
        ResponseContent::Full(_) => panic!("the body is no stream"),
    }
}

#[test]
fn every_answer_has_a_strict_policy_and_no_get_acts() {
    run(async {
        let mock = Mock::healthy();
        for (target, status) in [
            ("/console", 200),
            ("/console/", 200),
            ("/console.js", 200),
            ("/console/assets/console.css", 200),
            ("/console/assets/none.css", 404),
            ("/console/links/resume?peer=eu-west", 404),
            ("/console/members/remove", 400),
            ("/console/members/remove?region=eu-west&confirm=eu-west", 200),
        ] {
            let response = mock.request(target, None).await;
            assert_eq!(response.status, status, "{target}");
            let policy = header(&response, "content-security-policy");
            assert!(policy.starts_with("default-src 'none'") && !policy.contains("unsafe"));
        }
        assert_eq!(mock.changes(), [""; 0]);
    });
}

#[test]
fn an_action_makes_one_call_and_redirects_to_its_notice() {
    run(async {
        let mock = Mock::healthy();
        let response = mock.request("/console/links/pause", Some("peer=eu-west")).await;
        assert_eq!((response.status, header(&response, "location")), (303, "./../links?notice=1"));
        assert_eq!(mock.changes(), ["POST /v1/links/eu-west/pause"]);
        assert_has(&text(mock.request("/console/links?notice=1", None).await), &["You paused"]);
    });
}

#[test]
fn a_refusal_shows_its_detail_its_remedy_and_an_unknown_outcome() {
    run(async {
        let mock = Mock::healthy();
        let problem = json!({
            "status": 503, "code": "busy", "title": "Busy", "detail": "Later", "outcome": "unknown",
            "remedy": "Ask <b>",
        });
        mock.edit(OWN, "links/a%2Fb/pause", |it| *it = problem);
        let response = mock.request("/console/links/pause", Some("peer=a/b")).await;
        assert_eq!(response.status, 503);
        assert_has(&text(response), &["Later", "may still take effect", "\"remedy\">Ask &"]);
    });
}

#[test]
fn a_read_only_console_refuses_every_form_and_still_shows_commands() {
    run(async {
        let mock = Mock::new(ConsoleAccess::ReadOnly);
        for path in ["links/pause", "members/add", "tables", "conflicts/settle", "events"] {
            let response = mock.request(&format!("/console/{path}"), Some("peer=eu-west")).await;
            assert_eq!(response.status, 403, "{path}");
        }
        assert_eq!(mock.changes(), [""; 0]);
        let page = mock.page("/console/links").await;
        assert!(page.contains("tombolo links pause") && !page.contains("id=\"pause-eu-west\""));
    });
}

#[test]
fn a_stream_sends_changes_beats_and_faults() {
    run(async {
        let mock = Mock::healthy();
        // The page shows the peers' reports, which arrive after its first rendering.
        mock.page("/console/links").await;
        let mut events = events(&mock).await;
        assert_has(&events.next().await.unwrap(), &["event: page"]);
        assert_has(&events.next().await.unwrap(), &["event: beat"]);
        mock.set_link(OWN, "eu-west", "down", "silence");
        assert_has(&events.next().await.unwrap(), &["event: page", "data-state=\"down\""]);
        mock.edit(OWN, "links", |it| *it = json!({"status": 500}));
        assert_has(&events.next().await.unwrap(), &["event: fault", "status 500"]);
    });
}

#[test]
fn event_streams_are_bounded_and_a_closed_one_makes_room() {
    run(async {
        let mock = Mock::healthy();
        let mut open = Vec::new();
        for _ in 0..EVENT_STREAMS_MAX {
            open.push(events(&mock).await);
        }
        assert_eq!(events(&mock).await.collect::<String>().await, "event: busy\ndata: \n\n");
        open.pop();
        assert_has(&events(&mock).await.next().await.unwrap(), &["event: page"]);
    });
}
