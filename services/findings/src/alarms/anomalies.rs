//! The recent anomalies of all regions are one alarm. No region learns of a correction, so it ends by itself.

use std::collections::BTreeMap;

use tombolo_bodies::anomalies::{AnomalyBody, CorrectionBody};

use crate::check::Check;
use crate::finding::Finding;
use crate::format;
use crate::remedy::{Remedy, RemedyAction};
use crate::status::ClusterStatus;

/// The anomalies that the alarm names.
const NAMED: usize = 5;

pub(super) fn alarm(status: &ClusterStatus) -> Option<Finding> {
    let reports = || status.current().map(|(_, region)| &region.anomalies);
    // Regions can differ in what they know of one anomaly.
    let knowledge = |it: &AnomalyBody| (it.regions.len(), it.corrections.len());
    let mut distinct = BTreeMap::<_, &AnomalyBody>::new();
    for anomaly in reports().flat_map(|it| &it.items).filter(|it| it.is_recent) {
        let known = distinct.entry((&anomaly.table, &anomaly.key, &anomaly.id)).or_insert(anomaly);
        if knowledge(known) < knowledge(anomaly) {
            *known = anomaly;
        }
    }
    let count = reports().map(|it| it.recent).fold(distinct.len(), usize::max);
    if count == 0 {
        return None;
    }
    let mut named: Vec<_> = distinct.into_values().collect();
    named.sort_by(|one, other| other.found_at.cmp(&one.found_at));
    named.truncate(NAMED);

    let title = match count {
        1 => "1 anomaly has left a wrong value".to_owned(),
        _ => format!("{} anomalies have left wrong values", format::count(count as u64)),
    };
    let facts = [title.clone()].into_iter().chain(named.iter().map(|it| describe(it)));
    let remedies = named.iter().flat_map(|anomaly| {
        anomaly.corrections.iter().map(move |correction| remedy(status, anomaly, correction))
    });
    Some(Finding {
        id: "anomalies".into(),
        title,
        effect: "A write has counted more than once, or content has expired too early.".into(),
        remedies: remedies.collect(),
        ..Finding::warning(
            Check::Items,
            facts.collect::<Vec<_>>().join("; "),
            "`GET /v1/region` lists all anomalies; see docs/build/retries.md#anomalies. This finding ends \
             `requests.idempotency_ttl_s` after the last one, also if you correct them. Write expired \
             content again, and correct each double unless its item was deleted or replaced since.",
        )
    })
}

fn describe(anomaly: &AnomalyBody) -> String {
    let AnomalyBody { kind, table, key, regions, amount, fields, .. } = anomaly;
    let item = format!("key {} in {table}", format::key(key));
    let regions = format::list(regions);
    if kind == AnomalyBody::EARLY_EXPIRY {
        return format!("{item} expired in {regions} although its TTL was extended in time");
    }
    let fields = fields.iter().take(NAMED).map(|(at, by)| format!("{by} in {}", format::key(at)));
    let amounts: Vec<_> = amount.iter().map(i64::to_string).chain(fields).collect();
    let counted = format!("{item} counted one write in {regions}");
    if amounts.is_empty() {
        counted
    } else {
        format!("{counted}, with a surplus of {}", format::list(&amounts))
    }
}

fn remedy(status: &ClusterStatus, anomaly: &AnomalyBody, correction: &CorrectionBody) -> Remedy {
    let AnomalyBody { table, key, .. } = anomaly;
    let mut command =
        status.command(&["patch"]).arg(table).arg(key).arg(correction.body.to_string());
    if let Some(key) = correction.headers.get(CorrectionBody::IDEMPOTENCY_KEY) {
        command = command.option("--idempotency-key", key);
    }
    if let Some(tag) = correction.headers.get(CorrectionBody::IF_MATCH) {
        command = command.option("--if-match", tag.trim_matches('"'));
    }
    Remedy::new(
        RemedyAction::Correct { table: table.clone(), key: key.clone() },
        format!("Correct {}", format::key(key)),
        "The correction is a new write, and subtracts the surplus from the present value.",
        command,
    )
}
