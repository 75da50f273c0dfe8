//! The alarms of the Overview.

use serde_json::json;

use super::{Mock, OWN, SINCE, assert_has, run};

pub(super) fn alarms(page: &str) -> Vec<&str> {
    page.split("id=\"alarm-").skip(1).filter_map(|rest| rest.split('"').next()).collect()
}

#[test]
fn a_healthy_cluster_has_no_alarm() {
    run(async {
        let page = Mock::healthy().page("/console").await;
        assert_has(
            &page,
            &[
                "Healthy: 3 of 3 regions are up, and all 2 tables work.",
                "Every link is up",
                "id=\"tables-failing\">0 of 2<",
                "id=\"open-conflicts\">5<",
                "id=\"newest-backup\">none<",
            ],
        );
    });
}

#[test]
fn a_dead_region_raises_one_alarm_with_cause_effect_and_remedy() {
    run(async {
        let mock = Mock::healthy();
        mock.set_link(OWN, "ap-southeast", "down", "connection refused");
        mock.set_link("eu-west", "ap-southeast", "down", "connection refused");
        mock.edit(OWN, "members", |it| it["agreement"]["silent"] = json!(["ap-southeast"]));
        let page = mock.page("/console").await;
        assert_eq!(alarms(&page), ["link-ap-southeast"]);
        assert_has(
            &page,
            &[
                "ap-southeast (Singapore) is unreachable",
                &format!("class=\"since\"><time datetime=\"{SINCE}\""),
                "us-east and eu-west cannot reach ap-southeast at h:1: connection refused",
                "1,200 changes (48.0 kB) of us-east",
                "accounts:</strong> No writes or strong reads",
                "users:</strong> Reads and writes work",
                "tombolo failover accounts --to us-east --unplanned --admin-url http://localhost:7402",
            ],
        );
    });
}

#[test]
fn a_report_from_before_the_silence_is_no_sign_of_life() {
    run(async {
        let mock = Mock::healthy();
        mock.set_link(OWN, "ap-southeast", "down", "the connection was closed");
        for (silence_ms, is_alive) in [(200, false), (3000, true)] {
            mock.edit(OWN, "links", |it| it["links"][0]["last_heard_ms"] = json!(silence_ms));
            assert_eq!(mock.page("/console").await.contains("can still reach"), is_alive);
        }
    });
}

#[test]
fn a_region_that_is_behind_shows_the_changes_that_wait_for_it() {
    run(async {
        let mock = Mock::healthy();
        mock.set_link("ap-southeast", OWN, "lagging", "behind");
        assert_has(
            &mock.page("/console").await,
            &[
                "ap-southeast (Singapore) is lagging behind us-east",
                "of us-east, not yet acknowledged by ap-southeast",
            ],
        );
    });
}

#[test]
fn a_sync_table_is_blocked_unless_the_lost_region_is_deposed() {
    run(async {
        let mock = Mock::healthy();
        mock.set_link(OWN, "eu-west", "down", "silence");
        mock.set_link("ap-southeast", "eu-west", "down", "silence");
        mock.edit(OWN, "members", |it| it["agreement"]["silent"] = json!(["eu-west"]));
        mock.edit(OWN, "tables", |it| it["tables"][0]["strategy"]["acks"] = json!("sync"));
        assert_has(
            &mock.page("/console").await,
            &["Writes wait for eu-west, and time out", "accounts --to ap-southeast --force"],
        );
        mock.edit(OWN, "tables", |it| it["tables"][0]["deposed"] = json!(["eu-west"]));
        let page = mock.page("/console").await;
        assert!(page.contains("Writes continue") && !page.contains("--force"));
    });
}

#[test]
fn missing_copies_raise_an_alarm_unless_a_stalled_disk_explains_them() {
    run(async {
        let mock = Mock::healthy();
        mock.edit("eu-west", "region", |it| it["impairment"] = json!("disk_stalled"));
        mock.edit(OWN, "tables", |it| it["tables"][0]["deposed"] = json!(["eu-west"]));
        assert_eq!(alarms(&mock.page("/console").await), ["disk-eu-west"]);
        mock.edit(OWN, "tables", |it| it["tables"][0]["strategy"]["followers"] = json!(2));
        let page = mock.page("/console").await;
        assert_eq!(alarms(&page), ["disk-eu-west"]);
        assert_has(&page, &["Writes to accounts have fewer copies"]);
        mock.edit("eu-west", "region", |it| it["impairment"] = json!(null));
        tokio::time::advance(std::time::Duration::from_secs(1)).await;
        assert_has(&mock.page("/console").await, &["alarm-copies", "do not wait for eu-west"]);
    });
}

#[test]
fn a_single_cut_link_offers_no_failover() {
    run(async {
        let mock = Mock::healthy();
        mock.set_link(OWN, "ap-southeast", "down", "silence");
        let page = mock.page("/console").await;
        assert_has(&page, &["eu-west can still reach ap-southeast", "Check the network"]);
        assert_has(&page, &["reach the home ap-southeast through another region"]);
        assert!(!page.contains("tombolo failover"));
    });
}

#[test]
fn a_command_for_a_region_without_a_known_url_says_where_to_run_it() {
    run(async {
        let mock = Mock::healthy();
        mock.set_link(OWN, "eu-west", "paused", "paused here");
        mock.set_link(OWN, "ap-southeast", "paused", "paused by ap-southeast");
        let page = mock.page("/console").await;
        assert_has(
            &page,
            &["id=\"resume-eu-west\"", "links resume us-east # on the machine of ap-southeast"],
        );
        assert!(page.contains("id=\"resume-ap-southeast\""));
    });
}

#[test]
fn faults_of_other_regions_show_once_each_and_critical_ones_first() {
    run(async {
        let mock = Mock::healthy();
        mock.set_link("eu-west", "ap-southeast", "down", "silence");
        mock.set_link("ap-southeast", "eu-west", "down", "silence");
        mock.set_link("eu-west", OWN, "lagging", "behind");
        mock.edit("eu-west", "region", |it| it["storage_full"] = json!(true));
        for index in 0..2 {
            mock.edit(OWN, "links", |it| it["links"][index]["wrong_clock"] = json!([OWN]));
        }
        assert_eq!(
            alarms(&mock.page("/console").await),
            ["storage-eu-west", "link-ap-southeast_eu-west", "clock-us-east"]
        );
    });
}

#[test]
fn promotion_is_offered_only_without_a_majority() {
    run(async {
        let mock = Mock::healthy();
        mock.edit(OWN, "members", |it| it["agreement"]["leader"] = json!(null));
        for silent in [&["eu-west"][..], &["eu-west", "ap-southeast"]] {
            mock.edit(OWN, "members", |it| it["agreement"]["silent"] = json!(silent));
            let page = mock.page("/console").await;
            assert_eq!(alarms(&page), ["agreement"]);
            assert_eq!(page.contains("members/promote"), silent.len() == 2);
        }
    });
}

#[test]
fn unprotected_listeners_and_expiring_certificates_raise_alarms() {
    run(async {
        for (days, expected, words) in [
            (60, &["unprotected-us-east"][..], "without protection: api and admin.<"),
            (59, &["unprotected-us-east", "certificate-eu-west"], "expires in 59 days"),
            (-1, &["certificate-eu-west", "unprotected-us-east"], "eu-west has expired"),
        ] {
            let mock = Mock::healthy();
            let open = json!({"unprotected": ["api", "admin"], "certificate_days_left": null});
            mock.edit(OWN, "region", |it| it["security"] = open);
            let expiring = json!({"unprotected": [], "certificate_days_left": days});
            mock.edit("eu-west", "region", |it| it["security"] = expiring);
            let page = mock.page("/console").await;
            assert_eq!(alarms(&page), expected);
            assert_has(&page, &[words]);
        }
    });
}

#[test]
fn scarce_space_and_memory_of_an_earlier_release_raise_alarms() {
    run(async {
        for (free, memory, expected) in [
            (100, 500, &[][..]),
            (99, 501, &["capacity-disk-eu-west", "capacity-memory-eu-west"]),
            (0, 500, &["storage-eu-west"]),
        ] {
            let mock = Mock::healthy();
            mock.edit("eu-west", "capacity", |it| *it = json!({"status": 404}));
            mock.edit("eu-west", "region", |it| {
                it["storage_full"] = json!(free == 0);
                it["resources"] = json!({
                    "disk_free_bytes": free, "disk_total_bytes": 1000,
                    "memory_bytes": memory, "memory_bytes_max": 500,
                });
            });
            assert_eq!(alarms(&mock.page("/console").await), expected);
        }
    });
}
