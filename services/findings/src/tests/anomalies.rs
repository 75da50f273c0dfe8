//! The recent anomalies of all regions are one finding, with the commands that correct them.

use serde_json::{Value, json};

use super::{after, changed, findings};

fn report(recent: usize, items: &[&Value]) -> Value {
    json!({"anomalies": {"count": 9, "recent": recent, "items": items}})
}

fn anomaly(kind: &str, regions: &[&str]) -> Value {
    json!({
        "id": "1f", "kind": kind, "table": "points", "key": "ann's /1", "regions": regions,
        "found_at": "2030-01-09T11:00:00.000Z", "is_recent": true, "amount": null, "corrections": [],
    })
}

#[test]
fn a_double_is_named_once_with_the_correction_that_any_region_knows() {
    let vague = anomaly("double", &["a", "b"]);
    let mut exact = vague.clone();
    exact["amount"] = json!(5);
    exact["corrections"] = json!([{
        "method": "PATCH", "path": "", "headers": {"Idempotency-Key": "anomaly-1f-2"},
        "body": {"increment": -5},
    }]);
    let reports = [("/0/region", &report(1, &[&vague])), ("/1/region", &report(1, &[&exact]))];
    let [finding] = &findings(changed(&reports), &[])[..] else { panic!("not one finding") };
    assert_eq!(
        finding.problem,
        "1 anomaly has left a wrong value; key ann's /1 in points counted one write in a and b, \
         with a surplus of 5"
    );
    assert_eq!(
        finding.remedies[0].command.to_string(),
        r#"tombolo patch points 'ann'\''s /1' '{"increment":-5}' --idempotency-key anomaly-1f-2 --url http://a:2"#
    );
}

#[test]
fn only_recent_anomalies_are_a_finding() {
    let mut expiry = anomaly("early_expiry", &["b"]);
    assert_eq!(
        after(&[("/2/region", &report(2, &[&expiry]))]),
        "2 anomalies have left wrong values; key ann's /1 in points expired in b although its TTL \
         was extended in time"
    );
    expiry["is_recent"] = json!(false);
    assert_eq!(after(&[("/2/region", &report(0, &[&expiry]))]), "");
}
