//! The leader's actor: the shell around the region's only writer.
//!
//! Commands and changes of other regions are decided as they come, and staged. When nothing more
//! waits in the mailbox, all that was decided is made durable together: group commit without a
//! timer. Meanwhile the mailbox fills, so that a stalled disk is felt there and answered with 503.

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

/// How much may gather, at most.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    pub(crate) mailbox_commands: usize,
    pub(crate) group_changes: usize,
    pub(crate) group_bytes: usize,
}

/// Who waits for a group to be durable, with what they are then told.
type Waiting = Vec<Waiter>;

/// One of them. Commands are told without a box of their own.
enum Waiter {
    Command(oneshot::Sender<Result<Answer, SubmitError>>, Answer),
    Other(Box<dyn FnOnce(Result<(), SubmitError>)>),
}

impl Waiter {
    /// Tells that it was made durable, and when, or that it was not.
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

/// See the module.
pub(crate) struct Leader {
    machine: Machine,
    overlay: Overlay,
    limits: Limits,
    journal: Journal,
    materializer: Addr<Materializer>,
    /// Told of every published view.
    published: watch::Sender<u64>,
    vital: Vital,
    /// Told from where a restart would replay.
    replay_from: watch::Sender<Option<Position>>,
    meters: Arc<Meters>,
    observed: Observed,
    room: Arc<Room>,
    gathering: Waiting,
    /// The group that waits for room on the disk.
    held: Option<Closed>,
    /// Whoever hands changes over waits here while the overlay or the disk is full.
    crowded_out: Vec<Box<dyn FnOnce()>>,
    flush_scheduled: bool,
    stopping: Option<oneshot::Sender<()>>,
    is_failed: bool,
    /// Whether the region catches up by state.
    is_catching_up: bool,
    roster: Arc<Roster>,
    standing: Arc<Standing>,
}

impl core::fmt::Debug for Leader {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("Leader").field("machine", &self.machine).finish_non_exhaustive()
    }
}

/// What a leader is made of.
#[derive(Debug)]
pub(crate) struct Parts {
    pub(crate) machine: Machine,
    pub(crate) overlay: Overlay,
    pub(crate) limits: Limits,
    pub(crate) journal: Journal,
    pub(crate) materializer: Addr<Materializer>,
    /// What it is to begin with.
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

    /// Why nothing is taken in now, where that is so.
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
                    // It may be of a change that is not durable yet, and is then waited for.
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

    /// Calls `tell` when everything decided so far is durable.
    fn when_durable(&mut self, tell: impl FnOnce(Result<(), SubmitError>) + 'static) {
        if self.overlay.staged_records() > 0 {
            self.gathering.push(Waiter::Other(Box::new(tell)));
        } else if let Some(held) = &mut self.held {
            held.waiting.push(Waiter::Other(Box::new(tell)));
        } else {
            tell(Ok(()));
        }
    }

    /// A refusal may rest on what is not durable yet; it then waits for it as an answer does.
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

    /// Stages a change of this region; `waiter` is told when it is durable.
    fn stage(
        &mut self,
        change: Change,
        state: Option<(ItemKey, Arc<ItemState>)>,
        ctx: &mut Context<Self>,
        waiter: Waiter,
    ) {
        // Waits with the group in which the change is, also when that group is closed at once.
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

    /// Calls `tell`, that more may be handed over, once there is room in the overlay and on the disk.
    fn when_roomy(&mut self, tell: impl FnOnce() + 'static, ctx: &mut Context<Self>) {
        self.crowded_out.push(Box::new(tell));
        self.let_in(ctx);
        if !self.crowded_out.is_empty() {
            // What was to share a sync with what follows does not wait for that.
            self.schedule_flush(ctx);
        }
    }

    fn let_in(&mut self, ctx: &mut Context<Self>) {
        if self.crowded_out.is_empty() || self.overlay.is_full() {
            // A full overlay is looked at again when the next layer is installed.
        } else if self.room.is_short() {
            ctx.run_later(ROOM_SOUGHT_EVERY, Self::let_in);
        } else {
            self.crowded_out.drain(..).for_each(|tell| tell());
        }
    }

    /// Flushes when all that waits in the mailbox has been decided.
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

    /// At a graceful stop, when nothing is under way: moves the rest into the state, and has it closed.
    fn stop_if_done(&mut self, ctx: &mut Context<Self>) {
        if self.stopping.is_none() || self.held.is_some() || self.overlay.is_materializing() {
            return;
        }
        // Where there is no room the rest stays in the journal, from which the next start has it.
        if !self.room.is_short()
            && let Some(rest) = self.overlay.seal_rest()
        {
            return self.materialize(rest, ctx);
        }
        if let Some(done) = self.stopping.take() {
            // Whoever asked is told by `done`'s end: also where there is no materializer any more.
            self.materializer.try_send(Close { closed: done }).ok();
            ctx.stop();
        }
    }

    /// The end: what is staged may or may not become durable, and nothing more is decided.
    fn fail(&mut self, error: &(dyn std::error::Error + 'static)) {
        tracing::error!(error, "the region cannot go on and stops");
        self.is_failed = true;
        self.vital.fail();
        let held = self.held.take().map(|held| held.waiting);
        let waiting = held.into_iter().flatten().chain(self.gathering.drain(..));
        waiting.for_each(|waiter| waiter.tell(Err(SubmitError::Unknown), &self.meters));
        // Whoever waits for the stop has nothing more to wait for.
        self.stopping = None;
    }
}

/// Tells a client; one that went away needs no answer.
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
