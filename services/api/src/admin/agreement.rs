//! These handlers report the agreement, promote a region and serve a witness's health checks.

use actix_web::HttpResponse;
use actix_web::http::{Method, StatusCode};
use serde::Serialize;
use tombolo_actors::{AgreementReport, Witness};
use tombolo_causality::RegionId;

use crate::http::route::{Route, Verb};
use crate::problem::Problem;
use crate::request::context::ApiContext;
use crate::telemetry::metrics;

/// The Raft group that decides tables and members, as far as this region knows.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Agreement {
    /// False until the group has formed. Until then the first member decides alone.
    begun: bool,
    /// The region that leads; null while none is known.
    #[cfg_attr(test, schema(required))]
    leader: Option<String>,
    /// Rises with each election.
    term: u64,
    /// The regions of which a majority must answer.
    voters: Vec<String>,
    /// The regions that follow without a vote.
    learners: Vec<String>,
    /// The regions that hold no data.
    witnesses: Vec<String>,
    /// Members and witnesses that do not answer.
    silent: Vec<String>,
    /// Members and witnesses that run an earlier release.
    upgrade_needed: Vec<String>,
}

/// The result of a promotion.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Promotion {
    /// The regions that the new majority excludes; empty if a majority answered anyway.
    without: Vec<String>,
    agreement: Agreement,
}

impl From<AgreementReport> for Agreement {
    fn from(report: AgreementReport) -> Self {
        Self {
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
}

/// Answers `POST /v1/promotion`.
pub(crate) async fn promote(cx: &ApiContext) -> Result<HttpResponse, Problem> {
    let without = names(&cx.region.promote().await?);
    let promotion = Promotion { without, agreement: cx.region.agreement().into() };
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
