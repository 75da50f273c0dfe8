//! The pages on the cluster, and their use of peers.

use std::time::Duration;

use serde_json::json;

use super::{Mock, OWN, assert_has, run, text};

const PAGES: [&str; 7] = ["overview", "map", "links", "storage", "latency", "members", "settings"];

#[test]
fn no_page_waits_for_a_peer_and_viewers_share_one_call() {
    run(async {
        let mock = Mock::healthy();
        mock.resources.lock().retain(|(region, _), _| region == OWN);
        for page in PAGES.repeat(2) {
            assert_eq!(mock.request(&format!("/console/{page}"), None).await.status, 200, "{page}");
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
        let asked = mock.calls.lock().iter().filter(|call| call.peer.is_some()).count();
        assert_eq!(asked, 10, "five resources of two peers");
    });
}

#[test]
fn an_old_report_is_not_shown_as_the_present() {
    run(async {
        let mock = Mock::healthy();
        assert_has(&mock.page("/console/links").await, &["cell-eu-west_us-east"]);
        tokio::time::sleep(Duration::from_secs(6)).await;
        assert!(!text(mock.request("/console/links", None).await).contains("cell-eu-west_us-east"));
    });
}

#[test]
fn foreign_text_stays_text() {
    run(async {
        let mock = Mock::healthy();
        let markup = "\"><marquee>";
        mock.set_link(OWN, "ap-southeast", "down", markup);
        mock.edit(OWN, "tables", |it| it["tables"][0]["name"] = json!(markup));
        mock.edit(OWN, "settings", |it| it["settings"][0]["value"] = json!(markup));
        for page in PAGES.into_iter().chain(["members/remove", "members/command"]) {
            let html = mock.page(&format!("/console/{page}?region={markup}&filter={markup}")).await;
            assert!(html.contains("marquee") && !html.contains("<marquee"), "{html}");
        }
    });
}

#[test]
fn a_region_without_coordinates_is_on_the_map() {
    run(async {
        let mock = Mock::healthy();
        mock.edit(OWN, "links", |it| it["links"][0]["peer"] = json!("basement"));
        assert_has(&text(mock.request("/console/map", None).await), &["place-basement", "<rect"]);
    });
}

#[test]
fn only_shared_settings_count_as_differences() {
    run(async {
        assert_has(&Mock::healthy().page("/console/settings").await, &["equal those of"]);
        let mock = Mock::healthy();
        mock.edit("eu-west", "settings", |it| it["settings"][0]["value"] = json!("debug"));
        let page = mock.page("/console/settings").await;
        assert!(page.contains("class=\"differs\">debug<") && !page.contains("equal those of"));
    });
}

#[test]
fn removal_and_promotion_need_the_typed_name() {
    run(async {
        let mock = Mock::healthy();
        for path in ["/console/members/remove", "/console/members/promote"] {
            assert_eq!(mock.request(path, Some("region=eu-west&confirm=yes")).await.status, 400);
        }
        let form = "region=eu-west&confirm=eu-west&lost=true";
        assert_eq!(mock.request("/console/members/remove", Some(form)).await.status, 303);
        assert_eq!(mock.changes(), ["DELETE /v1/members/eu-west?lost=true"]);
    });
}

#[test]
fn the_regions_page_shows_the_progress_of_a_state_transfer() {
    run(async {
        let mock = Mock::healthy();
        for (transfer, shown) in [
            (
                json!({"donor": "x", "phase": "copying", "done": 1200, "total": 5000, "left_ms": 90_000}),
                "Copying the state from x: 1,200 of 5,000 items, about 1 min 30 s left",
            ),
            (
                json!({"donor": "x", "phase": "replaying", "done": 7, "total": null, "left_ms": null}),
                "during the copy from x: 7 changes<",
            ),
        ] {
            mock.edit(OWN, "members", |body| body["members"][1]["transfer"] = transfer);
            assert_has(&mock.page("/console/members").await, &[shown]);
        }
    });
}
