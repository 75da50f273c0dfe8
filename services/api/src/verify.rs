//! Comparing with every other region what is held, and repairing what differs.
//!
//! The answer comes when all of it is done, however long that takes; it goes on where the asker has
//! gone. One comparison is made at a time.

use std::collections::BTreeMap;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde::Serialize;
use tombolo_actors::{Verification, Verified};
use utoipa::ToSchema;

use crate::context::ApiContext;
use crate::problem::Problem;
use crate::region::vector_object;
use crate::rfc3339;

/// What came of it, by region.
#[derive(Serialize, ToSchema)]
#[schema(as = Verification)]
pub(crate) struct Body {
    regions: Vec<Peer>,
}

/// What came of comparing with one region.
#[derive(Serialize, ToSchema)]
#[schema(as = ComparedRegion)]
struct Peer {
    /// The other region.
    region: String,
    /// Whether it held the same as this one, before anything was repaired.
    identical: bool,
    /// Items that were different and no longer are.
    repaired_items: u64,
    /// Items that are still different: no region that can say what they are could be asked, or they
    /// are too large to be sent.
    unrepaired_items: u64,
    /// Items that were compared, of either region.
    compared_items: u64,
    /// Items that were written so often that they were never seen at rest.
    in_flight_items: u64,
    /// Changes that one of both has set aside (`exceptions` of `/v1/region`) and the other has not:
    /// no repair brings them together.
    differing_exceptions: usize,
    /// What this region showed at the beginning: as of this both hold the same, unless items are
    /// unrepaired.
    vector: BTreeMap<String, u64>,
    /// Why not everything was compared, where it was not.
    #[schema(required)]
    reason: Option<String>,
}

/// The latest comparisons, including resyncs and those after a catch-up.
#[derive(Serialize, ToSchema)]
#[schema(as = Verifications)]
pub(crate) struct History {
    /// Whether a comparison is under way.
    running: bool,
    /// One for each peer of each comparison, newest first.
    verifications: Vec<PastVerification>,
}

/// A finished comparison with one region.
#[derive(Serialize, ToSchema)]
struct PastVerification {
    /// The time at which it ended.
    #[schema(format = DateTime)]
    at: String,
    #[serde(flatten)]
    result: Peer,
}

impl From<Verification> for PastVerification {
    fn from(Verification { at_ms, verified }: Verification) -> Self {
        Self { at: rfc3339::text(at_ms), result: verified.into() }
    }
}

impl From<Verified> for Peer {
    fn from(verified: Verified) -> Self {
        let identical = verified.is_identical();
        let Verified { region, vector, findings, differing_exceptions, reason } = verified;
        let lacks = "it lacks tables that it shows the definitions of".to_owned();
        let differ = "changes that one has set aside the other has not".to_owned();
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
    Ok(cx.letterhead.show(StatusCode::OK, &Body { regions }))
}

/// Answers `GET /v1/verifications`.
pub(crate) fn history(cx: &ApiContext) -> HttpResponse {
    // This is read first, so that a comparison which no longer runs is in the list.
    let running = cx.region.is_verifying();
    let verifications = cx.region.verifications().into_iter().map(Into::into).collect();
    cx.letterhead.show(StatusCode::OK, &History { running, verifications })
}
