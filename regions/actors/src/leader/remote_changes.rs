//! The leader applies changes from other regions.

use actix::prelude::*;
use tombolo_causality::{Dot, RegionId};
use tombolo_datatypes::ItemState;
use tombolo_protocol::RefusalCode;
use tombolo_replication::intake::DeliveredChange;
use tombolo_replication::leader::{AppliedChange, ApplyError, JoinedChange};
use tombolo_replication::{Change, HashStep, ItemKey, SealedChange};
use tombolo_storage::{Prefetched, StorageError};

use super::prepared::free_elsewhere;
use super::{CommitWaiter, LeaderActor, RejectedChange};
use crate::host::clock::instant;
use crate::status::observer::Applied;

impl LeaderActor {
    /// Applies changes in the intake's order, and stops at the first rejected one.
    /// A single change may come `joined` already.
    pub(super) fn apply(
        &mut self,
        changes: impl Iterator<Item = DeliveredChange>,
        mut joined: Option<JoinedChange>,
        prefetched: &Prefetched,
        ctx: &mut Context<Self>,
    ) -> Result<(), Box<RejectedChange>> {
        for DeliveredChange { sender, sealed, step } in changes {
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
            let is_long = joined.is_some();
            let applied = match joined.take() {
                Some(joined) => Ok(self.machine.finish_remote(&sealed.change, joined)),
                None => {
                    self.machine.apply(&sealed.change, |item| overlay.latest_with(item, prefetched))
                }
            };
            let staged = match applied {
                Ok(applied) => self.stage_remote(&sealed, step, applied),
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
                         other region has, and run `tombolo recover-fork` on it (see \
                         docs/operating/disks.md#recover-a-forked-history)"
                    );
                    return self.reject((dot, sender), code, detail, ctx);
                }
                Err(error) => {
                    self.fail(&error);
                    return Ok(());
                }
            };
            if let Err(error) = staged {
                self.fail(&error);
                return Ok(());
            }
            if is_long {
                free_elsewhere(sealed);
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
        step: HashStep,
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
        self.check_causal_order(&sealed.change);
        self.metrics.changes_remote.inc();
        self.count_conflicts(&applied.states)?;
        let is_visible = applied.quarantined.is_none() && applied.void.is_empty();
        self.overlay.stage_applied(sealed, Some(step), applied, self.machine.catalog())?;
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
        self.group.waiters.push(CommitWaiter::Other(Box::new(move |result| {
            if result.is_ok() {
                observer.applied(Applied { change, written_in, taken, durable: instant() });
            }
        })));
    }

    /// Counts the writes that lose through a change. Call it before the change is staged.
    fn count_conflicts(&self, states: &[(ItemKey, ItemState)]) -> Result<(), StorageError> {
        for (item, state) in states.iter().filter(|(_, state)| state.is_contested()) {
            let Some(table) = self.machine.catalog().by_id(&item.table) else { continue };
            let resolver = table.shape.resolver.resolver();
            let before = self.overlay.latest(item)?;
            let before = before.as_deref().map_or(0, |state| resolver.conflict_count(state));
            let new = resolver.conflict_count(state).saturating_sub(before);
            self.metrics.conflicts.inc_by(new as u64);
        }
        Ok(())
    }
}
