//! One login opens the consoles of all spaces, although other nodes and regions serve some of them.
//!
//! ```text
//!  browser ── cookie ──▶ any node ── cookie ──▶ the holder of `default` ── its token ──▶ the space
//! ```
//!
//! Only that holder knows the logins. No cookie goes further, so a request with one has not been there yet.

use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::body::{BodyStream, BoxBody, MessageBody as _};
use actix_web::dev::Payload;
use actix_web::http::Method;
use actix_web::http::header::{self, HeaderMap};
use actix_web::web::Bytes;
use futures_util::future::ready;
use futures_util::stream::{self, StreamExt as _};
use tombolo_console::{ConsoleResponse, ENDED_EVENT, ResponseContent};
use tombolo_region::SubmitError;
use tombolo_replication::space::SpaceName;

use super::Dispatchers;
use crate::access::Access;
use crate::access::logins::has_login_cookie;
use crate::admin::console::set_headers;
use crate::problem::Problem;
use crate::request::forwarding::to_forward_reply;
use crate::server::api::RequestHead;
use crate::server::host_check;
use crate::server::node::RELAY;

impl Dispatchers {
    /// Answers a request for the console of another space than `default`.
    pub(super) async fn answer_console(
        &self,
        name: SpaceName,
        head: RequestHead<'_>,
        payload: &mut Payload,
    ) -> HttpResponse {
        let path = head.uri.path();
        if head.method == Method::POST && matches!(path, "/console/login" | "/console/logout") {
            // Their redirects are relative, so the browser stays in the space.
            return self.answer_for(SpaceName::default(), head, payload).await;
        }
        let reply = if has_login_cookie(head.headers, self.region) {
            let answered = self.answer_login(name, head, payload).await;
            answered.unwrap_or_else(|problem| {
                let mut reply = problem.reply(&self.responses);
                self.echo_session(name, head, &mut reply);
                reply
            })
        } else {
            let mut headers = head.headers.clone();
            headers.remove(header::COOKIE);
            self.answer_for(name, RequestHead { headers: &headers, ..head }, payload).await
        };
        let is_problem = has_media(reply.headers(), &header::CONTENT_TYPE, "problem+json");
        if is_problem && has_media(head.headers, &header::ACCEPT, "text/html") {
            return self.explain(name, path, reply).await;
        }
        reply
    }

    async fn answer_login(
        &self,
        name: SpaceName,
        head: RequestHead<'_>,
        payload: &mut Payload,
    ) -> Result<HttpResponse, Problem> {
        let default = self.default.get().ok_or(SubmitError::Starting)?;
        default.accept_mark(head)?;
        let Some(api) = default.holder() else {
            return default.relay()?.answer(None, head, payload).await;
        };
        // The cookie must not lend its token to another site's page.
        host_check::check(head.headers, head.connection, &self.tunnels.admin_hosts())?;
        let access = Arc::clone(api.access());
        drop(api);
        let mut headers = access.logins.with_token(head.headers);
        headers.remove(&RELAY);
        let has_session = access.logins.is_live(head.headers);
        let reply = self.answer_for(name, RequestHead { headers: &headers, ..head }, payload).await;
        if has_session && has_media(reply.headers(), &header::CONTENT_TYPE, "text/event-stream") {
            return Ok(
                reply.map_body(|_, events| until_logout(events, access, head.headers.clone()))
            );
        }
        Ok(reply)
    }

    /// Turns a refusal into a page. That of an outsider links to the members' consoles.
    async fn explain(&self, name: SpaceName, path: &str, refusal: HttpResponse) -> HttpResponse {
        let status = refusal.status();
        let problem =
            serde_json::from_slice(&to_forward_reply(refusal).await.body).unwrap_or_default();
        let page = ConsoleResponse::of_absent_space(
            self.region.as_str(),
            name.as_str(),
            path,
            status.as_u16(),
            &problem,
        );
        let mut reply = self.responses.without_body(status);
        set_headers(&mut reply, page.headers);
        match page.body {
            ResponseContent::Full(html) => reply.set_body(BoxBody::new(html)),
            ResponseContent::Events(_) => reply,
        }
    }
}

/// The space watches only the token, so its events are ended here when the login ends.
fn until_logout(mut events: BoxBody, access: Arc<Access>, headers: HeaderMap) -> BoxBody {
    let events = stream::poll_fn(move |cx| events.as_pin_mut().poll_next(cx));
    let watched = events.scan(true, move |is_live, chunk| {
        if !*is_live {
            return ready(None);
        }
        *is_live = access.logins.is_live(&headers);
        // The blank line closes an event that has arrived in part.
        ready(Some(if *is_live { chunk } else { Ok(Bytes::from(format!("\n\n{ENDED_EVENT}"))) }))
    });
    BoxBody::new(BodyStream::new(watched))
}

fn has_media(headers: &HeaderMap, name: &header::HeaderName, media: &str) -> bool {
    headers
        .get(name)
        .and_then(|value| value.to_str().ok())
        .is_some_and(|value| value.contains(media))
}
