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
use tombolo_replication::access::Scope;

use crate::body::{self, DOCUMENTS_BYTES_MAX};
use crate::checkpoints;
use crate::database::CouchDatabase;
use crate::error::CouchError;
use crate::multipart::{self, MultipartWriter};
use crate::plan::{SubmissionResult, WritePlan};
use crate::query::CouchQuery;
use crate::render::{self, RenderOptions, StoredRevision, TypedBody};
use crate::reply::{self, JSON, JsonList, Remaining};
use crate::submission::{RevisionMode, Submission, SubmissionParser};

pub(crate) async fn get(
    db: CouchDatabase,
    id: String,
    query: &CouchQuery,
    request: &MountRequest<'_>,
) -> Result<HttpResponse, CouchError> {
    db.fetch_one(&id).await?;
    if id.starts_with("_local/") {
        let checkpoint = checkpoints::read(&db, &id).await?.ok_or_else(CouchError::missing)?;
        return Ok(HttpResponse::Ok().content_type(JSON).body(render::local(&id, &checkpoint)));
    }
    let tree = db.tree(&db.view().await?, &id)?;
    let options = RenderOptions::of(query)?;
    let metrics = &db.metrics;
    if let Some(revs) = open_revisions(&tree, query)? {
        let stored = revs.iter().filter(|rev| tree.body(rev).is_some());
        metrics.read.inc_by(stored.count() as u64);
        if accepts(request, "multipart/mixed") {
            return as_parts(id, tree, revs, options);
        }
        return as_array(id, tree, revs, options);
    }
    let mut rev = query.revision("rev")?;
    if query.flag("latest")? {
        rev = rev.and_then(|rev| render::latest(&tree, rev).into_iter().next());
    }
    let document = StoredRevision::find(&id, &tree, rev.as_ref())?;
    let TypedBody { content_type, bytes } = if accepts(request, "multipart/related") {
        document.related(&options)?
    } else {
        let mut out = Vec::new();
        document.json(&mut out, &options)?;
        TypedBody::json(out)
    };
    metrics.read.inc();
    let response = HttpResponse::Ok().content_type(content_type).body(bytes);
    Ok(reply::tagged(response, &document.rev.to_string()))
}

/// Returns the distinct revisions that `open_revs` asks for.
fn open_revisions(
    tree: &RevisionsState,
    query: &CouchQuery,
) -> Result<Option<Vec<RevisionId>>, CouchError> {
    if query.text("open_revs") == Some("all") {
        if tree.winner().is_none() {
            return Err(CouchError::missing());
        }
        return Ok(Some(tree.leaves().map(|leaf| leaf.id.clone()).collect()));
    }
    let is_latest = query.flag("latest")?;
    let Some(mut revs) = query.revisions("open_revs")? else { return Ok(None) };
    if is_latest {
        revs = revs.into_iter().flat_map(|rev| render::latest(tree, rev)).collect();
    }
    let mut seen = BTreeSet::new();
    revs.retain(|rev| seen.insert(rev.clone()));
    Ok(Some(revs))
}

fn as_array(
    id: String,
    tree: RevisionsState,
    revs: Vec<RevisionId>,
    options: RenderOptions,
) -> Result<HttpResponse, CouchError> {
    let mut revs = revs.into_iter();
    let mut list = JsonList::new("[", "]\n");
    reply::chunked(JSON, move |out| {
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
}

fn as_parts(
    id: String,
    tree: RevisionsState,
    revs: Vec<RevisionId>,
    mut options: RenderOptions,
) -> Result<HttpResponse, CouchError> {
    // CouchDB's replicator expects the attachments without asking.
    options.attachments_since.get_or_insert_default();
    let mut revs = revs.into_iter();
    let writer = MultipartWriter::new();
    reply::chunked(&format!("multipart/mixed; boundary=\"{}\"", writer.boundary()), move |out| {
        let Some(rev) = revs.next() else {
            writer.finish(out);
            return Ok(Remaining::Nothing);
        };
        let TypedBody { content_type, bytes } = match StoredRevision::find(&id, &tree, Some(&rev)) {
            Ok(document) => document.related(&options)?,
            Err(_) => TypedBody {
                content_type: format!("{JSON}; error=\"true\""),
                bytes: json!({"missing": rev.to_string()}).to_string().into(),
            },
        };
        writer.part(out, &[("Content-Type", &content_type)], &bytes);
        Ok(Remaining::More)
    })
}

/// Writes a document. Without `id`, it is posted to the database.
pub(crate) async fn put(
    db: CouchDatabase,
    id: Option<String>,
    query: &CouchQuery,
    request: &mut MountRequest<'_>,
) -> Result<HttpResponse, CouchError> {
    db.caller.check_scope(Scope::Write)?;
    if id.is_none() {
        body::require_json(request)?;
    }
    let mode = RevisionMode::from_new_edits(query.flag_or("new_edits", true)?);
    let rev = named_revision(query, request)?;
    let boundary = match body::content_type(request) {
        Some(header) if body::has_type(request, "multipart/related") => {
            Some(multipart::boundary(header)?.to_owned())
        }
        _ => None,
    };
    let plan = body::read(request, DOCUMENTS_BYTES_MAX, move |bytes| {
        let mut parser = SubmissionParser::new(db.limits());
        let sent = match boundary {
            Some(boundary) => parser.related(bytes, &boundary)?,
            None => parser.single(bytes)?,
        };
        let id = id.or(sent.id);
        let rev = agreed(rev, sent.rev)?;
        WritePlan::single(db, Submission { id, rev, ..sent }, mode)
    });
    write(plan.await?, StatusCode::CREATED).await
}

pub(crate) async fn delete(
    db: CouchDatabase,
    id: String,
    query: &CouchQuery,
    request: &MountRequest<'_>,
) -> Result<HttpResponse, CouchError> {
    let rev = named_revision(query, request)?;
    db.fetch_one(&id).await?;
    let tree = db.tree(&db.latest_view(Scope::Write)?, &id)?;
    if tree.checkpoint().is_none() && (rev.is_none() || tree.winner().is_none()) {
        // A document that is missing or deleted gets 404, and no conflict.
        StoredRevision::find(&id, &tree, None)?;
    }
    let deletion = Submission::new(id, rev, RevisionDraft::deletion());
    write(WritePlan::single(db, deletion, RevisionMode::Edit)?, StatusCode::OK).await
}

/// Executes a plan for one document, and answers with its revision.
pub(crate) async fn write(plan: WritePlan, status: StatusCode) -> Result<HttpResponse, CouchError> {
    match plan.execute().await.pop() {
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
