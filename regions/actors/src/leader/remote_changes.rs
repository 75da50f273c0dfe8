//! The leader applies changes from other regions.

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_causality::{Dot, RegionId};
use tombolo_datatypes::ItemState;
use tombolo_protocol::RefusalCode;
use tombolo_replication::intake::DeliveredChange;
use tombolo_replication::leader::{AppliedChange, ApplyError};
use tombolo_replication::{Change, ItemKey, SealedChange};
use tombolo_storage::{Prefetched, StorageError};

use super::fetching::{Items, ReadsItems};
use super::messages::RemainingDelivery;
use super::{ApplyDelivery, CommitWaiter, LeaderActor, RejectedChange};
use crate::host::clock::instant;
use crate::status::observer::Applied;

/// The number of items applied at a time: about half a millisecond's work, during which clients wait.
const CHUNK_ITEMS: usize = 64;

/// Returns the number of `changes` in the next chunk. A change is never split.
fn chunk_len(changes: &[DeliveredChange]) -> usize {
    let mut items = 0;
    let last = changes.iter().position(|delivered| {
        items += delivered.sealed.change.deltas().len().max(1);
        items >= CHUNK_ITEMS
    });
    last.map_or(changes.len(), |last| last + 1)
}

impl Handler<ApplyDelivery> for LeaderActor {
    type Result = ();

    fn handle(
        &mut self,
        ApplyDelivery { delivery, prefetched, reply }: ApplyDelivery,
        ctx: &mut Self::Context,
    ) {
        self.continue_delivery(
            RemainingDelivery { changes: delivery.take().into_iter(), prefetched, reply },
            ctx,
        );
    }
}

impl ReadsItems for RemainingDelivery {
    fn items(&self) -> Items<'_> {
        let chunk = &self.changes.as_slice()[..chunk_len(self.changes.as_slice())];
        let deltas = chunk.iter().flat_map(|delivered| delivered.sealed.change.deltas());
        Box::new(deltas.map(|it| (&it.table, &it.key)))
    }

    fn resume(self: Box<Self>, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        leader.apply_chunk(*self, ctx);
    }
}

impl LeaderActor {
    fn continue_delivery(&mut self, delivery: RemainingDelivery, ctx: &mut Context<Self>) {
        if let Some(delivery) = self.unless_fetching(delivery, ctx) {
            self.apply_chunk(delivery, ctx);
        }
    }

    /// Applies one chunk and requeues the rest, so that waiting client commands are decided and committed
    /// first. Without such commands, the chunks share a sync.
    fn apply_chunk(&mut self, apply: RemainingDelivery, ctx: &mut Context<Self>) {
        if self.is_failed || self.stopping.is_some() {
            // Dropping the reply channel tells the intake that the leader has stopped.
            return;
        }
        let RemainingDelivery { mut changes, prefetched, reply } = apply;
        let count = chunk_len(changes.as_slice());
        if let Err(rejected) = self.apply(changes.by_ref().take(count), &prefetched, ctx) {
            return super::send_reply(reply, Err(rejected));
        }
        if changes.len() == 0 {
            self.schedule_flush(ctx);
            return self.when_capacity_available(move || super::send_reply(reply, Ok(())), ctx);
        }
        let (capacity, has_capacity) = oneshot::channel();
        self.when_capacity_available(move || super::send_reply(capacity, ()), ctx);
        Self::spawn_then(ctx, has_capacity, move |leader, _, ctx| {
            leader.continue_delivery(RemainingDelivery { changes, prefetched, reply }, ctx);
        });
    }

    /// Applies changes in the intake's order, and stops at the first rejected one.
    fn apply(
        &mut self,
        changes: impl Iterator<Item = DeliveredChange>,
        prefetched: &Prefetched,
        ctx: &mut Context<Self>,
    ) -> Result<(), Box<RejectedChange>> {
        for DeliveredChange { sender, sealed } in changes {
            if !self.machine.accepts_from(sender) {
                let detail = format!("{sender} is no longer a member");
                return self.reject(
                    (sealed.change.dot, sender),
                    // Only the handshake decides whether the sender's incarnation was removed.
                    RefusalCode::Unavailable,
                    detail,
                    ctx,
                );
            }
            let overlay = &self.overlay;
            #[cfg(feature = "planted-bugs")]
            let sealed = crate::planted::alter_change(sealed, overlay);
            let applied =
                self.machine.apply(&sealed.change, |item| overlay.latest_with(item, prefetched));
            let joined = match applied {
                Ok(applied) => self.stage_remote(&sealed, applied),
                Err(ApplyError::State(error)) => Err(error),
                Err(error @ ApplyError::TooManyExceptions { dot, .. }) => {
                    let code = RefusalCode::TooManyExceptions;
                    return self.reject((dot, sender), code, error.to_string(), ctx);
                }
                Err(error @ ApplyError::OwnFuture { dot, .. }) => {
                    let code = RefusalCode::Forked;
                    return self.reject((dot, sender), code, error.to_string(), ctx);
                }
                Err(error @ ApplyError::BeforeHorizon { dot }) => {
                    let code = RefusalCode::BeforeTheCut;
                    // Name the sender, which has the change. Its author may have an empty directory by now.
                    let detail = format!(
                        "{error}; keep the data directory of {sender}, which may hold writes that no \
                         other region has, and start {sender} on an empty one (see docs/reference/disks.md)"
                    );
                    return self.reject((dot, sender), code, detail, ctx);
                }
                Err(error) => {
                    self.fail(&error);
                    return Ok(());
                }
            };
            if let Err(error) = joined {
                self.fail(&error);
                return Ok(());
            }
        }
        if self.group_is_full() {
            self.schedule_flush(ctx);
        }
        Ok(())
    }

    /// Rejects the change `dot` and all after it. Earlier changes stay applied.
    fn reject(
        &mut self,
        (dot, sender): (Dot, RegionId),
        code: RefusalCode,
        detail: String,
        ctx: &mut Context<Self>,
    ) -> Result<(), Box<RejectedChange>> {
        tracing::error!(%dot, reason = detail, "rejected a change from a peer");
        self.schedule_flush(ctx);
        let streams = self.overlay.position().streams.clone();
        Err(Box::new(RejectedChange { dot, sender, code, detail, streams }))
    }

    fn stage_remote(
        &mut self,
        sealed: &SealedChange,
        applied: AppliedChange,
    ) -> Result<(), StorageError> {
        let dot = sealed.change.dot;
        if applied.of_dropped_tables > 0 {
            tracing::debug!(%dot, "discarded writes to a dropped table");
        }
        if !applied.is_new {
            return Ok(());
        }
        if let Some(reason) = applied.quarantined {
            tracing::error!(%dot, %reason, "cannot apply a change; quarantined it");
        }
        self.metrics.changes_remote.inc();
        self.count_conflicts(&applied.states)?;
        let is_visible = applied.quarantined.is_none() && applied.void.is_empty();
        self.overlay.stage_applied(sealed, applied, self.machine.catalog())?;
        if is_visible {
            self.observe_applied(&sealed.change);
        }
        Ok(())
    }

    /// Reports a traced, staged change to the observer once it is durable.
    fn observe_applied(&mut self, change: &Change) {
        let Some(written_in) = change.span else { return };
        let Some(observer) = self.observer_slot.get() else { return };
        let change = change.dot;
        let taken = instant();
        self.group_waiters.push(CommitWaiter::Other(Box::new(move |result| {
            if result.is_ok() {
                observer.applied(Applied { change, written_in, taken, durable: instant() });
            }
        })));
    }

    /// Counts the writes that lose through a change. Call it before the change is staged.
    fn count_conflicts(&self, states: &[(ItemKey, ItemState)]) -> Result<(), StorageError> {
        for (item, state) in states {
            let Some(table) = self.machine.catalog().by_id(&item.table) else { continue };
            if !state.is_contested() {
                continue;
            }
            let resolver = table.shape.resolver.resolver();
            let before = self.overlay.latest(item)?;
            let before = before.as_deref().map_or(0, |state| resolver.conflict_count(state));
            let new = resolver.conflict_count(state).saturating_sub(before);
            self.metrics.conflicts.inc_by(new as u64);
        }
        Ok(())
    }
}
