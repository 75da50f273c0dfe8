//! A dispatcher gives the requests of one space to its region. The listeners stay bound while that region comes and goes.
//!
//! On a node without the lease, the dispatcher gives them to the [relay](super::node).

use std::io;
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::dev::Payload;
use arc_swap::ArcSwapOption;
use parking_lot::{Mutex, MutexGuard};
use tombolo_region::{Nodes, SubmitError};
use tombolo_replication::space::SpaceName;
use tombolo_settings::{Settings, SpaceIdentity};
use tombolo_tls::Tls;

use super::api::{Api, RequestHead};
use super::node::{NodeRelay, RELAY, read_mark};
use super::redis::{self, RedisStream};
use crate::problem::Problem;
use crate::request::sessions::SessionCodec;

#[derive(Debug)]
pub(super) struct Dispatcher {
    /// `None` stands for `default`.
    pub(super) space: Option<SpaceIdentity>,
    /// The API of the region, or of a follower. Each running request has a reference.
    pub(super) api: ArcSwapOption<Api>,
    pub(super) sessions: SessionCodec,
    /// The relay that passes requests to the holder of the lease. Only a node has a relay.
    relay: Option<NodeRelay>,
    startup: Mutex<Startup>,
    has_tokens: bool,
}

/// The progress of a region that does not serve yet.
#[derive(Debug, Default)]
pub(super) struct Startup {
    /// Set between taking the lease and serving the region.
    pub(super) has_lease: bool,
    /// The reason why the last start failed, or the region stopped.
    pub(super) failure: Option<String>,
}

impl Dispatcher {
    pub(super) fn new(settings: &Settings, relay: Option<NodeRelay>) -> Self {
        Self {
            space: settings.space,
            api: ArcSwapOption::empty(),
            sessions: SessionCodec::new(&settings.cluster),
            relay,
            startup: Mutex::default(),
            has_tokens: settings.security.tokens,
        }
    }

    pub(super) fn nodes(&self) -> Option<&Arc<Nodes>> {
        self.relay.as_ref().map(|relay| &relay.nodes)
    }

    pub(super) fn startup(&self) -> MutexGuard<'_, Startup> {
        self.startup.lock()
    }

    /// Returns the API if this process writes for the space.
    pub(super) fn holder(&self) -> Option<Arc<Api>> {
        self.api.load_full().filter(|api| !api.cx().region.health().is_follower())
    }

    /// Returns true if the process shows its metrics even without a region, which would check a token.
    pub(super) fn has_open_metrics(&self) -> bool {
        self.space.is_none() && self.nodes().is_some_and(|nodes| !nodes.settings().security.tokens)
    }

    /// Answers a request, or returns the reason why no region does.
    pub(super) async fn answer(
        &self,
        head: RequestHead<'_>,
        payload: &mut Payload,
    ) -> Result<HttpResponse, Problem> {
        self.accept_mark(head)?;
        // A thread has only eight cheap guards. Waiting requests would hold them all, and slow every other load.
        let api = self.api.load_full();
        if let Some(holder) = api.as_ref().filter(|api| !api.cx().region.health().is_follower()) {
            return Ok(holder.answer(head, payload.take()).await);
        }
        Box::pin(self.relay()?.answer(api, head, payload)).await
    }

    /// Notes the node that has relayed a request, if one has.
    pub(super) fn accept_mark(&self, head: RequestHead<'_>) -> Result<(), Problem> {
        if let Some(mark) = head.headers.get(&RELAY)
            && head.connection.relayed.get().is_none()
        {
            let relayed =
                self.relay.as_ref().and_then(|relay| read_mark(mark, relay.own.relay_key));
            let relayed = relayed.ok_or(Problem::Misrelayed)?;
            head.connection.relayed.get_or_init(|| relayed);
        }
        Ok(())
    }

    /// Serves a Redis client with the lease, and relays its bytes without.
    pub(super) async fn serve_redis(&self, tls: &Tls, stream: RedisStream) -> io::Result<()> {
        let has_lease = self.startup().has_lease;
        if let Some(holder) = self.holder() {
            return redis::answer(tls, stream, Ok(&holder)).await;
        }
        match self.relay() {
            // A starting node may still know the former holder, which would relay the connection back.
            Ok(_) if has_lease => redis::refuse(tls, stream, &SubmitError::Starting.into()).await,
            Ok(relay) => relay.serve_redis(tls, stream).await,
            Err(problem) => redis::refuse(tls, stream, &problem).await,
        }
    }

    /// Returns the relay, or the reason why no other process answers in place of this one.
    pub(super) fn relay(&self) -> Result<&NodeRelay, Problem> {
        if let Some(space) = self.space
            && self.nodes().is_none_or(|nodes| nodes.holder().is_none())
            && let Some(cause) = self.startup().failure.clone()
        {
            return Err(failed_copy(space.name, &cause, self.has_tokens));
        }
        self.relay.as_ref().ok_or_else(|| SubmitError::Starting.into())
    }
}

/// The cause may quote a key, and a failed copy checks no token. So it is given only where none is needed.
pub(super) fn failed_copy(space: SpaceName, cause: &str, has_tokens: bool) -> Problem {
    let cause =
        if has_tokens { "its copy has failed; GET /v1/spaces has the cause" } else { cause };
    Problem::SpaceUnavailable { space, cause: cause.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_hide_the_cause_of_a_failure() {
        let detail =
            |has_tokens| failed_copy(SpaceName::default(), "secret", has_tokens).to_string();
        assert!(detail(false).contains("secret"));
        assert!(!detail(true).contains("secret"));
    }
}
