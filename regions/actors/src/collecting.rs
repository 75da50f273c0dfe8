//! The sequencer periodically proposes the horizon up to which tombstones are collected.
//!
//! [`collection::cut`] computes the horizon, the leader decides on it, and the log carries it to all regions.

use core::time::Duration;
use std::sync::Arc;

use tokio::time::{Instant, MissedTickBehavior, interval_at};
use tombolo_causality::VersionVector;
use tombolo_replication::collection;

use crate::catch_up_state::CatchUpState;
use crate::leader::Collect;
use crate::ordering::{Caller, Orderer, Ordering};

/// The task that proposes collection horizons.
#[derive(Debug)]
pub(crate) struct Collecting {
    pub(crate) ordering: Ordering,
    pub(crate) state: Arc<CatchUpState>,
    pub(crate) every: Duration,
}

impl Collecting {
    /// Proposes for as long as the region runs.
    pub(crate) async fn run(self) {
        let mut due = interval_at(Instant::now() + self.every, self.every);
        due.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            due.tick().await;
            let Some(cut) = self.cut().await else { continue };
            if self.ordering.leader.send(Collect { cut }).await.is_err() {
                return;
            }
        }
    }

    /// Returns the horizon to propose, if this region is the sequencer and is ready.
    async fn cut(&self) -> Option<VersionVector> {
        let ordering = &self.ordering;
        let orders = || !self.state.is_on() && matches!(ordering.orderer(), Ok(Orderer::Here));
        // A sequencer that has lost its earlier changes does not know the previous horizon.
        if !orders() || ordering.ready(None, Caller::Here).await.is_err() || !orders() {
            return None;
        }
        let view = ordering.views.load_full();
        let said = |peer| ordering.links.get(&peer)?.facts().said.shown().cloned();
        #[cfg(feature = "planted-bugs")]
        let said = crate::planted::said(said, view.vector());
        let members = ordering.roster.members();
        let cut = collection::cut(ordering.links.own(), view.vector(), &members, said)?;
        let peers = ordering.links.all().into_iter();
        let set_aside = peers.map(|link| link.facts().known.set_aside().clone());
        let set_aside: Vec<_> = set_aside.chain([view.exceptions().dots().collect()]).collect();
        Some(collection::undisputed(&cut, &set_aside))
    }
}
