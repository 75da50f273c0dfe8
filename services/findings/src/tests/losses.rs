//! A possible loss of writes is a finding for seven days.

use serde_json::{Value, json};

use super::{after, changed, findings};
use crate::Severity;

/// Returns the members' losses. The regions' clocks read noon on 9 January.
fn emptied(times: &[&str]) -> Value {
    let loss = |at| json!({"region": "c", "cause": "empty", "at": at, "last": {}});
    json!({"losses": times.iter().map(loss).collect::<Vec<_>>()})
}

#[test]
fn a_loss_is_found_once_and_for_seven_days() {
    let old = "2030-01-02T11:59:59.000Z";
    let recent = "2030-01-02T12:00:01.000Z";
    let latest = "2030-01-08T00:00:00.000Z";
    let problem =
        |at| format!("c came back empty at {at}, so writes that only it held may be lost");
    assert_eq!(after(&[("/0/members", &emptied(&[old]))]), "");
    assert_eq!(after(&[("/2/members", &emptied(&[old, recent]))]), problem(recent));
    let both = [("/0/members", &emptied(&[recent])), ("/1/members", &emptied(&[recent, latest]))];
    assert_eq!(after(&both), problem(latest));
}

#[test]
fn a_partial_copy_names_transactions_and_ends_after_seven_days() {
    let found = |at| {
        let losses = json!({"losses": [{"region": "c", "cause": "partial", "at": at, "last": {}}]});
        findings(changed(&[("/1/members", &losses)]), &[])
    };
    assert!(found("2030-01-02T11:59:59.000Z").is_empty());
    let [finding] = &found("2030-01-09T11:00:00.000Z")[..] else { panic!("not one finding") };
    assert_eq!(finding.severity, Severity::Warning);
    assert!(finding.problem.ends_with("so its transactions may be incomplete"));
    assert!(finding.advice.contains("write the missing parts again"));
}
