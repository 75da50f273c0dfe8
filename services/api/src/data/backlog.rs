//! `GET /v1/backlog` names the connected regions that lack a client's writes, so that a bulk load can wait for them.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use tombolo_bodies::backlog::{BacklogBody, BacklogEntryBody};
use tombolo_region::Backlog;

use crate::request::ApiRequest;
use crate::request::context::ApiContext;

pub(crate) fn get(cx: &ApiContext, request: &ApiRequest<'_>) -> HttpResponse {
    let entries = cx.region.peers().backlog(request.context.session.written());
    let backlog = entries.into_iter().map(entry_body).collect();
    cx.responses.serialize(StatusCode::OK, &BacklogBody { backlog })
}

fn entry_body(Backlog { region, written, received }: Backlog) -> BacklogEntryBody {
    BacklogEntryBody {
        region: region.to_string(),
        replica: written.replica.to_string(),
        written: written.seq,
        received,
    }
}
