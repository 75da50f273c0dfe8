//! The remedies for tables whose home or followers are lost.

use serde_json::{Value, json};
use tombolo_bodies::tables::TableBody;

use super::{NAMES, findings, healthy, lose};
use crate::{Check, ClusterStatus, Severity, by_cause, refused_move};

pub(super) fn table(name: &str, home: &str, acks: &str) -> TableBody {
    let followers = (acks == "semi_sync").then_some(1);
    let strategy =
        json!({"mode": "leader_follower", "home": home, "acks": acks, "followers": followers});
    super::table_with(name, &strategy)
}

pub(super) fn without(names: &[&str], lost: &[&str]) -> Value {
    let mut cluster = healthy(names);
    for name in lost {
        lose(&mut cluster, name);
    }
    cluster
}

/// Returns every command that the findings offer, without the address.
fn commands(cluster: Value, tables: &[TableBody]) -> Vec<String> {
    let remedies = findings(cluster, tables).into_iter().flat_map(|finding| finding.remedies);
    remedies.map(|it| it.command.to_string().replace(" --admin-url http://a:2", "")).collect()
}

#[test]
fn a_dead_home_is_an_error_whose_only_remedy_is_a_failover() {
    let tables = [table("t", "c", "async")];
    let found = findings(without(&NAMES, &["c"]), &tables);
    let checks: Vec<_> = found.iter().map(|it| (it.severity, it.check)).collect();
    assert_eq!(checks, [(Severity::Error, Check::Reachability), (Severity::Error, Check::Tables)]);
    assert_eq!(found[1].problem, "writes to t fail, because the home c is unreachable");
    let remedy = "If c stays down, fail its tables over. To do so, run \
        `tombolo failover t --to a --unplanned --admin-url http://a:2`. \
        Writes that only c has are missing until it returns. \
        They may then lose to newer ones, and show as conflicts.";
    assert_eq!(found[1].remedy(), remedy);

    let grouped = by_cause(found);
    assert_eq!(grouped.len(), 1);
    assert!(grouped[0].is_error());
    assert_eq!(grouped[0].advice, "Start c, or mend its network. It then catches up by itself.");
    assert_eq!(grouped[0].consequences[0].remedy(), remedy);
}

#[test]
fn a_dead_home_stays_lost_after_the_journal_has_dropped_its_changes() {
    let mut cluster = without(&NAMES, &["c"]);
    for report in cluster["regions"].as_array_mut().unwrap() {
        let link = &mut report["links"]["links"][1];
        link["state"] = json!("needs_snapshot");
        link["last_heard_ms"] = json!(14_400_000);
    }
    let grouped = by_cause(findings(cluster, &[table("t", "c", "async")]));
    assert_eq!(grouped.len(), 1, "{grouped:#?}");
    assert_eq!(grouped[0].title, "c is unreachable");
    assert!(grouped[0].problem.contains("no answer, and it will need a snapshot"));
    assert!(grouped[0].consequences[0].remedy().contains("`tombolo failover t --to a --unplanned"));
}

#[test]
fn many_tables_move_with_one_command() {
    let tables = ["t", "u", "v", "w"].map(|name| table(name, "c", "async"));
    assert_eq!(
        commands(without(&NAMES, &["c"]), &tables),
        ["tombolo failover --from c --to a --unplanned"]
    );
}

#[test]
fn the_new_home_is_a_region_that_takes_writes() {
    let mut cluster = without(&NAMES, &["c"]);
    cluster["regions"][0]["region"]["impairment"] = json!("disk_full");
    assert_eq!(
        commands(cluster, &[table("t", "c", "async")]),
        ["tombolo failover t --to b --unplanned"]
    );
}

#[test]
fn a_move_is_forced_if_every_copy_of_a_write_may_be_away() {
    let five = ["a", "b", "c", "d", "e"];
    let tables = [table("t", "e", "semi_sync")];
    assert_eq!(
        commands(without(&five, &["e"]), &tables),
        ["tombolo failover t --to a --unplanned"]
    );
    assert_eq!(
        commands(without(&five, &["d", "e"]), &tables),
        ["tombolo failover t --to a --force"]
    );
}

#[test]
fn a_lost_follower_is_deposed_by_a_move_to_the_present_home() {
    let tables = [table("t", "b", "sync"), table("u", "b", "semi_sync")];
    assert_eq!(commands(without(&NAMES, &["c"]), &tables), ["tombolo failover t --to b --force"]);
}

#[test]
fn without_a_majority_the_promotion_comes_first() {
    let mut cluster = without(&NAMES, &["b", "c"]);
    cluster["regions"][0]["members"]["agreement"]["leader"] = Value::Null;
    assert_eq!(commands(cluster, &[table("t", "c", "async")]), ["tombolo members promote"]);
}

#[test]
fn a_refused_move_is_offered_a_failover_only_if_the_home_is_lost_and_at_fault() {
    let remedy = |lost: &[&str], code: &str, blamed: &str| {
        let cluster = serde_json::from_value(without(&NAMES, lost)).unwrap();
        let status = ClusterStatus::gathered(cluster, "http://a:2".to_owned());
        let refusal = json!({"status": 503, "detail": "", "code": code, "regions": [blamed]});
        let refusal = serde_json::from_value(refusal).unwrap();
        let finding = refused_move(&status, &[table("t", "c", "async")], "b", &refusal)?;
        Some(finding.remedies[0].command.to_string().replace(" --admin-url http://a:2", ""))
    };
    let command = |flag| Some(format!("tombolo failover t --to b {flag}"));
    assert_eq!(remedy(&["c"], "home_unavailable", "c"), command("--unplanned"));
    assert_eq!(remedy(&["c"], "quorum_unavailable", "c"), command("--force"));
    assert_eq!(remedy(&["b", "c"], "home_unavailable", "b"), None);
    assert_eq!(remedy(&[], "home_unavailable", "c"), None);
}

#[test]
fn a_table_away_from_a_fit_declared_home_gets_a_notice_with_both_remedies() {
    let notices = |cluster, declared: &str| {
        let mut table = table("t", "b", "semi_sync");
        table.declared_home = Some(declared.to_owned());
        let all = findings(cluster, &[table]).into_iter();
        let notices = all.filter(|finding| finding.severity == Severity::Notice);
        notices.flat_map(|finding| [finding.problem.clone(), finding.remedy()]).collect::<Vec<_>>()
    };
    let expected = [
        "table t has its home in b, away from its declared home c",
        "To keep it there, run `tombolo tables alter t --home b`. Otherwise move it back. \
         To do so, run `tombolo failover --back t --admin-url http://a:2`. \
         Writes wait for a moment. None is lost.",
    ];
    assert_eq!(notices(healthy(&NAMES), "c"), expected);

    assert!(notices(healthy(&NAMES), "b").is_empty());
    let catching_up = super::changed(&[("/2/region", &json!({"catching_up": true}))]);
    for cluster in [without(&NAMES, &["c"]), without(&NAMES, &["b"]), catching_up] {
        assert!(notices(cluster, "c").is_empty());
    }
}

#[test]
fn a_lost_home_is_said_to_move_by_itself_only_with_three_voters() {
    let outlook = |voters: &[&str]| {
        let mut cluster = without(&["a", "b"], &["b"]);
        cluster["regions"][0]["members"]["agreement"]["voters"] = json!(voters);
        let strategy = json!({"mode": "leader_follower", "home": "b", "acks": "sync", "failover_after_ms": 1500});
        findings(cluster, &[super::table_with("t", &strategy)]).remove(0).effects.remove(0).text
    };
    assert!(
        outlook(&["a"]).ends_with("It does not move by itself, because that needs three voters.")
    );
    assert!(outlook(&["a", "b", "w"]).ends_with("It moves by itself if enough regions are left."));
}
