//! These types serialize a link's circuit breakers.

use serde::Serialize;
use tombolo_actors::BreakerStatus;
use tombolo_replication::circuit_breaker::Transition;

use crate::http::rfc3339;

/// One circuit breaker of a link.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct Breaker {
    /// The traffic that it guards: `replication`, `forwarding` or `quorum`.
    path: String,
    /// `closed`, `open` or `half_open`.
    state: String,
    /// `silence`, `errors`, `slowness` or `paused`; null while it is closed.
    #[cfg_attr(test, schema(required))]
    cause: Option<String>,
    /// The cause in words.
    #[cfg_attr(test, schema(required))]
    reason: Option<String>,
    /// The time at which it last opened or closed.
    #[cfg_attr(test, schema(format = DateTime))]
    since: String,
    /// Its latest transitions since the region started, newest first.
    #[cfg_attr(test, schema(max_items = 16))]
    history: Vec<BreakerTransition>,
}

/// A breaker opened, closed, or stayed open for another cause.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct BreakerTransition {
    #[cfg_attr(test, schema(format = DateTime))]
    at: String,
    /// `open` or `closed`.
    state: String,
    #[cfg_attr(test, schema(required))]
    cause: Option<String>,
    #[cfg_attr(test, schema(required))]
    reason: Option<String>,
}

impl From<&BreakerStatus> for Breaker {
    fn from(BreakerStatus { path, state, history }: &BreakerStatus) -> Self {
        Self {
            path: (*path).to_owned(),
            state: state.to_string(),
            cause: history.fault().map(|fault| fault.cause.to_string()),
            reason: history.fault().map(|fault| fault.reason.clone()),
            since: rfc3339::text(history.since_ms()),
            history: history.transitions().map(BreakerTransition::from).collect(),
        }
    }
}

impl From<&Transition> for BreakerTransition {
    fn from(Transition { at_ms, fault }: &Transition) -> Self {
        Self {
            at: rfc3339::text(*at_ms),
            state: if fault.is_some() { "open" } else { "closed" }.to_owned(),
            cause: fault.as_ref().map(|fault| fault.cause.to_string()),
            reason: fault.as_ref().map(|fault| fault.reason.clone()),
        }
    }
}
