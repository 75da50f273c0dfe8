//! These bodies answer `/v1/audit`.

use serde::{Deserialize, Serialize};

/// A page of the audit log.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Audit))]
pub struct AuditBody {
    pub entries: Vec<AuditEntryBody>,
    /// The cursor of the next page, or null at the end.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub next: Option<String>,
    /// The regions whose entries are missing from this page.
    pub unreachable: Vec<String>,
}

/// An operator's action, or the refusal of one.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = AuditEntry))]
pub struct AuditEntryBody {
    /// The entry's id. As a cursor, it leads to the entries before it.
    pub id: String,
    /// The time of the result, by that region's clock.
    #[cfg_attr(feature = "openapi", schema(format = DateTime))]
    pub at: String,
    /// The region that got the call.
    pub region: String,
    /// The token's name, `jwt:` and a subject, `local operator` or `anonymous`.
    pub who: String,
    /// The method and the route, or `login`, `logout` or `recover`.
    pub action: String,
    /// The path, and details from the body.
    pub target: String,
    /// `ok`, the error's code, or `interrupted` if the client left before the result.
    pub outcome: String,
}
