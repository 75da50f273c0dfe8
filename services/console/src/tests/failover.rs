//! The buttons of an outage, and the pages to which they lead.

use std::sync::Arc;

use serde_json::json;
use tombolo_replication::access::Scope;

use super::{Mock, OWN, assert_has, grant, run};

const COST: &str = "Writes that only ap-southeast has are missing until it returns. \
    They may then lose to newer ones, and show as conflicts.";

/// A cluster that has lost `region`. The home of `accounts` is `ap-southeast`.
fn without(region: &str) -> Arc<Mock> {
    let mock = Mock::healthy();
    for other in super::REGIONS.into_iter().filter(|other| *other != region) {
        mock.set_link(other, region, "down", "silence");
    }
    mock.edit(OWN, "members", |it| it["agreement"]["silent"] = json!([region]));
    mock.edit(OWN, "region", |it| it["clock"] = json!("2026-01-02T03:04:44.000Z"));
    mock.edit(OWN, "tables/accounts/home", |it| {
        *it = json!({
            "table": "accounts", "home": "ap-southeast", "epoch": 1, "state": "", "deposed": [],
            "stranded": [], "dry_run": true, "stranded_complete": false,
            "note": format!("{region} is unreachable, so its unreplicated writes are unknown"),
        });
    });
    mock
}

/// The link of the button with this `label`.
fn button(page: &str, label: &str) -> String {
    let (before, _) = page.split_once(&format!("\">{label}…</a>")).expect(page);
    format!("/console/{}", before.rsplit('"').next().unwrap().replace("&#38;", "&"))
}

#[test]
fn a_button_and_its_cost_stand_beside_their_table_and_the_command_is_folded() {
    run(async {
        let page = without("ap-southeast").page("/console").await;
        let (shown, folded) = page.split_once("Details and commands").unwrap();
        let lines: Vec<_> = shown.split("class=\"effect\"").collect();
        let [head, failing, degraded] = lines[..] else { panic!("{shown}") };
        assert_has(head, &["Failing: 2 of 3 regions are up", "for 39 s", "Start ap-southeast"]);
        assert_has(failing, &["accounts:", ">Move accounts to us-east…<", COST]);
        assert!(degraded.contains("users:") && !degraded.contains("class=\"button\""));
        assert!(!shown.contains("tombolo failover"));
        assert_has(folded, &["tombolo failover accounts", "-up\">2 of 3<", "-failing\">1 of 2<"]);
    });
}

#[test]
fn a_viewer_who_may_not_act_reads_the_step_and_its_cost() {
    run(async {
        let mock = without("ap-southeast");
        mock.sign_in("ada", grant(&[Scope::Monitor]));
        assert_has(&mock.page("/console").await, &["<strong>Move accounts to us-east.<", COST]);
    });
}

#[test]
fn the_page_of_a_move_repeats_its_label_and_cost_and_folds_the_other_kinds() {
    run(async {
        let mock = without("ap-southeast");
        let link = button(&mock.page("/console").await, "Move accounts to us-east");
        let page = mock.page(&link).await;
        let (shown, folded) = page.split_once("<details id=\"other-moves\"").unwrap();
        assert_has(shown, &["<h1>Move accounts to us-east<", COST]);
        assert!(folded.contains("kind-forced") && !shown.contains("kind-forced"));
        let preview = mock.page(&link.replace("failover", "failover/stranded")).await;
        assert_has(&preview, &[">Move accounts to us-east<", "ap-southeast may hold further"]);
    });
}

#[test]
fn the_page_that_stops_a_wait_speaks_of_no_move_and_no_missing_write() {
    run(async {
        let mock = without("eu-west");
        mock.edit(OWN, "tables", |it| it["tables"][0]["strategy"]["acks"] = json!("sync"));
        let link = button(&mock.page("/console").await, "Stop waiting for eu-west");
        let cost = "Writes then have only 2 copies until it returns.";
        assert_has(&mock.page(&link).await, &["<h1>Stop waiting for eu-west<", cost]);
        let preview = mock.page(&link.replace("failover", "failover/stranded")).await;
        assert_has(&preview, &["stays the home", ">Stop waiting for eu-west<"]);
        assert!(!preview.contains("move from") && !preview.contains("left in the old home"));
    });
}

#[test]
fn any_other_page_looks_its_remedy_up_and_shows_no_words_of_the_link() {
    run(async {
        let mock = Mock::healthy();
        let link = button(&mock.page("/console").await, "Change accounts");
        let page = mock.page(&link).await;
        assert_has(&page, &["<strong>Change accounts.<", "alter accounts --acks semi_sync"]);
        let forged = mock.page(&link.replace("Change", "Drop")).await;
        assert!(!forged.contains("id=\"followed\""));
    });
}
