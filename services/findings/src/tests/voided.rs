//! A voided region is named with its remedy, and its loss stays on record.

use serde_json::{Value, json};

use super::{after, changed, findings};

const VOIDED: &str = "b cannot undo writes that a failover discarded, and serves no data";

/// Returns the advice for `b`, given the reports of `a`, `b` and `c`.
fn advice([a, b, c]: [Value; 3]) -> String {
    let voided = json!({"impairment": "voided"});
    let changes = [("/0/region", &a), ("/1/region", &b), ("/1/region", &voided), ("/2/region", &c)];
    let found = findings(changed(&changes), &[]);
    found.into_iter().find(|finding| finding.problem == VOIDED).unwrap().advice
}

#[test]
fn a_backup_comes_first_only_if_no_serving_region_has_all_its_changes() {
    let has = |replica: &str, seq: u64| json!({"version_vector": {replica: seq}});
    let shipped = advice([has("b:1:0", 4), has("b:1:0", 5), has("b:1:0", 5)]);
    assert!(shipped.starts_with("Stop it, set its data directory aside"), "{shipped}");

    let unshipped = advice([has("b:1:0", 4), has("b:1:0", 5), json!({})]);
    assert!(unshipped.starts_with("It has changes that no serving region has."), "{unshipped}");

    // The report of `a` is a moment older.
    let author = json!({"incarnation": "1", "version_vector": {"a:1:0": 4}});
    assert_eq!(advice([author, has("a:1:0", 5), json!({})]), shipped);

    let voided = || json!({"impairment": "voided"});
    let alone = advice([voided(), json!({}), voided()]);
    assert!(alone.starts_with("No answering region can give it data"), "{alone}");
}

#[test]
fn the_loss_names_the_failover() {
    let at = "2030-01-08T00:00:00.000Z";
    let losses = json!({"losses": [{"region": "b", "cause": "voided", "at": at, "last": {}}]});
    let problem =
        format!("b found at {at} that a failover discarded writes which it had committed");
    assert_eq!(after(&[("/0/members", &losses)]), problem);
}
