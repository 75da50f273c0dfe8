//! One alarm for each cause, and their number on every page.

use futures_util::StreamExt;
use serde_json::json;
use tokio::time::Instant;
use tombolo_replication::access::Scope;

use super::alarms::alarms;
use super::{Mock, OWN, assert_has, grant, run, text};
use crate::ResponseContent;

const AP: &str = "ap-southeast";
const EU: &str = "eu-west";

fn failing(page: &str) -> Vec<&str> {
    let marks = page.split("data-failing=\"").nth(1).unwrap().split('"').next().unwrap();
    ["accounts", "users"].into_iter().filter(|table| marks.contains(table)).collect()
}

#[test]
fn a_lost_or_paused_region_explains_the_election_and_the_missing_copies() {
    run(async {
        for (state, reason) in [("down", "silence"), ("paused", "paused by eu-west")] {
            let mock = Mock::healthy();
            mock.set_link(OWN, EU, state, reason);
            mock.set_link(AP, EU, state, reason);
            mock.edit(OWN, "members", |it| it["agreement"]["leader"] = json!(null));
            mock.edit(OWN, "members", |it| it["agreement"]["silent"] = json!([EU]));
            mock.edit(OWN, "tables", |it| it["tables"][0]["strategy"]["acks"] = json!("sync"));
            mock.edit(OWN, "tables", |it| it["tables"][0]["deposed"] = json!([EU]));
            let page = mock.page("/console").await;
            assert_eq!(alarms(&page), ["link-eu-west"]);
            assert_has(&page, &[">1 alarm<", "electing a coordinator", "fewer copies"]);
        }
    });
}

#[test]
fn a_region_that_is_cut_off_has_one_alarm_with_the_remedies_of_all() {
    run(async {
        let mock = Mock::healthy();
        mock.set_link(OWN, EU, "down", "silence");
        mock.set_link(OWN, AP, "down", "silence");
        mock.edit(OWN, "members", |it| it["agreement"]["leader"] = json!(null));
        mock.edit(OWN, "members", |it| it["agreement"]["silent"] = json!([EU, AP]));
        let page = mock.page("/console").await;
        assert_eq!((alarms(&page), failing(&page)), (vec!["isolated-us-east"], vec!["accounts"]));
        assert_has(&page, &["Critical", "members/promote", "not merely cut off"]);
    });
}

#[test]
fn a_full_disk_explains_its_own_lag_and_no_other() {
    run(async {
        let mock = Mock::healthy();
        mock.edit(AP, "region", |it| it["storage_full"] = json!(true));
        for (from, to) in [(AP, OWN), (AP, EU), (EU, OWN)] {
            mock.set_link(from, to, "lagging", "behind");
        }
        let page = mock.page("/console").await;
        assert_eq!(alarms(&page), ["storage-ap-southeast", "link-eu-west"]);
        assert_eq!(failing(&page), ["accounts"]);
    });
}

#[test]
fn a_function_that_fails_in_two_tables_is_one_alarm_and_marks_both() {
    run(async {
        let mock = Mock::healthy();
        let failure = |table| json!({"table": table, "count": 1, "function": "f", "version": 1, "key": "k", "error": ""});
        mock.edit(OWN, "region", |it| {
            it["resolver_failures"] = json!(["accounts", "users"].map(failure));
        });
        let page = mock.page("/console").await;
        assert_eq!(
            (alarms(&page), failing(&page)),
            (vec!["resolver-f"], vec!["accounts", "users"])
        );
    });
}

#[test]
fn the_number_waits_for_no_peer_and_needs_the_monitor_scope() {
    run(async {
        let mock = Mock::healthy();
        let began = Instant::now();
        mock.resources.lock().retain(|(region, _), _| region == OWN);
        mock.set_link(OWN, AP, "down", "silence");
        for (scope, is_shown) in [(Scope::Monitor, true), (Scope::Read, false)] {
            mock.sign_in("ada", grant(&[scope]));
            let page = text(mock.request("/console/tables", None).await);
            assert_eq!([">1 alarm<", "alarms-badge"].map(|it| page.contains(it)), [is_shown; 2]);
        }
        assert_eq!(Instant::now(), began);
    });
}

#[test]
fn a_page_without_updates_gets_each_new_number_once() {
    run(async {
        let mock = Mock::healthy();
        let ResponseContent::Events(mut events) = mock.request("/console/events", None).await.body
        else {
            panic!("the body is no stream")
        };
        assert_has(&events.next().await.unwrap(), &["event: alarms", ">0 alarms<"]);
        mock.set_link(OWN, AP, "paused", "paused here");
        assert_eq!(
            events.by_ref().take(8).collect::<String>().await.matches(">1 alarm<").count(),
            1
        );
        mock.edit(OWN, "links", |it| *it = json!({"status": 500}));
        assert_has(&events.take(4).collect::<String>().await, &["Alarms unknown"]);
    });
}
