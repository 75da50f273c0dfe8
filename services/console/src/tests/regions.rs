//! Other regions' links, resources and events.

use serde_json::json;

use super::{Mock, OWN, SINCE, assert_has, header, run};

#[test]
fn a_link_is_resumed_in_the_region_that_paused_it() {
    run(async {
        let mock = Mock::healthy();
        mock.console.locate("eu-west", Some("https://eu.example:7402/console"));
        mock.set_link(OWN, "eu-west", "paused", "paused by eu-west");
        for page in ["/console", "/console/links"] {
            let page = mock.page(page).await;
            assert_has(
                &page,
                &[
                    "id=\"resume-eu-west\"",
                    "links resume us-east --admin-url https://eu.example:7402",
                ],
            );
            assert!(!page.contains("id=\"pause-eu-west\""));
        }
        let done = mock.request("/console/links/resume", Some("at=eu-west&peer=us-east")).await;
        assert_has(header(&done, "location"), &["links?at=eu-west"]);
        let call = mock.calls.lock().iter().find(|it| it.method == "POST").cloned().unwrap();
        assert_eq!(
            (call.peer.as_deref(), &*call.target),
            (Some("eu-west"), "/v1/links/us-east/resume")
        );
    });
}

#[test]
fn a_pause_names_the_tables_that_it_would_stop_and_changes_nothing_yet() {
    run(async {
        let mock = Mock::healthy();
        let pause = "/console/links/pause?at=ap-southeast&peer=eu-west";
        assert_has(&mock.page(pause).await, &["No table would stop", "through another region"]);
        let without_detour = Mock::healthy();
        without_detour.set_link(OWN, "eu-west", "down", "silence");
        without_detour.set_link("eu-west", OWN, "down", "silence");
        let page = without_detour.page(pause).await;
        assert_has(&page, &["clients of eu-west:</strong> accounts</p>"]);
        assert!(!page.contains("clients of ap-southeast"));
        assert_has(&mock.page("/console/links/pause?peer=eu-west").await, &["No table would stop"]);
        mock.set_link(OWN, "ap-southeast", "down", "silence");
        assert_has(&mock.page("/console/links/pause?peer=eu-west").await, &["No other region"]);
        assert_eq!(mock.request("/console/links/pause?peer=mars", None).await.status, 400);
        assert_eq!(mock.changes(), [""; 0]);
    });
}

#[test]
fn the_regions_page_shows_resources_beside_their_bounds_and_links_only_to_http() {
    run(async {
        let mock = Mock::healthy();
        mock.console.locate("eu-west", Some("https://eu.example/console"));
        mock.console.locate("ap-southeast", Some("javascript://a/console"));
        mock.edit("eu-west", "region", |it| {
            it["resources"] =
                json!({"disk_free_bytes": 40, "disk_total_bytes": 1000, "errors_per_s": 0.2});
        });
        let page = mock.page("/console/members").await;
        assert_has(&page, &["960 B", "of 1.0 kB", "gauge bad", "0.2/s", "does not report these"]);
        assert!(
            page.contains("href=\"https://eu.example/console\"") && !page.contains("javascript:")
        );
    });
}

#[test]
fn events_stay_text_and_their_filter_lasts_across_pages() {
    run(async {
        let mock = Mock::healthy();
        let event = json!({"id": "1", "at": SINCE, "region": OWN, "kind": "link", "severity": "info", "message": "<gone>"});
        let gap = json!({"region": "eu-west", "reason": "it is away"});
        mock.edit(OWN, "events", |it| {
            *it = json!({"events": [event], "next": "n", "unreachable": [gap]});
        });
        let page = mock.page("/console/event-log?kind=link").await;
        assert_has(
            &page,
            &["gone", "event-log?kind=link", "cursor=n", "events of eu-west are missing"],
        );
        assert!(!page.contains("<gone>"));
    });
}
