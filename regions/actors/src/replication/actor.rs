//! A replication actor maintains the outbound connection to one peer.
//!
//! Its circuit breaker schedules the attempts. A silence opens the breaker and leaves the connection open. A pause
//! closes it at once and survives a restart. If the peer has paused the link, the actor retries periodically. The actor
//! stops when the peer is removed.

use std::sync::Arc;

use actix::prelude::*;
use tombolo_protocol::RefusalCode;
use tombolo_replication::circuit_breaker::{BreakerFault, BreakerState, Cause, CircuitBreaker};
use tombolo_replication::shipper::Limits;
use tombolo_storage::journal::JournalReader;

use crate::error::Impairment;
use crate::host::clock::{monotonic_ms, random};
use crate::peers::connection::ConnectionError;
use crate::peers::links::{PauseChanged, PeerConnected, PeerRestarted, Reconnect};
use crate::replication::outbound::{LinkEvent, OutboundConnection};
use crate::status::membership_status::MembershipStatus;

#[derive(Debug)]
pub(crate) struct ReplicationActor {
    membership_status: Arc<MembershipStatus>,
    outbound: OutboundConnection,
    limits: Limits,
    journal: JournalReader,
    breaker: CircuitBreaker,
    connection: Option<SpawnHandle>,
    /// True from a connection's handshake until its silence or its end is logged.
    is_up: bool,
    attempt: Option<SpawnHandle>,
    /// The number of the latest scheduled attempt; events of earlier ones are ignored. A cancelled timer
    /// still fires if it is already due, and two connections would replace each other for ever.
    round: u64,
}

impl ReplicationActor {
    pub(crate) fn new(
        membership_status: Arc<MembershipStatus>,
        outbound: OutboundConnection,
        limits: Limits,
        journal: JournalReader,
        breaker: CircuitBreaker,
    ) -> Self {
        Self {
            membership_status,
            outbound,
            limits,
            journal,
            breaker,
            connection: None,
            is_up: false,
            attempt: None,
            round: 0,
        }
    }

    fn schedule(&mut self, ctx: &mut Context<Self>) {
        self.publish_breaker();
        if self.connection.is_some() {
            return;
        }
        if let Some(attempt) = self.attempt.take() {
            ctx.cancel_future(attempt);
        }
        self.round += 1;
        if self.outbound.link.is_closed() {
            self.outbound.link.breakers.link_down(&BreakerFault::new(Cause::Paused, "paused here"));
            return;
        }
        let Some(at_ms) = self.breaker.attempt_at_ms() else { return };
        let wait = core::time::Duration::from_millis(at_ms.saturating_sub(monotonic_ms()));
        let round = self.round;
        self.attempt = Some(ctx.run_later(wait, move |actor, ctx| {
            if actor.round == round {
                actor.attempt = None;
                actor.attempt(ctx);
            }
        }));
    }

    fn attempt(&mut self, ctx: &mut Context<Self>) {
        self.breaker.attempt();
        self.publish_breaker();
        let outbound = self.outbound.clone();
        let address = ctx.address();
        let round = self.round;
        let report = async move |event| {
            // A stopped actor has dropped this connection.
            address.send(Reported { round, event }).await.ok();
        };
        let run = outbound.run(self.limits, self.journal.clone(), report);
        let ended = run.into_actor(self).map(move |ended, actor, ctx| {
            if actor.round == round {
                actor.handle_disconnect(&ended, ctx);
            }
        });
        self.connection = Some(ctx.spawn(ended));
    }

    fn handle_disconnect(&mut self, ended: &ConnectionError, ctx: &mut Context<Self>) {
        self.connection = None;
        self.outbound.link.traffic().in_flight_bytes = 0;
        self.record_down(ended);
        self.schedule(ctx);
    }

    /// Opens the breaker.
    fn record_down(&mut self, ended: &ConnectionError) {
        let link = Arc::clone(&self.outbound.link);
        link.breakers.link_down(&BreakerFault::from(ended));
        let changed = {
            let mut health = link.health();
            let changed = health.reason.as_deref() != Some(&*ended.to_string());
            health.reason = Some(ended.to_string());
            health.paused_by_peer =
                matches!(ended, ConnectionError::Refused { code: RefusalCode::Paused, .. });
            health.is_too_old = matches!(ended, ConnectionError::TooOld(_));
            if let ConnectionError::TooOld(too_old) = ended {
                health.protocol = Some(too_old.protocol);
            }
            changed
        };
        if changed {
            self.log_down(&ended.to_string());
        }
        if matches!(ended, ConnectionError::Refused { code: RefusalCode::UnknownRegion, .. }) {
            link.progress().known.record_denial();
        }
        if matches!(ended, ConnectionError::Refused { code: RefusalCode::Removed, .. }) {
            self.membership_status.record_removal(link.peer);
        }
        if matches!(ended, ConnectionError::Refused { .. }) {
            self.breaker.refused();
        }
        self.breaker.failed(monotonic_ms(), random().unwrap_or_default());
        self.publish_breaker();
    }

    /// Closes the breaker.
    fn record_up(&mut self) {
        self.breaker.record_message(monotonic_ms());
        self.outbound.link.breakers.link_up();
        {
            let mut health = self.outbound.link.health();
            health.reason = None;
            health.is_too_old = false;
            health.handshake_timeouts = 0;
            health.paused_by_peer = false;
        }
        self.publish_breaker();
        let peer = self.outbound.link.peer;
        if core::mem::replace(&mut self.is_up, true) {
            tracing::info!(%peer, "replaced the link's connection");
        } else {
            tracing::info!(%peer, "the link is up");
        }
    }

    /// Warns once when a working link goes down. A retry, a removal and this region's stop only inform.
    fn log_down(&mut self, reason: &str) {
        let link = &self.outbound.link;
        let is_expected =
            link.has_ended() || self.outbound.health.impairment() == Some(Impairment::Stopping);
        if core::mem::take(&mut self.is_up) && !is_expected {
            tracing::warn!(peer = %link.peer, %reason, "the link is down");
        } else {
            tracing::info!(peer = %link.peer, %reason, "the link is down");
        }
    }

    fn publish_breaker(&self) {
        let mut health = self.outbound.link.health();
        health.breaker = self.breaker.state();
        health.record_directions();
    }
}

#[derive(Debug, Message)]
#[rtype(result = "()")]
struct Reported {
    round: u64,
    event: LinkEvent,
}

impl Actor for ReplicationActor {
    type Context = Context<Self>;

    fn started(&mut self, ctx: &mut Self::Context) {
        self.schedule(ctx);
    }
}

impl Handler<Reported> for ReplicationActor {
    type Result = ();

    fn handle(&mut self, Reported { round, event }: Reported, _: &mut Self::Context) {
        match event {
            _ if round != self.round => {}
            LinkEvent::Up => self.record_up(),
            LinkEvent::Down(error) => self.record_down(&error),
        }
    }
}

impl Handler<PauseChanged> for ReplicationActor {
    type Result = ();

    fn handle(&mut self, _: PauseChanged, ctx: &mut Self::Context) {
        if self.outbound.link.is_closed() {
            if let Some(handle) = self.connection.take() {
                ctx.cancel_future(handle);
                self.breaker.failed(monotonic_ms(), 0);
                let link = &self.outbound.link;
                let reason = if link.has_ended() { "no longer a member" } else { "paused" };
                self.log_down(reason);
            }
            if self.outbound.link.has_ended() {
                return ctx.stop();
            }
        } else {
            self.breaker.try_now(monotonic_ms());
        }
        self.schedule(ctx);
    }
}

impl Handler<Reconnect> for ReplicationActor {
    type Result = ();

    fn handle(&mut self, _: Reconnect, ctx: &mut Self::Context) {
        let link = &self.outbound.link;
        if !link.progress().needs_snapshot || link.is_closed() {
            return;
        }
        if let Some(handle) = self.connection.take() {
            ctx.cancel_future(handle);
            self.breaker.failed(monotonic_ms(), 0);
            link.breakers.link_down(&BreakerFault::new(Cause::Errors, "the peer needs a snapshot"));
            self.log_down("reconnecting, because the peer needs a snapshot");
        }
        self.breaker.try_now(monotonic_ms());
        self.schedule(ctx);
    }
}

impl Handler<PeerConnected> for ReplicationActor {
    type Result = ();

    fn handle(&mut self, _: PeerConnected, ctx: &mut Self::Context) {
        self.outbound.link.health().paused_by_peer = false;
        if self.connection.is_none() {
            self.breaker.try_now(monotonic_ms());
            self.schedule(ctx);
        }
    }
}

impl Handler<PeerRestarted> for ReplicationActor {
    type Result = ();

    fn handle(&mut self, _: PeerRestarted, ctx: &mut Self::Context) {
        if self.breaker.state() == BreakerState::Closed {
            return;
        }
        if let Some(handle) = self.connection.take() {
            ctx.cancel_future(handle);
            self.breaker.failed(monotonic_ms(), 0);
            self.schedule(ctx);
        }
    }
}
