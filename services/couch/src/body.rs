//! Parsing a `_bulk_docs` of 60 MiB would hold up every other client of its HTTP worker.
//!
//! So a request's body is bounded, and a long one is parsed on another thread.

use actix_web::http::StatusCode;
use actix_web::http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use actix_web::web::Bytes;
use tombolo_api::mount::MountRequest;
use tombolo_region::host::blocking;
use tombolo_region::memory::Purpose;

use crate::database::CouchDatabase;
use crate::error::CouchError;
use crate::memory::RequestMemory;
use crate::reply::JSON;

/// The longest body with documents. Base64 makes their attachments a third longer.
pub(crate) const DOCUMENTS_BYTES_MAX: usize = 64 << 20;

/// The longest such body with its oversized documents, which are dropped as they arrive.
pub(crate) const PUSH_BYTES_MAX: usize = 1 << 30;

/// The longest body with ids, revisions or a selector.
const LIST_BYTES_MAX: usize = 4 << 20;

/// A body up to this size is parsed faster than another thread could take it.
const INLINE_BYTES: usize = 64 << 10;

/// Reads a body of JSON that holds no documents. Also returns the memory with which the answer may keep its text.
pub(crate) async fn list<T: Send + 'static>(
    db: &CouchDatabase,
    request: &mut MountRequest<'_>,
    parse: impl FnOnce(&Bytes) -> Result<T, CouchError> + Send + 'static,
) -> Result<(T, RequestMemory), CouchError> {
    require_json(request)?;
    let bytes = request.body(LIST_BYTES_MAX).await?;
    // A row of the answer may repeat all of it.
    let memory = db.memory(Purpose::Unsent).holding(2 * bytes.len()).await?;
    Ok((compute(bytes.len(), move || parse(&bytes)).await?, memory))
}

/// Reads a body, and returns what `parse` makes of it.
pub(crate) async fn read<T: Send + 'static>(
    request: &mut MountRequest<'_>,
    bytes_max: usize,
    parse: impl FnOnce(&Bytes) -> Result<T, CouchError> + Send + 'static,
) -> Result<T, CouchError> {
    let bytes = request.body(bytes_max).await?;
    compute(bytes.len(), move || parse(&bytes)).await
}

/// Runs `work`, which handles about `bytes`. Long work leaves the HTTP worker.
pub(crate) async fn compute<T: Send + 'static>(
    bytes: usize,
    work: impl FnOnce() -> Result<T, CouchError> + Send + 'static,
) -> Result<T, CouchError> {
    if bytes <= INLINE_BYTES {
        return work();
    }
    blocking(work).await.map_err(CouchError::internal)?
}

pub(crate) fn declared_length(request: &MountRequest<'_>) -> Option<usize> {
    request.headers().get(CONTENT_LENGTH)?.to_str().ok()?.trim().parse().ok()
}

pub(crate) fn content_type<'a>(request: &MountRequest<'a>) -> Option<&'a str> {
    request.headers().get(CONTENT_TYPE)?.to_str().ok()
}

/// Returns true if the body has this media type, with any parameters.
pub(crate) fn has_type(request: &MountRequest<'_>, expected: &str) -> bool {
    let Some(header) = content_type(request) else { return false };
    let media_type = header.split(';').next().unwrap_or_default();
    media_type.trim().eq_ignore_ascii_case(expected)
}

/// Refuses the media types that another site's page can post without a CORS preflight.
pub(crate) fn require_json(request: &MountRequest<'_>) -> Result<(), CouchError> {
    if has_type(request, JSON) {
        return Ok(());
    }
    let reason = "Content-Type must be application/json";
    Err(CouchError::new(StatusCode::UNSUPPORTED_MEDIA_TYPE, "bad_content_type", reason))
}
