//! Peers and the console send requests as messages, without an HTTP connection.
//!
//! They are answered like a client's, but not counted. A request that names another region never arrives here.

use std::sync::Arc;
use std::time::Instant;

use actix_web::dev::Payload;
use actix_web::http::header::{HeaderMap, HeaderName, HeaderValue};
use actix_web::http::{Method, StatusCode, Uri};
use actix_web::web::Bytes;
use tombolo_causality::{RegionId, Session};
use tombolo_protocol::ForwardedRequest;
use tombolo_region::metrics::WriteTimes;
use tombolo_region::{
    Answered, Client, ClientContext, ForwardAnswer, ForwardHandler, ForwardReply, ForwardRequest,
    RequestError,
};
use tombolo_replication::read_router::Hop;

use super::Api;
use crate::http::route::{ListenerKind, MatchedPath, Verb};
use crate::problem::Problem;
use crate::request::forwarding::to_forward_reply;
use crate::request::guard::Guard;
use crate::request::{ApiRequest, Source};
use crate::telemetry::traces::RequestSpan;

impl ForwardHandler for Api {
    fn answer(self: Arc<Self>, _from: RegionId, request: ForwardRequest) -> ForwardAnswer {
        Box::pin(async move {
            match request.method.as_str() {
                ForwardedRequest::READ => {
                    Client::answer(&self.cx().region, &request.body, None).await.reply
                }
                ForwardedRequest::WRITE => self.answer_write(request).await,
                _ => self.answer_message(request, Source::Peer).await,
            }
        })
    }
}

impl Api {
    /// Answers a call of the console as the admin listener would.
    pub(crate) async fn answer_console(&self, request: ForwardRequest) -> ForwardReply {
        self.answer_message(request, Source::Console).await
    }

    /// Executes a write in typed form, and records its steps and its span.
    async fn answer_write(&self, request: ForwardRequest) -> ForwardReply {
        let cx = self.cx();
        let began = Instant::now();
        let span = cx.tracer.begin_forwarded(&header_map(request.headers), began);
        let carried = span.as_ref().and_then(RequestSpan::context);
        let Answered { reply, result, times } =
            Client::answer(&cx.region, &request.body, carried).await;
        let status = match result {
            Some(Err(failure)) => {
                Problem::from(RequestError::Remote(failure.into())).entry().status
            }
            _ => StatusCode::from_u16(reply.status).unwrap_or(StatusCode::OK),
        };
        self.record_forwarded(span.as_ref(), status, times, began);
        reply
    }

    /// The region that the client asked counts the request. The writing region counts its steps.
    fn record_forwarded(
        &self,
        span: Option<&RequestSpan<'_>>,
        status: StatusCode,
        times: Option<WriteTimes>,
        began: Instant,
    ) {
        let ended = Instant::now();
        if let Some(times) = times {
            self.cx().region.metrics().observe_request(began, times, ended);
        }
        if let Some(span) = span {
            span.end(status, times, ended);
        }
    }

    pub(super) async fn answer_message(
        &self,
        request: ForwardRequest,
        source: Source<'static>,
    ) -> ForwardReply {
        let began = Instant::now();
        let (listener, hop) = match source {
            Source::Peer => (ListenerKind::Api, Hop::Forwarded),
            Source::Console | Source::Client(_) => (ListenerKind::Admin, Hop::First),
        };
        let ForwardRequest { method, target, headers: sent, body, .. } = request;
        let method = Method::from_bytes(method.as_bytes());
        let (Ok(method), Ok(uri)) = (method, target.parse::<Uri>()) else {
            let problem = Problem::NoSuchRoute { escaped: None };
            return to_forward_reply(problem.reply(&self.cx().responses)).await;
        };
        let is_open = |path: &MatchedPath<'_>| {
            listener == ListenerKind::Admin
                || path.route.is_open_to_peers(Verb::from_method(&method))
        };
        let headers = header_map(sent);
        let path = MatchedPath::parse(uri.path(), ListenerKind::Admin).filter(is_open);
        let call = path.map(|path| path.route).zip(Verb::from_method(&method));
        let span = self.cx().tracer.begin(call, "http", &uri, &headers, hop, began);
        let guard = Guard::default();
        let mut request = ApiRequest {
            source,
            listener,
            method: &method,
            uri: &uri,
            headers: &headers,
            payload: Payload::from(Bytes::from(body)),
            guard: &guard,
            context: ClientContext::new(hop, Session::new()),
            path,
            span: span.as_ref().and_then(RequestSpan::context),
            trace: span.as_ref(),
            audit: None,
            reservation: None,
        };
        let reply = self.reply(&mut request).await;
        self.record_forwarded(span.as_ref(), reply.status(), request.context.times, began);
        to_forward_reply(reply).await
    }
}

pub(super) fn header_map(sent: Vec<(String, String)>) -> HeaderMap {
    let mut headers = HeaderMap::with_capacity(sent.len());
    for (name, value) in sent {
        if let (Ok(name), Ok(value)) = (HeaderName::try_from(name), HeaderValue::try_from(value)) {
            headers.insert(name, value);
        }
    }
    headers
}
