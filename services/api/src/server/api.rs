//! The API checks each request and dispatches it to its handler.
//!
//! It does its own routing ([`crate::http::route`]). A request passes no lock, log line
//! or middleware.

mod admission;
#[cfg(test)]
mod allocations;
mod capacity;
mod console_backend;
mod denied_definition;
mod dispatch;
mod feed_form;
mod follower;
mod forwarded;
mod mounts;
mod overdraft;
mod peer_calls;
mod retained;
mod routing;
mod watch;

use core::pin::pin;
use std::borrow::Cow;
use std::net::SocketAddr;
use std::sync::{Arc, Weak};
use std::time::Instant;

use actix_web::HttpResponse;
use actix_web::dev::Payload;
use actix_web::http::header::HeaderMap;
use actix_web::http::{Method, StatusCode, Uri};
use tombolo_causality::Session;
use tombolo_region::{ClientContext, Nodes, Region, RequestError};
use tombolo_replication::read_router::Hop;
use tombolo_settings::{Listener, ListenerUrl};

pub(super) use self::mounts::MOUNT_METHODS;
use self::routing::find_call;
use crate::access::Access;
use crate::admin::console::ConsoleMount;
use crate::admin::counts::CountCache;
use crate::admin::events::{self, EventLog};
use crate::data::changes::FeedStreams;
use crate::http::connections::{ClientConnection, Connections};
use crate::http::reply::{add_accept_patch, set_served_by};
use crate::http::route::{ListenerKind, MatchedPath, Property, Route, Rule, Verb};
use crate::http::unread;
use crate::mount::{Mount, SocketService};
use crate::openapi;
use crate::problem::{Problem, excerpt};
use crate::request::context::ApiContext;
use crate::request::forwarding::from_forward_reply;
use crate::request::guarantees;
use crate::request::guard::{Guard, RequestEffect};
use crate::request::query::Query;
use crate::request::sessions::SessionCodec;
use crate::request::{ApiRequest, Source};
use crate::server::cors::Cors;
use crate::server::dispatchers::Dispatchers;
use crate::server::unsent;
use crate::telemetry::capacity::Capacity;
use crate::telemetry::metrics::RequestMetrics;
use crate::telemetry::series::Series;
use crate::telemetry::traces::{RequestSpan, Traces};

/// The head of a client's request, in either version of HTTP.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestHead<'a> {
    pub(crate) connection: &'a ClientConnection,
    pub(crate) method: &'a Method,
    /// The URI without the prefix of a space.
    pub(crate) uri: &'a Uri,
    /// The URI with that prefix, which a relay passes on.
    pub(crate) sent_uri: &'a Uri,
    pub(crate) headers: &'a HeaderMap,
}

impl<'a> RequestHead<'a> {
    fn request(
        self,
        path: Option<MatchedPath<'a>>,
        payload: Payload,
        guard: &'a Guard,
        trace: Option<&'a RequestSpan<'a>>,
    ) -> ApiRequest<'a> {
        let Self { connection, method, uri, headers, .. } = self;
        ApiRequest {
            source: Source::Client(connection),
            listener: connection.listener,
            method,
            uri,
            path,
            headers,
            payload,
            guard,
            context: ClientContext::new(Hop::First, Session::new()),
            span: trace.and_then(RequestSpan::context),
            trace,
            audit: None,
            reservation: None,
        }
    }
}

/// A route with a method that it accepts.
#[derive(Clone, Copy, Debug)]
struct RoutedCall {
    route: Route,
    verb: Verb,
    rule: Rule,
}

/// The parts of the servers that outlive a region.
#[derive(Clone, Debug)]
pub(crate) struct SharedParts {
    pub(super) dispatchers: Weak<Dispatchers>,
    pub(super) access: Arc<Access>,
    pub(super) connections: [Arc<Connections>; 2],
    pub(super) admin_address: SocketAddr,
    pub(super) traces: Arc<Traces>,
}

/// The REST API of one region. Cloning shares it.
#[derive(Clone, Debug)]
pub(crate) struct Api(Arc<ApiState>);

#[derive(Debug)]
struct ApiState {
    cx: ApiContext,
    dispatchers: Weak<Dispatchers>,
    access: Arc<Access>,
    streams: FeedStreams,
    console: ConsoleMount,
    counts: CountCache,
    events: EventLog,
    series: Series,
    capacity: Capacity,
    sessions: SessionCodec,
    requests: Arc<RequestMetrics>,
    cors: Cors,
    mounts: Vec<Box<dyn Mount>>,
    redis: Option<Arc<dyn SocketService>>,
    /// The address to which the admin listener is bound.
    admin_address: SocketAddr,
}

impl Api {
    pub(crate) fn new(
        region: Region,
        nodes: Option<Arc<Nodes>>,
        SharedParts { dispatchers, access, connections, admin_address, traces }: SharedParts,
        mounts: Vec<Box<dyn Mount>>,
        redis: Option<Arc<dyn SocketService>>,
    ) -> Self {
        let settings = region.settings();
        let [_, admin_connections] = &connections;
        Self(Arc::new(ApiState {
            console: ConsoleMount::new(settings, admin_connections.limit()),
            access,
            streams: FeedStreams::default(),
            counts: CountCache::new(),
            events: EventLog::new(region.name()),
            series: Series::default(),
            capacity: Capacity::new(),
            sessions: SessionCodec::new(&settings.cluster),
            requests: Arc::new(
                RequestMetrics::new()
                    .with_commands(redis.as_ref().and_then(|redis| redis.command_counter()))
                    .with_mounts(mounts.iter().map(|it| it.prefix())),
            ),
            mounts,
            redis,
            cors: Cors::new(settings.http.cors_allow_origins.clone()),
            admin_address,
            dispatchers,
            cx: ApiContext::new(region, nodes, connections, &traces),
        }))
    }

    pub(super) fn access(&self) -> &Arc<Access> {
        &self.0.access
    }

    /// Answers an HTTP request, and records its metrics and its span.
    pub(crate) async fn answer(&self, head: RequestHead<'_>, payload: Payload) -> HttpResponse {
        let began = Instant::now();
        let RequestHead { connection, method, uri, headers, .. } = head;
        let cx = self.cx();
        let listener = connection.listener;
        let path = MatchedPath::parse(uri.path(), listener);
        if path.is_none()
            && let Some(mount) = self.find_mount(head)
        {
            return Box::pin(self.answer_mounted(mount, head, payload)).await;
        }
        let route = path.map(|path| path.route);
        let verb = Verb::from_method(method);
        let span =
            cx.tracer.begin(route.zip(verb), connection.scheme(), uri, headers, Hop::First, began);
        let guard = Guard::default();
        let mut request = head.request(path, payload, &guard, span.as_ref());
        let cors = (listener == ListenerKind::Api).then_some(&self.0.cors);
        let preflight = cors.and_then(|cors| {
            cors.preflight(route.map(Route::allow), method, headers, &cx.responses)
        });
        let mut reply = if let Some(mut reply) = preflight {
            // A browser sends a preflight by itself, without a session.
            self.0.sessions.sign(&mut reply, &mut request.context, &cx.region);
            reply
        } else {
            self.reply(&mut request).await
        };
        if let Some(cors) = cors {
            cors.add_headers(headers, &mut reply);
        }
        let now = Instant::now();
        if let Some(times) = request.context.times {
            cx.region.metrics().observe_request(began, times, now);
        }
        if let Some(span) = &span {
            span.end(reply.status(), request.context.times, now);
        }
        let duration = now.saturating_duration_since(began);
        self.0.requests.record_request(route, verb, reply.status(), duration);
        self.0.requests.record_shortage(route, &reply);
        unread::close_if_unread(reply, request.payload)
    }

    /// Answers the request and adds the updated session token.
    async fn reply(&self, request: &mut ApiRequest<'_>) -> HttpResponse {
        let result = self.handle(request).await;
        if let Some(audit) = &mut request.audit {
            Box::pin(audit.finish(result.as_ref().err())).await;
        }
        let mut reply = result.unwrap_or_else(|problem| self.refuse(request, &problem));
        if let Some(peer) = request.context.served_by {
            set_served_by(&mut reply, peer);
        }
        if reply.status() == StatusCode::UNSUPPORTED_MEDIA_TYPE && request.method == Method::PATCH {
            add_accept_patch(&mut reply);
        }
        guarantees::add_headers(&mut reply, &request.context);
        self.0.sessions.sign(&mut reply, &mut request.context, &self.cx().region);
        reply
    }

    /// Makes the checks that all routes share, and dispatches the request.
    async fn handle(&self, request: &mut ApiRequest<'_>) -> Result<HttpResponse, Problem> {
        let ApiRequest { headers, guard, .. } = *request;
        let token = self.0.sessions.read(headers, request.query());
        let token = token.map(|session| request.context.session = session.unwrap_or_default());
        let call @ RoutedCall { route, verb, .. } = match find_call(request) {
            Ok(call) => call,
            // A CORS preflight from an origin that is not allowed matches no call. Check the origin first, so that the
            // error names the setting.
            Err(problem) => return self.check_origin(request).and(Err(problem)),
        };
        if let Err(refusal) = self.admit(request, call).await {
            return Err(Box::pin(self.explain_denial(request, call, refusal)).await);
        }
        // Check the session token last, so that unknown routes stay 404.
        token?;
        let needs_data = route.has(Property::NeedsData);
        if needs_data {
            self.check_caught_up(route, verb)?;
        }
        check_parameters(request.query(), route, verb)?;
        let is_read = route.is_read(verb);
        let handler = pin!(async {
            let result = match self.dispatch(request, route, verb).await {
                Err(Problem::Request(RequestError::Relayed(reply))) => {
                    Ok(from_forward_reply(self.cx(), *reply))
                }
                result => result,
            };
            // A state transfer may have begun during the read, which then saw a partial state.
            if needs_data && is_read {
                self.check_caught_up(route, verb)?;
            }
            let account = || request.context.account(self.cx().region.memory());
            // An operator's answer is counted too, but never refused.
            unsent::admit(result?, is_read && needs_data, account)
        });
        guard
            .answer(if is_read { RequestEffect::Reads } else { RequestEffect::MayWrite }, handler)
            .await
    }

    /// Refuses a request for data while the region catches up, or once it is voided.
    ///
    /// A voided region still lists its spaces, and takes a backup.
    ///
    /// An empty region still takes the calls that ask the members themselves, such as a new cluster's first definition.
    /// They wait for the members, and name the absent ones.
    fn check_caught_up(&self, route: Route, verb: Verb) -> Result<(), Problem> {
        let health = self.cx().region.health();
        let asks_members = matches!(
            (route, verb),
            (Route::Table | Route::Space | Route::Resolver, Verb::Put) | (Route::Verify, _)
        );
        if asks_members && !health.is_copying() {
            return Ok(());
        }
        let shows_no_items =
            matches!((route, verb), (Route::Spaces, Verb::Get) | (Route::Backups, _));
        Ok(if shows_no_items { health.check_complete() } else { health.check_data() }?)
    }

    /// Samples the series and the capacity, keeps the memory budget, records events and counts on demand, until the future is dropped.
    pub(crate) async fn gather_statistics(self) {
        let ApiState { cx, counts, series, requests, .. } = &*self.0;
        tokio::join!(
            series.run(&cx.region, requests),
            self.sample_capacity(),
            overdraft::make_room(&cx.region),
            retained::charge(&cx.region),
            counts.run(&cx.region),
            events::changes::record(&cx.region, &self.0.events),
            self.record_alarms(),
            self.locate_consoles()
        );
    }

    /// Returns `admin.url`, or its default.
    fn admin_url(&self) -> Option<ListenerUrl> {
        let region = &self.cx().region;
        let members = region.cluster().members();
        let tls = region.access().tls().mode(Listener::Admin);
        let own = members.listed().iter().find(|member| member.region == region.name());
        let address = own.map_or("", |member| member.address.as_str());
        region.settings().admin.url.or_derived(address, self.0.admin_address, tls)
    }

    /// Ends the streams, sockets and waiting requests, also those of the console.
    pub(crate) fn end_streams(&self) {
        self.0.console.stop();
        self.0.streams.stop();
    }

    pub(crate) fn streams(&self) -> &FeedStreams {
        &self.0.streams
    }

    pub(crate) fn cx(&self) -> &ApiContext {
        &self.0.cx
    }
}

/// Refuses unknown parameters, and those of other calls that would do harm if they were ignored.
fn check_parameters(query: Query<'_>, route: Route, verb: Verb) -> Result<(), Problem> {
    if query.0.is_empty() || !route.refuses_unknown_parameters() {
        return Ok(());
    }
    let misplaced = || misplaced_parameter(query, route, verb).map(Cow::Borrowed);
    if let Some(name) = query.unknown().or_else(misplaced) {
        let read = openapi::parameters_read(route, verb);
        return Err(Problem::UnknownParameter { name: excerpt(&name), read });
    }
    Ok(())
}

fn misplaced_parameter(query: Query<'_>, route: Route, verb: Verb) -> Option<&'static str> {
    if !matches!(route, Route::Item | Route::ItemByQuery) && query.has("expires_at_ms") {
        return Some("expires_at_ms");
    }
    let changes_table = route == Route::Table && !verb.is_safe();
    if changes_table && let Some(selector) = query.selector() {
        return Some(selector);
    }
    let refused: &[&str] = match route {
        Route::Table if changes_table => &["ttl_ms", "after", "kind"],
        Route::Items => &["equal", "after", "kind"],
        Route::Export => &["cursor", "limit", "reverse", "keys_only", "equal", "after", "kind"],
        Route::Import | Route::RedisKey => &["ttl_ms", "after", "kind"],
        Route::Rehearsal => &["kind"],
        Route::Events => &["after"],
        _ => &["after", "kind"],
    };
    // Refuse query parameters that this route would ignore. A client could mistake `filter` for a condition, or an
    // unfiltered list for the result of its query.
    let of_queries: &[&str] = match route {
        Route::Items | Route::Index => &[],
        Route::Changes => &["count"],
        _ => &["filter", "field", "count"],
    };
    refused.iter().chain(of_queries).copied().find(|name| query.has(name))
}
