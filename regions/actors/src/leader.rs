//! The leader actor is the region's only writer.
//!
//! It decides and stages client commands and remote changes as they arrive. When the mailbox is empty or the
//! group is full, it makes them durable together: group commit without a timer. During the sync the mailbox
//! fills, so a stalled disk leads to 503 answers.

mod answer;
mod applying;
mod drafting;
mod elsewhere;
mod joining;
mod journaling;
mod materializing;
mod messages;
mod open_run;
mod taking;

use std::sync::Arc;
use std::time::Instant;

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_datatypes::ItemState;
use tombolo_protocol::seal;
use tombolo_replication::leader::{Decided, Leader as Machine, Refusal};
use tombolo_replication::{Change, ItemKey};
use tombolo_storage::journal::Position;
use tombolo_storage::{Overlay, ROOM_SOUGHT_EVERY, Room, SealedLayer, StorageError, with_causes};

pub use self::answer::{After, Answer};
pub(crate) use self::drafting::{CheckOpen, DraftChange, Drafted};
pub(crate) use self::joining::{Join, JoinError, Joined};
use self::journaling::Closed;
pub(crate) use self::journaling::Release;
pub(crate) use self::messages::{
    Collect, DecideMembers, DecideTable, Forget, MembersDecision, NotTaken, Recall, Settle, Stop,
    Submit, TableDecision, Take,
};
pub(crate) use self::open_run::OpenRun;
pub(crate) use self::taking::{NotTakenOver, StateStep, TakeState};
use crate::clock::{instant, wall_ms};
use crate::error::SubmitError;
use crate::journal::Journal;
use crate::materializer::{Close, Materializer};
use crate::meters::{Meters, WriteTimes};
use crate::observer::{Authored, Observed};
use crate::roster::Roster;
use crate::standing::Standing;
use crate::vital::Vital;
use crate::watch;

/// The size limits of the mailbox and of a group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    pub(crate) mailbox_commands: usize,
    pub(crate) group_changes: usize,
    pub(crate) group_bytes: usize,
}

/// The callers that wait for a group to be durable.
type Waiting = Vec<Waiter>;

/// A waiting caller. Commands have their own variant to avoid an allocation.
enum Waiter {
    Command(oneshot::Sender<Result<Answer, SubmitError>>, Answer),
    Other(Box<dyn FnOnce(Result<(), SubmitError>)>),
}

impl Waiter {
    /// Reports the time at which the group became durable, or its failure.
    fn tell(self, result: Result<Instant, SubmitError>, meters: &Meters) {
        match self {
            Self::Command(reply, mut decided) => {
                if let (Ok(durable), Some(times)) = (&result, &mut decided.times) {
                    times.durable = *durable;
                    meters.observe(times);
                }
                answer(reply, result.map(|_| decided));
            }
            Self::Other(tell) => tell(result.map(drop)),
        }
    }
}

/// The actor around the leader's state machine, overlay and journal.
pub(crate) struct Leader {
    machine: Machine,
    overlay: Overlay,
    limits: Limits,
    journal: Journal,
    materializer: Addr<Materializer>,
    /// Signals each published view.
    published: watch::Sender<u64>,
    vital: Vital,
    /// Publishes the position from which a restart would replay.
    replay_from: watch::Sender<Option<Position>>,
    meters: Arc<Meters>,
    observed: Observed,
    room: Arc<Room>,
    gathering: Waiting,
    /// The closed group that waits for the disk.
    held: Option<Closed>,
    /// Senders of changes wait here while the overlay or the disk is full.
    crowded_out: Vec<Box<dyn FnOnce()>>,
    flush_scheduled: bool,
    stopping: Option<oneshot::Sender<()>>,
    is_failed: bool,
    /// True during a state transfer.
    is_catching_up: bool,
    roster: Arc<Roster>,
    standing: Arc<Standing>,
}

impl core::fmt::Debug for Leader {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("Leader").field("machine", &self.machine).finish_non_exhaustive()
    }
}

/// The arguments for creating the leader actor.
#[derive(Debug)]
pub(crate) struct Parts {
    pub(crate) machine: Machine,
    pub(crate) overlay: Overlay,
    pub(crate) limits: Limits,
    pub(crate) journal: Journal,
    pub(crate) materializer: Addr<Materializer>,
    /// A sealed layer to materialize first.
    pub(crate) sealed: Option<SealedLayer>,
    pub(crate) published: watch::Sender<u64>,
    pub(crate) vital: Vital,
    pub(crate) replay_from: watch::Sender<Option<Position>>,
    pub(crate) meters: Arc<Meters>,
    pub(crate) observed: Observed,
    pub(crate) room: Arc<Room>,
    pub(crate) is_catching_up: bool,
    pub(crate) roster: Arc<Roster>,
    pub(crate) standing: Arc<Standing>,
}

impl Leader {
    pub(crate) fn new(parts: Parts, ctx: &mut Context<Self>) -> Self {
        let mut leader = Self {
            machine: parts.machine,
            overlay: parts.overlay,
            limits: parts.limits,
            journal: parts.journal,
            materializer: parts.materializer,
            published: parts.published,
            vital: parts.vital,
            replay_from: parts.replay_from,
            meters: parts.meters,
            observed: parts.observed,
            room: parts.room,
            gathering: Vec::new(),
            held: None,
            crowded_out: Vec::new(),
            flush_scheduled: false,
            stopping: None,
            is_failed: false,
            is_catching_up: parts.is_catching_up,
            roster: parts.roster,
            standing: parts.standing,
        };
        if let Some(sealed) = parts.sealed {
            leader.materialize(sealed, ctx);
        }
        leader
    }

    /// Returns the reason why writes are refused now, if any.
    fn closed(&self) -> Option<SubmitError> {
        if self.is_failed {
            Some(SubmitError::Unknown)
        } else if self.stopping.is_some() {
            Some(SubmitError::Stopping)
        } else if self.standing.is_told() {
            Some(SubmitError::NotAMember)
        } else if self.is_catching_up {
            Some(SubmitError::CatchingUp)
        } else if let Some(exhausted) = self.room.exhausted() {
            Some(exhausted.into())
        } else if self.overlay.is_full() {
            Some(SubmitError::Overloaded)
        } else {
            None
        }
    }

    fn submit(&mut self, submit: Submit, ctx: &mut Context<Self>) {
        let Submit { command, offered, reply } = submit;
        let taken = instant();
        if let Some(error) = self.closed() {
            if matches!(error, SubmitError::Overloaded) {
                self.meters.refused_overlay.inc();
            }
            return answer(reply, Err(error));
        }
        if self.machine.is_fenced(&command.item) {
            // Wait until the view shows the new home, so that the caller finds it there.
            let fenced = SubmitError::NotHome(Box::new(command));
            return self.when_durable(move |result| answer(reply, result.and(Err(fenced))));
        }
        if let Some(request) = &command.request {
            match self.machine.repeated(request) {
                Ok(None) => {}
                Ok(Some(kept)) => {
                    // The original change may not be durable yet, so wait for it.
                    self.meters.repeated.inc();
                    let repeated = Answer::repeated(command.item, kept);
                    return self.when_durable(move |result| {
                        answer(reply, result.map(|()| repeated));
                    });
                }
                Err(refusal) => return self.refuse(refusal, reply),
            }
        }
        let state = match self.overlay.latest(&command.item) {
            Ok(state) => state,
            Err(error) => {
                answer(reply, Err(SubmitError::Unreadable { detail: with_causes(&error) }));
                return self.fail(&error);
            }
        };
        match self.machine.decide(wall_ms(), command, state.as_deref()) {
            Err(refusal) => self.refuse(refusal, reply),
            Ok(decided) => {
                let Decided { change, item, state, resolver, existed, tells_value, settled } =
                    decided;
                let (dot, state) = (change.dot, Arc::new(state));
                let after = After::Written { state: state.clone(), resolver };
                let now = instant();
                let times = Some(WriteTimes { offered, taken, staged: now, durable: now });
                let decided =
                    Answer { dot, item: item.clone(), existed, tells_value, after, settled, times };
                let waiter = Waiter::Command(reply, decided);
                self.stage(change, Some((item, state)), ctx, waiter);
            }
        }
    }

    /// Runs the callback once everything decided so far is durable.
    fn when_durable(&mut self, tell: impl FnOnce(Result<(), SubmitError>) + 'static) {
        if self.overlay.staged_records() > 0 {
            self.gathering.push(Waiter::Other(Box::new(tell)));
        } else if let Some(held) = &mut self.held {
            held.waiting.push(Waiter::Other(Box::new(tell)));
        } else {
            tell(Ok(()));
        }
    }

    /// Sends a refusal once the staged changes are durable, since it may depend on them.
    fn refuse<T: 'static>(
        &mut self,
        refusal: Refusal,
        reply: oneshot::Sender<Result<T, SubmitError>>,
    ) {
        if matches!(refusal, Refusal::VersionMismatch) {
            self.meters.conditions_unmet.inc();
        }
        self.when_durable(move |result| {
            answer(reply, Err(result.err().unwrap_or(SubmitError::Refused(refusal))));
        });
    }

    /// Stages a local change. Notifies `waiter` once it is durable.
    fn stage(
        &mut self,
        change: Change,
        state: Option<(ItemKey, Arc<ItemState>)>,
        ctx: &mut Context<Self>,
        waiter: Waiter,
    ) {
        // Register the waiter first, because staging may close the group at once.
        self.gathering.push(waiter);
        #[cfg(feature = "planted-bugs")]
        crate::planted::early(&mut self.gathering, |it| it.tell(Ok(instant()), &self.meters));
        self.meters.changes_local.inc();
        self.observe_authored(&change);
        let staged = seal(change)
            .map_err(StorageError::from)
            .and_then(|sealed| self.overlay.stage(&sealed, state));
        match staged {
            Ok(()) => self.schedule_flush(ctx),
            Err(error) => self.fail(&error),
        }
    }

    /// Reports a traced change of this region to the observer once it is durable.
    fn observe_authored(&mut self, change: &Change) {
        let Some(written_in) = change.span else { return };
        let Some(observer) = self.observed.observer() else { return };
        let (change, members) = (change.dot, self.roster.members());
        let regions = members.members().iter().map(|member| member.region);
        let peers: Vec<_> = regions.filter(|region| *region != change.replica.region).collect();
        self.gathering.push(Waiter::Other(Box::new(move |result| {
            if result.is_ok() {
                observer.authored(Authored { change, written_in, durable: instant() }, &peers);
            }
        })));
    }

    /// Runs the callback once the overlay and the disk have space for more changes.
    fn when_roomy(&mut self, tell: impl FnOnce() + 'static, ctx: &mut Context<Self>) {
        self.crowded_out.push(Box::new(tell));
        self.let_in(ctx);
        if !self.crowded_out.is_empty() {
            // The next changes are delayed, so flush the staged ones without them.
            self.schedule_flush(ctx);
        }
    }

    fn let_in(&mut self, ctx: &mut Context<Self>) {
        if self.crowded_out.is_empty() || self.overlay.is_full() {
            // A full overlay is checked again when the next layer is installed.
        } else if self.room.is_short() {
            ctx.run_later(ROOM_SOUGHT_EVERY, Self::let_in);
        } else {
            self.crowded_out.drain(..).for_each(|tell| tell());
        }
    }

    /// Flushes once the mailbox is empty, or at once if the group is full.
    fn schedule_flush(&mut self, ctx: &mut Context<Self>) {
        if self.group_is_full() {
            self.flush(ctx);
            self.give_way(ctx);
        } else if !self.flush_scheduled {
            self.flush_scheduled = true;
            ctx.spawn(fut::ready(()).map(|(), actor: &mut Self, ctx| {
                actor.flush_scheduled = false;
                actor.flush(ctx);
            }));
        }
    }

    fn group_is_full(&self) -> bool {
        self.overlay.staged_records() >= self.limits.group_changes
            || self.overlay.staged_bytes() >= self.limits.group_bytes
    }

    /// Continues a graceful stop once the leader is idle: materializes the overlay, then closes the state.
    fn stop_if_done(&mut self, ctx: &mut Context<Self>) {
        if self.stopping.is_none() || self.held.is_some() || self.overlay.is_materializing() {
            return;
        }
        // On a full disk the rest stays in the journal, and the next start replays it.
        if !self.room.is_short()
            && let Some(rest) = self.overlay.seal_rest()
        {
            return self.materialize(rest, ctx);
        }
        if let Some(done) = self.stopping.take() {
            // Dropping `done` wakes the caller, even if the materializer is gone.
            self.materializer.try_send(Close { closed: done }).ok();
            ctx.stop();
        }
    }

    /// Stops deciding for good. Staged changes may or may not become durable.
    fn fail(&mut self, error: &(dyn std::error::Error + 'static)) {
        tracing::error!(error, "the region cannot go on and stops");
        self.is_failed = true;
        self.vital.fail();
        let held = self.held.take().map(|held| held.waiting);
        let waiting = held.into_iter().flatten().chain(self.gathering.drain(..));
        waiting.for_each(|waiter| waiter.tell(Err(SubmitError::Unknown), &self.meters));
        // Wake a caller that waits for the stop.
        self.stopping = None;
    }
}

/// Sends a reply, unless the caller has left.
fn answer<T>(reply: oneshot::Sender<T>, result: T) {
    reply.send(result).ok();
}

impl Actor for Leader {
    type Context = Context<Self>;

    fn started(&mut self, ctx: &mut Self::Context) {
        ctx.set_mailbox_capacity(self.limits.mailbox_commands);
        self.prepare_segment(ctx);
    }
}
