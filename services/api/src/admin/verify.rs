//! A verification compares the region's data with every peer's, and repairs differences.
//!
//! One runs at a time. It is answered once it is complete, and continues if the client leaves.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use tombolo_bodies::convergence::{
    ComparedRegionBody, PastVerificationBody, VerificationBody, VerificationsBody,
};
use tombolo_region::{PeerVerification, Verification};

use crate::admin::region::vector_object;
use crate::http::rfc3339;
use crate::problem::Problem;
use crate::request::context::ApiContext;

fn past_verification_body(Verification { at_ms, verified }: Verification) -> PastVerificationBody {
    PastVerificationBody { at: rfc3339::text(at_ms), result: compared_region_body(verified) }
}

fn compared_region_body(verified: PeerVerification) -> ComparedRegionBody {
    let identical = verified.is_identical();
    let PeerVerification { region, vector, findings, differing_exceptions, reason } = verified;
    let lacks = "the peer is missing tables that it should have".to_owned();
    let differ = "the two regions have quarantined different changes".to_owned();
    ComparedRegionBody {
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

/// Answers `POST /v1/verify`.
pub(crate) async fn run(cx: &ApiContext) -> Result<HttpResponse, Problem> {
    let regions =
        cx.region.cluster().verify().await?.into_iter().map(compared_region_body).collect();
    Ok(cx.responses.serialize(StatusCode::OK, &VerificationBody { regions }))
}

/// Answers `GET /v1/verifications`.
pub(crate) fn history(cx: &ApiContext) -> HttpResponse {
    // This is read first, so that a comparison which no longer runs is in the list.
    let running = cx.region.cluster().is_verifying();
    let verifications =
        cx.region.cluster().verifications().into_iter().map(past_verification_body).collect();
    cx.responses.serialize(StatusCode::OK, &VerificationsBody { running, verifications })
}
