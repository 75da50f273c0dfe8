//! These calls read and write one attachment as plain bytes.
//!
//! A user chooses the bytes and their type. So a browser gets them in a sandbox, without scripts and outside our origin.

use core::iter::once;
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::header::{
    ACCEPT_RANGES, CACHE_CONTROL, CONTENT_RANGE, CONTENT_SECURITY_POLICY, ETAG, HeaderMap,
    HeaderValue, IF_NONE_MATCH, IF_RANGE, RANGE, Range,
};
use actix_web::http::{Method, StatusCode};
use actix_web::web::Bytes;
use tombolo_api::mount::MountRequest;
use tombolo_datatypes::{Attachment, DraftAttachment, RevisionDraft};
use tombolo_replication::access::Scope;

use crate::database::Database;
use crate::error::CouchError;
use crate::plan::Plan;
use crate::query::Query;
use crate::render::{self, Document};
use crate::reply::BINARY;
use crate::submission::{self, Mode, Submission};
use crate::{body, documents};

pub(crate) async fn get(
    db: &Database,
    id: &str,
    name: &str,
    query: &Query,
    request: &MountRequest<'_>,
) -> Result<HttpResponse, CouchError> {
    db.fetch(&mut once(id)).await?;
    let tree = db.tree(&db.view().await?, id)?;
    let rev = query.revision("rev")?;
    let document = Document::find(id, &tree, rev.as_ref())?;
    serve(document.body.attachments.get(name).ok_or_else(missing)?, request.headers())
}

fn serve(attachment: &Attachment, headers: &HeaderMap) -> Result<HttpResponse, CouchError> {
    let bytes = Bytes::from_owner(Arc::clone(render::bytes(attachment)?));
    let tag = format!("\"{}\"", attachment.digest.trim_start_matches("md5-"));
    let content_type =
        HeaderValue::from_str(&attachment.content_type).ok().filter(|it| !it.is_empty());
    let mut response = HttpResponse::Ok();
    response
        .content_type(content_type.unwrap_or(HeaderValue::from_static(BINARY)))
        .insert_header((CONTENT_SECURITY_POLICY, "sandbox"))
        .insert_header((CACHE_CONTROL, "private, no-cache"))
        .insert_header((ACCEPT_RANGES, "bytes"))
        .insert_header((ETAG, tag.as_str()));
    let header = |name| headers.get(name).and_then(|it| it.to_str().ok());
    if header(IF_NONE_MATCH) == Some(&tag) {
        return Ok(response.status(StatusCode::NOT_MODIFIED).finish());
    }
    if header(IF_RANGE).is_none_or(|it| it == tag)
        && let Some(Ok(Range::Bytes(ranges))) = header(RANGE).map(str::parse)
        && let [range] = &ranges[..]
    {
        let length = bytes.len();
        let (first, last) = range.to_satisfiable_range(length as u64).ok_or_else(|| {
            let reason = format!("The attachment has {length} bytes");
            CouchError::new(
                StatusCode::RANGE_NOT_SATISFIABLE,
                "requested_range_not_satisfiable",
                reason,
            )
        })?;
        let index = |offset| usize::try_from(offset).map_err(CouchError::internal);
        response.insert_header((CONTENT_RANGE, format!("bytes {first}-{last}/{length}")));
        return Ok(response
            .status(StatusCode::PARTIAL_CONTENT)
            .body(bytes.slice(index(first)?..=index(last)?)));
    }
    Ok(response.body(bytes))
}

/// Adds, replaces or deletes an attachment, in a new revision of its document.
pub(crate) async fn write(
    db: Database,
    id: String,
    name: String,
    query: &Query,
    request: &mut MountRequest<'_>,
) -> Result<HttpResponse, CouchError> {
    submission::check_name(&name)?;
    let rev = documents::named_revision(query, request)?;
    db.fetch(&mut once(&*id)).await?;
    let mut draft = draft(&db, &id, rev.as_deref())?;
    let bytes_max = db.limits().attachments_bytes_max;
    let is_named = rev.is_some();
    let plan = |draft| Plan::single(db, Submission::new(id, rev, draft), Mode::Edit);
    if request.method() == Method::DELETE {
        draft.attachments.remove(&name).ok_or_else(if is_named {
            missing
        } else {
            CouchError::conflict
        })?;
        return documents::write(plan(draft)?, StatusCode::OK).await;
    }
    let content_type = body::content_type(request).map(str::to_owned);
    let digest = request
        .headers()
        .get("content-md5")
        .map(|it| format!("md5-{}", it.as_bytes().escape_ascii()));
    let plan = body::read(request, bytes_max, move |bytes| {
        let attachment = submission::inline(&name, content_type, bytes, digest.as_deref())?;
        draft.attachments.insert(name, DraftAttachment::Inline(attachment));
        plan(draft)
    });
    let plan = plan.await.map_err(|error| match error.status {
        StatusCode::PAYLOAD_TOO_LARGE => CouchError::attachments_too_large(bytes_max),
        _ => error,
    })?;
    documents::write(plan, StatusCode::CREATED).await
}

/// Returns a live copy of the leaf `rev`, or an empty document.
fn draft(db: &Database, id: &str, rev: Option<&str>) -> Result<RevisionDraft, CouchError> {
    let tree = db.tree(&db.latest_view(Scope::Write)?, id)?;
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

    use super::*;

    fn served(headers: &[(HeaderName, &str)]) -> HttpResponse {
        let page = submission::inline("a", Some("text/html".into()), b"<script>", None).unwrap();
        let headers = headers.iter().map(|(name, value)| (name.clone(), value.parse().unwrap()));
        serve(&page, &headers.collect()).unwrap_or_else(|it| it.response())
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
