//! Digests show whether two regions hold the same data, without transferring it.
//!
//! A digest reads all that it covers. One runs at a time, on a blocking thread, and the others wait.

use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use tombolo_bodies::convergence::DigestBody;
use tombolo_region::find_table;
use tombolo_region::host::permits::run_blocking;
use tombolo_replication::access::Scope;

use crate::admin::region::{exceptions, vector_object};
use crate::problem::Problem;
use crate::request::ApiRequest;
use crate::request::context::ApiContext;

/// Answers `GET /v1/digests?table=`.
pub(crate) async fn get(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let name = request.query().non_empty("table")?;
    // The digest of all tables would tell of changes in any.
    request.context.grants().check_some_key(Scope::Monitor, name.as_deref().unwrap_or_default())?;
    let permit =
        Arc::clone(&cx.digest_permits).acquire_owned().await.map_err(|_| Problem::Stopping)?;
    let view = cx.region.data().view();
    let table = match name {
        Some(name) => Some(find_table(&view, &name)?.id),
        None => None,
    };
    request.context.session.record_read(view.vector());
    let version_vector = vector_object(view.vector());
    let exceptions = exceptions(&view);
    let (digest, items) = run_blocking(permit, move || view.digest(table.as_ref())).await??;
    let digest = digest.to_string();
    let body = DigestBody { version_vector, exceptions, digest, items };
    Ok(cx.responses.serialize(StatusCode::OK, &body))
}
