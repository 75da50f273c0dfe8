//! Every request of the process enters here, and goes to the [dispatcher](Dispatcher) of its space.
//!
//! Replaying the journal and confirming the incarnation with peers takes seconds. Meanwhile the answer `starting` lets a
//! supervisor tell that from a hang, and lets clients retry. Plain text is refused here where TLS is required.

mod console;
mod couch;
mod keyed;
mod metrics;
mod prefix;
mod spaces;

use std::sync::{Arc, OnceLock};

use actix_web::HttpResponse;
use actix_web::dev::Payload;
use actix_web::http::StatusCode;
use arc_swap::ArcSwap;
use tombolo_causality::RegionId;
use tombolo_region::{Process, SubmitError, Witness};
use tombolo_settings::TlsMode;
use tombolo_tls::Tls;

pub(super) use self::spaces::is_of_cluster;
use super::api::RequestHead;
use super::cors::Cors;
use super::dispatcher::Dispatcher;
use super::half_close;
use super::outsider::Outsider;
use super::tunnel::Tunnels;
use crate::admin::{agreement, region};
use crate::http::reply::ResponseHeaders;
use crate::http::route::{ListenerKind, Route, SPACES};
use crate::http::unread;
use crate::problem::Problem;
use crate::request::query::Query;
use crate::request::sessions;
use crate::telemetry::metrics::CONTENT_TYPE;

/// The dispatchers of a process.
#[derive(Debug)]
pub(crate) struct Dispatchers {
    pub(super) process: Process,
    pub(super) tunnels: Arc<Tunnels>,
    /// Set if the process is a witness, which has no dispatcher.
    pub(super) witness: Option<Witness>,
    region: RegionId,
    responses: ResponseHeaders,
    cors: Cors,
    default: OnceLock<Arc<Dispatcher>>,
    /// The dispatchers of the other local spaces.
    spaces: ArcSwap<Vec<Arc<Dispatcher>>>,
    outsider: Outsider,
    note_copies: keyed::NoteCopies,
}

impl Dispatchers {
    pub(super) fn new(tunnels: &Arc<Tunnels>) -> Self {
        let Tunnels { process, settings, .. } = &**tunnels;
        let region = settings.region.name;
        Self {
            process: process.clone(),
            outsider: Outsider::new(tunnels),
            tunnels: Arc::clone(tunnels),
            witness: None,
            region,
            responses: ResponseHeaders::new(region),
            cors: Cors::new(settings.http.cors_allow_origins.clone()),
            default: OnceLock::new(),
            spaces: ArcSwap::default(),
            note_copies: keyed::NoteCopies::default(),
        }
    }

    pub(super) fn open(&self, dispatcher: &Arc<Dispatcher>) {
        if dispatcher.space.is_none() {
            self.default.get_or_init(|| Arc::clone(dispatcher));
            return;
        }
        self.spaces.rcu(|dispatchers| {
            let others = dispatchers.iter().filter(|other| other.space != dispatcher.space);
            others.chain([dispatcher]).cloned().collect::<Vec<_>>()
        });
    }

    /// Removes the dispatcher of a space. That of `default` stays.
    pub(super) fn close(&self, dispatcher: &Arc<Dispatcher>) {
        self.spaces.rcu(|dispatchers| {
            dispatchers
                .iter()
                .filter(|other| !Arc::ptr_eq(other, dispatcher))
                .cloned()
                .collect::<Vec<_>>()
        });
    }

    /// Returns the open dispatchers, that of `default` first.
    pub(super) fn all(&self) -> Vec<Arc<Dispatcher>> {
        self.default.get().into_iter().chain(self.spaces.load().iter()).cloned().collect()
    }

    pub(super) fn tls(&self) -> &Tls {
        &self.process.tls
    }

    pub(super) async fn answer(&self, head: RequestHead<'_>, mut payload: Payload) -> HttpResponse {
        let listener = head.connection.listener;
        // The mode may have changed since the connection began.
        let is_refused =
            !head.connection.is_tls && self.tls().mode(listener.into()) == TlsMode::Required;
        let reply = match (self.default.get(), &self.witness) {
            _ if is_refused => Problem::TlsRequired.reply(&self.responses),
            (None, Some(witness)) => {
                let route = Route::parse(head.uri.path(), listener);
                agreement::answer_for_witness(witness, route, head.method)
            }
            _ if head.uri.path().starts_with(SPACES) => {
                Box::pin(self.answer_in_space(head, &mut payload)).await
            }
            (Some(dispatcher), _) => match dispatcher.answer(head, &mut payload).await {
                Ok(reply) => reply,
                Err(problem) => self.refuse(head, &payload, &problem, Some(dispatcher)),
            },
            (None, None) => self.refuse(head, &payload, &SubmitError::Starting.into(), None),
        };
        unread::close_if_unread(reply, payload)
    }

    /// Answers a request that reaches no region.
    fn refuse(
        &self,
        head: RequestHead<'_>,
        payload: &Payload,
        problem: &Problem,
        dispatcher: Option<&Dispatcher>,
    ) -> HttpResponse {
        if let Some(reply) = self.refuse_couch(head, problem) {
            return reply;
        }
        let Self { responses, cors, .. } = self;
        let RequestHead { connection, method, uri, headers, .. } = head;
        let route = Route::parse(uri.path(), connection.listener);
        let cors = (connection.listener == ListenerKind::Api).then_some(cors);
        let preflight = cors
            .and_then(|cors| cors.preflight(route.map(Route::allow), method, headers, responses));
        let mut reply = preflight.unwrap_or_else(|| match route {
            Some(Route::Live) if problem.entry().status != StatusCode::FORBIDDEN => {
                region::live(responses)
            }
            Some(Route::Ready) => self.not_ready(problem),
            Some(Route::Metrics) if dispatcher.is_some_and(Dispatcher::has_open_metrics) => {
                responses.reply(
                    StatusCode::OK,
                    CONTENT_TYPE,
                    self.scrape(None).encode().into_bytes(),
                )
            }
            _ => problem.reply(responses),
        });
        // Another space would refuse even the empty session of `default`.
        let codec = dispatcher.map(|dispatcher| &dispatcher.sessions);
        sessions::echo(codec, headers, Query(uri.query().unwrap_or_default()), &mut reply);
        if let Some(cors) = cors {
            cors.add_headers(headers, &mut reply);
        }
        // The relay's other end has died during the upload.
        if reply.status() == StatusCode::GATEWAY_TIMEOUT && !matches!(payload, Payload::None) {
            half_close::mark(&mut reply);
        }
        reply
    }

    fn not_ready(&self, problem: &Problem) -> HttpResponse {
        let responses = &self.responses;
        match problem {
            Problem::Submit(SubmitError::Starting | SubmitError::Empty) => {
                Problem::NotReady { region: self.region, cause: None }.reply(responses)
            }
            Problem::SpaceUnavailable { .. } => problem.reply(responses),
            _ if problem.entry().status.is_client_error() => problem.reply(responses),
            _ => Problem::NodeNotReady { cause: problem.to_string() }.reply(responses),
        }
    }
}
