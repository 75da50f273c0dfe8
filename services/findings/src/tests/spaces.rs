//! A survey names the space of each finding, and reports a shared cause once.

use serde_json::{Value, json};

use super::{NAMES, healthy, lose};
use crate::{ClusterStatus, ExaminedSpace, Survey};

fn listed(name: &str) -> Value {
    json!({
        "name": name, "id": name, "regions": ["b", "c"], "witness": "a", "outside": "relay", "state": "active",
        "copies": [{"region": "b", "state": "member"}, {"region": "c", "state": "member"}],
        "here": {"role": "member", "status": "serving"},
    })
}

fn listing(spaces: &[Value]) -> Value {
    let mut cluster = healthy(&NAMES);
    for report in cluster["regions"].as_array_mut().unwrap() {
        report["region"]["spaces"] = json!(spaces);
    }
    cluster
}

fn status(cluster: Value) -> ClusterStatus {
    ClusterStatus::gathered(serde_json::from_value(cluster).unwrap(), "http://h:2".into())
}

fn examined(name: &str, change: impl FnOnce(&mut Value)) -> ExaminedSpace {
    let mut cluster = healthy(&["b", "c"]);
    cluster["regions"][0]["region"]["space"] = json!(name);
    change(&mut cluster);
    ExaminedSpace { name: name.into(), reports: Ok((status(cluster), Vec::new())) }
}

/// Asserts that there is one finding for each of the `expected`, with that problem and that part of a remedy.
#[track_caller]
fn assert_found(cluster: Value, others: &[ExaminedSpace], expected: &[(&str, &str)]) {
    let Survey { alarms, risks } = Survey::new(&status(cluster), &[], others);
    let found: Vec<_> = alarms.iter().chain(&risks).map(|it| (&it.problem, it.remedy())).collect();
    assert_eq!(found.len(), expected.len(), "{found:#?}");
    for ((problem, remedy), (beginning, part)) in found.iter().zip(expected) {
        assert!(problem.starts_with(beginning) && remedy.contains(part), "{problem}: {remedy}");
    }
}

#[test]
fn a_dead_region_gives_one_finding_for_all_spaces() {
    let mut cluster = listing(&[listed("x"), listed("y")]);
    assert_found(cluster.clone(), &["x", "y"].map(|name| examined(name, |_| {})), &[]);
    lose(&mut cluster, "c");
    let others = ["x", "y"].map(|name| examined(name, |space| lose(space, "c")));
    assert_found(
        cluster,
        &others,
        &[("spaces default, x and y: a and b cannot reach c", "Start c")],
    );
}

#[test]
fn a_shared_finding_keeps_the_command_of_each_space() {
    let leaderless = |space: &mut Value| {
        let agreement = &mut space["regions"][0]["members"]["agreement"];
        agreement["leader"] = Value::Null;
        agreement["silent"] = json!(["c"]);
    };
    let commands = "--space x --admin-url http://h:2` and `tombolo members promote --space y";
    assert_found(
        listing(&[listed("x"), listed("y")]),
        &["x", "y"].map(|name| examined(name, leaderless)),
        &[("spaces x and y: there is no majority of regions without c", commands)],
    );
}

#[test]
fn a_remedy_for_default_acts_in_no_other_space() {
    let mut cluster = listing(&[listed("x")]);
    let link = &mut cluster["regions"][0]["links"]["links"][0];
    link["state"] = json!("paused");
    link["reason"] = json!("paused here");
    let Survey { alarms, .. } = Survey::new(&status(cluster), &[], &[examined("x", |_| {})]);
    let remedy = "`tombolo links resume b --space default --admin-url http://h:2`";
    assert!(alarms.iter().any(|alarm| alarm.remedy().contains(remedy)), "{alarms:#?}");
}

#[test]
fn a_failed_copy_explains_its_missing_link() {
    let mut cluster = listing(&[listed("x")]);
    let others = [examined("x", |space| lose(space, "c"))];
    assert_found(cluster.clone(), &others, &[("space x: b cannot reach c", "")]);
    cluster["regions"][0]["region"]["spaces"][0]["copies"][1]["state"] = json!("founding");
    cluster["regions"][2]["region"]["spaces"][0]["here"] =
        json!({"role": "member", "status": "failed", "error": "no room"});
    assert_found(cluster, &others, &[("space x: the copy in c has failed: no room", "log of c")]);
}

#[test]
fn each_unfinished_change_is_reported() {
    for (state, problem, remedy) in [
        ("founding", "space x: c has not started", ""),
        ("joining", "space x: c is still joining", "`tombolo members --space x`"),
        ("leaving", "space x: c is still leaving", "remove c --lost --space x`"),
        ("erasing", "space x: c has not confirmed that it erased", ""),
    ] {
        let mut space = listed("x");
        space["copies"][1]["state"] = json!(state);
        assert_found(listing(&[space]), &[], &[(problem, remedy)]);
    }
}

#[test]
fn omissions_and_a_space_without_reports_are_named() {
    let mut lacking = listed("x");
    lacking["witness"] = Value::Null;
    let mut cluster = listing(&[lacking, listed("y")]);
    cluster["regions"][1]["region"]["unused_space_sections"] = json!(["z"]);
    let interval = &mut cluster["regions"][0]["settings"]["settings"][0];
    interval["value"] = json!("86400");
    let silent = ExaminedSpace { name: "y".into(), reports: Err("forbidden".into()) };
    assert_found(
        cluster,
        &[examined("x", |_| {}), silent],
        &[
            ("space y: it could not be examined: forbidden", "`tombolo doctor --space y`"),
            ("b has the section [spaces.z]", ""),
            ("space x: two regions without a witness", "x --witness a --admin-url"),
            ("space x: no region takes scheduled backups", "backup.interval_s under [spaces.x]"),
        ],
    );
}
