//! This task does the work that the [`LossTracker`](tombolo_replication::LossTracker) asks for: it catches up with peers,
//! stores the evidence, and writes the [records](tombolo_replication::LossRecords).
//!
//! The replay of a fork recovery does not wait for its record, because only the record needs an intact peer. A
//! directory that is lost between the two leaves no sign of the recovery.

use core::pin::pin;
use core::time::Duration;
use std::sync::Arc;

use futures_util::future::join;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};
use tombolo_causality::VersionVector;
use tombolo_replication::{CaughtUp, Loss, LossCause, LossStep};
use tombolo_storage::with_causes;

use super::catalog_order::CatalogOrder;
use super::replicas::Replicas;
use crate::error::SubmitError;
use crate::leader::RecordLoss;

/// The pause between two attempts.
const PAUSE: Duration = Duration::from_millis(100);
/// The time for a peer's answer and its changes.
const PEER_WAIT: Duration = Duration::from_secs(1);

#[derive(Clone, Debug)]
pub(crate) struct LossRecorder {
    replicas: Arc<Replicas>,
    order: CatalogOrder,
    /// The most by which a clock may differ from the majority's.
    skew_max: Duration,
    /// True after a failed write of the evidence, so that the retries log nothing.
    has_warned: bool,
}

impl LossRecorder {
    pub(crate) fn new(replicas: Arc<Replicas>, order: CatalogOrder, skew_max: Duration) -> Self {
        Self { replicas, order, skew_max, has_warned: false }
    }

    /// Records the losses of the start and every later removal or partial copy, and ends the region's amnesia.
    pub(crate) async fn run(mut self) {
        // The tracker must see an added region while that is still joining.
        self.catch_up().await;
        join(self.clone().end_amnesia(), self.record_all()).await;
    }

    async fn end_amnesia(mut self) {
        if self.replicas.has_amnesia() {
            self.replicas.recover(&self.order).await;
            self.replicas.losses.tracker().handle_recovery();
            while !self.store().await {
                sleep(PAUSE).await;
            }
        }
    }

    /// Works until nothing is left to record, or the region has caught up with every member.
    async fn catch_up(&mut self) {
        let replicas = Arc::clone(&self.replicas);
        let since = VersionVector::new();
        let mut with_all = pin!(replicas.catch_up(&since));
        loop {
            self.work(CaughtUp::WithNone).await;
            if self.is_done() {
                return;
            }
            tokio::select! {
                biased;
                () = &mut with_all => return self.work(self.with_all()).await,
                () = sleep(PAUSE) => {}
            }
        }
    }

    /// Records what [`Self::catch_up`] has left, and all that is added later.
    async fn record_all(mut self) {
        loop {
            while !self.is_done() {
                sleep(PAUSE).await;
                self.work(self.with_all()).await;
            }
            self.replicas.losses.added.notified().await;
            self.catch_up().await;
        }
    }

    /// Waits until a failover has voided writes that the region had committed, and records that once.
    ///
    /// The state keeps that fact through a crash, so it does not enter the file of unrecorded losses.
    pub(crate) async fn record_voided(self) {
        let replicas = &self.replicas;
        let mut catalogs = replicas.membership.watch_catalog();
        let after_ms = loop {
            catalogs.mark_seen();
            if let Some(after_ms) = replicas.views.load().voided_after_ms() {
                break after_ms;
            }
            if catalogs.changed().await.is_err() {
                return;
            }
        };
        tracing::error!(
            "a failover discarded writes that this region cannot undo, so it serves no data; \
             `tombolo doctor` shows how to replace its data directory"
        );
        let region = replicas.own.region;
        replicas.links.await_clocks(self.skew_max).await;
        let loss =
            Loss { at_ms: self.clock_ms().max(after_ms + 1), region, cause: LossCause::Voided };
        while !replicas.views.load().catalog().losses().has_voided(region, after_ms) {
            let is_readable = replicas.membership.gate().allows(loss.cause.protocol_min());
            if is_readable && self.can_write() && self.catch_up_with_a_peer().await {
                let Err(error) = self.record(loss).await else { return };
                tracing::debug!(%error, "cannot record the discarded writes; retrying");
            }
            sleep(PAUSE).await;
        }
    }

    fn can_write(&self) -> bool {
        !self.replicas.transfer.is_running() && !self.order.membership_status.has_stopped_writes()
    }

    fn is_done(&self) -> bool {
        let losses = &self.replicas.losses;
        losses.is_stored() && losses.tracker().is_idle()
    }

    fn with_all(&self) -> CaughtUp {
        CaughtUp::WithAll { has_joined_group: self.order.agreement.status().snapshot.is_some() }
    }

    /// Does what the tracker asks for, as far as that is possible now.
    async fn work(&mut self, mut caught_up: CaughtUp) {
        let step = self.poll(caught_up).await;
        if step == LossStep::Wait || !self.can_write() {
            return;
        }
        if step == LossStep::CatchUp {
            if !self.catch_up_with_a_peer().await {
                return;
            }
            caught_up = CaughtUp::WithIntactPeer;
        }
        self.replicas.links.await_clocks(self.skew_max).await;
        self.replicas.losses.correct_dates(self.clock_ms(), self.skew_max);
        let LossStep::Record(losses) = self.poll(caught_up).await else { return };
        for loss in losses {
            if let Err(error) = self.record(loss).await {
                tracing::debug!(%error, "cannot record a possible loss of writes; retrying");
                break;
            }
        }
        self.store().await;
    }

    /// Gives the tracker the region's state, and stores its evidence.
    async fn poll(&mut self, caught_up: CaughtUp) -> LossStep {
        let has_earlier_voter = self.order.agreement.status().has_earlier_voter;
        let is_member = self.order.membership_status.is_member();
        let step = self.replicas.losses.consult(&self.replicas.views, |tracker, context| {
            if !is_member {
                tracker.excuse();
            } else if has_earlier_voter {
                tracker.handle_earlier_voter(context.now_ms);
            }
            tracker.poll(context, caught_up)
        });
        self.store().await;
        step
    }

    fn clock_ms(&self) -> u64 {
        self.replicas.links.undisputed_ms(self.skew_max)
    }

    /// Returns true once the region has all changes of one peer that has lost nothing.
    async fn catch_up_with_a_peer(&self) -> bool {
        for link in self.replicas.links.all() {
            if self.replicas.is_usable(link.peer)
                && self.replicas.catch_up_with_counted(link.peer, Instant::now() + PEER_WAIT).await
            {
                return true;
            }
        }
        false
    }

    async fn record(&self, loss: Loss) -> Result<(), SubmitError> {
        let (reply, durable) = oneshot::channel();
        let sent = self.order.leader.send(RecordLoss { loss, reply }).await;
        sent.map_err(|_| SubmitError::Stopping)?;
        durable.await.unwrap_or(Err(SubmitError::Stopping))?;
        self.replicas.losses.tracker().withdraw(loss);
        tracing::warn!(
            region = %loss.region,
            cause = loss.cause.name(),
            "acknowledged writes may be lost; `tombolo members` lists the event"
        );
        Ok(())
    }

    /// Returns false if the evidence could not be stored.
    async fn store(&mut self) -> bool {
        let stored = self.replicas.losses.store().await;
        if let (Err(error), false) = (&stored, self.has_warned) {
            tracing::warn!(
                error = with_causes(error),
                "cannot store what the region knows of lost writes; retrying"
            );
        }
        self.has_warned = stored.is_err();
        stored.is_ok()
    }
}
