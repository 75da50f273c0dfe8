//! One note on a phone ends in half an emoji. If that failed the push, the phone would never sync again.
//!
//! A replicator skips a document that is `forbidden`, and never sends that revision again. So that is the answer for
//! an *unstorable* document, which no later attempt could store. An error that may pass must fail the request.
//!
//! PouchDB stops at every other error of a document, except `unauthorized`. An ordinary edit keeps CouchDB's statuses,
//! because its caller can act on them.

use actix_web::http::StatusCode;
use tombolo_replication::Key;

use crate::database::CouchDatabase;
use crate::error::CouchError;
use crate::submission::RevisionMode;

/// The most unstorable documents that one request logs.
const LOGGED_DOCUMENTS_MAX: usize = 1_000;
/// The log has this much of an id, so it shows one that is somewhat too long.
const LOGGED_ID_BYTES: usize = 2 * Key::BYTES_MAX;

impl RevisionMode {
    /// Words an error that the check of one document has found.
    pub(crate) fn document_error(self, error: CouchError) -> CouchError {
        let is_own_fault = error.status == StatusCode::BAD_REQUEST
            || matches!(error.error, "document_too_large" | "attachment_too_large");
        if self == Self::Edit || !is_own_fault {
            return error;
        }
        CouchError {
            status: StatusCode::FORBIDDEN,
            error: "forbidden",
            is_unstorable: true,
            ..error
        }
    }

    /// Words the leader's refusal of a revision that would fit into an empty document.
    ///
    /// Settling the document's conflicts makes room. After a 413, CouchDB's replicator would not try again.
    pub(crate) fn room_error(self, error: CouchError, id: &str) -> CouchError {
        if self == Self::Edit || error.status != StatusCode::PAYLOAD_TOO_LARGE {
            return error;
        }
        CouchError { status: StatusCode::INSUFFICIENT_STORAGE, ..error }.in_document(Some(id))
    }
}

/// The record of one request's unstorable documents.
pub(crate) struct UnstorableLog {
    db: CouchDatabase,
    count: usize,
}

impl UnstorableLog {
    pub(crate) fn new(db: CouchDatabase) -> Self {
        Self { db, count: 0 }
    }

    /// Counts and logs a document. Only the device has it, so an operator must be able to find out which it is.
    pub(crate) fn record(&mut self, id: &str, error: &CouchError) {
        if self.db.is_dry_run {
            return;
        }
        self.db.metrics.unstorable.inc();
        self.count += 1;
        if self.count <= LOGGED_DOCUMENTS_MAX {
            let table = self.db.name();
            let id = &id[..id.floor_char_boundary(LOGGED_ID_BYTES)];
            let reason = error.reason.as_str();
            tracing::warn!(
                table,
                id,
                reason,
                "refused a replicated document that cannot be stored"
            );
        }
    }
}
