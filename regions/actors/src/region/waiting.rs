//! Requests wait here until this region is fresh enough, or enough regions hold their write.
//!
//! Published views and acknowledgements wake them. Requests over the configured limit are refused before
//! anything is done.

use core::time::Duration;
use std::sync::Arc;

use tokio::sync::OwnedSemaphorePermit;
use tokio::time::sleep;
use tombolo_causality::{Dot, RegionId, VersionVector};
use tombolo_replication::acknowledgements::{Progress, WriteConcern};
use tombolo_replication::read_router::{Here, Hop, Peer, ReadRouter, Route, Shown};

use super::Region;
use crate::clock::{instant, monotonic_ms, ms};
use crate::error::{RouteError, Shortfall};
use crate::forwarding::{Answerer, ForwardError, ForwardReply, ForwardRequest};

/// The region that should answer a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Routed {
    /// This region, from any view loaded from now on.
    Here,
    /// This peer.
    There(RegionId),
}

/// A permit for one request to wait.
#[derive(Debug)]
pub struct MayWait(#[expect(dead_code, reason = "it is held, and let go of")] OwnedSemaphorePermit);

impl Region {
    /// Creates a router for a request that waits up to `wait` for the changes in `required`.
    pub fn router(&self, required: VersionVector, wait: Duration, hop: Hop) -> ReadRouter {
        ReadRouter::new(required, monotonic_ms().saturating_add(ms(wait)), hop)
    }

    /// Chooses the region that answers a request, waiting if necessary. Drops required changes that are lost.
    pub async fn route(&self, router: &mut ReadRouter) -> Result<Routed, RouteError> {
        {
            let view = self.view();
            let staleness_ms = self.staleness(router, view.vector()).ms;
            if router.is_met_by(Shown { vector: view.vector(), staleness_ms }) {
                return Ok(Routed::Here);
            }
        }
        let _waiting = self.may_wait().ok_or(RouteError::Overloaded)?;
        let began = instant();
        let found = self.wait_for_route(router).await;
        self.0.meters.freshness_wait.observe((instant() - began).as_secs_f64());
        found
    }

    async fn wait_for_route(&self, router: &mut ReadRouter) -> Result<Routed, RouteError> {
        let mut published = self.0.published.clone();
        let mut answered = self.0.links.watch_acknowledged();
        loop {
            published.mark_seen();
            answered.mark_seen();
            let view = self.view();
            let staleness = self.staleness(router, view.vector());
            let shown = Shown { vector: view.vector(), staleness_ms: staleness.ms };
            match router.route(monotonic_ms(), shown, self.peers()) {
                Route::Serve => return Ok(Routed::Here),
                Route::Forward { to } => return Ok(Routed::There(to)),
                Route::Refuse if self.lets_go(router, view.vector()) => {}
                Route::Refuse => {
                    let behind = staleness.behind.filter(|_| router.has_required(view.vector()));
                    return Err(
                        behind.map_or(RouteError::Stale, |peer| RouteError::TooOld { peer })
                    );
                }
                Route::Wait { until_ms } => {
                    tokio::select! {
                        biased;
                        told = published.changed() => told.map_err(|_| RouteError::Stopping)?,
                        told = answered.changed(), if router.is_bounded() => {
                            told.map_err(|_| RouteError::Stopping)?;
                        }
                        () = time_is_up(until_ms) => {}
                    }
                }
            }
        }
    }

    /// Drops lost changes from the router's requirement. Returns true if there were any.
    fn lets_go(&self, router: &mut ReadRouter, shown: &VersionVector) -> bool {
        let members = self.members();
        let peers = self.peers().collect();
        router.let_go(&Here { own: self.replica(), shown, members: &members, peers })
    }

    /// Forwards a request to `peer`.
    pub async fn forward(
        &self,
        peer: RegionId,
        request: ForwardRequest,
    ) -> Result<ForwardReply, ForwardError> {
        let meters = &self.0.meters;
        let link = self.0.links.get(&peer);
        let answered = match link.as_ref().and_then(|link| link.forwarder()) {
            Some(forwarder) => forwarder.ask(request).await,
            None => Err(ForwardError::NotSent),
        };
        match &answered {
            Ok(_) => meters.forwards_answered.inc(),
            Err(ForwardError::Unanswered) => meters.forwards_unanswered.inc(),
            Err(ForwardError::NotSent) => meters.forwards_not_sent.inc(),
        }
        answered
    }

    /// Sends an operator's read to `peer`. It does not count as a forwarded request and opens no circuit
    /// breaker.
    pub async fn inspect(
        &self,
        peer: RegionId,
        request: ForwardRequest,
    ) -> Result<ForwardReply, ForwardError> {
        let link = self.0.links.get(&peer).ok_or(ForwardError::NotSent)?;
        link.forwarder().ok_or(ForwardError::NotSent)?.inspect(request).await
    }

    /// Sets the handler for requests that peers forward. The region holds it weakly.
    pub fn answer_forwarded_by(&self, answerer: &Arc<dyn Answerer>) {
        self.0.answers.by(answerer);
    }

    /// Returns a permit to wait, or `None` at the limit.
    pub fn may_wait(&self) -> Option<MayWait> {
        let permit = Arc::clone(&self.0.waiting).try_acquire_owned().ok();
        if permit.is_none() {
            self.0.meters.refused_waiting.inc();
        }
        permit.map(MayWait)
    }

    /// Waits until `regions_min` regions are known to have applied `dot` durably. Returns all known holders.
    pub async fn held_by(
        &self,
        dot: Dot,
        regions_min: usize,
        wait: Duration,
        _may_wait: MayWait,
    ) -> Result<Vec<RegionId>, Shortfall> {
        let held = self.wait_for_holders(dot, regions_min, wait).await;
        if held.is_err() {
            self.0.meters.concerns_unmet.inc();
        }
        held
    }

    async fn wait_for_holders(
        &self,
        dot: Dot,
        regions_min: usize,
        wait: Duration,
    ) -> Result<Vec<RegionId>, Shortfall> {
        let until_ms = monotonic_ms().saturating_add(ms(wait));
        let concern = WriteConcern { regions_min, until_ms };
        let mut published = self.0.published.clone();
        let mut acknowledged = self.0.links.watch_acknowledged();
        // This channel closes with the region, which ends the wait.
        let mut failed = self.0.failed.clone();
        loop {
            published.mark_seen();
            acknowledged.mark_seen();
            let holders = self.holders(&dot);
            match concern.progress(monotonic_ms(), holders.len()) {
                Progress::Met => return Ok(holders),
                Progress::Unmet => return Err(self.0.replicas.shortfall(regions_min, holders)),
                Progress::Wait { until_ms } => {
                    // Once the change is visible here, only acknowledgements matter.
                    let is_here = holders.contains(&self.name());
                    let told = tokio::select! {
                        biased;
                        told = published.changed(), if !is_here => told,
                        told = acknowledged.changed() => told,
                        told = failed.changed() => told,
                        () = time_is_up(until_ms) => Ok(()),
                    };
                    if told.is_err() {
                        return Err(self.0.replicas.shortfall(regions_min, holders));
                    }
                }
            }
        }
    }

    /// Returns the regions known to have applied `dot` durably, in membership order.
    pub fn holders(&self, dot: &Dot) -> Vec<RegionId> {
        let own = self.name();
        let holds = |region: &RegionId| {
            if *region == own {
                return self.view().shows(dot);
            }
            let link = self.0.links.get(region);
            link.is_some_and(|link| link.facts().known.contains(dot))
        };
        let members = self.0.roster.members();
        let regions = members.members().iter().map(|member| member.region);
        regions.filter(holds).collect()
    }

    /// Returns the changes that every region is known to have applied.
    pub fn everywhere(&self) -> VersionVector {
        let mut everywhere = (**self.view().vector()).clone();
        for link in self.0.links.all() {
            everywhere.meet(&link.facts().known.vector());
        }
        everywhere
    }

    fn peers(&self) -> impl Iterator<Item = Peer> {
        let silence_ms_max = ms(self.0.settings.replication.silence_max);
        self.0.links.all().into_iter().map(move |link| {
            let is_usable = link.is_usable(silence_ms_max);
            let facts = link.facts();
            // After twice the silence timeout, all changes from an earlier incarnation have arrived and been
            // reported.
            let is_settled = monotonic_ms() > facts.lives_since_ms + 2 * silence_ms_max;
            Peer {
                region: link.peer,
                replica: facts.known.replica().filter(|_| is_settled),
                vector: facts.known.vector(),
                is_usable,
                rtt_us: facts.rtt_us,
            }
        })
    }
}

/// Sleeps until `until_ms`, in monotonic ms.
async fn time_is_up(until_ms: u64) {
    sleep(Duration::from_millis(until_ms.saturating_sub(monotonic_ms()))).await;
}
