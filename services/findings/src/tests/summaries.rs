//! An outage is one verdict and one alarm, and each remedy stands beside its table.

use serde_json::{Value, json};
use tombolo_bodies::tables::TableBody;

use super::homes::{table, without};
use super::{NAMES, changed, healthy, lose, table_with};
use crate::{AlarmSummary, ClusterStatus, ExaminedSpace, RegionState, Survey, Verdict, by_cause};

fn status(cluster: Value) -> ClusterStatus {
    ClusterStatus::gathered(serde_json::from_value(cluster).unwrap(), "http://a:2".into())
}

fn multi_leader(name: &str) -> TableBody {
    table_with(name, &json!({"mode": "multi_leader"}))
}

/// Returns the verdict, and then the lines of each alarm.
fn shown(cluster: Value, tables: &[TableBody], others: &[ExaminedSpace]) -> Vec<String> {
    let status = status(cluster);
    let alarms = by_cause(Survey::new(&status, tables, others).alarms);
    let mut lines = vec![Verdict::new(&status, tables, others, &alarms).to_string()];
    for alarm in &alarms {
        lines.push(format!("{}. {}", alarm.title, alarm.advice));
        let summary = AlarmSummary::new(alarm);
        let described = |remedy: &&crate::Remedy| format!("[{}] {}", remedy.label, remedy.cost);
        lines.extend(summary.remedies.iter().map(described));
        for line in &summary.tables {
            lines.push(format!("{} {}: {}", line.level.label(), line.tables, line.text));
            lines.extend(line.remedies.iter().map(described));
        }
        for step in &summary.steps {
            lines.push(step.finding.title.clone());
            lines.extend(step.remedies.iter().map(described));
        }
        lines.extend(summary.notes.iter().map(|title| format!("({title})")));
    }
    lines
}

#[test]
fn a_healthy_cluster_has_only_its_verdict() {
    let verdict = |names: &[&str], tables: &[&str]| {
        shown(healthy(names), &tables.iter().copied().map(multi_leader).collect::<Vec<_>>(), &[])
    };
    assert_eq!(
        verdict(&["a"], &[]),
        ["Healthy: 1 of 1 region is up, and there are no tables yet."]
    );
    assert_eq!(
        verdict(&NAMES, &["t"]),
        ["Healthy: 3 of 3 regions are up, and the only table works."]
    );
    assert_eq!(
        verdict(&NAMES, &["t", "u"]),
        ["Healthy: 3 of 3 regions are up, and all 2 tables work."]
    );
}

#[test]
fn each_remedy_stands_beside_its_table_with_its_cost() {
    let mut tables = vec![
        table("orders", "c", "async"),
        table("ledger", "a", "sync"),
        table("payments", "b", "semi_sync"),
    ];
    tables.extend(["t", "u", "v", "w"].map(multi_leader));
    let expected = [
        "Failing: 2 of 3 regions are up, and 2 of 7 tables fail.",
        "c is unreachable. Start c, or mend its network. It then catches up by itself.",
        "failing orders: No writes or strong reads, as the home is c.",
        "[Move orders to a] Writes that only c has are missing until it returns. \
         They may then lose to newer ones, and show as conflicts.",
        "failing ledger: Writes wait for c, and time out.",
        "[Stop waiting for c] Writes then have only 2 copies until it returns.",
        "degraded 4 tables: Reads and writes work, but may lack the last 9 ms from c.",
        "working payments: ",
    ];
    assert_eq!(shown(without(&NAMES, &["c"]), &tables, &[]), expected);
}

#[test]
fn an_outage_that_stops_no_table_is_degraded() {
    let lines = shown(without(&NAMES, &["c"]), &[multi_leader("t")], &[]);
    assert_eq!(lines[0], "Degraded: 2 of 3 regions are up, and the only table works.");
}

#[test]
fn many_tables_share_one_remedy() {
    let tables = ["t", "u", "v", "w"].map(|name| table(name, "c", "semi_sync"));
    let expected = [
        "failing t, u, v, w: No writes or strong reads, as the home is c.",
        "[Move the tables of c to a] Writes that c has not acknowledged may be discarded.",
    ];
    assert_eq!(shown(without(&NAMES, &["c"]), &tables, &[])[2..], expected);
}

#[test]
fn each_waiting_table_has_a_remedy_that_names_it() {
    let names = ["t", "u", "v", "w"];
    let lines = shown(without(&NAMES, &["c"]), &names.map(|name| table(name, "a", "sync")), &[]);
    let cost = "Writes then have only 2 copies until it returns.";
    assert_eq!(lines[3..], names.map(|name| format!("[Stop waiting for c in {name}] {cost}")));
}

#[test]
fn a_table_fails_while_its_home_catches_up() {
    let cluster = changed(&[("/2/region", &json!({"catching_up": true}))]);
    let lines = shown(cluster, &[table("t", "c", "async"), table("u", "a", "async")], &[]);
    assert_eq!(lines[0], "Failing: 3 of 3 regions are up, and 1 of 2 tables fails.");
    assert_eq!(lines[2..], ["failing t: Requests for items in c get 503."]);
}

#[test]
fn of_two_outages_a_table_stands_in_that_of_its_home() {
    let five = ["a", "b", "c", "d", "e"];
    let expected = [
        "Failing: 3 of 5 regions are up, and 1 of 1 table fails.",
        "d is unreachable. Start d, or mend its network. It then catches up by itself.",
        "e is unreachable. Start e, or mend its network. It then catches up by itself.",
        "failing t: No writes or strong reads, as the home is e.",
        "[Move t to a] Even acknowledged writes may be missing until e returns.",
    ];
    assert_eq!(shown(without(&five, &["d", "e"]), &[table("t", "e", "semi_sync")], &[]), expected);
}

#[test]
fn without_a_majority_the_promotion_is_a_step_of_the_one_alarm() {
    let mut cluster = without(&NAMES, &["b", "c"]);
    cluster["regions"][0]["members"]["agreement"]["leader"] = Value::Null;
    let lines = shown(cluster, &[table("t", "c", "async")], &[]);
    let expected = [
        "Failing: 1 of 3 regions is up, and 1 of 1 table fails.",
        "a cannot reach any other region. Check the network of a, and that the other regions run.",
        "failing t: No writes or strong reads, as the home is c.",
        "No majority of regions",
        "[Promote a] If they still run, the cluster splits, and each side decides by itself.",
        "(Tables have lost their home c)",
    ];
    assert_eq!(lines, expected);
}

#[test]
fn a_full_disk_fails_the_tables_that_a_lag_would_call_working() {
    let cluster = changed(&[
        ("/1/region", &json!({"storage_full": true})),
        ("/0/links/links/0", &json!({"state": "lagging", "inbound_lag_ms": 20_000})),
    ]);
    let lines = shown(cluster, &[table("t", "a", "sync")], &[]);
    assert_eq!(lines[0], "Failing: 3 of 3 regions are up, and 1 of 1 table fails.");
    assert_eq!(lines[2], "failing t: Writes in b fail with 507. Reads work, but grow stale.");
}

#[test]
fn a_region_that_serves_nothing_is_failing_although_it_lists_no_table() {
    let lines = shown(changed(&[("/0/region", &json!({"catching_up": true}))]), &[], &[]);
    assert_eq!(lines[0], "Failing: 3 of 3 regions are up, and some data is not served.");
}

#[test]
fn a_table_of_another_space_has_its_own_line_and_remedy() {
    let mut space = healthy(&NAMES);
    space["regions"][0]["region"]["space"] = json!("eu");
    lose(&mut space, "c");
    let reports = Ok((status(space), vec![table("orders", "a", "sync")]));
    let others = [ExaminedSpace { name: "eu".into(), reports }];
    let expected = [
        "Failing: 2 of 3 regions are up, and 1 of 2 tables fails.",
        "c is unreachable. Start c, or mend its network. It then catches up by itself.",
        "failing eu/orders: Writes wait for c, and time out.",
        "[Stop waiting for c] Writes then have only 2 copies until it returns.",
        "working orders: ",
    ];
    assert_eq!(shown(without(&NAMES, &["c"]), &[table("orders", "a", "async")], &others), expected);
}

#[test]
fn a_pause_is_one_alarm_although_it_stops_a_table_in_only_one_space() {
    let paused = json!({"state": "paused", "reason": "paused here"});
    let mut space = healthy(&["a", "c"]);
    space["regions"][0]["region"]["space"] = json!("eu");
    for member in ["state", "reason"] {
        space["regions"][0]["links"]["links"][0][member] = paused[member].clone();
    }
    let reports = Ok((status(space), vec![table("orders", "c", "async")]));
    let others = [ExaminedSpace { name: "eu".into(), reports }];
    let lines = shown(changed(&[("/0/links/links/1", &paused)]), &[], &others);
    assert_eq!(lines.iter().filter(|line| line.contains(" is paused")).count(), 1, "{lines:#?}");
    assert_eq!(lines.iter().filter(|line| line.starts_with("[Resume")).count(), 2, "{lines:#?}");
    assert!(lines.last().unwrap().starts_with("failing eu/orders: No writes"), "{lines:#?}");
}

#[test]
fn each_state_of_a_region_has_its_words() {
    let state_of_c = |cluster: Value| {
        let status = status(cluster);
        RegionState::of(&status, &status.reports[2]).to_string()
    };
    let with_link = |members: Value| changed(&[("/0/links/links/1", &members)]);
    let since = "2030-01-09T11:59:21.000Z";
    assert_eq!(state_of_c(healthy(&NAMES)), "up");
    assert_eq!(
        state_of_c(with_link(json!({"state": "lagging", "inbound_lag_ms": 12_000}))),
        "lagging 12 s"
    );
    assert_eq!(state_of_c(with_link(json!({"state": "paused"}))), "paused");
    assert_eq!(state_of_c(changed(&[("/2/region", &json!({"catching_up": true}))])), "catching up");
    assert_eq!(state_of_c(with_link(json!({"state": "down", "since": since}))), "link down 39 s");
    let mut lost = with_link(json!({"since": since}));
    lose(&mut lost, "c");
    assert_eq!(state_of_c(lost), "down 39 s");
}
