//! The Storage page, the alarms on capacity, and the risks of the Overview.

use serde_json::{Value, json};

use super::alarms::alarms;
use super::{Mock, OWN, SINCE, assert_has, run};

fn resource(name: &str, used: u64, level: &str) -> Value {
    json!({
        "name": name, "description": format!("the {name}"), "used": used, "limit": 5000, "unit": "count",
        "setting": format!("{name}.max"), "remedy": "Raise it.", "level": level, "full_in_s": 7200,
    })
}

fn rows(html: &str) -> Vec<&str> {
    html.split("<tr id=\"capacity-").skip(1).filter_map(|rest| rest.split('"').next()).collect()
}

#[test]
fn the_panel_begins_with_the_worst_resource_and_folds_those_under_half() {
    run(async {
        let mock = Mock::healthy();
        let calm: Vec<_> = [("r1", 100), ("r2", 2499), ("r3", 2500), ("r4", 3000)]
            .map(|(name, used)| resource(name, used, "ok"))
            .into();
        mock.edit(OWN, "capacity", |it| it["resources"] = json!(calm));
        mock.edit("eu-west", "capacity", |it| {
            it["resources"] = json!([resource("r1", 4900, "critical")]);
        });
        let page = mock.page("/console/storage").await;
        let (shown, folded) = page.split_once("capacity-others").unwrap();
        assert_eq!(rows(shown), ["r1", "r4", "r3"]);
        assert_eq!(rows(folded), ["r2"]);
        assert_has(&page, &[">R1 <", "4,900", "gauge bad", "<small>full in 2 hours"]);
        let overview = mock.page("/console").await;
        assert_eq!(alarms(&overview), ["capacity-r1-eu-west"]);
        assert_has(&overview, &["setting is r1.max"]);
    });
}

#[test]
fn a_region_of_an_earlier_release_shows_its_disk() {
    run(async {
        for region in [OWN, "eu-west"] {
            let mock = Mock::healthy();
            mock.edit(region, "capacity", |it| *it = json!({"status": 404}));
            mock.edit(region, "region", |it| {
                it["resources"] = json!({"disk_free_bytes": 500, "disk_total_bytes": 1000});
            });
            let page = mock.page("/console/storage").await;
            assert_eq!(rows(&page), ["disk"]);
            assert_has(&page, &[">0 alarms<", &format!("the memory of {region} are known")]);
        }
    });
}

#[test]
fn storage_begins_with_each_region_s_backups() {
    run(async {
        let mock = Mock::healthy();
        mock.edit("eu-west", "settings", |it| {
            it["settings"][0]["key"] = json!("backup.interval_s");
            it["settings"][0]["value"] = json!("21600");
        });
        mock.edit("eu-west", "region", |it| {
            it["clock"] = json!("2026-01-02T03:07:15.000Z");
            it["last_backup_at"] = json!(SINCE);
            it["backup_placement"] = json!({
                "version": 0, "is_backed_up": true, "is_scheduled": true, "failed_at": "FAILED",
            });
            it["backup_archive"] =
                json!({"from": "FROM", "until": "UNTIL", "bytes": 1, "is_stalled": true});
        });
        let page = mock.page("/console/storage").await;
        let (backups, _) = page.split_once("id=\"capacity\"").unwrap();
        let (others, row) = backups.split_once("id=\"backup-eu-west\"").unwrap();
        assert_has(row, &[SINCE, "every 6 hours", ">FAILED<", ">FROM<", ">UNTIL<", "stalled"]);
        assert_has(others, &["id=\"backup-us-east\"", ">none<", ">nothing<"]);
        assert_has(&mock.page("/console").await, &["id=\"newest-backup\">3 minutes ago<"]);
    });
}

#[test]
fn a_failed_call_for_the_capacity_is_a_risk() {
    run(async {
        let mock = Mock::healthy();
        mock.edit("eu-west", "region", |it| it["version"] = json!("0.4.0"));
        mock.edit("eu-west", "capacity", |it| *it = json!({"status": 503}));
        assert_has(&mock.page("/console").await, &["the capacity of eu-west is unknown"]);
    });
}

#[test]
fn a_member_that_stays_away_is_one_alarm_and_may_be_removed_only_near_a_limit() {
    run(async {
        let mock = Mock::healthy();
        mock.set_link(OWN, "eu-west", "down", "silence");
        mock.set_link("ap-southeast", "eu-west", "down", "silence");
        mock.edit(OWN, "capacity", |it| {
            it["held"] = json!({
                "members": ["eu-west"], "since_s": 600, "uncollected_items": 9, "resource": "disk",
                "resources": ["disk"], "full_in_s": 28_800,
            });
        });
        let page = mock.page("/console").await;
        assert_eq!(alarms(&page), ["link-eu-west"]);
        assert!(page.contains("in about 8 hours") && !page.contains("members/remove"), "{page}");

        mock.edit(OWN, "capacity", |it| {
            it["resources"] = json!([resource("disk", 4250, "warning")]);
        });
        assert_has(
            &mock.page("/console").await,
            &["members/remove?region=eu-west", "can then return only empty"],
        );
    });
}

#[test]
fn a_risk_is_listed_with_its_remedy_and_is_no_alarm() {
    run(async {
        let page = Mock::healthy().page("/console").await;
        assert_has(&page, &[">0 alarms<", ">1 risk<", "tables alter accounts --acks semi_sync"]);
    });
}
