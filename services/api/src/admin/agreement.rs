//! These handlers report the agreement, promote a region and serve a witness's health checks.

use actix_web::HttpResponse;
use actix_web::http::{Method, StatusCode};
use tombolo_bodies::members::{AgreementBody, PromotionBody};
use tombolo_causality::RegionId;
use tombolo_region::{AgreementReport, Witness};

use crate::http::route::{Route, Verb};
use crate::problem::Problem;
use crate::request::context::ApiContext;
use crate::telemetry::metrics;

pub(super) fn agreement_body(report: &AgreementReport) -> AgreementBody {
    AgreementBody {
        begun: report.has_begun,
        leader: report.leader.map(|leader| leader.to_string()),
        term: report.term,
        voters: names(&report.voters),
        learners: names(&report.learners),
        witnesses: names(&report.witnesses),
        silent: names(&report.silent),
        upgrade_needed: names(&report.upgrade_needed),
    }
}

/// Answers `POST /v1/promotion`.
pub(crate) async fn promote(cx: &ApiContext) -> Result<HttpResponse, Problem> {
    let without = names(&cx.region.cluster().promote().await?);
    let promotion =
        PromotionBody { without, agreement: agreement_body(&cx.region.cluster().agreement()) };
    Ok(cx.responses.serialize(StatusCode::OK, &promotion))
}

/// Answers a request to a witness. Its `/readyz` is 200 while it knows a leader.
pub(crate) fn answer_for_witness(
    witness: &Witness,
    route: Option<Route>,
    method: &Method,
) -> HttpResponse {
    match route.filter(|_| Verb::from_method(method) == Some(Verb::Get)) {
        Some(Route::Ready) if witness.agreement().leader.is_none() => {
            HttpResponse::ServiceUnavailable().finish()
        }
        Some(Route::Live | Route::Ready) => HttpResponse::Ok().finish(),
        Some(Route::Metrics) => metrics::get_for_witness(witness.tls()),
        _ => HttpResponse::NotFound().finish(),
    }
}

pub(crate) fn names(regions: &[RegionId]) -> Vec<String> {
    regions.iter().map(ToString::to_string).collect()
}
