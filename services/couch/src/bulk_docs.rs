//! A device pushes its offline edits together, by `_bulk_docs`. One conflict must not keep the others out.
//!
//! So each document succeeds or fails alone, and gets a row in the answer. With `new_edits=false` only failures do.

pub(crate) mod oversized;
mod slices;

use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde_json::value::RawValue;
use tombolo_api::mount::{MountRequest, Shortage};
use tombolo_region::memory::Purpose;

use self::oversized::PushBody;
use self::slices::{PushSlices, SentDocument};
use crate::body;
use crate::database::CouchDatabase;
use crate::error::CouchError;
use crate::plan::SubmissionResult;
use crate::reply::{self, JSON, JsonList};
use crate::submission::RevisionMode;
use crate::unstorable::UnstorableLog;

/// The answer so far.
struct ResultRows {
    mode: RevisionMode,
    log: UnstorableLog,
    /// The text of each row, after the place of its document in the body.
    rows: Vec<(usize, Box<[u8]>)>,
    has_new_revision: bool,
    /// The first error after which the client must send its document again.
    fault: Option<CouchError>,
    shortage: Option<Shortage>,
}

pub(crate) async fn answer(
    db: CouchDatabase,
    request: &mut MountRequest<'_>,
) -> Result<HttpResponse, CouchError> {
    db.check_writable()?;
    body::require_json(request)?;
    let mut memory = db.memory(Purpose::Work);
    let log = UnstorableLog::new(db.clone());
    let push = Box::pin(PushBody::read(request, db.limits())).await?;
    let mut slices = body::compute(push.text.len(), move || PushSlices::new(db, &push)).await?;
    request.admit_entries(slices.rest().len())?;
    request.shrink_memory(slices.memory_bytes);
    let documents = Arc::clone(&slices.documents);
    let mut sent = documents.iter();
    let mut first = slices.next(&mut memory).await?;
    if !slices.rest().is_empty() {
        // A malformed edit or a missing stub keeps all others out, so every slice is checked before the first is written.
        drop(first);
        while !slices.rest().is_empty() {
            slices.next(&mut memory).await?;
        }
        slices.rewind();
        first = slices.next(&mut memory).await?;
    }
    let mode = slices.mode;
    let mut rows = ResultRows {
        mode,
        log,
        rows: Vec::new(),
        has_new_revision: false,
        fault: None,
        shortage: None,
    };
    rows.add(first.execute().await, &mut sent);
    while !slices.rest().is_empty() {
        match slices.next(&mut memory).await {
            Ok(plan) => rows.add(plan.execute().await, &mut sent),
            Err(error) if mode == RevisionMode::Replicate => return Err(error),
            // The client must still learn the revisions that earlier slices have made.
            Err(error) => {
                let ids = slices.rest().iter().map(|document| document.id().unwrap_or_default());
                rows.add(ids.map(|id| SubmissionResult::skipped(id, error.clone())), &mut sent);
                break;
            }
        }
    }
    drop(slices);
    drop(documents);
    rows.into_response()
}

impl ResultRows {
    fn add<'a>(
        &mut self,
        outcomes: impl IntoIterator<Item = SubmissionResult>,
        documents: impl Iterator<Item = &'a SentDocument>,
    ) {
        for (SubmissionResult { id, rev, error, .. }, sent) in outcomes.into_iter().zip(documents) {
            let mut row = vec![b'{'];
            match &error {
                None if self.mode == RevisionMode::Replicate => continue,
                None => {
                    self.has_new_revision = true;
                    reply::member(&mut row, "ok", &true);
                }
                Some(error) => self.shortage = self.shortage.or(error.shortage),
            }
            if let Some(error) = error.as_ref().filter(|error| error.is_unstorable) {
                // The client finds its document by these, so they stay as it has sent them.
                let id = sent.member("_id");
                reply::member(&mut row, "id", &id);
                if let Some(rev) = sent.member("_rev") {
                    reply::member(&mut row, "rev", rev);
                }
                let text = id.map_or("", RawValue::get);
                let decoded = serde_json::from_str::<String>(text);
                self.log.record(decoded.as_deref().unwrap_or(text), error);
            } else {
                reply::member(&mut row, "id", &id);
                if let Some(rev) = &rev {
                    reply::member(&mut row, "rev", rev);
                }
            }
            if let Some(error) = &error {
                reply::member(&mut row, "error", error.error);
                reply::member(&mut row, "reason", &error.reason);
            }
            row.push(b'}');
            self.rows.push((sent.place, row.into()));
            if self.fault.is_none() {
                self.fault = error.filter(|error| match self.mode {
                    RevisionMode::Edit => error.status.is_server_error(),
                    RevisionMode::Replicate => {
                        !matches!(error.error, "forbidden" | "conflict")
                            && *error != CouchError::missing()
                    }
                });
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
