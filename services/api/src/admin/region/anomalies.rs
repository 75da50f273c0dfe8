//! A region reports each of its anomalies with the calls that correct it.
//!
//! A correction's idempotency key follows from the doubled request. So it is the same in each region, and a correction
//! that is sent twice counts once while that key lives. A corrected double stays in the report: a key's hash includes
//! its access token, so a region cannot recognize a correction.

use core::time::Duration;
use std::collections::BTreeMap;

use serde_json::{Value, json};
use tokio::time::{Instant, timeout_at};
use tombolo_bodies::anomalies::{AnomaliesBody, AnomalyBody, CorrectionBody};
use tombolo_region::{Region, SurplusText};
use tombolo_replication::anomaly::{Anomaly, AnomalyKind, Double};
use tombolo_replication::{ItemKey, TableName};

use crate::data::versions::VersionEncoder;
use crate::http::percent::encode;
use crate::http::rfc3339;
use crate::request::ApiRequest;
use crate::request::context::ApiContext;

/// The time that one report spends on texts. The older ones then lack their corrections.
const TEXT_TIME: Duration = Duration::from_secs(1);

/// Lists the anomalies whose items the caller may read, and counts all.
pub(super) async fn body(cx: &ApiContext, request: &ApiRequest<'_>) -> AnomaliesBody {
    let region = &cx.region;
    let anomalies = region.anomalies();
    let catalog = region.data().view().catalog().clone();
    let deadline = Instant::now() + TEXT_TIME;
    let mut items = Vec::new();
    for anomaly in anomalies.iter().rev() {
        let Some(table) = catalog.by_id(&anomaly.item.table) else { continue };
        if !request.context.grants().may_read(table.name.as_str(), anomaly.item.key.as_str()) {
            continue;
        }
        let mut body = describe(anomaly, &table.name, region.health().is_recent(anomaly));
        if let Some(double) = anomaly.double() {
            let prefix = &cx.responses.prefix;
            let path = format!("{prefix}/v1/tables/{}/item?key={}", table.name, encode(&body.key));
            add_amounts(&mut body, double, &path);
            if let Some(text) = surplus_text(region, &anomaly.item, double, deadline).await
                && let Ok(version) = VersionEncoder::local(region).encode(&text.version)
            {
                add_text(&mut body, &text, &version, &path);
            }
        }
        items.push(body);
    }
    let recent = anomalies.iter().filter(|anomaly| region.health().is_recent(anomaly)).count();
    AnomaliesBody { count: anomalies.len(), recent, items }
}

/// Describes an anomaly without its amount and its corrections.
fn describe(anomaly: &Anomaly, table: &TableName, is_recent: bool) -> AnomalyBody {
    let (kind, id, dots) = match &anomaly.kind {
        AnomalyKind::Double(double) => {
            let id = format!("{:032x}", u128::from_be_bytes(double.key.0));
            (AnomalyBody::DOUBLE, id, double.attempts().iter().map(|it| it.dot).collect())
        }
        AnomalyKind::EarlyExpiry(expiry) => {
            (AnomalyBody::EARLY_EXPIRY, expiry.deleted_by.to_string(), vec![expiry.deleted_by])
        }
    };
    AnomalyBody {
        id,
        kind: kind.to_owned(),
        table: table.to_string(),
        key: anomaly.item.key.as_str().to_owned(),
        found_at: rfc3339::text(anomaly.found_at_ms),
        is_recent,
        regions: dots.iter().map(|dot| dot.replica.region.to_string()).collect(),
        amount: None,
        fields: BTreeMap::new(),
        corrections: Vec::new(),
    }
}

/// Adds the amounts of counters, and one correction for each surplus attempt. The attempts count from 1.
fn add_amounts(body: &mut AnomalyBody, double: &Double, path: &str) {
    let narrow = |amounts: &BTreeMap<String, i128>, sign: i128| -> BTreeMap<String, i64> {
        let fitting = amounts.iter().filter_map(|(pointer, amount)| {
            Some((pointer.clone(), i64::try_from(amount.saturating_mul(sign)).ok()?))
        });
        fitting.collect()
    };
    body.fields = narrow(&double.amounts(), 1);
    body.amount = body.fields.remove("");
    for (nth, amounts) in (2_usize..).zip(double.surplus_amounts()) {
        let fields = narrow(amounts, -1);
        let by = fields.get("").map_or_else(|| json!(fields), |amount| json!(amount));
        let call = correction(&body.id, &nth.to_string(), path, json!({"increment": by}));
        body.corrections.push(call);
    }
}

/// Adds the surplus length of a text, and the deletion of its last span. Each deletion makes a new version, so the
/// next span has to wait for the next report.
fn add_text(body: &mut AnomalyBody, text: &SurplusText, version: &str, path: &str) {
    let length: usize = text.spans.iter().map(ExactSizeIterator::len).sum();
    body.amount = i64::try_from(length).ok();
    let Some(span) = text.spans.last() else { return };
    let deletion = json!({"delete": {"at": span.start, "count": span.len()}});
    // The calls of one double differ in their versions, which may be longer than a key.
    let name = blake3::hash(version.as_bytes()).to_hex();
    let mut call = correction(&body.id, &name[..8], path, deletion);
    call.headers.insert(CorrectionBody::IF_MATCH.to_owned(), format!("\"{version}\""));
    body.corrections.push(call);
}

fn correction(id: &str, name: &str, path: &str, body: Value) -> CorrectionBody {
    let key = (CorrectionBody::IDEMPOTENCY_KEY.to_owned(), format!("anomaly-{id}-{name}"));
    CorrectionBody {
        method: "PATCH".to_owned(),
        path: path.to_owned(),
        headers: [key].into(),
        body,
    }
}

/// Finds the surplus characters, if `double` has edited a text. The report goes on without a text that is unreadable.
async fn surplus_text(
    region: &Region,
    item: &ItemKey,
    double: &Double,
    deadline: Instant,
) -> Option<SurplusText> {
    if Instant::now() >= deadline {
        return None;
    }
    let account = region.memory().account();
    let found = timeout_at(deadline, region.texts().surplus(item, double, &account)).await.ok()?;
    found.inspect_err(|error| tracing::debug!(%error, "an anomaly lacks its correction")).ok()?
}
