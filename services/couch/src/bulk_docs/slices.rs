//! A push of 64 MiB would take several times that once parsed, and fill the leader's mailbox for seconds.
//!
//! So its documents stay text, and only one *slice* at a time is parsed and planned.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use actix_web::web::Bytes;
use serde::Deserialize;
use serde_json::value::RawValue;
use tombolo_region::host::blocking;
use tombolo_replication::request::ENTRIES_MAX;

use super::oversized::PushBody;
use crate::database::{CouchDatabase, FETCHED_DOCUMENTS};
use crate::error::CouchError;
use crate::memory::RequestMemory;
use crate::plan::{PLAN_BYTES, WRITTEN_COPIES, WritePlan, WritePlanner};
use crate::raw;
use crate::submission::{RevisionMode, SubmissionParser};

/// The memory of a document and its row in the answer, beside its text.
const DOCUMENT_BYTES: usize = 256;

/// One document of the body.
pub(super) struct SentDocument {
    text: Bytes,
    /// The error of an oversized document. Its text has only the id and the revision.
    refusal: Option<Box<CouchError>>,
    /// Its place in the body.
    pub(super) place: usize,
    /// The place of the first document with its id.
    first_place: usize,
}

/// A pass over the documents of one request.
#[derive(Clone)]
pub(super) struct PushSlices {
    db: CouchDatabase,
    pub(super) mode: RevisionMode,
    /// The memory of the body, the answer and the writing of one slice.
    pub(super) memory_bytes: usize,
    pub(super) documents: Arc<Vec<SentDocument>>,
    /// The number of documents in earlier slices.
    planned: usize,
    parser: SubmissionParser,
    planner: WritePlanner,
}

impl SentDocument {
    /// Returns `None` also for a malformed document, which the parser refuses later.
    pub(super) fn id(&self) -> Option<String> {
        #[derive(Deserialize)]
        struct Named {
            #[serde(rename = "_id")]
            id: Option<String>,
        }
        serde_json::from_slice::<Named>(&self.text).ok()?.id
    }

    /// Returns the text of a member, whatever else is wrong with the document.
    pub(super) fn member(&self, wanted: &str) -> Option<&RawValue> {
        let mut found = None;
        let document = serde_json::from_slice(&self.text).ok()?;
        let walked = raw::undecoded_members(document, "Document", |name, value| {
            if raw::string(name, "A name")?.as_deref() == Some(wanted) {
                found = Some(value);
            }
            Ok(())
        });
        walked.ok().and(found)
    }
}

impl PushSlices {
    /// Splits a body. The revisions of one document come together, so that it is read once, before any is written.
    pub(super) fn new(db: CouchDatabase, push: &PushBody) -> Result<Self, CouchError> {
        let body = &push.text;
        let (texts, mode) = SubmissionParser::split(body)?;
        let longest = texts.iter().map(Bytes::len).max().unwrap_or(0);
        let slice_bytes = WRITTEN_COPIES * body.len().min(PLAN_BYTES + longest);
        let mut memory_bytes = body.len() + DOCUMENT_BYTES * texts.len() + slice_bytes;
        let hasher = RandomState::new();
        let mut first_places = HashMap::new();
        let mut documents = Vec::with_capacity(texts.len());
        for (place, text) in texts.into_iter().enumerate() {
            let refusal = push.refusal(&text).cloned().map(Box::new);
            let mut document = SentDocument { text, refusal, place, first_place: place };
            if let Some(id) = document.id() {
                memory_bytes += id.len();
                document.first_place = *first_places.entry(hasher.hash_one(id)).or_insert(place);
            }
            documents.push(document);
        }
        documents.sort_by_key(|document| document.first_place);
        let parser = SubmissionParser::new(db.limits(), mode);
        let planner = WritePlanner::new(db.clone(), mode);
        Ok(Self {
            db,
            mode,
            memory_bytes,
            documents: Arc::new(documents),
            planned: 0,
            parser,
            planner,
        })
    }

    /// Returns the documents that no slice has taken.
    pub(super) fn rest(&self) -> &[SentDocument] {
        &self.documents[self.planned..]
    }

    /// Begins another pass after the last slice.
    pub(super) fn rewind(&mut self) {
        self.planned = 0;
        self.parser = SubmissionParser::new(self.db.limits(), self.mode);
    }

    /// Plans the next slice, which `memory` then covers. After an error, no document is taken.
    pub(super) async fn next(
        &mut self,
        memory: &mut RequestMemory,
    ) -> Result<WritePlan, CouchError> {
        memory.shrink_to(self.planner.bytes());
        let plan_slice = async |memory: &mut RequestMemory| {
            let mut after = self.clone();
            let planned = blocking(move || after.plan().map(|plan| (after, plan)));
            let (after, plan) = planned.await.map_err(CouchError::internal)??;
            memory.try_hold(after.planner.bytes() + plan.bytes())?;
            *self = after;
            Ok(plan)
        };
        memory.retry(plan_slice).await
    }

    fn plan(&mut self) -> Result<WritePlan, CouchError> {
        let rest = &self.documents[self.planned..];
        let submissions = rest.iter().take(ENTRIES_MAX).enumerate().map(|(nth, document)| {
            if nth.is_multiple_of(FETCHED_DOCUMENTS) {
                self.db.fetch_blocking(
                    rest[nth..].iter().take(FETCHED_DOCUMENTS).filter_map(SentDocument::id),
                )?;
            }
            match &document.refusal {
                Some(refusal) => Err(refusal.clone().in_document(document.id().as_deref())),
                None => self.parser.single(&document.text),
            }
        });
        let plan = self.planner.plan(submissions)?;
        self.planned += plan.submissions();
        if self.rest().first().is_none_or(|next| next.place == next.first_place) {
            self.planner.forget_document();
        }
        Ok(plan)
    }
}
