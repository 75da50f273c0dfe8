//! A request for a space's `/couch` may reach no mount. PouchDB must still be able to read why.

use actix_web::HttpResponse;
use actix_web::body::{BoxBody, MessageBody as _};
use actix_web::http::header::{self, HeaderValue};
use serde_json::Value;

use super::Dispatchers;
use crate::http::route::ListenerKind;
use crate::problem::Problem;
use crate::server::api::{MOUNT_METHODS, RequestHead};

impl Dispatchers {
    /// Answers with CouchDB's `error` and `reason` beside the problem's members. Returns `None` for other paths.
    pub(super) fn refuse_couch(
        &self,
        head: RequestHead<'_>,
        problem: &Problem,
    ) -> Option<HttpResponse> {
        let Self { cors, responses, .. } = self;
        let RequestHead { connection, method, uri, sent_uri, headers } = head;
        let is_couch = uri.path().split('/').nth(1) == Some("couch");
        if !is_couch || uri == sent_uri || connection.listener != ListenerKind::Api {
            return None;
        }
        let preflight = cors.preflight(Some(MOUNT_METHODS), method, headers, responses);
        let mut reply = if let Some(preflight) = preflight {
            preflight
        } else {
            let (mut reply, body) = problem.reply(responses).into_parts();
            let mut body: Value = serde_json::from_slice(&body.try_into_bytes().ok()?).ok()?;
            body["error"] = body["code"].clone();
            body["reason"] = body["detail"].clone();
            reply
                .headers_mut()
                .insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
            reply.set_body(BoxBody::new(body.to_string()))
        };
        cors.add_headers_with_credentials(headers, &mut reply);
        Some(reply)
    }
}
