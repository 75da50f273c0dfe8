//! A table that takes no writes is named, although its home runs.

use serde_json::{Value, json};

use super::homes::{table, without};
use super::{NAMES, changed, findings, healthy};
use crate::{Check, Finding, by_cause};

/// Lets the first region report that `c` takes `t` over from `b`.
fn taking_over(mut cluster: Value, lasted_ms: u64) -> Value {
    let takeover = json!({"table": "t", "home": "c", "former": "b", "change": "a:1:65535:7", "lasted_ms": lasted_ms});
    cluster["regions"][0]["region"]["takeovers"] = json!([takeover]);
    cluster
}

fn errors(cluster: Value, home: &str, acks: &str) -> Vec<Finding> {
    let all = findings(cluster, &[table("t", home, acks)]).into_iter();
    all.filter(|finding| finding.check == Check::Tables && finding.is_error()).collect()
}

fn command(finding: &Finding) -> String {
    finding.remedies[0].command.to_string().replace(" --admin-url http://a:2", "")
}

fn lagging(inbound_lag_ms: u64) -> Value {
    json!({"state": "lagging", "inbound_lag_ms": inbound_lag_ms})
}

#[test]
fn a_takeover_that_lasts_is_undone_by_a_move_to_the_former_home() {
    assert!(errors(taking_over(healthy(&NAMES), 4_999), "c", "async").is_empty());
    let found = errors(taking_over(healthy(&NAMES), 5_000), "c", "async");
    assert_eq!(found[0].problem, "writes to t fail, because the home c is still taking over");
    assert!(found[0].failing.contains("t"));
    assert_eq!(command(&found[0]), "tombolo failover t --to b");
}

#[test]
fn without_the_former_home_the_region_with_the_least_lag_is_forced() {
    for (behind, to) in [(0, "c"), (1, "a")] {
        let mut cluster = taking_over(without(&NAMES, &["b"]), 5_000);
        // The links of a lead to b and c, and those of c to a and b.
        cluster["regions"][behind]["links"]["links"][1 - behind]["inbound_lag_ms"] = json!(3_000);
        let found = errors(cluster, "c", "async");
        assert_eq!(command(&found[0]), format!("tombolo failover t --to {to} --force"));
        assert!(found[0].remedy().contains("Even acknowledged writes may be missing"));
    }
}

#[test]
fn a_takeover_is_over_once_any_region_has_seen_its_end() {
    let is_named = |report: Value| {
        let cluster = taking_over(changed(&[("/2/region", &report)]), 5_000);
        !errors(cluster, "c", "async").is_empty()
    };
    assert!(!is_named(json!({"takeovers": [], "version_vector": {"a:1:65535": 8}})));
    // This region does not know the takeover yet, and the next one runs an earlier release.
    assert!(is_named(json!({"takeovers": [], "version_vector": {"a:1:65535": 6}})));
    assert!(is_named(json!({"version_vector": {"a:1:65535": 8}})));
}

#[test]
fn a_table_is_named_if_it_needs_a_follower_that_is_far_behind() {
    let problems = |late: &[&str], lag_ms, acks| -> Vec<_> {
        let lag = lagging(lag_ms);
        let changes: Vec<_> = late.iter().map(|link| (*link, &lag)).collect();
        errors(changed(&changes), "a", acks).into_iter().map(|it| it.problem).collect()
    };
    let [b, c] = ["/1/links/links/0", "/2/links/links/0"];
    let waits = |late| {
        [format!(
            "writes to t fail, because they wait for {late}, at least 10 seconds behind the home a"
        )]
    };
    assert_eq!(problems(&[c], 10_000, "sync"), waits("c"));
    assert_eq!(problems(&[b, c], 10_000, "semi_sync"), waits("b and c"));
    assert!(problems(&[c], 9_999, "sync").is_empty());
    assert!(problems(&[c], 10_000, "semi_sync").is_empty());
    assert!(problems(&[b, c], 10_000, "async").is_empty());
}

#[test]
fn the_lag_that_stops_a_table_is_its_only_alarm() {
    let behind = || changed(&[("/2/links/links/0", &lagging(20_000))]);
    for (cluster, home) in [(behind(), "a"), (taking_over(behind(), 5_000), "c")] {
        let mut alarms = findings(cluster, &[table("t", home, "sync")]);
        alarms.retain(|finding| !finding.id.is_empty());
        let [alarm] = &by_cause(alarms)[..] else { panic!("not one alarm") };
        assert!(alarm.is_error() && alarm.title == "c is lagging behind a", "{alarm:?}");
        assert_eq!(alarm.failing_tables().collect::<Vec<_>>(), ["t"]);
    }
}
