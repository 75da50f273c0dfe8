//! These bodies answer `/v1/events`.

use serde::{Deserialize, Serialize};

use crate::cluster::UnreachableRegionBody;

/// A page of events.
#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Events))]
pub struct EventsBody {
    pub events: Vec<EventBody>,
    /// The cursor of the next page, or null at the end.
    #[cfg_attr(feature = "openapi", schema(required))]
    pub next: Option<String>,
    /// The regions whose events are missing from this page.
    pub unreachable: Vec<UnreachableRegionBody>,
}

/// A change that a region has seen.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Event))]
pub struct EventBody {
    /// The event's id. As a cursor, it leads to the events before it.
    pub id: String,
    /// The time at which the region saw it, by its own clock.
    #[cfg_attr(feature = "openapi", schema(format = DateTime))]
    pub at: String,
    pub region: String,
    /// `link`, `failover`, `member` or `alarm`.
    pub kind: String,
    /// `info`, `warning` or `critical`.
    pub severity: String,
    /// A sentence for people. Its wording may change.
    pub message: String,
}
