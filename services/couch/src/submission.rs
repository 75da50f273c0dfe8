//! A client mixes CouchDB's special members with its own, as in `{"_id":"a","_rev":"1-x","n":1}`. Only `{"n":1}` is
//! the body.
//!
//! A *submission* is such a document, split into both and checked against the limits.

mod attachment;
mod gzip;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};

use actix_web::web::Bytes;
use serde::Deserialize;
use serde_json::value::RawValue;
use tombolo_datatypes::{DraftAttachment, JsonText, RevisionDraft, RevisionId, RevisionsState};

pub(crate) use self::attachment::{check_name, inline};
pub(crate) use self::gzip::inflated_bytes;
use crate::error::CouchError;
use crate::multipart::MimePart;
use crate::{raw, reply};

/// The most documents of one request.
const BULK_DOCUMENTS_MAX: usize = 100_000;

/// The most ancestors and attachments that one request names. Each takes far more memory than text.
const REFERENCES_MAX: usize = 1_000_000;

#[derive(Debug)]
pub(crate) struct Submission {
    pub(crate) id: Option<String>,
    pub(crate) rev: Option<String>,
    /// The path that `_revisions` gives, newest first.
    pub(crate) ancestry: Vec<RevisionId>,
    pub(crate) draft: RevisionDraft,
}

/// The meaning of a submission's revision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RevisionMode {
    /// The given revision is the parent of a new revision.
    Edit,
    /// The given revision is the submission's own: `new_edits=false`.
    Replicate,
}

impl RevisionMode {
    pub(crate) fn from_new_edits(new_edits: bool) -> Self {
        if new_edits { Self::Edit } else { Self::Replicate }
    }
}

impl Submission {
    pub(crate) fn new(id: String, rev: Option<String>, draft: RevisionDraft) -> Self {
        Self { id: Some(id), rev, ancestry: Vec::new(), draft }
    }

    /// True if it builds on stored attachments.
    pub(crate) fn has_stubs(&self) -> bool {
        self.draft
            .attachments
            .values()
            .any(|attachment| matches!(attachment, DraftAttachment::Stub { .. }))
    }
}

/// The limits of one revision.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_field_names, reason = "the name of every limit ends so")]
pub(crate) struct RevisionLimits {
    pub(crate) json_bytes_max: usize,
    pub(crate) attachments_bytes_max: usize,
    pub(crate) attachments_max: usize,
}

/// The parser of one request's body.
#[derive(Clone)]
pub(crate) struct SubmissionParser {
    limits: RevisionLimits,
    mode: RevisionMode,
    /// The ancestors and attachments so far.
    references: usize,
    /// The attachments that follow the document.
    parts: VecDeque<MimePart>,
}

/// The special members of a document.
#[derive(Default)]
struct SpecialMembers<'a> {
    id: Option<String>,
    rev: Option<String>,
    is_deleted: Option<bool>,
    revisions: Option<&'a RawValue>,
    attachments: Option<&'a RawValue>,
}

impl<'a> SpecialMembers<'a> {
    fn set(&mut self, name: &str, value: &'a RawValue) -> Result<(), CouchError> {
        match name {
            "_id" => {
                self.id = typed(
                    value,
                    "illegal_docid",
                    "Document id must be a string of whole Unicode characters",
                )?;
            }
            "_rev" => self.rev = typed(value, "bad_request", "Invalid rev format")?,
            "_deleted" => {
                self.is_deleted = typed(value, "doc_validation", "_deleted must be true or false")?;
            }
            "_revisions" => self.revisions = Some(value),
            "_attachments" if value.get() == "null" => self.attachments = None,
            "_attachments" => self.attachments = Some(value),
            // A read adds these, and clients send them back.
            "_conflicts" | "_deleted_conflicts" | "_revs_info" | "_local_seq" => {}
            _ => {
                let reason = format!("Bad special document member: {name}");
                return Err(CouchError::invalid("doc_validation", reason));
            }
        }
        Ok(())
    }
}

impl SubmissionParser {
    pub(crate) fn new(limits: RevisionLimits, mode: RevisionMode) -> Self {
        Self { limits, mode, references: 0, parts: VecDeque::new() }
    }

    pub(crate) fn single(&mut self, body: &[u8]) -> Result<Submission, CouchError> {
        let references = self.references;
        // A refused document takes no memory, so it leaves its share to the others.
        self.document(serde_json::from_slice(body)?).inspect_err(|_| self.references = references)
    }

    /// Parses `multipart/related`: a document, and then its attachments.
    pub(crate) fn related(mut self, parts: Vec<MimePart>) -> Result<Submission, CouchError> {
        self.parts = parts.into();
        let Some(first) = self.parts.pop_front() else {
            return Err(CouchError::bad_request("The body has no parts"));
        };
        let submission = self.single(&first.body)?;
        if !self.parts.is_empty() {
            return Err(CouchError::bad_request("A part belongs to no attachment with `follows`"));
        }
        Ok(submission)
    }

    /// Splits the body of `_bulk_docs` into the texts of its documents.
    pub(crate) fn split(body: &Bytes) -> Result<(Vec<Bytes>, RevisionMode), CouchError> {
        #[derive(Deserialize)]
        #[serde(expecting = "an object with `docs`")]
        struct Bulk<'a> {
            #[serde(borrow)]
            docs: &'a RawValue,
            new_edits: Option<bool>,
            all_or_nothing: Option<bool>,
        }
        let bulk: Bulk<'_> = serde_json::from_slice(body)?;
        if bulk.all_or_nothing == Some(true) {
            return Err(CouchError::not_implemented("all_or_nothing is not supported"));
        }
        let mut documents = Vec::new();
        raw::elements(bulk.docs, "`docs`", |document| {
            if documents.len() == BULK_DOCUMENTS_MAX {
                return Err(too_many(BULK_DOCUMENTS_MAX, "documents"));
            }
            documents.push(body.slice_ref(document.get().as_bytes()));
            Ok(())
        })?;
        Ok((documents, RevisionMode::from_new_edits(bulk.new_edits.unwrap_or(true))))
    }

    pub(crate) fn document(&mut self, document: &RawValue) -> Result<Submission, CouchError> {
        let mut special = SpecialMembers::default();
        let mut body = vec![b'{'];
        let mut is_too_long = false;
        raw::members(document, "Document", |name, value| {
            if name.starts_with('_') {
                return special.set(&name, value);
            }
            // The id for the error may still follow, so the walk goes on without copying.
            is_too_long |= body.len() + name.len() + value.get().len() > self.limits.json_bytes_max;
            if !is_too_long {
                reply::member(&mut body, &name, value);
            }
            Ok(())
        })?;
        body.push(b'}');

        let SpecialMembers { id, rev, is_deleted, revisions, attachments } = special;
        let named = |error: CouchError| error.in_document(id.as_deref());
        let max = self.limits.json_bytes_max;
        if is_too_long || body.len() > max {
            return Err(named(CouchError::document_too_large(max)));
        }
        let json = JsonText::parse(&body).map_err(|error| {
            named(CouchError::bad_request(format!("Invalid JSON: {}", error.fault)))
        })?;
        let attachments = match attachments {
            Some(object) => self.attachments(object).map_err(named)?,
            None => BTreeMap::new(),
        };
        let is_local = id.as_ref().is_some_and(|id| id.starts_with("_local/"));
        let ancestry = match revisions {
            Some(revisions) if !is_local => self.ancestry(revisions).map_err(named)?,
            _ => Vec::new(),
        };
        let draft = RevisionDraft { is_deleted: is_deleted.unwrap_or(false), json, attachments };
        Ok(Submission { id, rev, ancestry, draft })
    }

    fn ancestry(&mut self, revisions: &RawValue) -> Result<Vec<RevisionId>, CouchError> {
        #[derive(Deserialize)]
        struct Revisions<'a> {
            start: u64,
            #[serde(borrow)]
            ids: &'a RawValue,
        }
        let Revisions { start, ids } =
            typed(revisions, "doc_validation", "_revisions needs an integer `start` and `ids`")?;
        let mut path = Vec::new();
        let mut generations = (1..=start).rev();
        raw::elements(ids, "_revisions.ids", |hash| {
            let hash: String = typed(hash, "doc_validation", "_revisions.ids must hold strings")?;
            let generation = generations.next().ok_or_else(|| {
                CouchError::invalid("doc_validation", "_revisions has more ids than `start`")
            })?;
            self.count_reference()?;
            let id = RevisionId::new(generation, &hash)?;
            if path.len() < RevisionsState::PATH_IDS_MAX {
                path.push(id);
            }
            Ok(())
        })?;
        if path.is_empty() {
            return Err(CouchError::invalid("doc_validation", "_revisions.ids is empty"));
        }
        Ok(path)
    }

    fn count_reference(&mut self) -> Result<(), CouchError> {
        self.references += 1;
        if self.references > REFERENCES_MAX {
            return Err(too_many(REFERENCES_MAX, "ancestors and attachments"));
        }
        Ok(())
    }
}

/// Parses `value`, or fails with CouchDB's fixed `error` and `reason`.
fn typed<'a, T: Deserialize<'a>>(
    value: &'a RawValue,
    error: &'static str,
    reason: &str,
) -> Result<T, CouchError> {
    T::deserialize(value).map_err(|_| CouchError::invalid(error, reason))
}

fn too_many(max: usize, what: &str) -> CouchError {
    CouchError::too_large(
        "too_large",
        format!("A request takes at most {max} {what}; send smaller batches"),
    )
}
