//! These calls read and write one document, as in `PUT /couch/notes/a?rev=1-x`. Design documents are plain documents.
//!
//! A replicator reads several revisions at once, with `open_revs`. It gets a JSON array or `multipart/mixed`.

use std::collections::BTreeSet;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{ACCEPT, IF_MATCH};
use serde_json::json;
use tombolo_api::mount::MountRequest;
use tombolo_datatypes::{RevisionDraft, RevisionId, RevisionsState};
use tombolo_region::memory::Purpose;
use tombolo_replication::access::Scope;

use crate::body::{self, DOCUMENTS_BYTES_MAX, PUSH_BYTES_MAX};
use crate::checkpoints;
use crate::chunk::AnswerChunk;
use crate::database::CouchDatabase;
use crate::error::CouchError;
use crate::memory::RequestMemory;
use crate::multipart::{self, MultipartWriter};
use crate::plan::{SubmissionResult, WRITTEN_COPIES, WritePlanner};
use crate::query::CouchQuery;
use crate::render::{self, RenderOptions, StoredRevision, TypedBody};
use crate::reply::{self, JSON, JsonList, Remaining};
use crate::submission::{self, RevisionMode, Submission, SubmissionParser};
use crate::unstorable::UnstorableLog;

pub(crate) async fn get(
    db: CouchDatabase,
    id: String,
    query: &CouchQuery,
    request: &MountRequest<'_>,
) -> Result<HttpResponse, CouchError> {
    if id.starts_with("_local/") {
        let checkpoint = checkpoints::read(&db, &id).await?.ok_or_else(CouchError::missing)?;
        return Ok(HttpResponse::Ok().content_type(JSON).body(render::local(&id, &checkpoint)));
    }
    db.meet_read_level().await?;
    let mut memory = db.memory(Purpose::Unsent);
    let options = RenderOptions::of(query)?;
    let metrics = &db.metrics;
    if query.text("open_revs").is_some() {
        let tree = db.load_into(&mut memory, Scope::Read, &id).await?;
        let revs = open_revisions(&tree, query)?;
        let stored = revs.iter().filter(|rev| tree.body(rev).is_some());
        metrics.read.inc_by(stored.count() as u64);
        if accepts(request, "multipart/mixed") {
            return as_parts(id, tree, memory, revs, options).await;
        }
        return as_array(id, tree, memory, revs, options).await;
    }
    let read = async |memory: &mut RequestMemory| {
        let tree = db.load(Scope::Read, &id).await?;
        let mut rev = query.revision("rev")?;
        if query.flag("latest")? {
            rev = rev.and_then(|rev| render::latest(&tree, rev).into_iter().next());
        }
        let document = StoredRevision::find(&id, &tree, rev.as_ref())?;
        let body = if accepts(request, "multipart/related") {
            document.related(&options)?
        } else {
            let mut out = AnswerChunk::default();
            document.json(&mut out, &options)?;
            TypedBody::json(out)
        };
        memory.try_hold(body.bytes.length())?;
        Ok((body, document.rev.to_string()))
    };
    let (TypedBody { content_type, bytes }, rev) = memory.retry(read).await?;
    metrics.read.inc();
    let response = HttpResponse::Ok().content_type(content_type).body(reply::whole(bytes, memory));
    Ok(reply::tagged(response, &rev))
}

/// Returns the distinct revisions that `open_revs` asks for.
fn open_revisions(
    tree: &RevisionsState,
    query: &CouchQuery,
) -> Result<Vec<RevisionId>, CouchError> {
    if query.text("open_revs") == Some("all") {
        if tree.winner().is_none() {
            return Err(CouchError::missing());
        }
        return Ok(tree.leaves().map(|leaf| leaf.id.clone()).collect());
    }
    let is_latest = query.flag("latest")?;
    let named = query.revisions("open_revs")?.unwrap_or_default();
    let revs = named
        .into_iter()
        .flat_map(|rev| if is_latest { render::latest(tree, rev) } else { vec![rev] });
    let mut seen = BTreeSet::new();
    Ok(revs.filter(|rev| seen.insert(rev.clone())).collect())
}

async fn as_array(
    id: String,
    tree: RevisionsState,
    memory: RequestMemory,
    revs: Vec<RevisionId>,
    options: RenderOptions,
) -> Result<HttpResponse, CouchError> {
    let mut revs = revs.into_iter();
    let mut list = JsonList::new("[", "]\n");
    reply::chunked(JSON, async move |out| {
        let _kept = &memory;
        let Some(rev) = revs.next() else {
            list.close(out);
            return Ok(Remaining::Nothing);
        };
        list.separate(out);
        if let Ok(document) = StoredRevision::find(&id, &tree, Some(&rev)) {
            out.extend_from_slice(br#"{"ok":"#);
            document.json(out, &options)?;
            out.push(b'}');
        } else {
            reply::push(out, &json!({"missing": rev.to_string()}));
        }
        Ok(Remaining::More)
    })
    .await
}

async fn as_parts(
    id: String,
    tree: RevisionsState,
    memory: RequestMemory,
    revs: Vec<RevisionId>,
    mut options: RenderOptions,
) -> Result<HttpResponse, CouchError> {
    // CouchDB's replicator expects the attachments without asking.
    options.attachments_since.get_or_insert_default();
    let mut revs = revs.into_iter();
    let writer = MultipartWriter::new();
    reply::chunked(
        &format!("multipart/mixed; boundary=\"{}\"", writer.boundary()),
        async move |out| {
            let _kept = &memory;
            let Some(rev) = revs.next() else {
                writer.finish(out);
                return Ok(Remaining::Nothing);
            };
            let TypedBody { content_type, bytes } =
                match StoredRevision::find(&id, &tree, Some(&rev)) {
                    Ok(document) => document.related(&options)?,
                    Err(_) => TypedBody {
                        content_type: format!("{JSON}; error=\"true\""),
                        bytes: json!({"missing": rev.to_string()}).to_string().into_bytes().into(),
                    },
                };
            writer.part(out, &[("Content-Type", &content_type)], bytes);
            Ok(Remaining::More)
        },
    )
    .await
}

/// Writes a document. Without `id`, it is posted to the database.
pub(crate) async fn put(
    db: CouchDatabase,
    id: Option<String>,
    query: &CouchQuery,
    request: &mut MountRequest<'_>,
) -> Result<HttpResponse, CouchError> {
    db.check_writable()?;
    if id.is_none() {
        body::require_json(request)?;
    }
    let mode = RevisionMode::from_new_edits(query.flag_or("new_edits", true)?);
    let rev = named_revision(query, request)?;
    let mut log = UnstorableLog::new(db.clone());
    let (sent, _memory) = receive(&db, mode, request).await.inspect_err(|error| {
        if error.is_unstorable {
            db.metrics.refused.inc();
            log.record(id.as_deref().unwrap_or_default(), error);
        }
    })?;
    let id = id.or(sent.id);
    let submission = Submission { id: id.clone(), rev: agreed(rev, sent.rev)?, ..sent };
    write(db, submission, mode, StatusCode::CREATED).await.inspect_err(|error| {
        if error.is_unstorable {
            log.record(id.as_deref().unwrap_or_default(), error);
        }
    })
}

/// Reads the one document of a request. Also returns the memory of its inflated attachments.
async fn receive(
    db: &CouchDatabase,
    mode: RevisionMode,
    request: &mut MountRequest<'_>,
) -> Result<(Submission, RequestMemory), CouchError> {
    let refusal = move |error| mode.document_error(error);
    if mode == RevisionMode::Replicate
        && !request.is_compressed()?
        && body::declared_length(request) > Some(DOCUMENTS_BYTES_MAX)
    {
        // A client that is still sending would see a broken connection instead of the answer.
        request.filtered_body(PUSH_BYTES_MAX, 0, |_, _| {}).await?;
        return Err(refusal(CouchError::document_too_large(DOCUMENTS_BYTES_MAX)));
    }
    let boundary = match body::content_type(request) {
        Some(header) if body::has_type(request, "multipart/related") => {
            Some(multipart::boundary(header)?.to_owned())
        }
        _ => None,
    };
    let limits = db.limits();
    let mut parser = SubmissionParser::new(limits, mode);
    let bytes = request.body(DOCUMENTS_BYTES_MAX).await?;
    let length = bytes.len();
    let mut memory = db.memory(Purpose::Work);
    let sent = if let Some(boundary) = boundary {
        let parts = body::compute(length, move || multipart::parse(&bytes, &boundary)).await?;
        let inflated = submission::inflated_bytes(&parts).min(limits.attachments_bytes_max);
        memory = memory.holding(WRITTEN_COPIES * inflated).await?;
        body::compute(length + inflated, move || parser.related(parts).map_err(refusal)).await?
    } else {
        let parse = move || parser.document(serde_json::from_slice(&bytes)?).map_err(refusal);
        body::compute(length, parse).await?
    };
    Ok((sent, memory))
}

pub(crate) async fn delete(
    db: CouchDatabase,
    id: String,
    query: &CouchQuery,
    request: &MountRequest<'_>,
) -> Result<HttpResponse, CouchError> {
    let rev = named_revision(query, request)?;
    let tree = db.load(Scope::Write, &id).await?;
    if tree.checkpoint().is_none() && (rev.is_none() || tree.winner().is_none()) {
        // A document that is missing or deleted gets 404, and no conflict.
        StoredRevision::find(&id, &tree, None)?;
    }
    drop(tree);
    let deletion = Submission::new(id, rev, RevisionDraft::deletion());
    write(db, deletion, RevisionMode::Edit, StatusCode::OK).await
}

/// Writes one document, and answers with its revision.
pub(crate) async fn write(
    db: CouchDatabase,
    submission: Submission,
    mode: RevisionMode,
    status: StatusCode,
) -> Result<HttpResponse, CouchError> {
    match WritePlanner::new(db, mode).write_one(submission).await?.pop() {
        Some(SubmissionResult { error: Some(error), .. }) => Err(error),
        Some(SubmissionResult { id, rev: Some(rev), .. }) => {
            let response = reply::json(status, &json!({"ok": true, "id": id, "rev": rev}));
            Ok(reply::tagged(response, &rev))
        }
        _ => Err(CouchError::internal("The write has no result")),
    }
}

/// Returns the revision that `rev` or `If-Match` names.
pub(crate) fn named_revision(
    query: &CouchQuery,
    request: &MountRequest<'_>,
) -> Result<Option<String>, CouchError> {
    let in_query = query.text("rev").map(str::to_owned);
    let tag = request.headers().get(IF_MATCH);
    let in_header =
        tag.map(|tag| String::from_utf8_lossy(tag.as_bytes()).trim_matches('"').to_owned());
    agreed(in_query, in_header)
}

/// Returns the revision that either side names. It fails if they name different ones.
fn agreed(one: Option<String>, other: Option<String>) -> Result<Option<String>, CouchError> {
    if one.is_some() && other.is_some() && one != other {
        return Err(CouchError::bad_request(
            "`rev`, _rev and If-Match must name the same revision",
        ));
    }
    Ok(one.or(other))
}

fn accepts(request: &MountRequest<'_>, media_type: &str) -> bool {
    let mut headers = request.headers().get_all(ACCEPT).filter_map(|header| header.to_str().ok());
    headers.any(|header| header.contains(media_type))
}
