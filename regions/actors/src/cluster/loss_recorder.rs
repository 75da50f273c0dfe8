//! This task turns the losses that a region notices into [records](tombolo_replication::LossRecords).
//!
//! A record is a write, and the members refuse a write from behind their collection horizon. So the region first
//! catches up: with one peer that has lost nothing, or with every member. Only then does it know whether it is merely
//! joining.
//!
//! The replay of a fork recovery does not wait for its record, because only the record needs an intact peer. A
//! directory that is lost between the two leaves no sign of the recovery.

use core::pin::pin;
use core::time::Duration;
use std::sync::Arc;

use tokio::sync::oneshot;
use tokio::time::{Instant, sleep};
use tombolo_causality::VersionVector;
use tombolo_replication::{Loss, LossCause};
use tombolo_storage::disk::Disk;
use tombolo_storage::with_causes;

use super::catalog_order::CatalogOrder;
use super::replicas::Replicas;
use crate::error::SubmitError;
use crate::leader::RecordLoss;

/// The pause between two attempts.
const PAUSE: Duration = Duration::from_millis(100);
/// The time for a peer's answer and its changes.
const PEER_WAIT: Duration = Duration::from_secs(1);

/// The members with which the region is known to have caught up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CaughtUp {
    Unknown,
    WithAll,
}

#[derive(Debug)]
pub(crate) struct LossRecorder {
    replicas: Arc<Replicas>,
    order: CatalogOrder,
    disk: Arc<dyn Disk>,
    /// The most by which a clock may differ from the majority's.
    skew_max: Duration,
    /// True if the start has left open whether the directory is an old copy, until it turns out to be one.
    is_suspected: bool,
    /// True while the file of unrecorded losses lags behind.
    is_unstored: bool,
}

impl LossRecorder {
    pub(crate) fn new(
        replicas: Arc<Replicas>,
        order: CatalogOrder,
        disk: Arc<dyn Disk>,
        skew_max: Duration,
    ) -> Self {
        let is_suspected =
            replicas.losses.unrecorded().suspicion.is_some() && !replicas.has_amnesia();
        Self { replicas, order, disk, skew_max, is_suspected, is_unstored: false }
    }

    /// Works until nothing is left to record, or the region has caught up with every member.
    pub(crate) async fn catch_up(&mut self) {
        let replicas = Arc::clone(&self.replicas);
        let since = VersionVector::new();
        let mut with_all = pin!(replicas.catch_up(&since));
        loop {
            self.attempt(CaughtUp::Unknown).await;
            if self.is_done() {
                return;
            }
            tokio::select! {
                biased;
                () = &mut with_all => return self.attempt(CaughtUp::WithAll).await,
                () = sleep(PAUSE) => {}
            }
        }
    }

    /// Records what [`Self::catch_up`] has left, and every later removal or partial copy.
    pub(crate) async fn run(mut self) {
        loop {
            while !self.is_done() {
                sleep(PAUSE).await;
                self.attempt(CaughtUp::WithAll).await;
            }
            self.replicas.losses.added().await;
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
            if self.may_record(loss.cause.protocol_min()) && self.catch_up_with_a_peer().await {
                let Err(error) = self.record(loss).await else { return };
                tracing::debug!(%error, "cannot record the discarded writes; retrying");
            }
            sleep(PAUSE).await;
        }
    }

    fn may_record(&self, protocol_min: u8) -> bool {
        self.replicas.membership.gate().allows(protocol_min)
            && !self.replicas.transfer.is_running()
            && !self.order.membership_status.has_stopped_writes()
    }

    fn is_done(&self) -> bool {
        !self.is_unstored && self.replicas.losses.unrecorded().is_empty()
    }

    async fn attempt(&mut self, caught_up: CaughtUp) {
        self.notice(caught_up);
        self.store().await;
        self.begin_amnesia_if_outdated().await;
        let is_due = !self.due().is_empty() && self.may_record(Loss::PROTOCOL_MIN);
        if !is_due || caught_up == CaughtUp::Unknown && !self.catch_up_with_a_peer().await {
            return;
        }
        self.excuse_joining();
        self.correct_dates().await;
        for loss in self.due() {
            if let Err(error) = self.record(loss).await {
                tracing::debug!(%error, "cannot record a possible loss of writes; retrying");
                break;
            }
        }
        self.store().await;
    }

    /// Dates the losses by the majority's clock, and stores that.
    async fn correct_dates(&mut self) {
        self.replicas.links.await_clocks(self.skew_max).await;
        self.replicas.losses.correct_dates(self.clock_ms(), self.skew_max);
        self.store().await;
    }

    fn clock_ms(&self) -> u64 {
        self.replicas.links.undisputed_ms(self.skew_max)
    }

    /// Returns the losses that need a record now. It drops the removals that have failed or are recorded elsewhere.
    fn due(&self) -> Vec<Loss> {
        let view = self.replicas.views.load();
        let catalog = view.catalog();
        let now_ms = self.replicas.losses.now_ms();
        let losses = &mut self.replicas.losses.unrecorded().losses;
        losses.retain(|loss| !loss.has_lapsed(catalog, now_ms) && !catalog.losses().covers(*loss));
        losses.iter().copied().filter(|loss| loss.has_happened(catalog)).collect()
    }

    /// Keeps a directory out of quorums once a peer has shown that it is an old copy, as a start does.
    async fn begin_amnesia_if_outdated(&mut self) {
        let replicas = &self.replicas;
        if self.is_suspected && replicas.losses.unrecorded().has_loss_of(replicas.own.region) {
            self.is_suspected = false;
            replicas.begin_amnesia(Arc::clone(&self.disk)).await;
        }
    }

    /// Weighs the evidence about the region's own directory.
    fn notice(&self, caught_up: CaughtUp) {
        let agreement = self.order.agreement.status();
        let mut unrecorded = self.replicas.losses.notice(&self.replicas.views.load());
        if agreement.has_earlier_voter {
            unrecorded.notice_earlier_voter(self.replicas.losses.now_ms());
        }
        if !self.order.membership_status.is_member() {
            unrecorded.excuse(self.replicas.own.region);
        }
        if caught_up == CaughtUp::WithAll {
            // An empty directory learns of an earlier voter before it joins the Raft group.
            let is_open = |cause| cause == LossCause::Empty && agreement.snapshot.is_none();
            unrecorded.suspicion.take_if(|suspicion| !is_open(suspicion.cause));
            drop(unrecorded);
            self.excuse_joining();
        }
    }

    /// An added region begins empty, and finds the writes of any removed member of its name.
    fn excuse_joining(&self) {
        let own = self.replicas.own.region;
        if self.replicas.membership.members().is_joining(own) {
            self.replicas.losses.unrecorded().excuse(own);
        }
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
        self.replicas.losses.withdraw(loss);
        tracing::warn!(
            region = %loss.region,
            cause = loss.cause.name(),
            "acknowledged writes may be lost; `tombolo members` lists the event"
        );
        Ok(())
    }

    async fn store(&mut self) {
        let stored = self.replicas.losses.store().await;
        if let (Err(error), false) = (&stored, self.is_unstored) {
            tracing::warn!(
                error = with_causes(error),
                "cannot write the file of unrecorded losses; retrying"
            );
        }
        self.is_unstored = stored.is_err();
    }
}
