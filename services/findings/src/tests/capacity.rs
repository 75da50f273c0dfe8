//! Resources, refusals, absent members, the feed and certificates.

use serde_json::{Value, json};

use super::homes::without;
use super::{NAMES, changed, findings};
use crate::{Check, Finding, Severity, by_cause};

fn journal(level: &str, used: u64, full_in_s: Option<u64>) -> Value {
    json!({
        "name": "journal", "description": "the journal", "used": used, "limit": 8_000, "unit": "bytes",
        "setting": "journal.journal_bytes_max", "remedy": "Bring the member back.", "level": level,
        "growth_per_s": 1.5, "full_in_s": full_in_s,
    })
}

fn with_capacity(capacity: &Value) -> Vec<Finding> {
    findings(changed(&[("/1", &json!({"capacity": capacity}))]), &[])
}

fn with_region(members: &Value) -> Vec<Finding> {
    findings(changed(&[("/1/region", members)]), &[])
}

#[track_caller]
fn only(mut findings: Vec<Finding>) -> Finding {
    assert_eq!(findings.len(), 1, "{findings:#?}");
    findings.remove(0)
}

#[test]
fn a_resource_has_the_level_that_its_region_gives_it() {
    assert!(with_capacity(&json!({"resources": [journal("ok", 7_999, Some(1))]})).is_empty());

    let warning =
        only(with_capacity(&json!({"resources": [journal("warning", 6_400, Some(10_800))]})));
    assert_eq!((warning.severity, warning.check), (Severity::Warning, Check::Capacity));
    assert_eq!(
        warning.problem,
        "b uses 80% of its limit for the journal: 6.4 kB of 8.0 kB; at this rate it is full in 3 hours"
    );
    assert_eq!(
        warning.remedy(),
        "Bring the member back. The setting is journal.journal_bytes_max."
    );

    let full = only(with_capacity(&json!({"resources": [journal("critical", 8_000, Some(0))]})));
    assert_eq!(full.severity, Severity::Error);
    assert_eq!(full.problem, "b uses 100% of its limit for the journal: 8.0 kB of 8.0 kB");
}

#[test]
fn an_alarm_names_the_largest_items() {
    let mut resource = journal("warning", 7_000, None);
    resource["items"] = json!([
        {"table": "redis-0", "key": "jobs", "bytes": 7_000},
        {"table": "followers", "key": "ann", "bytes": 2_000},
    ]);
    let problem = only(with_capacity(&json!({"resources": [resource]}))).problem;
    let named = "; key jobs in redis-0 takes 7.0 kB; key ann in followers takes 2.0 kB";
    assert!(problem.ends_with(named), "{problem}");
}

#[test]
fn a_missing_capacity_is_a_warning_unless_the_release_has_none() {
    let of_release = |version: &str| {
        let mut found = with_region(&json!({"version": version}));
        found.retain(|finding| finding.check == Check::Capacity);
        found
    };
    assert!(of_release("0.3.0").is_empty());
    let missing = only(of_release("0.4.0"));
    assert_eq!(missing.severity, Severity::Warning);
    assert_eq!(missing.problem, "the capacity of b is unknown, except for its disk and its memory");
}

#[test]
fn the_disk_keeps_its_check_and_is_named_once() {
    let mut disk = journal("critical", 7_900, None);
    disk["name"] = json!("disk");
    let capacity = json!({"capacity": {"resources": [disk]}});
    for storage_full in [false, true] {
        let resources = json!({"disk_free_bytes": 0, "disk_total_bytes": 9});
        let region = json!({"storage_full": storage_full, "resources": resources});
        let found = only(findings(changed(&[("/1", &capacity), ("/1/region", &region)]), &[]));
        assert_eq!((found.severity, found.check), (Severity::Error, Check::Space));
    }
}

#[test]
fn refusals_are_judged_by_their_number_and_their_share() {
    let after = |requests: u64, refused: u64| {
        let codes = json!({"overloaded": 1, "rate_limited": 0, "storage_full": refused - 1});
        let refusals = json!({
            "window_s": 300, "requests": requests, "refused": refused, "refusing_s": 30, "codes": codes,
        });
        with_capacity(&json!({"resources": [], "refusals": refusals}))
    };
    assert!(after(9, 9).is_empty());
    assert!(after(2_001, 20).is_empty());
    assert_eq!(only(after(2_000, 20)).severity, Severity::Warning);
    let error = only(after(200, 20));
    assert_eq!(error.severity, Severity::Error);
    assert_eq!(
        error.problem,
        "b refused 20 of 200 requests (10%) for lack of room in the last 5 minutes: 19 storage_full and 1 overloaded"
    );
}

#[test]
fn a_burst_of_refusals_is_no_alarm() {
    let refusals = json!({
        "window_s": 300, "requests": 900, "refused": 900, "refusing_s": 25, "codes": {"overloaded": 900},
    });
    assert!(with_capacity(&json!({"resources": [], "refusals": refusals})).is_empty());
}

/// Returns the findings of a cluster whose regions `a` and `b` both wait for `c`. The journal of `b` has `level`.
fn all_waiting_for_c(mut cluster: Value, level: &str) -> Vec<Finding> {
    for (index, level, full_in_s) in [(0, "ok", None), (1, level, Some(28_800))] {
        let held = json!({
            "members": ["c"], "since_s": 4_000, "uncollected_items": 123_456, "resource": "journal",
            "resources": ["journal"], "full_in_s": full_in_s,
        });
        cluster["regions"][index]["capacity"] =
            json!({"resources": [journal(level, 1, None)], "held": held});
    }
    findings(cluster, &[])
}

fn waiting_for_c(cluster: Value, level: &str) -> Finding {
    only(all_waiting_for_c(cluster, level).into_iter().filter(|it| it.id == "held-c").collect())
}

#[test]
fn an_absent_member_is_one_finding_about_the_region_that_is_full_first() {
    assert_eq!(
        waiting_for_c(without(&NAMES, &["c"]), "ok").problem,
        "b has waited 67 minutes for c, and keeps the deleted items, tombstones and journal of \
         123,456 writes for it; b will reach its limit for the journal in about 8 hours"
    );
}

#[test]
fn far_from_a_limit_the_growth_is_a_consequence_of_the_outage_and_offers_no_removal() {
    let outage = only(by_cause(all_waiting_for_c(without(&NAMES, &["c"]), "ok")));
    assert_eq!(outage.title, "c is unreachable");
    let held = only(outage.consequences);
    assert_eq!(held.remedy(), "No limit is near yet. The growth ends with the return of c.");
}

#[test]
fn near_a_limit_the_removal_is_offered_with_its_cost() {
    assert_eq!(
        waiting_for_c(without(&NAMES, &["c"]), "warning").remedy(),
        "A limit is near. Bring c back, or raise the limit. Otherwise remove each region that stays \
         away. To do so, run `tombolo members remove c --admin-url http://a:2`. This cannot be \
         undone: c can then return only empty. Writes that only it has stay in its directory, where \
         `tombolo export-unshipped` finds them."
    );
}

#[test]
fn no_command_removes_a_member_while_the_agreement_has_no_leader() {
    let mut cluster = without(&NAMES, &["c"]);
    cluster["regions"][0]["members"]["agreement"]["leader"] = Value::Null;
    let held = waiting_for_c(cluster, "warning");
    assert!(held.remedies.is_empty());
    assert!(held.advice.ends_with("A removal needs a majority of regions."));
}

#[test]
fn no_command_removes_a_member_that_another_region_reaches() {
    let paused = json!({"state": "paused", "reason": "paused here"});
    let held = waiting_for_c(changed(&[("/0/links/links/1", &paused)]), "warning");
    assert_eq!(held.remedy(), "A limit is near. Bring c back, or raise the limit.");
}

#[test]
fn no_command_removes_a_member_that_copies_a_snapshot() {
    let copying = json!({"state": "needs_snapshot"});
    let cluster = changed(&[("/0/links/links/1", &copying), ("/1/links/links/1", &copying)]);
    assert!(waiting_for_c(cluster, "warning").remedies.is_empty());
}

#[test]
fn a_feed_is_named_if_its_bytes_end_it_before_half_of_its_retention() {
    let after = |reach_s: u64, is_cut_short: bool| {
        with_region(&json!({"feed": {
            "reach_s": reach_s, "retention_s": 86_400, "bytes": 250_000_000, "bytes_max": 268_435_456,
            "is_cut_short": is_cut_short,
        }}))
    };
    assert!(after(432, false).is_empty());
    assert!(after(43_200, true).is_empty());
    assert_eq!(only(after(0, true)).check, Check::Feed);
    let short = only(after(432, true));
    assert_eq!(
        short.problem,
        "the feed of b reaches back 7 minutes instead of 24 hours, because it may keep only 268.4 MB"
    );
    assert!(short.advice.contains("needs 50.0 GB. Raise changes.bytes_max to 50000000000, and"));
}

#[test]
fn a_short_lived_certificate_neither_warns_early_nor_hides_another() {
    let after = |authority_days: u64| {
        with_region(&json!({"security": {
            "unprotected": [], "certificate_days_left": 0.5, "certificates": [
                {"name": "https", "days_left": 0.5, "notice_days": 0.17},
                {"name": "authority", "days_left": authority_days, "notice_days": 60},
            ],
        }}))
    };
    assert!(after(60).is_empty());
    let due = only(after(59));
    assert_eq!(due.problem, "a certificate of b expires in 59 days");
    assert!(due.advice.contains("tls.ca_file"));
}
