//! The API of one region: what its handlers share, and which of them answers what.
//!
//! Routing is ours ([`crate::route`]) and hangs below whatever else an application mounts, as its
//! default service. A request is answered without a lock, a log line or a middleware.

mod forwarded;

use std::borrow::Cow;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

use actix_web::dev::Payload;
use actix_web::http::header::HeaderMap;
use actix_web::http::uri::PathAndQuery;
use actix_web::http::{Method, StatusCode, Uri};
use actix_web::{HttpRequest, HttpResponse};
use tombolo_actors::meters::WriteTimes;
use tombolo_actors::{Region, SubmitError};
use tombolo_causality::{RegionId, Session};
use tombolo_replication::SpanContext;
use tombolo_replication::read_router::Hop;

use crate::body::BodyLimits;
use crate::caller::{Caller, Sessions};
use crate::conflicts::Conflicts;
use crate::connections::Connections;
use crate::console::Mount;
use crate::cors::Cors;
use crate::counts::Counts;
use crate::digests::Digests;
use crate::guarantees::Promises;
use crate::metrics::Requests;
use crate::openapi::Documents;
use crate::problem::{Problem, excerpt};
use crate::query::Query;
use crate::reply::{Letterhead, accepts_patches_of_json};
use crate::route::{self, Door, PATH_BYTES_MAX, Route, RouteClass, Verb};
use crate::scan::Scans;
use crate::sending::Sending;
use crate::series::Series;
use crate::traces::{RequestSpan, Tally, Tracer};
use crate::{
    backups, history, items, links, members, metrics, openapi, pages, region, tables, unread,
    verify,
};
use crate::{guarantees, homes, own_hosts, settings};

/// The REST API of one region. Cloning shares it.
#[derive(Clone, Debug)]
pub(crate) struct Api(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    region: Region,
    body_limits: BodyLimits,
    letterhead: Letterhead,
    digests: Digests,
    scans: Scans,
    conflicts: Conflicts,
    console: Mount,
    counts: Counts,
    series: Series,
    sending: Sending,
    sessions: Sessions,
    requests: Requests,
    connections: [Arc<Connections>; 2],
    documents: Documents,
    cors: Cors,
    tracer: Tracer,
}

/// A request, wherever it comes from.
#[derive(Clone, Copy)]
struct Asked<'a> {
    door: Door,
    method: &'a Method,
    uri: &'a Uri,
    headers: &'a HeaderMap,
    hop: Hop,
    route: Option<Route<'a>>,
    /// The span in which it is answered, where it is traced.
    span: Option<SpanContext>,
}

impl<'a> Asked<'a> {
    fn query(&self) -> Query<'a> {
        Query(self.uri.query().unwrap_or_default())
    }
}

impl Api {
    /// The API of `region`, bounded as the region's settings say.
    pub(crate) fn new(region: Region, connections: [Arc<Connections>; 2]) -> Self {
        let settings = region.settings();
        let http = &settings.http;
        let body_limits =
            BodyLimits { bytes_max: http.value_bytes_max, timeout: http.body_timeout };
        let tracer = Tracer::start(&region);
        let cors = Cors::new(http.cors_allow_origins.clone());
        let sending = Sending::new(http.unsent_bytes_max);
        let letterhead = Letterhead::of(region.name());
        let sessions = Sessions::of(&settings.cluster);
        let [_, of_admin] = &connections;
        let console = Mount::new(settings, of_admin.limit);
        Self(Arc::new(Shared {
            region,
            body_limits,
            letterhead,
            digests: Digests::new(),
            scans: Scans::new(),
            conflicts: Conflicts::new(),
            console,
            counts: Counts::new(),
            series: Series::default(),
            sending,
            sessions,
            requests: Requests::new(),
            connections,
            documents: Documents::default(),
            cors,
            tracer,
        }))
    }

    /// Answers a request that has come in by `door`. By that of operators, what changes anything is refused
    /// when it names another host or comes from another site's page.
    pub(crate) async fn answer(
        &self,
        (door, own_host): (Door, IpAddr),
        request: &HttpRequest,
        mut payload: Payload,
    ) -> HttpResponse {
        let began = Instant::now();
        let route = Route::parse(request.uri().path(), door);
        let (class, verb) = (route.map(Route::class), Verb::of(request.method()));
        let span = self.0.tracer.begin(class, verb, request.headers(), began);
        let asked = Asked {
            door,
            method: request.method(),
            uri: request.uri(),
            headers: request.headers(),
            hop: Hop::First,
            route,
            span: span.as_ref().map(RequestSpan::context),
        };
        let cors = (door == Door::Api).then_some(&self.0.cors);
        let preflight = cors
            .and_then(|cors| cors.preflight(route, asked.method, asked.headers, self.letterhead()));
        let (mut reply, times) = if let Some(mut reply) = preflight {
            // A browser asks it on its own, and has no session.
            self.0.sessions.sign(&mut reply, (&Session::new(), 0), self.region());
            (reply, None)
        } else {
            self.reply(&asked, own_host, &mut payload).await
        };
        if let Some(cors) = cors {
            cors.open(asked.headers, &mut reply);
        }
        let now = Instant::now();
        if let Some(times) = times {
            self.0.requests.wrote(began, times, now);
        }
        if let Some(span) = span {
            span.end(reply.status(), times, now);
        }
        let duration = now.saturating_duration_since(began);
        self.0.requests.answered(class, verb, reply.status(), duration);
        unread::ending(reply, payload)
    }

    /// Answers, and signs the answer with the session as it then is. Tells how far a write came
    /// when.
    async fn reply(
        &self,
        asked: &Asked<'_>,
        own_host: IpAddr,
        payload: &mut Payload,
    ) -> (HttpResponse, Option<WriteTimes>) {
        let target = asked.uri.path_and_query().map_or("/", PathAndQuery::as_str);
        let mut caller = Caller::new(asked.method, target, asked.hop);
        caller.span = asked.span;
        let token = self.0.sessions.read(asked.headers, asked.query());
        let token = token.map(|session| {
            caller.client.session = session.unwrap_or_default();
        });
        let answered = self.dispatch(asked, own_host, token, &mut caller, payload).await;
        let mut reply = answered.unwrap_or_else(|problem| problem.reply(self.letterhead()));
        if reply.status() == StatusCode::UNSUPPORTED_MEDIA_TYPE && asked.method == Method::PATCH {
            accepts_patches_of_json(&mut reply);
        }
        guarantees::remark(&mut reply, &caller.client);
        self.0.sessions.sign(
            &mut reply,
            (&caller.client.session, caller.client.lost.len()),
            self.region(),
        );
        (reply, caller.times)
    }

    async fn dispatch(
        &self,
        asked: &Asked<'_>,
        own_host: IpAddr,
        token: Result<(), Problem>,
        caller: &mut Caller<'_>,
        payload: &mut Payload,
    ) -> Result<HttpResponse, Problem> {
        let Asked { door, method, headers, .. } = *asked;
        let path = asked.uri.path();
        if path.len() > PATH_BYTES_MAX {
            return Err(Problem::PathTooLong { bytes_max: PATH_BYTES_MAX });
        }
        let escaped = || route::escaped(path, Verb::of(method));
        let route = asked.route.ok_or_else(|| Problem::NoSuchRoute { escaped: escaped() })?;
        let verb = Verb::of(method).filter(|verb| route.takes(*verb));
        let verb = verb.ok_or_else(|| Problem::MethodNotAllowed {
            method: method.clone(),
            allow: route.allow(),
            escaped: escaped(),
        })?;
        if door == Door::Admin && !verb.is_safe() {
            let names = &self.region().settings().admin.hosts_allowed;
            own_hosts::check(headers, own_host, names)?;
        }
        // Only now: what names nothing, or is not for this listener, is that whoever asks.
        token?;
        let rests_on_state = route.rests_on_state();
        self.check_state(rests_on_state)?;
        let answered = self.answer_route(asked, (route, verb), caller, payload).await;
        // A read may have looked at a view in which the first items already were.
        self.check_state(rests_on_state && verb.is_safe())?;
        if rests_on_state { self.0.sending.begin(answered?, verb) } else { answered }
    }

    /// Refuses what rests on the region's state while that is of no moment.
    fn check_state(&self, rests_on_state: bool) -> Result<(), Problem> {
        if rests_on_state && self.region().is_catching_up() {
            return Err(SubmitError::CatchingUp.into());
        }
        Ok(())
    }

    async fn answer_route(
        &self,
        asked: &Asked<'_>,
        (route, verb): (Route<'_>, Verb),
        caller: &mut Caller<'_>,
        payload: &mut Payload,
    ) -> Result<HttpResponse, Problem> {
        let Asked { door, headers, .. } = *asked;
        let query = asked.query();
        let class = route.class();
        let changes_table = class == RouteClass::Table && !verb.is_safe();
        let selector = || query.selector().filter(|_| changes_table).map(Cow::Borrowed);
        let unknown = query.unknown().filter(|_| class.knows_its_parameters()).or_else(selector);
        if let Some(name) = unknown {
            let read = openapi::parameters_read(class, verb);
            return Err(Problem::UnknownParameter { name: excerpt(&name), read });
        }
        // Items first; the others are boxed, so that a call on an item does not carry their state.
        match route {
            Route::Item { table, key } => {
                items::answer(self, (table, key), verb, (query, headers), caller, payload).await
            }
            Route::Items { table } => {
                Box::pin(self.0.scans.answer(self, table, query, headers, caller)).await
            }
            Route::Table { table } => {
                Box::pin(tables::answer(self, table, verb, (query, headers), caller, payload)).await
            }
            Route::Home { table } => {
                Box::pin(homes::answer(self, table, verb, headers, payload)).await
            }
            Route::Tables => Box::pin(tables::list(self, (query, headers), caller)).await,
            Route::History { table, key } => {
                Box::pin(history::show(self, (table, key), query, headers, caller)).await
            }
            Route::Conflicts => self.0.conflicts.list(self, query, headers, caller).await,
            Route::Conflict { id, action } => {
                Box::pin(self.0.conflicts.settle(self, (id, action), (query, headers), caller))
                    .await
            }
            Route::Region => Ok(region::show(self)),
            Route::Live => Ok(region::live(self.letterhead())),
            Route::Ready => region::ready(self),
            Route::OpenApi => Ok(self.0.documents.show(self, door)),
            Route::Page(page) => Ok(pages::show(self, page)),
            Route::Console | Route::ConsoleScript | Route::ConsolePage => {
                let target = (asked.method, asked.uri);
                Box::pin(self.0.console.answer(self, target, headers, payload)).await
            }
            Route::Settings => Ok(settings::list(self)),
            Route::Counts => Ok(Box::pin(self.0.counts.show(self)).await),
            Route::Series => Ok(self.0.series.show(self)),
            Route::Verifications => Ok(verify::history(self)),
            Route::Metrics => Ok(metrics::show(self)),
            Route::Digests => {
                Box::pin(self.0.digests.show(self, query, &mut caller.client.session)).await
            }
            Route::Verify => Box::pin(verify::run(self)).await,
            Route::Backups => Box::pin(backups::write(self, headers, payload)).await,
            Route::Links => Ok(links::list(self)),
            Route::Promotion => Box::pin(crate::agreement::promote(self)).await,
            Route::Members => Box::pin(members::answer(self, verb, headers, payload)).await,
            Route::Member { region } => Box::pin(members::remove(self, region, query)).await,
            Route::Link { peer, action } => Box::pin(links::act(self, peer, action)).await,
        }
    }

    /// Samples the series and counts on demand, until the future is dropped.
    pub(crate) async fn gather_statistics(self) {
        tokio::join!(self.0.series.run(&self), self.0.counts.run(self.region()));
    }

    pub(crate) fn console(&self) -> &Mount {
        &self.0.console
    }

    /// What a request can be promised here.
    pub(crate) fn promises(&self) -> Promises {
        let http = &self.region().settings().http;
        let (wait_max, timeout_max) = (http.wait_max, http.timeout_max);
        Promises { wait_max, timeout_max }
    }

    pub(crate) fn region(&self) -> &Region {
        &self.0.region
    }

    /// The members of the cluster, in their order.
    pub(crate) fn regions(&self) -> Vec<RegionId> {
        self.region().members().members().iter().map(|member| member.region).collect()
    }

    /// Answers when the traces of what was answered so far are sent or dropped.
    pub(crate) async fn flush(&self) {
        self.0.tracer.flush().await;
    }

    pub(crate) fn tally(&self) -> &Tally {
        self.0.tracer.tally()
    }

    /// Those of applications and those of operators.
    pub(crate) fn connections(&self) -> &[Arc<Connections>; 2] {
        &self.0.connections
    }

    pub(crate) fn requests(&self) -> &Requests {
        &self.0.requests
    }

    pub(crate) fn body_limits(&self) -> BodyLimits {
        self.0.body_limits
    }

    pub(crate) fn letterhead(&self) -> &Letterhead {
        &self.0.letterhead
    }
}
