//! The sequencer periodically proposes the horizon up to which tombstones are collected.
//!
//! [`collection::horizon`] computes the horizon, the leader decides on it, and the log carries it to all regions.
//!
//! An item refuses to grow once its tombstones fill its memory. So proposals come sooner while an item is large,
//! or its data type asks for that.

use core::time::Duration;
use std::sync::Arc;

use tokio::time::{Instant, MissedTickBehavior, interval_at, timeout};
use tombolo_causality::VersionVector;
use tombolo_replication::collection;
use tombolo_storage::View;

use crate::cluster::catalog_order::CatalogOrder;
use crate::host::reads::read_view;
use crate::leader::ProposeHorizon;
use crate::status::metrics::RegionMetrics;
use crate::status::transfer_status::TransferStatus;

/// The time between proposals while an item is large.
const SHORT_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) struct HorizonProposer {
    pub(crate) catalog_order: CatalogOrder,
    pub(crate) transfer: Arc<TransferStatus>,
    pub(crate) interval: Duration,
    pub(crate) metrics: Arc<RegionMetrics>,
    /// The memory from which an item is large.
    pub(crate) large_item_bytes: u64,
}

impl HorizonProposer {
    pub(crate) async fn run(self) {
        let mut due = interval_at(Instant::now() + self.interval, self.interval);
        due.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut short_until = Instant::now();
        loop {
            let is_due = timeout(SHORT_INTERVAL, due.tick()).await.is_ok();
            if self.metrics.largest_item_bytes.get() >= self.large_item_bytes
                || self.metrics.needs_collection.get() > 0
            {
                // A collection resets the gauge, even if a member that still catches up keeps the item full.
                short_until = Instant::now() + self.interval;
            }
            if !is_due && Instant::now() >= short_until {
                continue;
            }
            let Some(horizon) = self.horizon().await else { continue };
            let proposal = ProposeHorizon { horizon, due_ms: self.due_ms().await };
            if self.catalog_order.leader.send(proposal).await.is_err() {
                return;
            }
        }
    }

    /// Returns the time that a majority of clocks has reached, if an item has expired since the horizon's time.
    async fn due_ms(&self) -> Option<u64> {
        let earliest = read_view(self.catalog_order.views.load_full(), View::earliest_deadline)
            .await
            .unwrap_or_else(|error| {
                let error = &error as &dyn std::error::Error;
                tracing::warn!(error, "cannot read the deadlines; expired items keep their space");
                None
            })?;
        self.catalog_order
            .links
            .clocks()
            .reached()
            .reached_ms()
            .filter(|now_ms| earliest <= *now_ms)
    }

    /// Returns the horizon to propose, if this region is the sequencer and is ready.
    async fn horizon(&self) -> Option<VersionVector> {
        let catalog_order = &self.catalog_order;
        let is_sequencer = || !self.transfer.is_running() && catalog_order.is_sequencer();
        // A sequencer that has lost its earlier changes does not know the previous horizon.
        if !is_sequencer()
            || !catalog_order.await_earlier_horizons().await
            || !is_sequencer()
            || catalog_order.links.is_collection_held()
        {
            return None;
        }
        let view = catalog_order.views.load_full();
        let announced =
            |peer| catalog_order.links.get(&peer)?.progress().announced.stable().cloned();
        #[cfg(feature = "planted-bugs")]
        let announced = crate::planted::announced(announced, view.vector());
        let members = catalog_order.membership.members();
        let horizon =
            collection::horizon(catalog_order.links.own(), view.vector(), &members, announced)?;
        let peers = catalog_order.links.all().into_iter();
        let quarantined = peers.map(|link| link.progress().known.quarantined().clone());
        let quarantined: Vec<_> = quarantined.chain([view.exceptions().dots().collect()]).collect();
        Some(collection::undisputed(&horizon, &quarantined))
    }
}
