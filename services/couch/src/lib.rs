//! This crate serves the replication protocol and document API of CouchDB.
//!
//! ```text
//!                     ┌─ submission ─▶ plan ─▶ Client::batch     (documents, attachments, bulk_docs)
//! route ─▶ database ──┤
//!                     └─ view ─▶ render ─▶ reply                 (documents, bulk_get, all_docs, changes)
//! ```
//!
//! A database is a table of the type `revisions`, and a document is one of its items. The type owns the rules of
//! revision trees; this crate only translates. Bodies keep the text in which they were sent. No JavaScript runs.

mod all_docs;
mod attachments;
mod body;
mod bulk_docs;
mod bulk_get;
mod changes;
mod checkpoints;
mod chunk;
mod compaction;
mod database;
mod documents;
mod error;
pub mod fuzzing;
mod memory;
mod metrics;
mod multipart;
mod plan;
mod prefixes;
mod query;
mod raw;
mod render;
mod reply;
mod revs_diff;
mod route;
mod selection;
mod selector;
mod sequence;
mod server;
mod submission;
mod unstorable;

use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::header::{ALLOW, CACHE_CONTROL, HeaderValue, X_CONTENT_TYPE_OPTIONS};
use actix_web::http::{Method, StatusCode};
use futures_util::future::LocalBoxFuture;
use md5::{Digest, Md5};
use serde_json::json;
use tombolo_api::mount::{Mount, MountRequest, Refusal};
use tombolo_datatypes::DataType;
use tombolo_region::RestrictedRegion;
use tombolo_region::metrics::Page;

use self::changes::Feeds;
use self::checkpoints::Expiry;
use self::database::CouchDatabase;
use self::error::CouchError;
pub use self::metrics::CouchMetrics;
use self::query::CouchQuery;
pub use self::render::replicated_revision;
use self::route::{CouchRoute, DatabaseResource, ServerCall};

/// A replicator starts anew when this changes. No restart or change of region requires that.
const INSTANCE_START_TIME: &str = "0";

/// The server below `/couch`.
#[derive(Debug)]
pub struct Couch {
    /// The counts of its work.
    pub metrics: Arc<CouchMetrics>,
    /// The server's id. Clients name their checkpoints after it, so it is the same in all regions of a cluster.
    uuid: String,
    feeds: Feeds,
    _expiry: Expiry,
}

impl Couch {
    /// Creates the server of `region`. It expires checkpoints on this thread's local tasks, until it is dropped.
    pub fn new(region: &RestrictedRegion) -> Self {
        let hash = Md5::digest(region.settings().cluster.id.as_str());
        let feeds = Feeds::default();
        let metrics = Arc::default();
        let expiry = Expiry::start(region.clone(), feeds.clone(), Arc::clone(&metrics));
        Self { metrics, uuid: server::hex(hash.into()), feeds, _expiry: expiry }
    }

    async fn dispatch(&self, request: &mut MountRequest<'_>) -> Result<HttpResponse, CouchError> {
        let method = request.method();
        let route = CouchRoute::parse(request.path());
        if route == Ok(CouchRoute::Server(ServerCall::Session)) && method == Method::POST {
            // On this status, CouchDB's replicator falls back to basic authentication.
            return Err(CouchError::not_found(
                "Cookies are not supported; send a token as the password",
            ));
        }
        let caller = request.admit().await?;
        // Only an admitted client learns that its path is invalid.
        let route = route?;
        let query = CouchQuery::parse(request.query());
        if !route.methods().split(',').any(|allowed| allowed == method) {
            return Ok(method_not_allowed(route.methods()));
        }
        match route {
            CouchRoute::Server(call) => server::answer(call, &self.uuid, &caller, &query),
            CouchRoute::Database(name, DatabaseResource::Root) if method == Method::PUT => {
                create(&name, &query, request).await
            }
            CouchRoute::Database(name, resource) => {
                let db = CouchDatabase::open(caller, &name, Arc::clone(&self.metrics))?;
                self.serve(db, resource, query, request).await
            }
        }
    }

    async fn serve(
        &self,
        db: CouchDatabase,
        resource: DatabaseResource,
        query: CouchQuery,
        request: &mut MountRequest<'_>,
    ) -> Result<HttpResponse, CouchError> {
        match (resource, request.method().as_str()) {
            (DatabaseResource::Root, "POST") => documents::put(db, None, &query, request).await,
            (DatabaseResource::Root, "DELETE") => delete(&db, &query, request).await,
            (DatabaseResource::Root, _) => self.describe(&db).await,
            (DatabaseResource::Document(id), "PUT") => {
                documents::put(db, Some(id), &query, request).await
            }
            (DatabaseResource::Document(id), "DELETE") => {
                documents::delete(db, id, &query, request).await
            }
            (DatabaseResource::Document(id), _) => documents::get(db, id, &query, request).await,
            (DatabaseResource::Attachment { id, name }, "PUT" | "DELETE") => {
                attachments::write(db, id, name, &query, request).await
            }
            (DatabaseResource::Attachment { id, name }, _) => {
                attachments::get(&db, &id, &name, &query, request).await
            }
            (DatabaseResource::AllDocs, _) => {
                all_docs::answer(db, query, request, &self.feeds).await
            }
            (DatabaseResource::Changes, _) => {
                changes::answer(db, query, request, &self.feeds).await
            }
            (DatabaseResource::BulkDocs, _) => bulk_docs::answer(db, request).await,
            (DatabaseResource::BulkDocsDryRun, _) => {
                bulk_docs::answer(db.for_dry_run(), request).await
            }
            (DatabaseResource::BulkGet, _) => bulk_get::answer(db, &query, request).await,
            (DatabaseResource::RevsDiff, _) => revs_diff::answer(db, request).await,
            (DatabaseResource::Compact, _) => {
                compaction::run(db, request).await?;
                Ok(reply::ok(StatusCode::ACCEPTED))
            }
            (DatabaseResource::ViewCleanup, _) => Ok(reply::ok(StatusCode::ACCEPTED)),
            // Every write is durable before its answer.
            (DatabaseResource::EnsureFullCommit, _) => {
                let done = json!({"ok": true, "instance_start_time": INSTANCE_START_TIME});
                Ok(reply::json(StatusCode::CREATED, &done))
            }
        }
    }

    async fn describe(&self, db: &CouchDatabase) -> Result<HttpResponse, CouchError> {
        let summary = self.feeds.summary(db).await?;
        let description = json!({
            "db_name": db.name(),
            "doc_count": summary.live,
            "doc_del_count": summary.deleted,
            "update_seq": summary.update_seq,
            "instance_start_time": INSTANCE_START_TIME,
        });
        Ok(reply::json(StatusCode::OK, &description))
    }
}

impl Mount for Couch {
    fn prefix(&self) -> &'static str {
        "/couch"
    }

    fn answer<'a>(&'a self, request: &'a mut MountRequest<'_>) -> LocalBoxFuture<'a, HttpResponse> {
        Box::pin(async {
            let answered = self.dispatch(request).await;
            with_common_headers(answered.unwrap_or_else(|error| error.response()))
        })
    }

    fn report_metrics(&self, page: &mut Page) {
        self.metrics.report(page);
    }

    fn refuse(&self, refusal: Refusal) -> HttpResponse {
        with_common_headers(CouchError::from(refusal).response())
    }
}

fn with_common_headers(mut response: HttpResponse) -> HttpResponse {
    let headers = response.headers_mut();
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    if !headers.contains_key(CACHE_CONTROL) {
        headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    }
    response
}

async fn create(
    name: &str,
    query: &CouchQuery,
    request: &mut MountRequest<'_>,
) -> Result<HttpResponse, CouchError> {
    if query.flag("partitioned")? {
        return Err(CouchError::not_implemented("Partitioned databases are not supported"));
    }
    let is_new = request.define_table(name, DataType::Revisions).await?;
    if is_new {
        return Ok(reply::ok(StatusCode::CREATED));
    }
    Err(CouchError::new(
        StatusCode::PRECONDITION_FAILED,
        "file_exists",
        "A table of this name exists already",
    ))
}

async fn delete(
    db: &CouchDatabase,
    query: &CouchQuery,
    request: &mut MountRequest<'_>,
) -> Result<HttpResponse, CouchError> {
    if documents::named_revision(query, request)?.is_some() {
        return Err(CouchError::bad_request(
            "A database has no revision; to delete a document, add its id to the path",
        ));
    }
    request.drop_table(db.name()).await?;
    Ok(reply::ok(StatusCode::OK))
}

fn method_not_allowed(methods: &'static str) -> HttpResponse {
    let reason = format!("Only {methods} allowed");
    let mut response =
        CouchError::new(StatusCode::METHOD_NOT_ALLOWED, "method_not_allowed", reason).response();
    response.headers_mut().insert(ALLOW, HeaderValue::from_static(methods));
    response
}
