//! The startup gate answers `starting` until the region runs, and then passes requests to the API.
//!
//! Replaying the journal and confirming the incarnation with peers takes seconds. The gate lets a supervisor
//! tell that from a hang, and lets clients retry.

use std::net::IpAddr;
use std::rc::Rc;
use std::sync::{Arc, OnceLock};

use actix_web::dev::Payload;
use actix_web::http::ConnectionType;
use actix_web::web::{self, ServiceConfig};
use actix_web::{HttpRequest, HttpResponse};
use tombolo_actors::SubmitError;
use tombolo_causality::RegionId;
use tombolo_topology::Settings;

use crate::admin::region;
use crate::http::reply::ResponseHeaders;
use crate::http::route::{ListenerKind, Route};
use crate::http::unread;
use crate::problem::Problem;
use crate::request::query::Query;
use crate::request::sessions::Sessions;
use crate::server::api::Api;
use crate::server::cors::Cors;

/// The entry point of every HTTP request. Cloning shares it.
#[derive(Clone, Debug)]
pub(crate) struct StartupGate(Arc<StartupGateState>);

#[derive(Debug)]
struct StartupGateState {
    region: RegionId,
    responses: ResponseHeaders,
    sessions: Sessions,
    cors: Cors,
    /// The API, once the region runs.
    api: OnceLock<Api>,
}

impl StartupGate {
    pub(crate) fn new(settings: &Settings) -> Self {
        let region = settings.region.name;
        Self(Arc::new(StartupGateState {
            region,
            responses: ResponseHeaders::new(region),
            sessions: Sessions::new(&settings.cluster),
            cors: Cors::new(settings.http.cors_allow_origins.clone()),
            api: OnceLock::new(),
        }))
    }

    /// Passes all further requests to `api`.
    pub(crate) fn open(&self, api: Api) {
        self.0.api.get_or_init(|| api);
    }

    /// Installs the gate as the default service. `own_host` is the listener's address.
    pub(crate) fn configure(
        &self,
        listener: ListenerKind,
        own_host: IpAddr,
        config: &mut ServiceConfig,
    ) {
        // Each worker keeps its own reference count.
        let gate = Rc::new(self.clone());
        config.default_service(web::to(move |request: HttpRequest, payload: web::Payload| {
            let gate = Rc::clone(&gate);
            async move { gate.answer(listener, own_host, &request, payload.into_inner()).await }
        }));
    }

    async fn answer(
        &self,
        listener: ListenerKind,
        own_host: IpAddr,
        request: &HttpRequest,
        payload: Payload,
    ) -> HttpResponse {
        let mut reply = match self.0.api.get() {
            Some(api) => api.answer(listener, own_host, request, payload).await,
            None => unread::close_if_unread(self.answer_starting(listener, request), payload),
        };
        if request.head().upgrade() {
            // Upgrades are not supported. The library closes such a connection without announcing it.
            reply.head_mut().set_connection_type(ConnectionType::Close);
        }
        reply
    }

    fn answer_starting(&self, listener: ListenerKind, request: &HttpRequest) -> HttpResponse {
        let StartupGateState { region, responses, sessions, cors, .. } = &*self.0;
        let (headers, route) = (request.headers(), Route::parse(request.uri().path(), listener));
        let cors = (listener == ListenerKind::Api).then_some(cors);
        let preflight =
            cors.and_then(|cors| cors.preflight(route, request.method(), headers, responses));
        let mut reply = preflight.unwrap_or_else(|| match route {
            Some(Route::Live) => region::live(responses),
            Some(Route::Ready) => {
                Problem::NotReady { region: *region, cause: None }.reply(responses)
            }
            _ => Problem::Submit(SubmitError::Starting).reply(responses),
        });
        sessions.echo(headers, Query(request.query_string()), &mut reply);
        if let Some(cors) = cors {
            cors.add_headers(headers, &mut reply);
        }
        reply
    }
}
