//! A follower tries a read on its own view, and leaves every error to the holder.

use std::time::Instant;

use actix_web::HttpResponse;
use actix_web::dev::Payload;
use tombolo_replication::read_router::Hop;

use super::{Api, RequestHead};
use crate::http::route::{ListenerKind, MatchedPath, Verb};
use crate::problem::Problem;
use crate::request::guarantees;
use crate::request::guard::Guard;

impl Api {
    /// Answers a read, or returns `None` if the holder must.
    pub(crate) async fn answer_as_follower(
        &self,
        head: RequestHead<'_>,
        path: Option<MatchedPath<'_>>,
        payload: Payload,
    ) -> Option<HttpResponse> {
        let cx = self.cx();
        let RequestHead { connection, method, uri, headers, .. } = head;
        if !cx.region.health().is_current() {
            return None;
        }
        let began = Instant::now();
        let guard = Guard::default();
        let mut request = head.request(path, payload, &guard, None);
        let mut reply = match self.handle(&mut request).await {
            Ok(reply) => reply,
            Err(problem @ Problem::Limited { .. }) => self.refuse(&request, &problem),
            Err(_) => return None,
        };
        guarantees::add_headers(&mut reply, &request.context);
        self.0.sessions.sign(&mut reply, &mut request.context, &cx.region);
        if connection.listener == ListenerKind::Api {
            self.0.cors.add_headers(headers, &mut reply);
        }
        let call = request.route().zip(Verb::from_method(method));
        if let Some(span) =
            cx.tracer.begin(call, connection.scheme(), uri, headers, Hop::First, began)
        {
            span.end(reply.status(), None, Instant::now());
        }
        Some(reply)
    }
}
