//! A device pushes its offline edits together, by `_bulk_docs`. One conflict must not keep the others out.
//!
//! So each document succeeds or fails alone, and gets a row in the answer. With `new_edits=false` only failures do.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde::Serialize;
use tombolo_actors::host::blocking;
use tombolo_api::mount::{MountRequest, Shortage};
use tombolo_replication::access::Scope;

use crate::body::{self, DOCUMENTS_BYTES_MAX};
use crate::database::CouchDatabase;
use crate::error::CouchError;
use crate::plan::{SubmissionResult, WritePlan};
use crate::reply;
use crate::submission::{RevisionMode, Submission, SubmissionParser};

#[derive(Serialize)]
struct ResultRow<'a> {
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    ok: bool,
    id: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    rev: Option<&'a str>,
    #[serde(flatten)]
    error: Option<&'a CouchError>,
}

pub(crate) async fn answer(
    db: CouchDatabase,
    request: &mut MountRequest<'_>,
) -> Result<HttpResponse, CouchError> {
    db.caller.check_scope(Scope::Write)?;
    body::require_json(request)?;
    let parser = SubmissionParser::new(db.limits());
    let (submissions, mode) =
        body::read(request, DOCUMENTS_BYTES_MAX, |bytes| parser.bulk(bytes)).await?;
    request.admit_entries(submissions.len())?;
    let mut outcomes = write(&db, submissions, mode).await?;
    if mode == RevisionMode::Replicate {
        outcomes.retain(|outcome| outcome.error.is_some());
    }
    if let Some(fault) = fault_of_request(&outcomes) {
        return Err(fault.clone());
    }
    let rows = outcomes.iter().map(|SubmissionResult { id, rev, error, .. }| ResultRow {
        ok: error.is_none(),
        id,
        rev: rev.as_deref(),
        error: error.as_ref(),
    });
    let mut response = reply::json(StatusCode::CREATED, &rows.collect::<Vec<_>>());
    let shortage = outcomes.iter().find_map(|outcome| outcome.error.as_ref()?.shortage);
    Shortage::mark(&mut response, shortage);
    Ok(response)
}

/// Returns the error that fails the whole request, if there is one.
///
/// A replicator never repeats a refused document. So a fault of the server must fail the request, unless that
/// would hide a new revision.
fn fault_of_request(outcomes: &[SubmissionResult]) -> Option<&CouchError> {
    if outcomes.iter().any(|outcome| outcome.error.is_none()) {
        return None;
    }
    let mut errors = outcomes.iter().filter_map(|outcome| outcome.error.as_ref());
    errors.find(|error| error.status.is_server_error())
}

/// Writes the submissions in as many plans as they need, which is nearly always one.
async fn write(
    db: &CouchDatabase,
    submissions: Vec<Submission>,
    mode: RevisionMode,
) -> Result<Vec<SubmissionResult>, CouchError> {
    let ids: Vec<_> =
        submissions.iter().map(|submission| submission.id.clone().unwrap_or_default()).collect();
    db.fetch(&mut ids.iter().map(String::as_str)).await?;
    let mut rest = submissions.into_iter();
    let mut outcomes = Vec::new();
    while outcomes.len() < ids.len() {
        let db = db.clone();
        let planned = blocking(move || (WritePlan::new(db, &mut rest, mode), rest));
        let (plan, unplanned) = planned.await.map_err(CouchError::internal)?;
        rest = unplanned;
        match plan {
            Ok(plan) => outcomes.extend(plan.execute().await),
            Err(error) if outcomes.is_empty() || mode == RevisionMode::Replicate => {
                return Err(error);
            }
            // The client must still learn the revisions that earlier plans have made.
            Err(error) => {
                let skipped = ids[outcomes.len()..].iter();
                outcomes
                    .extend(skipped.map(|id| SubmissionResult::skipped(id.clone(), error.clone())));
            }
        }
    }
    Ok(outcomes)
}
