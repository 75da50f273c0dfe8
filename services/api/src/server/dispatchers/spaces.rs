//! The list of spaces decides whether this region answers for a space, or acts as an outsider.
//!
//! | this region's copy | applications | operators |
//! |---|---|---|
//! | founding, member | its dispatcher | its dispatcher |
//! | joining, leaving | the outsider | its dispatcher |
//! | erasing, erased, none | the outsider | the outsider |
//!
//! A [keyed write](super::keyed) first follows its earlier attempts.

use core::pin::pin;
use std::io;
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::dev::Payload;
use tombolo_region::{KnownSpaces, SubmitError, in_space};
use tombolo_replication::space::{CopyState, CopyStatus, Space, SpaceId, SpaceName};
use tombolo_settings::SpaceIdentity;

use super::{Dispatchers, prefix};
use crate::http::route::{ListenerKind, Property, Route};
use crate::problem::Problem;
use crate::request::query::Query;
use crate::request::sessions::{self, SESSION, SessionCodec};
use crate::server::api::RequestHead;
use crate::server::dispatcher::{Dispatcher, failed_copy};
use crate::server::node::RELAY;
use crate::server::outsider::is_keyed_write;
use crate::server::redis::{self, RedisStream};

/// The part that answers for a space.
enum Destination<'a> {
    Dispatcher(Arc<Dispatcher>),
    Outsider(&'a Space),
}

impl Dispatchers {
    /// Answers a request whose path has the prefix of a space.
    pub(super) async fn answer_in_space(
        &self,
        sent: RequestHead<'_>,
        payload: &mut Payload,
    ) -> HttpResponse {
        let (named, uri) = match prefix::split(sent.uri) {
            Ok(split) => split,
            Err(problem) => return self.refuse(sent, payload, &problem, None),
        };
        let is_borrowed = !named.is_default() && is_of_cluster(uri.path());
        let name = if is_borrowed { SpaceName::default() } else { named };
        let mut head = RequestHead { uri: &uri, ..sent };
        let is_console = |route: Route| route.has(Property::Console);
        if !name.is_default()
            && uri.path().starts_with("/console")
            && Route::parse(uri.path(), sent.connection.listener).is_some_and(is_console)
        {
            return Box::pin(self.answer_console(name, head, payload)).await;
        }
        let mut headers;
        if is_borrowed {
            // The client's session belongs to the space of its prefix.
            headers = sent.headers.clone();
            headers.remove(&SESSION);
            head.headers = &headers;
        }
        if name.is_default() {
            // A holder of an earlier release knows no prefix.
            head.sent_uri = &uri;
        }
        let mut reply = self.answer_for(name, head, payload).await;
        if is_borrowed {
            reply.headers_mut().remove(&SESSION);
            self.echo_session(named, sent, &mut reply);
        }
        reply
    }

    pub(super) async fn answer_for(
        &self,
        name: SpaceName,
        head: RequestHead<'_>,
        payload: &mut Payload,
    ) -> HttpResponse {
        let known = self.process.spaces.get();
        let route = || Route::parse(head.uri.path(), head.connection.listener);
        let is_local =
            |state: CopyState| state.serves() || state.runs() && route().is_some_and(is_about_copy);
        let listed = || known.list.as_ref()?.named(name);
        let mut keyed = None;
        if !name.is_default()
            && is_keyed_write(head)
            && let Some(space) = listed()
        {
            keyed = self.answer_keyed(space, head, payload).await.transpose();
        }
        let (answered, dispatcher) = match (keyed, self.destination(&known, name, is_local)) {
            (Some(answered), _) => (answered, None),
            (None, Ok(Destination::Dispatcher(dispatcher))) => {
                let answered = in_space(logged(name), pin!(dispatcher.answer(head, payload))).await;
                (answered, Some(dispatcher))
            }
            // No node passes another node's request on.
            (None, Ok(Destination::Outsider(_))) if head.headers.contains_key(&RELAY) => {
                (Err(unavailable(name, "this region does not serve it")), None)
            }
            (None, Ok(Destination::Outsider(space))) => {
                (Box::pin(self.outsider.answer(space, None, head, payload)).await, None)
            }
            (None, Err(problem)) => (Err(problem), None),
        };
        answered.unwrap_or_else(|problem| {
            let mut reply = self.refuse(head, payload, &problem, dispatcher.as_deref());
            self.echo_session(name, head, &mut reply);
            reply
        })
    }

    /// Returns the client's session token, or begins a session of the space. That needs only the space's id.
    pub(super) fn echo_session(
        &self,
        name: SpaceName,
        head: RequestHead<'_>,
        reply: &mut HttpResponse,
    ) {
        let known = self.process.spaces.get();
        let codec = known.list.as_ref().and_then(|list| list.named(name)).map(|space| {
            let identity = SpaceIdentity { name, id: space.id };
            SessionCodec::new(&self.tunnels.settings.for_stored_space(identity).cluster)
        });
        let query = Query(head.uri.query().unwrap_or_default());
        sessions::echo(codec.as_ref(), head.headers, query, reply);
    }

    /// Serves one connection to the Redis listener of a space.
    pub(in crate::server) async fn serve_redis(
        &self,
        name: SpaceName,
        stream: RedisStream,
    ) -> io::Result<()> {
        let known = self.process.spaces.get();
        match self.destination(&known, name, CopyState::serves) {
            Ok(Destination::Dispatcher(dispatcher)) => {
                in_space(logged(name), pin!(dispatcher.serve_redis(self.tls(), stream))).await
            }
            Ok(Destination::Outsider(space)) => self.outsider.serve_redis(space, stream).await,
            Err(problem) => redis::refuse(self.tls(), stream, &problem).await,
        }
    }

    /// Ends the streams and sockets of each copy that stops serving, until the future is dropped.
    pub(in crate::server) async fn end_streams_of_former_copies(self: Arc<Self>) {
        let mut known = self.process.spaces.get();
        loop {
            for space in known.list.iter().flat_map(|list| &list.all) {
                let state = space.copy(self.region).map(|copy| copy.state);
                let stays =
                    state.is_some_and(|state| state.serves() || state == CopyState::Joining);
                if !stays
                    && let Some(api) =
                        self.dispatcher(space.id).and_then(|dispatcher| dispatcher.api.load_full())
                {
                    api.streams().stop();
                }
            }
            known = self.process.spaces.after(&known).await;
        }
    }

    fn destination<'a>(
        &self,
        known: &'a KnownSpaces,
        name: SpaceName,
        is_local: impl FnOnce(CopyState) -> bool,
    ) -> Result<Destination<'a>, Problem> {
        if name.is_default() {
            let dispatcher = self.default.get().ok_or(SubmitError::Starting)?;
            return Ok(Destination::Dispatcher(Arc::clone(dispatcher)));
        }
        let Some(list) = &known.list else {
            let default = self.default.get().and_then(|dispatcher| dispatcher.holder());
            if default.is_some_and(|api| api.cx().region.health().awaits_data()) {
                return Err(SubmitError::Empty.into());
            }
            return Err(unavailable(name, "this region has not read the list of spaces yet"));
        };
        let space =
            list.named(name).ok_or_else(|| Problem::NoSuchSpace { name: name.to_string() })?;
        if !space.copy(self.region).is_some_and(|copy| is_local(copy.state)) {
            return Ok(Destination::Outsider(space));
        }
        if let Some(dispatcher) = self.dispatcher(space.id) {
            return Ok(Destination::Dispatcher(dispatcher));
        }
        Err(match known.own.get(&space.id).map(|report| &report.status) {
            Some(CopyStatus::Failed(cause)) => {
                failed_copy(name, cause, self.tunnels.settings.security.tokens)
            }
            _ => unavailable(name, "it is starting in this region"),
        })
    }

    pub(in crate::server) fn dispatcher(&self, id: SpaceId) -> Option<Arc<Dispatcher>> {
        let dispatchers = self.spaces.load();
        dispatchers
            .iter()
            .find(|dispatcher| dispatcher.space.is_some_and(|space| space.id == id))
            .cloned()
    }
}

/// Returns true for the paths that belong to the cluster, and so to `default`, below any prefix.
pub(in crate::server) fn is_of_cluster(path: &str) -> bool {
    let route = Route::parse(path, ListenerKind::Admin);
    matches!(route, Some(Route::Spaces | Route::Space | Route::Tokens | Route::Token))
}

/// Returns true for the calls with which an operator watches and steers this region's copy.
fn is_about_copy(route: Route) -> bool {
    route == Route::Region || !ListenerKind::Api.serves(route) && route != Route::RedisKey
}

/// Returns the space as the log names it.
fn logged(name: SpaceName) -> Option<SpaceName> {
    (!name.is_default()).then_some(name)
}

fn unavailable(space: SpaceName, cause: &str) -> Problem {
    Problem::SpaceUnavailable { space, cause: cause.to_owned() }
}
