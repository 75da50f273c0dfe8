//! A request gives its handler the path's variables, the guarantees and the body.

pub(crate) mod audit;
pub mod bodies;
pub(crate) mod body;
pub(crate) mod conditions;
pub(crate) mod context;
pub(crate) mod definition;
pub(crate) mod entries;
pub(crate) mod forwarding;
pub(crate) mod guarantees;
pub(crate) mod guard;
pub(crate) mod idempotency;
pub(crate) mod javascript;
pub(crate) mod patch;
pub(crate) mod preferences;
pub(crate) mod query;
pub(crate) mod sessions;
pub(crate) mod ttl;

use core::pin::pin;
use std::borrow::Cow;

use actix_web::HttpResponse;
use actix_web::dev::Payload;
use actix_web::http::header::HeaderMap;
use actix_web::http::uri::PathAndQuery;
use actix_web::http::{Method, Uri};
use actix_web::web::Bytes;
use tombolo_datatypes::JsonText;
use tombolo_region::memory::Reservation;
use tombolo_region::{ClientContext, Guarantees};
use tombolo_replication::idempotency::RequestIdentity;
use tombolo_replication::{Key, SpanContext};

use self::audit::AuditTrail;
use self::body::{BodyLimits, Media, parse_json};
use self::context::ApiContext;
use self::guard::Guard;
use self::query::Query;
use crate::http::connections::{ClientConnection, Relayed};
use crate::http::percent::{Plus, decode};
use crate::http::route::{ListenerKind, MatchedPath, Property, Route, Variable};
use crate::problem::{Expected, Problem, Shortage, Subject};
use crate::telemetry::traces::RequestSpan;

/// The sender of a request.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Source<'a> {
    Client(&'a ClientConnection),
    /// The console, which repeats the credential of its viewer.
    Console,
    /// Another region, which has authenticated the client.
    Peer,
}

/// A request from a client, a peer or the console.
pub(crate) struct ApiRequest<'a> {
    pub(crate) source: Source<'a>,
    pub(crate) listener: ListenerKind,
    pub(crate) method: &'a Method,
    pub(crate) uri: &'a Uri,
    pub(crate) path: Option<MatchedPath<'a>>,
    pub(crate) headers: &'a HeaderMap,
    pub(crate) payload: Payload,
    /// The guard ends an admitted request of a client when its credential ends.
    pub(crate) guard: &'a Guard,
    /// The memory of a mount's body. The context holds that of any other, but a mount's streams copy the context.
    pub(crate) reservation: Option<Reservation>,
    /// The session, and the guarantees that the response reports.
    pub(crate) context: ClientContext,
    /// The request's span, if it is traced.
    pub(crate) span: Option<SpanContext>,
    /// The sampling decision, which a forwarded request carries.
    pub(crate) trace: Option<&'a RequestSpan<'a>>,
    /// The entry in the audit log, if the request is an operator's action.
    pub(crate) audit: Option<Box<AuditTrail>>,
}

impl<'a> ApiRequest<'a> {
    /// Returns the path and the query as they were sent.
    pub(crate) fn target(&self) -> &'a str {
        self.uri.path_and_query().map_or("/", PathAndQuery::as_str)
    }

    pub(crate) fn route(&self) -> Option<Route> {
        self.path.map(|path| path.route)
    }

    /// Returns the encoded value of a variable, if the path has it.
    pub(crate) fn path_value(&self, variable: Variable) -> Option<&'a str> {
        self.path?.value(variable)
    }

    pub(crate) fn query(&self) -> Query<'a> {
        Query(self.uri.query().unwrap_or_default())
    }

    /// Returns the client's connection, if the request came on one.
    pub(crate) fn connection(&self) -> Option<&'a ClientConnection> {
        match self.source {
            Source::Client(connection) => Some(connection),
            Source::Console | Source::Peer => None,
        }
    }

    /// Returns the node that the client has called, if it is another one.
    pub(crate) fn relayed(&self) -> Option<&'a Relayed> {
        self.connection()?.relayed.get()
    }

    /// Adds to the audit log's target what the path does not tell.
    pub(crate) fn note(&mut self, name: &str, value: &str) {
        if let Some(audit) = &mut self.audit {
            audit.note(name, value);
        }
    }

    /// Decodes the name of the table, resolver, peer or member in the path.
    pub(crate) fn name(&self) -> Result<Cow<'a, str>, Problem> {
        let name = self.path.as_ref().and_then(MatchedPath::name);
        let (raw, what) = name.ok_or(Problem::NoSuchRoute { escaped: None })?;
        decode(raw, Plus::Literal).map_err(|source| Problem::BadEncoding { what, source })
    }

    /// Decodes the item's key from the path or the query.
    pub(crate) fn key(&self, cx: &ApiContext) -> Result<Key, Problem> {
        let text = match self.path_value(Variable::Key) {
            Some(raw) => decode(raw, Plus::Literal).map_err(Problem::UnreadableKey)?,
            None => self.query().key()?.ok_or(Problem::NoKey)?,
        };
        // The handler reports a name that is invalid.
        cx.key(&self.name().unwrap_or_default(), &text)
    }

    /// Answers with `problem`, and names the request's key, table, conflict or member in its detail.
    pub(crate) fn refuse(&self, problem: &Problem, cx: &ApiContext) -> HttpResponse {
        let condition = conditions::for_write(self.headers);
        let expected = condition.map_or(Expected::Version, |it| Expected::by(it.as_ref()));
        let name = self.name().ok();
        let key = self.key(cx).ok();
        let names_item = self.path_value(Variable::Key).is_some()
            || self.route().is_some_and(|route| route.has(Property::KeyInQuery));
        let first_variable = self.route().and_then(|route| route.variables().next());
        let subject = match (first_variable, name.as_deref(), &key) {
            (Some(Variable::Table), Some(table), _) if !names_item => {
                Subject::Table { table, expected }
            }
            (Some(Variable::Table), Some(table), Some(key)) => {
                Subject::Item { table, key: key.as_str(), expected }
            }
            (Some(Variable::Member), Some(region), _) => Subject::Member { region },
            (Some(Variable::Conflict), ..) => {
                Subject::Conflict { id: self.path_value(Variable::Conflict).unwrap_or_default() }
            }
            _ => Subject::Other,
        };
        problem.reply_about(subject, &cx.responses)
    }

    pub(crate) fn read_guarantees(&self, cx: &ApiContext) -> Result<Guarantees, Problem> {
        guarantees::parse_read(self.query(), cx.wait_limits, || {
            cx.region.cluster().members().listed().len()
        })
    }

    pub(crate) fn write_guarantees(&self, cx: &ApiContext) -> Result<Guarantees, Problem> {
        guarantees::parse_write(self.query(), cx.wait_limits, || {
            cx.region.cluster().members().listed().len()
        })
    }

    /// Identifies the request, if it has an idempotency key.
    pub(crate) fn identity(
        &self,
        cx: &ApiContext,
        body: &[u8],
    ) -> Result<Option<RequestIdentity>, Problem> {
        let identity = idempotency::read(self.method, self.target(), self.headers, body)?;
        let ttl = cx.region.settings().requests.idempotency_ttl;
        let life_s = idempotency::read_life(self.headers, ttl)?;
        Ok(identity.map(|identity| RequestIdentity { life_s, ..identity }))
    }

    /// Reads a JSON body. Refuses a body that is declared as another media type.
    pub(crate) async fn json(&mut self, cx: &ApiContext) -> Result<JsonText, Problem> {
        Media::check_json_or_undeclared(self.headers)?;
        parse_json(&self.body(cx, cx.body_limits).await?)
    }

    /// Reads the body, and reserves its memory until the request ends.
    pub(crate) async fn body(
        &mut self,
        cx: &ApiContext,
        limits: BodyLimits,
    ) -> Result<Bytes, Problem> {
        match body::take_arrived(self.headers, &mut self.payload, limits)? {
            Some(body) => self.guard.check().map(|()| body),
            None => Box::pin(self.await_body(cx, limits)).await,
        }
    }

    async fn await_body(&mut self, cx: &ApiContext, limits: BodyLimits) -> Result<Bytes, Problem> {
        let account = || self.context.account(cx.region.memory());
        let read = body::read_reserved(self.headers, &mut self.payload, limits, account);
        let read = self.guard.during(pin!(read)).await?;
        self.hold_body(cx, read)
    }

    /// Keeps the memory of a body that was read, or counts its refusal.
    pub(crate) fn hold_body(
        &mut self,
        cx: &ApiContext,
        read: Result<(Bytes, Option<Reservation>), Problem>,
    ) -> Result<Bytes, Problem> {
        let (body, reservation) = read.inspect_err(|problem| {
            if Shortage::of_code(problem.entry().code).is_some() {
                cx.region.metrics().refused_bodies.inc();
            }
        })?;
        match reservation {
            Some(reservation) if self.path.is_some() => self.context.hold_request(reservation),
            reservation => self.reservation = reservation,
        }
        Ok(body)
    }

    /// Reads an operator's body, which must not wait for the memory that applications hold.
    pub(crate) async fn unreserved_body(&mut self, limits: BodyLimits) -> Result<Bytes, Problem> {
        let read = pin!(body::read(self.headers, &mut self.payload, limits));
        self.guard.during(read).await?
    }
}
