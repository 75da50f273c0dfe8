//! A device pushes its offline edits together, by `_bulk_docs`. One conflict must not keep the others out.
//!
//! So each document succeeds or fails alone, and gets a row in the answer. With `new_edits=false` only failures do.

mod slices;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde::Serialize;
use tombolo_actors::memory::Purpose;
use tombolo_api::mount::{MountRequest, Shortage};
use tombolo_replication::access::Scope;

use self::slices::PushSlices;
use crate::body::{self, DOCUMENTS_BYTES_MAX};
use crate::database::CouchDatabase;
use crate::error::CouchError;
use crate::plan::SubmissionResult;
use crate::reply::{self, JSON, JsonList};
use crate::submission::RevisionMode;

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

/// The answer so far.
#[derive(Default)]
struct ResultRows {
    /// The text of each row, after the place of its document in the body.
    rows: Vec<(usize, Box<[u8]>)>,
    has_new_revision: bool,
    /// The first fault of the server.
    fault: Option<CouchError>,
    shortage: Option<Shortage>,
}

pub(crate) async fn answer(
    db: CouchDatabase,
    request: &mut MountRequest<'_>,
) -> Result<HttpResponse, CouchError> {
    db.caller.check_scope(Scope::Write)?;
    body::require_json(request)?;
    let mut memory = db.memory(Purpose::Work);
    let mut slices =
        body::read(request, DOCUMENTS_BYTES_MAX, |bytes| PushSlices::new(db, bytes)).await?;
    request.admit_entries(slices.rest().len())?;
    request.shrink_memory(slices.memory_bytes);
    let places: Vec<_> = slices.rest().iter().map(|document| document.place).collect();
    let mut places = places.into_iter();
    let mut first = slices.next(&mut memory).await?;
    if !slices.rest().is_empty() {
        // A malformed document keeps all others out, so every slice is checked before the first is written.
        drop(first);
        while !slices.rest().is_empty() {
            slices.next(&mut memory).await?;
        }
        slices.rewind();
        first = slices.next(&mut memory).await?;
    }
    let mode = slices.mode;
    let mut rows = ResultRows::default();
    rows.add(mode, first.execute().await, &mut places);
    while !slices.rest().is_empty() {
        match slices.next(&mut memory).await {
            Ok(plan) => rows.add(mode, plan.execute().await, &mut places),
            Err(error) if mode == RevisionMode::Replicate => return Err(error),
            // The client must still learn the revisions that earlier slices have made.
            Err(error) => {
                let ids = slices.rest().iter().map(|document| document.id().unwrap_or_default());
                rows.add(
                    mode,
                    ids.map(|id| SubmissionResult::skipped(id, error.clone())),
                    &mut places,
                );
                break;
            }
        }
    }
    drop(slices);
    rows.into_response()
}

impl ResultRows {
    fn add(
        &mut self,
        mode: RevisionMode,
        outcomes: impl IntoIterator<Item = SubmissionResult>,
        places: impl Iterator<Item = usize>,
    ) {
        for (SubmissionResult { id, rev, error, .. }, place) in outcomes.into_iter().zip(places) {
            match &error {
                None if mode == RevisionMode::Replicate => continue,
                None => self.has_new_revision = true,
                Some(error) => self.shortage = self.shortage.or(error.shortage),
            }
            let mut row = Vec::new();
            reply::push(
                &mut row,
                &ResultRow {
                    ok: error.is_none(),
                    id: &id,
                    rev: rev.as_deref(),
                    error: error.as_ref(),
                },
            );
            self.rows.push((place, row.into()));
            if self.fault.is_none() {
                self.fault = error.filter(|error| error.status.is_server_error());
            }
        }
    }

    /// A replicator never repeats a refused document. So a fault of the server must fail the request, unless that
    /// would hide a new revision.
    fn into_response(mut self) -> Result<HttpResponse, CouchError> {
        if let Some(fault) = self.fault
            && !self.has_new_revision
        {
            return Err(fault);
        }
        self.rows.sort_by_key(|(place, _)| *place);
        let bytes: usize = self.rows.iter().map(|(_, row)| row.len() + 1).sum();
        let mut out = Vec::with_capacity(bytes + "[]\n".len());
        let mut list = JsonList::new("[", "]\n");
        for (_, row) in self.rows {
            list.separate(&mut out);
            out.extend_from_slice(&row);
        }
        list.close(&mut out);
        let mut response = HttpResponse::build(StatusCode::CREATED).content_type(JSON).body(out);
        Shortage::mark(&mut response, self.shortage);
        Ok(response)
    }
}
