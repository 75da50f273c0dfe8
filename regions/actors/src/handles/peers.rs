//! A request waits here for other regions, or asks them: until this region is fresh enough, or enough regions hold
//! its write.
//!
//! Published views and acknowledgements wake it. Requests over the configured limit are refused before
//! anything is done.

mod backlog;
mod claims;
mod holders;
mod losses;
mod staleness;

use core::time::Duration;
use std::sync::{Arc, Weak};

use tokio::time::{Instant, Sleep, sleep, sleep_until};
use tombolo_causality::{RegionId, ReplicaId, VersionVector};
use tombolo_memory::{PoolPermit, PoolRefusal, UserId};
use tombolo_replication::Membership;
use tombolo_replication::read_router::{
    Hop, LocalView, ReadCandidate, ReadRouter, RoutingContext, RoutingDecision,
};
use tombolo_storage::View;

pub use self::backlog::Backlog;
pub use self::claims::ClaimRound;
use self::staleness::HomeEvidence;
use crate::boot::actors::Actors;
use crate::cluster::replicas::Replicas;
use crate::error::{RouteError, SubmitError};
use crate::host::clock::{instant, monotonic_ms, ms};
use crate::peers::deciders::DeciderNotes;
use crate::peers::forwarding::{ForwardError, ForwardHandler, ForwardReply, ForwardRequest};
use crate::peers::pubsub::PubSub;

/// The region that should answer a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Routed {
    /// This region, from any view loaded from now on.
    Here,
    /// The given peer should answer.
    There(RegionId),
}

/// A region's peers, as its requests see them.
#[derive(Clone, Copy, Debug)]
pub struct Peers<'a>(pub(super) &'a Actors);

impl<'a> Peers<'a> {
    /// Returns the number of requests that wait for other regions.
    pub fn waiting_requests(self) -> usize {
        self.0.request_pools.waiting.used()
    }

    /// Waits for the region's next tick of this `period`. Periodic tasks that use it share their wake-ups.
    pub fn tick(self, period: Duration) -> Sleep {
        sleep_until(self.0.links.cadence.next_tick(period))
    }

    /// Creates a router for a request that waits up to `wait` for the changes in `required`.
    pub fn router(self, required: VersionVector, wait: Duration, hop: Hop) -> ReadRouter {
        ReadRouter::new(required, monotonic_ms().saturating_add(ms(wait)), hop)
    }

    /// Chooses the region that answers a request, waiting if necessary. Drops required changes that are lost or
    /// stranded.
    pub async fn route(
        self,
        router: &mut ReadRouter,
        user: Option<UserId>,
    ) -> Result<Routed, RouteError> {
        if router.is_bounded() {
            self.0.health().require_links()?;
            self.0.links.cadence.record_bounded_read();
        }
        {
            let view = self.0.data().view();
            let staleness_ms = self.staleness(router, &view, HomeEvidence::Heartbeats).ms;
            if router.is_met_by(LocalView { vector: view.vector(), staleness_ms }) {
                return Ok(Routed::Here);
            }
        }
        self.0.health().require_links()?;
        let _permit = self.wait_permit(user)?;
        let began = instant();
        let found = self.wait_for_route(router).await;
        self.0.metrics.freshness_wait.observe((instant() - began).as_secs_f64());
        found
    }

    async fn wait_for_route(self, router: &mut ReadRouter) -> Result<Routed, RouteError> {
        let mut published = self.0.published.clone();
        let mut answered = self.0.links.watch_acknowledged();
        if let Some(woken_at_ms) = self.0.links.cadence.woken_at_ms() {
            router.await_heartbeats(woken_at_ms, ms(self.0.settings.replication.silence_max));
        }
        let mut reported_by_ms = Some(monotonic_ms() + self.report_delay_ms());
        let evidence = self.confirm_home(router).await;
        let mut has_asked_authors = false;
        loop {
            published.mark_seen();
            answered.mark_seen();
            let view = self.0.data().view();
            if reported_by_ms.take_if(|by_ms| monotonic_ms() >= *by_ms).is_some() {
                self.drop_stranded(router, &view);
            }
            let staleness = self.staleness(router, &view, evidence);
            let local = LocalView { vector: view.vector(), staleness_ms: staleness.ms };
            match router.route(monotonic_ms(), local, self.candidates()) {
                RoutingDecision::Serve => return Ok(Routed::Here),
                RoutingDecision::Forward { to } => return Ok(Routed::There(to)),
                RoutingDecision::Refuse if self.drop_stranded(router, &view) => {}
                RoutingDecision::Refuse if self.drop_lost(router, &view) => {}
                RoutingDecision::Refuse
                    if !has_asked_authors && !router.has_required(view.vector()) =>
                {
                    has_asked_authors = true;
                    drop(view);
                    Box::pin(self.drop_unwritten(router)).await;
                }
                RoutingDecision::Refuse => {
                    let behind = staleness.behind.filter(|_| router.has_required(view.vector()));
                    return Err(match behind.zip(router.staleness_ms_max()) {
                        Some((peer, staleness_ms_max)) => {
                            RouteError::TooOld { peer, staleness_ms_max }
                        }
                        None => RouteError::Stale,
                    });
                }
                RoutingDecision::Wait { until_ms } => {
                    let until_ms = reported_by_ms.map_or(until_ms, |by_ms| by_ms.min(until_ms));
                    tokio::select! {
                        biased;
                        changed = published.changed() => changed.map_err(|_| RouteError::Stopping)?,
                        changed = answered.changed(), if router.is_bounded() => {
                            changed.map_err(|_| RouteError::Stopping)?;
                        }
                        () = sleep_until_ms(until_ms) => {}
                    }
                }
            }
        }
    }

    /// Returns the time in which a new change reaches a peer, and that peer reports it. Until then the change of a
    /// deposed home may still come through a relay.
    fn report_delay_ms(self) -> u64 {
        let links = self.0.links.all();
        let rtt_us = links.iter().filter_map(|link| link.health().rtt_us).max().unwrap_or(0);
        2 * ms(self.0.settings.replication.heartbeat) + rtt_us.div_ceil(1_000)
    }

    /// Drops stranded changes from the router's requirement. Returns true if there were any.
    fn drop_stranded(self, router: &mut ReadRouter, view: &View) -> bool {
        router.waive_stranded(
            &self.routing_context(view, &self.0.cluster().members()),
            view.catalog(),
        )
    }

    /// Drops lost changes from the router's requirement. Returns true if there were any.
    fn drop_lost(self, router: &mut ReadRouter, view: &View) -> bool {
        router.waive_lost(&self.routing_context(view, &self.0.cluster().members()))
    }

    fn routing_context<'i>(self, view: &'i View, members: &'i Membership) -> RoutingContext<'i> {
        let peers = self.candidates().collect();
        RoutingContext { own: self.0.replica(), visible: view.vector(), members, peers }
    }

    /// Returns true if the link to `peer` takes no requests.
    pub fn is_cut(self, peer: RegionId) -> bool {
        self.0.replicas.detours.is_cut(peer)
    }

    /// Forwards a request to `peer`: directly, or through a third member if their link is cut.
    pub async fn forward(
        self,
        peer: RegionId,
        request: ForwardRequest,
    ) -> Result<ForwardReply, ForwardError> {
        let metrics = &self.0.metrics;
        let answered = if self.is_cut(peer) {
            Box::pin(self.0.replicas.detours.send(peer, request)).await
        } else {
            self.ask(peer, request).await
        };
        match &answered {
            Ok(_) => metrics.forwards_answered.inc(),
            Err(ForwardError::Unanswered) => metrics.forwards_unanswered.inc(),
            Err(ForwardError::NotSent) => metrics.forwards_not_sent.inc(),
        }
        answered
    }

    /// Sends this region's own request to `peer`. It does not count as a forwarded request.
    pub async fn ask(
        self,
        peer: RegionId,
        request: ForwardRequest,
    ) -> Result<ForwardReply, ForwardError> {
        let link = self.0.links.get(&peer).ok_or(ForwardError::NotSent)?;
        link.forwarder().ok_or(ForwardError::NotSent)?.forward(request).await
    }

    /// Sends an operator's read to `peer`. It does not count as a forwarded request and opens no circuit
    /// breaker.
    pub async fn inspect(
        self,
        peer: RegionId,
        request: ForwardRequest,
    ) -> Result<ForwardReply, ForwardError> {
        let link = self.0.links.get(&peer).ok_or(ForwardError::NotSent)?;
        link.forwarder().ok_or(ForwardError::NotSent)?.inspect(request).await
    }

    /// Sets the handler for requests that peers forward. The region holds it weakly.
    pub fn set_forward_handler(self, handler: &Arc<dyn ForwardHandler>) {
        self.0.handlers.set_request_handler(handler);
    }

    /// Takes one of the `http.waiting_requests_max` permits.
    pub fn wait_permit(self, user: Option<UserId>) -> Result<PoolPermit, RouteError> {
        self.0.request_pools.waiting.take(user).map_err(|refusal| match refusal {
            PoolRefusal::Full(_) => {
                self.0.metrics.refused_waiting.inc();
                RouteError::Overloaded
            }
            PoolRefusal::Share(share) => RouteError::Share(share),
        })
    }

    /// Counts a request that this region forwards, or answers for a peer. Only a user is refused.
    pub fn forward_permit(self, user: Option<UserId>) -> Result<PoolPermit, SubmitError> {
        Ok(self.0.request_pools.forwarded.take_within_share(user)?)
    }

    /// Waits until this region shows every write that the peer `replica` has acknowledged. Returns false if that is
    /// not certain within `wait`, or if the replica's incarnation has ended.
    pub async fn catch_up_with(
        self,
        replica: ReplicaId,
        wait: Duration,
        user: Option<UserId>,
    ) -> bool {
        let Ok(_permit) = self.wait_permit(user) else { return false };
        self.0.replicas.catch_up_with(replica, Instant::now() + wait).await
    }

    pub(crate) fn candidates(self) -> impl Iterator<Item = ReadCandidate> {
        let silence_ms_max = ms(self.0.settings.replication.silence_max);
        self.0.links.all().into_iter().map(move |link| {
            let is_usable = link.is_usable(silence_ms_max);
            let rtt_us = link.health().rtt_us;
            let progress = link.progress();
            // After twice the silence timeout, all changes from an earlier incarnation have arrived and been
            // reported.
            let is_settled = monotonic_ms() > progress.incarnation_since_ms + 2 * silence_ms_max;
            ReadCandidate {
                region: link.peer,
                replica: progress.known.replica().filter(|_| is_settled),
                vector: progress.known.vector(),
                is_usable,
                rtt_us,
            }
        })
    }

    /// Sets the handler for the commands that peers forward. The region holds it weakly.
    pub fn set_command_handler(self, handler: &Arc<dyn ForwardHandler>) {
        self.0.handlers.set_command_handler(handler);
    }

    /// Sets the handler for the peers' requests with `method`. The region holds it weakly.
    pub fn set_method_handler(self, method: &'static str, handler: Weak<dyn ForwardHandler>) {
        self.0.handlers.set_method_handler(method, handler);
    }

    /// The notes of the peers to which keyed writes were passed on.
    pub fn deciders(self) -> &'a Arc<DeciderNotes> {
        &self.0.deciders
    }

    /// The best-effort messages to and from other regions.
    pub fn pubsub(self) -> &'a PubSub {
        &self.0.links.pubsub
    }

    /// The quorums of the members: it reads from them, and counts those that confirm a write.
    pub fn replicas(self) -> &'a Replicas {
        &self.0.replicas
    }

    /// Returns the replica that `peer` runs as, if its link works.
    pub fn reachable_replica(self, peer: RegionId) -> Option<ReplicaId> {
        let link = self.0.links.get(&peer)?;
        let is_usable = link.is_usable(self.0.replicas.silence_ms_max);
        link.progress().known.replica().filter(|_| is_usable)
    }

    /// Returns the peers that have a working link and speak `protocol_min`, the nearest first.
    pub fn connected(self, protocol_min: u8) -> Vec<RegionId> {
        let silence_ms_max = ms(self.0.settings().replication.silence_max);
        let mut links = self.0.links.all();
        links.retain(|link| link.is_usable(silence_ms_max));
        links.retain(|link| link.health().protocol >= Some(protocol_min));
        links.sort_by_cached_key(|link| link.health().rtt_us.unwrap_or(u64::MAX));
        links.iter().map(|link| link.peer).collect()
    }
}

/// Sleeps until `until_ms`, in monotonic ms.
async fn sleep_until_ms(until_ms: u64) {
    sleep(Duration::from_millis(until_ms.saturating_sub(monotonic_ms()))).await;
}
