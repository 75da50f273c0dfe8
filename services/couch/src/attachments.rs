//! These calls read and write one attachment as plain bytes.
//!
//! A user chooses the bytes and their type, and could upload a page with a script. So a browser gets them in a
//! sandbox, without scripts and outside our origin.

use core::ops::RangeInclusive;

use actix_web::HttpResponse;
use actix_web::http::header::{
    ACCEPT_RANGES, ByteRangeSpec, CACHE_CONTROL, CONTENT_RANGE, CONTENT_SECURITY_POLICY, ETAG,
    HeaderMap, HeaderValue, IF_NONE_MATCH, IF_RANGE, RANGE, Range,
};
use actix_web::http::{Method, StatusCode};
use tombolo_api::mount::MountRequest;
use tombolo_datatypes::{Attachment, DraftAttachment, RevisionDraft};
use tombolo_region::memory::Purpose;
use tombolo_replication::access::Scope;

use crate::chunk::{AnswerChunk, ByteForm};
use crate::database::CouchDatabase;
use crate::error::CouchError;
use crate::memory::RequestMemory;
use crate::query::CouchQuery;
use crate::render::{self, StoredRevision};
use crate::reply::{self, BINARY};
use crate::submission::{self, RevisionMode, Submission};
use crate::{body, documents};

pub(crate) async fn get(
    db: &CouchDatabase,
    id: &str,
    name: &str,
    query: &CouchQuery,
    request: &MountRequest<'_>,
) -> Result<HttpResponse, CouchError> {
    db.meet_read_level().await?;
    let mut memory = db.memory(Purpose::Unsent);
    let read = async |memory: &mut RequestMemory| {
        let tree = db.load(Scope::Read, id).await?;
        let rev = query.revision("rev")?;
        let document = StoredRevision::find(id, &tree, rev.as_ref())?;
        let attachment = document.body.attachments.get(name).ok_or_else(missing)?;
        // A range keeps the whole attachment alive.
        memory.try_hold(render::bytes(attachment)?.len())?;
        Ok(attachment.clone())
    };
    let attachment = memory.retry(read).await?;
    serve(&attachment, request.headers(), memory)
}

fn serve(
    attachment: &Attachment,
    headers: &HeaderMap,
    memory: RequestMemory,
) -> Result<HttpResponse, CouchError> {
    let mut bytes = render::bytes(attachment)?;
    let tag = format!("\"{}\"", attachment.digest.trim_start_matches("md5-"));
    let content_type = match HeaderValue::from_str(&attachment.content_type) {
        Ok(stored) if !stored.is_empty() => stored,
        _ => HeaderValue::from_static(BINARY),
    };
    let mut response = HttpResponse::Ok();
    response
        .content_type(content_type)
        .insert_header((CONTENT_SECURITY_POLICY, "sandbox"))
        .insert_header((CACHE_CONTROL, "private, no-cache"))
        .insert_header((ACCEPT_RANGES, "bytes"))
        .insert_header((ETAG, tag.as_str()));
    let header = |name| headers.get(name).and_then(|value| value.to_str().ok());
    if header(IF_NONE_MATCH) == Some(&tag) {
        return Ok(response.status(StatusCode::NOT_MODIFIED).finish());
    }
    if header(IF_RANGE).is_none_or(|expected| expected == tag)
        && let Some(Ok(Range::Bytes(ranges))) = header(RANGE).map(str::parse)
        && let [range] = &ranges[..]
    {
        let range = satisfiable(range, bytes.len())?;
        let content_range = format!("bytes {}-{}/{}", range.start(), range.end(), bytes.len());
        response.insert_header((CONTENT_RANGE, content_range));
        response.status(StatusCode::PARTIAL_CONTENT);
        bytes = bytes.slice(range);
    }
    let mut chunk = AnswerChunk::default();
    chunk.attach(bytes, ByteForm::Plain);
    Ok(response.body(reply::whole(chunk, memory)))
}

/// Returns the offsets that `range` selects among `length` bytes.
fn satisfiable(range: &ByteRangeSpec, length: usize) -> Result<RangeInclusive<usize>, CouchError> {
    let Some((first, last)) = range.to_satisfiable_range(length as u64) else {
        let status = StatusCode::RANGE_NOT_SATISFIABLE;
        let reason = format!("The attachment has {length} bytes");
        return Err(CouchError::new(status, "requested_range_not_satisfiable", reason));
    };
    let first = usize::try_from(first).map_err(CouchError::internal)?;
    let last = usize::try_from(last).map_err(CouchError::internal)?;
    Ok(first..=last)
}

/// Adds, replaces or deletes an attachment, in a new revision of its document.
pub(crate) async fn write(
    db: CouchDatabase,
    id: String,
    name: String,
    query: &CouchQuery,
    request: &mut MountRequest<'_>,
) -> Result<HttpResponse, CouchError> {
    submission::check_name(&name)?;
    let rev = documents::named_revision(query, request)?;
    let mut draft = draft(&db, &id, rev.as_deref()).await?;
    let bytes_max = db.limits().attachments_bytes_max;
    if request.method() == Method::DELETE {
        if draft.attachments.remove(&name).is_none() {
            return Err(if rev.is_some() { missing() } else { CouchError::conflict() });
        }
        let submission = Submission::new(id, rev, draft);
        return documents::write(db, submission, RevisionMode::Edit, StatusCode::OK).await;
    }
    let content_type = body::content_type(request).map(str::to_owned);
    // The `Content-MD5` of a compressed body is not that of the attachment. The checksum of gzip takes its place.
    let md5 = if request.is_compressed()? { None } else { request.headers().get("content-md5") };
    let digest = md5.map(|md5| format!("md5-{}", md5.as_bytes().escape_ascii()));
    let read = body::read(request, bytes_max, move |bytes| {
        let attachment = submission::inline(&name, content_type, bytes, digest.as_deref())?;
        draft.attachments.insert(name, DraftAttachment::Inline(attachment));
        Ok(Submission::new(id, rev, draft))
    });
    let submission = read.await.map_err(|error| match error.status {
        StatusCode::PAYLOAD_TOO_LARGE => CouchError::attachments_too_large(bytes_max),
        _ => error,
    })?;
    documents::write(db, submission, RevisionMode::Edit, StatusCode::CREATED).await
}

/// Returns a live copy of the leaf `rev`, or an empty document.
async fn draft(
    db: &CouchDatabase,
    id: &str,
    rev: Option<&str>,
) -> Result<RevisionDraft, CouchError> {
    let tree = db.load(Scope::Write, id).await?;
    let draft = match rev {
        Some(rev) => tree.leaf(&rev.parse()?).ok_or_else(CouchError::conflict)?.body.to_draft(),
        None => RevisionDraft::deletion(),
    };
    Ok(RevisionDraft { is_deleted: false, ..draft })
}

fn missing() -> CouchError {
    CouchError::not_found("Document is missing attachment")
}

#[cfg(test)]
mod tests {
    use actix_web::body::MessageBody;
    use actix_web::http::header::HeaderName;
    use tombolo_region::memory::MemoryBudget;

    use super::*;

    fn served(headers: &[(HeaderName, &str)]) -> HttpResponse {
        let page = submission::inline("a", Some("text/html".into()), b"<script>", None).unwrap();
        let headers = headers.iter().map(|(name, value)| (name.clone(), value.parse().unwrap()));
        let memory = RequestMemory::new(MemoryBudget::unlimited().charge(0));
        serve(&page, &headers.collect(), memory).unwrap_or_else(|error| error.response())
    }

    #[test]
    fn a_stored_page_is_served_in_a_sandbox() {
        assert_eq!(served(&[]).headers().get(CONTENT_SECURITY_POLICY).unwrap(), "sandbox");
    }

    #[test]
    fn a_client_can_resume_a_download_and_validate_its_copy() {
        let whole = served(&[]);
        let tag = whole.headers().get(ETAG).unwrap().to_str().unwrap();
        let rest = served(&[(RANGE, "bytes=5-"), (IF_RANGE, tag)]);
        assert_eq!(rest.headers().get(CONTENT_RANGE).unwrap(), "bytes 5-7/8");
        assert_eq!(rest.into_body().try_into_bytes().unwrap(), "pt>");
        assert_eq!(served(&[(RANGE, "bytes=5-"), (IF_RANGE, "\"other\"")]).status(), 200);
        assert_eq!(served(&[(RANGE, "bytes=8-")]).status(), 416);
        assert_eq!(served(&[(IF_NONE_MATCH, tag)]).status(), 304);
    }
}
