//! The leader actor is the region's only writer.
//!
//! It decides and stages client commands and remote changes as they arrive. When the mailbox is empty or the
//! group is full, it makes them durable together: group commit without a timer. During the sync the mailbox
//! fills, so a stalled disk leads to 503 answers. The [`scheduler`] holds the messages
//! that cannot run at once.

mod announcements;
mod batches;
mod commands;
pub(crate) mod commit_signals;
pub(crate) mod conflict_expiry;
mod continuation;
mod deliveries;
pub(crate) mod detection;
mod drafts;
mod group_commit;
mod importing;
pub(crate) mod intake;
mod invariants;
pub(crate) mod journal;
mod large_join;
mod layers;
mod listeners;
mod loads;
mod loss_record;
pub(crate) mod materializer;
mod messages;
mod prepared;
mod procedures;
mod pruning;
mod remote_changes;
mod requests;
pub(crate) mod retention;
mod scheduled;
mod scheduling;
mod start_record;
#[cfg(test)]
mod tests;
mod transfer;

use std::sync::Arc;
use std::time::Instant;

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_datatypes::ItemState;
use tombolo_memory::{HeldItemsLimits, MemoryBudget};
use tombolo_protocol::{EncodedItems, seal_with};
use tombolo_replication::leader::{Leader, TurnLimits, WriteRefusal};
use tombolo_replication::scheduler::{self, Scheduler};
use tombolo_replication::{Change, ItemKey};
use tombolo_storage::database::DatabaseError;
use tombolo_storage::journal::JournalPosition;
use tombolo_storage::{DiskSpace, Overlay, SealedLayer, StorageError, with_causes};

pub(crate) use self::batches::SubmitSlice;
pub use self::batches::{AnsweredSlice, AnsweredSubBatch, SliceOutcome};
pub(crate) use self::commands::Submit;
pub(crate) use self::drafts::{CheckWritable, DraftChange, DraftedChange};
pub(crate) use self::group_commit::ReleaseSegments;
use self::group_commit::{OpenGroup, PendingGroup};
pub(crate) use self::importing::{ImportError, RepairItems};
pub(crate) use self::intake::OpenDelivery;
use self::journal::LeaderJournal;
pub(crate) use self::large_join::join_beside;
pub(crate) use self::layers::{ResizeOverlay, SealForPins, SealForReplay};
pub(crate) use self::listeners::Listeners;
pub use self::listeners::{CommitContext, CommitListener, LimitedTable};
pub(crate) use self::loss_record::RecordLoss;
use self::materializer::{CloseState, MaterializerActor};
pub use self::messages::{AnsweredItems, WriteAnswer};
pub(crate) use self::messages::{
    ApplyDelivery, AwaitDurable, Expire, ProposeHorizon, RejectedChange, StopLeader,
};
pub(crate) use self::procedures::RunProcedure;
pub use self::procedures::{
    Finished, LeaderTable, Procedure, ProcedureScope, ProcedureWrite, ViewMark,
};
pub(crate) use self::pruning::Prune;
pub(crate) use self::requests::Recall;
pub use self::scheduled::ReservedMemory;
use self::scheduled::Waiting;
pub(crate) use self::transfer::{RunTransferStep, TransferStep};
use crate::error::SubmitError;
use crate::host::clock::instant;
use crate::host::supervisor::Supervisor;
use crate::host::watch;
use crate::status::membership_status::MembershipStatus;
use crate::status::membership_view::MembershipView;
use crate::status::metrics::RegionMetrics;
use crate::status::observer::{Authored, ObserverSlot};
use crate::status::region_clock::RegionClock;

#[derive(Clone, Copy, Debug)]
pub(crate) struct LeaderActorLimits {
    pub(crate) mailbox_commands: usize,
    pub(crate) group_changes: usize,
    pub(crate) group_bytes: usize,
    pub(crate) turns: TurnLimits,
    pub(crate) held_items: HeldItemsLimits,
}

/// A change that would damage the region's own stream.
#[derive(Debug, thiserror::Error)]
#[error(
    "this region's change {seq} does not follow its change {last}; restart the region and report this bug"
)]
struct OutOfSequence {
    seq: u64,
    last: u64,
}

/// The callers that wait for a group to be durable.
type Waiters = Vec<CommitWaiter>;

/// A waiting caller. Commands have their own variant to avoid an allocation.
#[expect(clippy::large_enum_variant, reason = "nearly every waiter is a command")]
enum CommitWaiter {
    Command(oneshot::Sender<Result<WriteAnswer, SubmitError>>, WriteAnswer),
    Other(Box<dyn FnOnce(Result<(), SubmitError>)>),
}

impl CommitWaiter {
    /// Reports the time at which the group became durable, or its failure.
    fn notify(self, result: Result<Instant, SubmitError>, metrics: &RegionMetrics) {
        match self {
            Self::Command(reply, mut decided) => {
                if let (Ok(durable), Some(times)) = (&result, &mut decided.times) {
                    times.durable = *durable;
                    metrics.observe(times);
                }
                send_reply(reply, result.map(|_| decided));
            }
            Self::Other(notify) => notify(result.map(drop)),
        }
    }
}

pub(crate) struct LeaderActor {
    machine: Leader,
    overlay: Overlay,
    limits: LeaderActorLimits,
    memory: MemoryBudget,
    journal: LeaderJournal,
    materializer: Addr<MaterializerActor>,
    /// Signals each published view.
    published: watch::Sender<u64>,
    supervisor: Supervisor,
    /// Publishes the position from which a restart would replay.
    replay_from: watch::Sender<Option<JournalPosition>>,
    metrics: Arc<RegionMetrics>,
    observer_slot: ObserverSlot,
    disk_space: Arc<DiskSpace>,
    started: Instant,
    scheduler: Scheduler<Box<dyn Waiting>>,
    group: OpenGroup,
    /// The closed group that waits for the disk.
    pending_group: Option<PendingGroup>,
    is_flush_scheduled: bool,
    /// The timer that retries postponed announcements.
    announcement_retry: Option<SpawnHandle>,
    stopping: Option<oneshot::Sender<()>>,
    is_failed: bool,
    /// True during a state transfer.
    is_catching_up: bool,
    membership: Arc<MembershipView>,
    membership_status: Arc<MembershipStatus>,
    listeners: Listeners,
    clock: Arc<RegionClock>,
}

impl core::fmt::Debug for LeaderActor {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("Leader").field("machine", &self.machine).finish_non_exhaustive()
    }
}

#[derive(Debug)]
pub(crate) struct LeaderParts {
    pub(crate) machine: Leader,
    pub(crate) overlay: Overlay,
    pub(crate) limits: LeaderActorLimits,
    pub(crate) memory: MemoryBudget,
    pub(crate) journal: LeaderJournal,
    pub(crate) materializer: Addr<MaterializerActor>,
    /// A sealed layer to materialize first.
    pub(crate) sealed: Option<SealedLayer>,
    pub(crate) published: watch::Sender<u64>,
    pub(crate) supervisor: Supervisor,
    pub(crate) replay_from: watch::Sender<Option<JournalPosition>>,
    pub(crate) metrics: Arc<RegionMetrics>,
    pub(crate) observer_slot: ObserverSlot,
    pub(crate) disk_space: Arc<DiskSpace>,
    pub(crate) is_catching_up: bool,
    pub(crate) membership: Arc<MembershipView>,
    pub(crate) membership_status: Arc<MembershipStatus>,
    pub(crate) listeners: Listeners,
    pub(crate) clock: Arc<RegionClock>,
}

impl LeaderActor {
    pub(crate) fn new(parts: LeaderParts, ctx: &mut Context<Self>) -> Self {
        let mut leader = Self {
            machine: parts.machine,
            overlay: parts.overlay,
            limits: parts.limits,
            memory: parts.memory,
            journal: parts.journal,
            materializer: parts.materializer,
            published: parts.published,
            supervisor: parts.supervisor,
            replay_from: parts.replay_from,
            metrics: parts.metrics,
            observer_slot: parts.observer_slot,
            disk_space: parts.disk_space,
            started: instant(),
            scheduler: Scheduler::new(scheduler::Limits {
                waiting_max: parts.limits.mailbox_commands,
                group_changes: parts.limits.group_changes,
                turns: parts.limits.turns,
            }),
            group: OpenGroup::default(),
            pending_group: None,
            is_flush_scheduled: false,
            announcement_retry: None,
            stopping: None,
            is_failed: false,
            is_catching_up: parts.is_catching_up,
            membership: parts.membership,
            membership_status: parts.membership_status,
            listeners: parts.listeners,
            clock: parts.clock,
        };
        if let Some(sealed) = parts.sealed {
            leader.materialize(sealed, ctx);
        }
        leader.continue_slices(ctx);
        ctx.run_interval(leader.overlay.request_tick(), Self::age_requests);
        leader
    }

    /// Returns the reason why writes are refused now, if any.
    fn admission_error(&self) -> Option<SubmitError> {
        let write_stop = || self.journal.health.write_stop().map(SubmitError::WritesStopped);
        self.commit_error().or_else(write_stop)
    }

    /// Works like [`Self::admission_error`], for the records of starts and losses.
    fn record_error(&self) -> Option<SubmitError> {
        let record_stop = || self.journal.health.record_stop().map(SubmitError::WritesStopped);
        self.commit_error().or_else(record_stop)
    }

    /// Works like [`Self::admission_error`], for work that goes on while only the region's own writes are stopped.
    fn commit_error(&self) -> Option<SubmitError> {
        if let Err(cause) = self.journal.health.check_lease() {
            Some(cause.into())
        } else if self.is_failed {
            Some(SubmitError::Unknown)
        } else if self.stopping.is_some() {
            Some(SubmitError::Stopping)
        } else if self.membership_status.is_reported_removed() {
            Some(SubmitError::NotAMember)
        } else if self.is_catching_up {
            Some(SubmitError::CatchingUp)
        } else if let Some(exhausted) = self.disk_space.exhausted() {
            Some(exhausted.into())
        } else if self.overlay.is_full() {
            Some(SubmitError::Overloaded)
        } else {
            None
        }
    }

    /// Returns true if every message is refused without a read.
    fn is_ending(&self) -> bool {
        self.is_failed || self.stopping.is_some()
    }

    /// Runs the callback once everything decided so far is durable.
    fn when_durable(&mut self, notify: impl FnOnce(Result<(), SubmitError>) + 'static) {
        if self.overlay.staged_records() > 0 {
            self.group.waiters.push(CommitWaiter::Other(Box::new(notify)));
        } else if let Some(pending_group) = &mut self.pending_group {
            pending_group.waiters.push(CommitWaiter::Other(Box::new(notify)));
        } else {
            notify(Ok(()));
        }
    }

    /// Runs `decide` with the region's time, and holds the time of views there until the writes are visible.
    /// Meanwhile a `strong` read cannot see an item as expired that `decide` saw as live.
    ///
    /// A message that has waited comes here too, with or without a home, because its sender's time is outdated.
    fn decide_as_home(&mut self, decide: impl FnOnce(&mut Self, u64)) {
        let clock = Arc::clone(&self.clock);
        decide(self, clock.hold());
        self.when_durable(move |_| clock.release());
    }

    /// Sends a refusal once the staged changes are durable, since it may depend on them.
    fn refuse<T: 'static>(
        &mut self,
        refusal: WriteRefusal,
        reply: oneshot::Sender<Result<T, SubmitError>>,
    ) {
        self.metrics.count_refusal((&refusal).into());
        self.when_durable(move |result| {
            send_reply(reply, Err(result.err().unwrap_or(SubmitError::Refused(refusal))));
        });
    }

    /// Stages a local change. Notifies `waiter` once it is durable.
    fn stage(
        &mut self,
        change: Change,
        states: impl IntoIterator<Item = (ItemKey, Arc<ItemState>)>,
        ctx: &mut Context<Self>,
        waiter: CommitWaiter,
    ) {
        self.stage_encoded(change, None, states, ctx, waiter);
    }

    /// Works like [`Self::stage`]. A prepared change brings its `encoded` items.
    fn stage_encoded(
        &mut self,
        change: Change,
        encoded: Option<EncodedItems>,
        states: impl IntoIterator<Item = (ItemKey, Arc<ItemState>)>,
        ctx: &mut Context<Self>,
        waiter: CommitWaiter,
    ) {
        // Register the waiter first, because staging may close the group at once.
        self.group.waiters.push(waiter);
        #[cfg(feature = "planted-bugs")]
        crate::planted::acknowledge_early(&mut self.group.waiters, |it| {
            it.notify(Ok(instant()), &self.metrics);
        });
        let last = self.overlay.staged_seq(&change.dot.replica);
        if change.dot.replica == self.machine.replica() && change.dot.seq != last + 1 {
            return self.fail(&OutOfSequence { seq: change.dot.seq, last });
        }
        self.check_local_change(&change);
        self.metrics.changes_local.inc();
        self.observe_authored(&change);
        let is_long = encoded.is_some();
        let staged = seal_with(change, encoded).map_err(StorageError::from).and_then(|sealed| {
            self.overlay.stage(&sealed, states)?;
            self.overlay.record_catalog(self.machine.catalog());
            if is_long {
                prepared::free_elsewhere(sealed);
            }
            Ok(())
        });
        match staged {
            Ok(()) => self.schedule_flush(ctx),
            Err(error) => self.fail(&error),
        }
    }

    /// Reports a traced change of this region to the observer once it is durable.
    fn observe_authored(&mut self, change: &Change) {
        let Some(written_in) = change.span else { return };
        let Some(observer) = self.observer_slot.get() else { return };
        let change = change.dot;
        let members = self.membership.members();
        let regions = members.listed().iter().map(|member| member.region);
        let peers: Vec<_> = regions.filter(|region| *region != change.replica.region).collect();
        self.group.waiters.push(CommitWaiter::Other(Box::new(move |result| {
            if result.is_ok() {
                observer.authored(Authored { change, written_in, durable: instant() }, &peers);
            }
        })));
    }

    /// Continues a graceful stop once the leader is idle: materializes the overlay, then closes the state.
    fn stop_if_done(&mut self, ctx: &mut Context<Self>) {
        if self.stopping.is_none()
            || self.pending_group.is_some()
            || self.overlay.is_materializing()
        {
            return;
        }
        // On a full disk the rest stays in the journal, and the next start replays it.
        if !self.disk_space.is_short()
            && let Some(rest) = self.overlay.seal_active()
        {
            return self.materialize(rest, ctx);
        }
        if let Some(done) = self.stopping.take() {
            // Dropping `done` wakes the caller, even if the materializer is gone.
            self.materializer.try_send(CloseState { closed: done }).ok();
            ctx.stop();
        }
    }

    /// Stops deciding for good. Staged changes may or may not become durable.
    fn fail(&mut self, error: &(dyn std::error::Error + 'static)) {
        tracing::error!(error, "cannot commit writes; stopping the region");
        self.is_failed = true;
        if let Some(lease) = &self.journal.health.lease {
            lease.end(DatabaseError::Unavailable(with_causes(error)));
        }
        self.supervisor.fail("write path");
        let pending_group = self.pending_group.take().map(|pending_group| pending_group.waiters);
        let waiting = pending_group.into_iter().flatten().chain(self.group.waiters.drain(..));
        waiting.for_each(|waiter| waiter.notify(Err(SubmitError::Unknown), &self.metrics));
        // Wake a caller that waits for the stop.
        self.stopping = None;
    }
}

/// Sends a reply, unless the caller has left.
pub(crate) fn send_reply<T>(reply: oneshot::Sender<T>, result: T) {
    reply.send(result).ok();
}

impl Actor for LeaderActor {
    type Context = Context<Self>;

    fn started(&mut self, ctx: &mut Self::Context) {
        ctx.set_mailbox_capacity(self.limits.mailbox_commands);
        self.prepare_segment(ctx);
        self.record_start(ctx);
    }
}
