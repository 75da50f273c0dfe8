//! These bodies list a region's anomalies in `/v1/region`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The wrong results that no region could prevent.
#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Anomalies))]
pub struct AnomaliesBody {
    /// The number that the region keeps, in all tables.
    pub count: usize,
    /// The number of those that it has found within `requests.idempotency_ttl_s`.
    pub recent: usize,
    /// The anomalies, newest first, as far as the token may read their items.
    #[cfg_attr(feature = "openapi", schema(max_items = 1000))]
    pub items: Vec<AnomalyBody>,
}

/// A write that counted more than once, or content that expired although its TTL was extended in time.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Anomaly))]
pub struct AnomalyBody {
    /// Names it among the anomalies of its item, alike in all regions.
    pub id: String,
    /// `double` or `early_expiry`.
    pub kind: String,
    pub table: String,
    pub key: String,
    /// The time at which this region found it.
    #[cfg_attr(feature = "openapi", schema(format = DateTime))]
    pub found_at: String,
    /// True if that was within `requests.idempotency_ttl_s`. Only then is it safe to send a correction a second time.
    pub is_recent: bool,
    /// The regions that have executed the request, or the one that has deleted the content.
    pub regions: Vec<String>,
    /// The amount by which a counter is too high, or the surplus length of a text. It is null for other items, and if
    /// the region does not know it.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub amount: Option<i64>,
    /// The amount by which each counter of a document is too high, by its JSON pointer.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub fields: BTreeMap<String, i64>,
    /// The calls that correct it.
    pub corrections: Vec<CorrectionBody>,
}

/// A call that takes back a surplus attempt. Any region accepts it.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Correction))]
pub struct CorrectionBody {
    pub method: String,
    /// The path with its query.
    pub path: String,
    /// `Idempotency-Key`, and for a text `If-Match`.
    pub headers: BTreeMap<String, String>,
    /// The JSON to send.
    #[cfg_attr(feature = "openapi", schema(value_type = Object))]
    pub body: serde_json::Value,
}

impl AnomalyBody {
    /// The kind of a write that counted more than once.
    pub const DOUBLE: &str = "double";
    /// The kind of content that expired too early.
    pub const EARLY_EXPIRY: &str = "early_expiry";
}

impl CorrectionBody {
    /// The header with the correction's own key.
    pub const IDEMPOTENCY_KEY: &str = "Idempotency-Key";
    /// The header with the quoted version of a text.
    pub const IF_MATCH: &str = "If-Match";
}
