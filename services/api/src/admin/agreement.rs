//! These handlers report the agreement, promote a region and serve a witness's health checks.

use std::io;
use std::net::TcpListener;

use actix_web::dev::Server;
use actix_web::http::StatusCode;
use actix_web::{App, HttpResponse, HttpServer, web};
use serde::Serialize;
use tombolo_actors::{AgreementReport, Witness};
use tombolo_causality::RegionId;
use utoipa::ToSchema;

use crate::problem::Problem;
use crate::request::context::ApiContext;
use crate::telemetry::metrics;

/// The most concurrent connections to a witness's health checks. Further ones wait.
const WITNESS_CONNECTIONS_MAX: usize = 64;

/// The Raft group that decides tables and members, as far as this region knows.
#[derive(Serialize, ToSchema)]
pub(crate) struct Agreement {
    /// False until the group has formed. Until then the first member decides alone.
    begun: bool,
    /// The region that leads; null while none is known.
    #[schema(required)]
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
#[derive(Serialize, ToSchema)]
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

/// Serves a witness's `/livez`, and its `/readyz`, which is 200 while it knows a leader.
pub fn serve_witness(witness: Witness, listener: TcpListener) -> io::Result<Server> {
    let ready = async |witness: web::Data<Witness>| match witness.agreement().leader {
        Some(_) => HttpResponse::Ok().finish(),
        None => HttpResponse::ServiceUnavailable().finish(),
    };
    let witness = web::Data::new(witness);
    let app = move || {
        App::new()
            .app_data(witness.clone())
            .route("/livez", web::get().to(HttpResponse::Ok))
            .route("/readyz", web::get().to(ready))
            .route("/metrics", web::get().to(async || metrics::get_for_witness()))
    };
    let server = HttpServer::new(app).workers(1).max_connections(WITNESS_CONNECTIONS_MAX);
    Ok(server.disable_signals().listen(listener)?.run())
}

pub(crate) fn names(regions: &[RegionId]) -> Vec<String> {
    regions.iter().map(ToString::to_string).collect()
}
