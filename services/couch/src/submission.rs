//! A submission is a document as a client sends it, split into CouchDB's special members and the body.

mod attachment;
mod gzip;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};

use actix_web::web::Bytes;
use serde::Deserialize;
use serde_json::value::RawValue;
use tombolo_datatypes::{JsonText, RevisionDraft, RevisionId};

pub(crate) use self::attachment::{check_name, inline};
use crate::error::CouchError;
use crate::multipart::{self, Part};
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
pub(crate) enum Mode {
    /// It is the parent of a new revision.
    Edit,
    /// It is the submission's own: `new_edits=false`.
    Replicate,
}

impl Mode {
    pub(crate) fn from_new_edits(new_edits: bool) -> Self {
        if new_edits { Self::Edit } else { Self::Replicate }
    }
}

impl Submission {
    pub(crate) fn new(id: String, rev: Option<String>, draft: RevisionDraft) -> Self {
        Self { id: Some(id), rev, ancestry: Vec::new(), draft }
    }
}

/// The limits of one revision.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    pub(crate) json_bytes_max: usize,
    pub(crate) attachments_bytes_max: usize,
}

/// The parser of one request's body.
pub(crate) struct Parser {
    limits: Limits,
    references: usize,
    /// The attachments that follow the document.
    parts: VecDeque<Part>,
}

impl Parser {
    pub(crate) fn new(limits: Limits) -> Self {
        Self { limits, references: 0, parts: VecDeque::new() }
    }

    pub(crate) fn single(&mut self, body: &[u8]) -> Result<Submission, CouchError> {
        self.document(serde_json::from_slice(body)?)
    }

    /// Parses `multipart/related`: a document, and then its attachments.
    pub(crate) fn related(
        mut self,
        body: &Bytes,
        boundary: &str,
    ) -> Result<Submission, CouchError> {
        self.parts = multipart::parse(body, boundary)?.into();
        let first = self
            .parts
            .pop_front()
            .ok_or_else(|| CouchError::bad_request("The body has no parts"))?;
        let submission = self.single(&first.body)?;
        if !self.parts.is_empty() {
            return Err(CouchError::bad_request("A part belongs to no attachment with `follows`"));
        }
        Ok(submission)
    }

    /// Parses the body of `_bulk_docs`.
    pub(crate) fn bulk(mut self, body: &[u8]) -> Result<(Vec<Submission>, Mode), CouchError> {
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
        let mut submissions = Vec::new();
        raw::elements(bulk.docs, "`docs`", |document| {
            if submissions.len() == BULK_DOCUMENTS_MAX {
                return Err(too_many(BULK_DOCUMENTS_MAX, "documents"));
            }
            submissions.push(self.document(document)?);
            Ok(())
        })?;
        Ok((submissions, Mode::from_new_edits(bulk.new_edits.unwrap_or(true))))
    }

    fn document(&mut self, document: &RawValue) -> Result<Submission, CouchError> {
        let mut id = None::<String>;
        let mut rev = None;
        let mut revisions = None;
        let mut attachments = None;
        let mut json = vec![b'{'];
        let mut is_deleted = None;
        raw::members(document, "Document", |name, value| {
            match name.as_str() {
                "_id" => id = typed(value, "illegal_docid", "Document id must be a string")?,
                "_rev" => rev = typed(value, "bad_request", "Invalid rev format")?,
                "_deleted" => {
                    is_deleted = typed(value, "doc_validation", "_deleted must be true or false")?;
                }
                "_revisions" => revisions = Some(value),
                "_attachments" => attachments = Some(value).filter(|it| it.get() != "null"),
                // A read adds these, and clients send them back.
                "_conflicts" | "_deleted_conflicts" | "_revs_info" | "_local_seq" => {}
                _ if name.starts_with('_') => {
                    return Err(CouchError::invalid(
                        "doc_validation",
                        format!("Bad special document member: {name}"),
                    ));
                }
                _ => {
                    reply::member(&mut json, &name, value);
                }
            }
            Ok(())
        })?;
        json.push(b'}');
        let named = |error: CouchError| error.in_document(id.as_deref());
        let draft = RevisionDraft {
            is_deleted: is_deleted.unwrap_or(false),
            json: self.body(&json).map_err(named)?,
            attachments: attachments
                .map_or(Ok(BTreeMap::new()), |it| self.attachments(it))
                .map_err(named)?,
        };
        let revisions =
            revisions.filter(|_| !id.as_ref().is_some_and(|it| it.starts_with("_local/")));
        let ancestry = revisions.map_or(Ok(Vec::new()), |it| self.ancestry(it)).map_err(named)?;
        Ok(Submission { id, rev, ancestry, draft })
    }

    fn body(&self, json: &[u8]) -> Result<JsonText, CouchError> {
        let max = self.limits.json_bytes_max;
        if json.len() > max {
            return Err(CouchError::too_large(
                "document_too_large",
                format!("The body is longer than {max} bytes"),
            ));
        }
        JsonText::parse(json)
            .map_err(|error| CouchError::bad_request(format!("Invalid JSON: {}", error.fault)))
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
            path.push(RevisionId::new(generation, &hash)?);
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
