//! Digests: whether two regions hold the same, without comparing what they hold.
//!
//! A digest walks everything that it covers. One is computed at a time, away from the threads that
//! answer requests; the others wait, and their number is that of the admin listener's connections.

use std::collections::BTreeMap;
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde::Serialize;
use utoipa::ToSchema;

use crate::context::ApiContext;
use crate::problem::Problem;
use crate::region::{ExceptionBody, exceptions, vector_object};
use crate::request::ApiRequest;
use crate::tables;
use crate::turns::run_blocking;

/// What stands for everything that is shown.
#[derive(Serialize, ToSchema)]
#[schema(as = Digest)]
pub(crate) struct Body {
    version_vector: BTreeMap<String, u64>,
    /// The changes that were set aside.
    #[schema(max_items = 1000)]
    exceptions: Vec<ExceptionBody>,
    digest: String,
    /// How many items it covers.
    items: u64,
}

/// Answers `GET /v1/digests?table=`.
pub(crate) async fn get(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let name = request.query().given("table")?;
    let permit =
        Arc::clone(&cx.digest_permits).acquire_owned().await.map_err(|_| Problem::Stopping)?;
    let view = cx.region.view();
    let table = match name {
        Some(name) => Some(tables::named(&view, name)?.id),
        None => None,
    };
    request.client.session.saw(view.vector());
    let (version_vector, exceptions) = (vector_object(view.vector()), exceptions(&view));
    let (digest, items) = run_blocking(permit, move || view.digest(table.as_ref())).await??;
    let digest = digest.to_string();
    let body = Body { version_vector, exceptions, digest, items };
    Ok(cx.letterhead.show(StatusCode::OK, &body))
}
