//! The leader applies changes from other regions.

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_causality::{Dot, RegionId};
use tombolo_datatypes::ItemState;
use tombolo_protocol::RefusalCode;
use tombolo_replication::intake::Handed;
use tombolo_replication::leader::{AppliedChange, NotApplied};
use tombolo_replication::{Change, ItemKey, SealedChange};
use tombolo_storage::StorageError;

use super::messages::Apply;
use super::{Leader, NotTaken, Take, Waiter};
use crate::clock::instant;
use crate::observer::Applied;

/// The number of changes applied at a time: about a millisecond's work, during which clients wait.
const PART: usize = 128;

impl Handler<Take> for Leader {
    type Result = ();

    fn handle(&mut self, Take { run, taken }: Take, ctx: &mut Self::Context) {
        self.go_on(Apply { changes: run.begin().into_iter(), taken }, ctx);
    }
}

impl Leader {
    /// Applies one chunk and requeues the rest, so that waiting client commands are decided and committed
    /// first. Without such commands, the chunks share a sync.
    fn go_on(&mut self, apply: Apply, ctx: &mut Context<Self>) {
        if self.is_failed || self.stopping.is_some() {
            // Dropping the reply channel tells the intake that the leader has stopped.
            return;
        }
        let Apply { mut changes, taken } = apply;
        if let Err(not_taken) = self.apply(changes.by_ref().take(PART), ctx) {
            return super::answer(taken, Err(not_taken));
        }
        if changes.len() == 0 {
            self.schedule_flush(ctx);
            return self.when_roomy(move || super::answer(taken, Ok(())), ctx);
        }
        let (roomy, is_roomy) = oneshot::channel();
        self.when_roomy(move || super::answer(roomy, ()), ctx);
        Self::once_done(ctx, is_roomy, move |leader, _, ctx| {
            leader.go_on(Apply { changes, taken }, ctx);
        });
    }

    /// Applies changes in the intake's order, and stops at the first rejected one.
    fn apply(
        &mut self,
        changes: impl Iterator<Item = Handed>,
        ctx: &mut Context<Self>,
    ) -> Result<(), Box<NotTaken>> {
        for Handed { sender, sealed } in changes {
            if !self.machine.takes_from(sender) {
                let detail = format!("{sender} is no longer a member");
                return self.not_taken(
                    (sealed.change.dot, sender),
                    // Only the handshake decides whether the sender's incarnation was removed.
                    RefusalCode::Unavailable,
                    detail,
                    ctx,
                );
            }
            let overlay = &self.overlay;
            #[cfg(feature = "planted-bugs")]
            let sealed = crate::planted::joined(sealed, overlay);
            let applied = self.machine.apply(&sealed.change, |item| overlay.latest(item));
            let joined = match applied {
                Ok(applied) => self.take_in(&sealed, applied),
                Err(NotApplied::State(error)) => Err(error),
                Err(error @ NotApplied::TooManyExceptions { dot, .. }) => {
                    let code = RefusalCode::TooManyExceptions;
                    return self.not_taken((dot, sender), code, error.to_string(), ctx);
                }
                Err(error @ NotApplied::OwnFuture { dot, .. }) => {
                    let code = RefusalCode::Forked;
                    return self.not_taken((dot, sender), code, error.to_string(), ctx);
                }
                Err(error @ NotApplied::BeforeTheCut { dot }) => {
                    let code = RefusalCode::BeforeTheCut;
                    // Name the sender, which has the change. Its author may have an empty directory by now.
                    let detail = format!(
                        "{error}: keep the data directory of {sender}, which may hold writes that no \
                         other region has, and let {sender} begin anew beside it as docs/disks.md says"
                    );
                    return self.not_taken((dot, sender), code, detail, ctx);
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
    fn not_taken(
        &mut self,
        (dot, sender): (Dot, RegionId),
        code: RefusalCode,
        detail: String,
        ctx: &mut Context<Self>,
    ) -> Result<(), Box<NotTaken>> {
        tracing::error!(%dot, reason = detail, "a change was not taken");
        self.schedule_flush(ctx);
        let streams = self.overlay.position().streams.clone();
        Err(Box::new(NotTaken { dot, sender, code, detail, streams }))
    }

    /// Stages an applied change and updates the metrics.
    fn take_in(
        &mut self,
        sealed: &SealedChange,
        applied: AppliedChange,
    ) -> Result<(), StorageError> {
        let dot = sealed.change.dot;
        if applied.of_dropped_tables > 0 {
            tracing::debug!(%dot, "deltas of a dropped table discarded");
        }
        if !applied.is_new {
            return Ok(());
        }
        if let Some(reason) = applied.set_aside {
            tracing::error!(%dot, %reason, "a change cannot be applied and is set aside");
        }
        self.meters.changes_remote.inc();
        self.count_conflicts(&applied.states)?;
        let shows = applied.set_aside.is_none();
        self.overlay.stage_applied(sealed, applied)?;
        if shows {
            self.observe(&sealed.change);
        }
        Ok(())
    }

    /// Reports a traced, staged change to the observer once it is durable.
    fn observe(&mut self, change: &Change) {
        let Some(written_in) = change.span else { return };
        let Some(observer) = self.observed.observer() else { return };
        let (change, taken) = (change.dot, instant());
        self.gathering.push(Waiter::Other(Box::new(move |result| {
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
            let before = before.as_deref().map_or(0, |state| resolver.lost(state).len());
            let new = resolver.lost(state).len().saturating_sub(before);
            self.meters.conflicts.inc_by(new as u64);
        }
        Ok(())
    }
}
