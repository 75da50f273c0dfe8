//! A verification compares the region's data with every peer's, and repairs differences.
//!
//! One runs at a time. It is answered once it is complete, and continues if the client leaves.

use std::collections::BTreeMap;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde::Serialize;
use tombolo_actors::{PeerVerification, Verification};

use crate::admin::region::vector_object;
use crate::http::rfc3339;
use crate::problem::Problem;
use crate::request::context::ApiContext;

/// The results, by region.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Verification))]
pub(crate) struct VerificationBody {
    regions: Vec<Peer>,
}

/// The result of the comparison with one region.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = ComparedRegion))]
struct Peer {
    /// The other region.
    region: String,
    /// True if both held the same data before any repair.
    identical: bool,
    /// Items that were different and no longer are.
    repaired_items: u64,
    /// Items that still differ: no region with authority over them was reachable, or they are too large to
    /// send.
    unrepaired_items: u64,
    /// Items that were compared, of either region.
    compared_items: u64,
    /// Items that changed too often to be compared.
    in_flight_items: u64,
    /// Changes that only one of the two has quarantined (`exceptions` of `/v1/region`). No repair resolves
    /// them.
    differing_exceptions: usize,
    /// This region's vector at the start. Up to it both hold the same data, except for unrepaired items.
    vector: BTreeMap<String, u64>,
    /// The reason why the comparison is incomplete.
    #[cfg_attr(test, schema(required))]
    reason: Option<String>,
}

/// The latest comparisons, including resyncs and those after a catch-up.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Verifications))]
pub(crate) struct VerificationsBody {
    /// True if a comparison is under way.
    running: bool,
    /// One for each peer of each comparison, newest first.
    verifications: Vec<PastVerification>,
}

/// A finished comparison with one region.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct PastVerification {
    /// The time at which it ended.
    #[cfg_attr(test, schema(format = DateTime))]
    at: String,
    #[serde(flatten)]
    result: Peer,
}

impl From<Verification> for PastVerification {
    fn from(Verification { at_ms, verified }: Verification) -> Self {
        Self { at: rfc3339::text(at_ms), result: verified.into() }
    }
}

impl From<PeerVerification> for Peer {
    fn from(verified: PeerVerification) -> Self {
        let identical = verified.is_identical();
        let PeerVerification { region, vector, findings, differing_exceptions, reason } = verified;
        let lacks = "the peer is missing tables that it should have".to_owned();
        let differ = "the two regions have quarantined different changes".to_owned();
        Self {
            region: region.as_str().to_owned(),
            identical,
            repaired_items: findings.repaired_items,
            unrepaired_items: findings.differing_items.saturating_sub(findings.repaired_items),
            compared_items: findings.compared_items,
            in_flight_items: findings.in_flight_items,
            differing_exceptions,
            vector: vector_object(&vector),
            reason: reason
                .or((findings.missing_tables > 0).then_some(lacks))
                .or((differing_exceptions > 0).then_some(differ)),
        }
    }
}

/// Answers `POST /v1/verify`.
pub(crate) async fn run(cx: &ApiContext) -> Result<HttpResponse, Problem> {
    let regions = cx.region.verify().await?.into_iter().map(Peer::from).collect();
    Ok(cx.responses.serialize(StatusCode::OK, &VerificationBody { regions }))
}

/// Answers `GET /v1/verifications`.
pub(crate) fn history(cx: &ApiContext) -> HttpResponse {
    // This is read first, so that a comparison which no longer runs is in the list.
    let running = cx.region.is_verifying();
    let verifications = cx.region.verifications().into_iter().map(Into::into).collect();
    cx.responses.serialize(StatusCode::OK, &VerificationsBody { running, verifications })
}
