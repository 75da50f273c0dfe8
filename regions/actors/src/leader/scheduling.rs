//! The leader asks its [scheduler](tombolo_replication::scheduler) when each message runs, and performs its outputs.

use core::iter::{once, once_with};

use actix::prelude::*;
use tokio::sync::oneshot;
use tokio::time::sleep;
use tombolo_datatypes::Work;
use tombolo_replication::leader::Preparer;
use tombolo_replication::scheduler::{
    Held, LeaderStatus, Needs, Output, Pace, Pressure, Refusal, Sender, Start, TIMER_INTERVAL,
    Ticket, Wait, WriteClass,
};
use tombolo_storage::ItemLookup;

use super::loads::missing_rows;
use super::scheduled::{Scheduled, Waiting};
use super::{LeaderActor, send_reply};
use crate::error::SubmitError;
use crate::host;
use crate::host::clock::{instant, monotonic_ms};

/// The next step of a message that has asked for its pace.
pub(super) enum Paced<M> {
    /// The caller decides it now.
    Decide(M),
    /// The caller hands it to [`LeaderActor::prepare`].
    Prepare(M),
    /// The scheduler holds it.
    Held,
}

/// A placeholder message that the scheduler holds while a peer is under backpressure. Its callback lets the peer go on.
struct Backpressure<F>(F);

impl<F: FnOnce() + 'static> Scheduled for Backpressure<F> {
    fn run(self, _: Ticket, _: &mut LeaderActor, _: &mut Context<LeaderActor>) {
        self.0();
    }
}

impl<M: Scheduled + Message<Result = ()>> Handler<M> for LeaderActor {
    type Result = ();

    fn handle(&mut self, message: M, ctx: &mut Self::Context) {
        self.start(Ticket::new(message.sender()), message, ctx);
        self.poll_scheduler(ctx);
    }
}

impl LeaderActor {
    /// Runs `message` if its items are in memory and there is room for it. Otherwise the scheduler holds it.
    pub(super) fn start(
        &mut self,
        ticket: Ticket,
        mut message: impl Scheduled,
        ctx: &mut Context<Self>,
    ) {
        match self.look_up(&ticket, &mut message, ctx) {
            Start::Now => message.run(ticket, self, ctx),
            Start::After(wait) => self.scheduler.hold(ticket, Box::new(message), wait),
        }
    }

    /// Works like [`Self::start`], for a message that has waited.
    pub(super) fn resume(&mut self, held: Held<Box<dyn Waiting>>, ctx: &mut Context<Self>) {
        let Held { ticket, mut message } = held;
        match self.look_up(&ticket, &mut *message, ctx) {
            Start::Now => message.run_boxed(ticket, self, ctx),
            Start::After(wait) => self.scheduler.hold(ticket, message, wait),
        }
    }

    /// Looks up the items of `message`, and asks the scheduler whether it can start.
    fn look_up(
        &mut self,
        ticket: &Ticket,
        message: &mut dyn Scheduled,
        ctx: &mut Context<Self>,
    ) -> Start {
        self.record_start(ctx);
        let is_in_database = self.journal.health.lease.is_some();
        let mut lookup = ItemLookup::default();
        let needs = if self.is_ending() {
            Needs::Nothing
        } else if is_in_database
            && ticket.may_wait_for_rows()
            && missing_rows(&self.overlay, once(&*message)).is_some()
        {
            Needs::Rows
        } else {
            // After an error the message reads the item again, and reports that.
            lookup = message.look_up(&mut self.overlay).unwrap_or_default();
            self.overlay.large_items(&lookup).map_or(Needs::Nothing, Needs::LargeItems)
        };
        let start = self.scheduler.start(ticket, needs, &self.pressure());
        if let Start::After(Wait::OwnLoad(id)) = start {
            self.load_items(id, ticket, message, &lookup, ctx);
        }
        start
    }

    /// Asks the scheduler whether a message that has started may do its `work`.
    pub(super) fn pace<M: Scheduled>(
        &mut self,
        ticket: &mut Ticket,
        mut message: M,
        work: Work,
    ) -> Paced<M> {
        let pressure = self.pressure();
        // Listing the items allocates, and the scheduler seldom needs them.
        let pace = {
            let mut items = once_with(|| message.items()).flatten();
            self.scheduler.pace(ticket, work, &mut items, &pressure)
        };
        match pace {
            Pace::AtOnce => self.group.work += work,
            Pace::InTurn => self.group.add_turn_work(work, instant()),
            Pace::Prepare => return Paced::Prepare(message),
            Pace::After(wait) => {
                message.release_states();
                self.scheduler.hold(*ticket, Box::new(message), wait);
                return Paced::Held;
            }
        }
        Paced::Decide(message)
    }

    /// Runs `prepare` on a blocking thread. The message then waits for a turn to stage its change.
    pub(super) fn prepare<M: Scheduled + Send>(
        &mut self,
        ticket: Ticket,
        mut message: M,
        ctx: &mut Context<Self>,
        prepare: impl FnOnce(&mut M, Preparer) + Send + 'static,
    ) {
        self.metrics.preparations.inc();
        let preparer = self.machine.preparer();
        let work = host::blocking(move || {
            prepare(&mut message, preparer);
            message
        });
        Self::spawn_then(ctx, work, move |leader, result, _| match result {
            Ok(mut message) => {
                message.release_states();
                leader.scheduler.hold(ticket, Box::new(message), Wait::Staging);
            }
            Err(error) => leader.fail(&error),
        });
    }

    /// Runs the callback once the layers and the disk have room for more of a peer's changes or states.
    pub(super) fn when_room_for_peers(&mut self, notify: impl FnOnce() + 'static) {
        if self.pressure().has_room_for(WriteClass::Remote) {
            return notify();
        }
        let ticket = Ticket::new(Sender::Region);
        let wait = Wait::Layers(WriteClass::Remote);
        self.scheduler.hold(ticket, Box::new(Backpressure(notify)), wait);
    }

    /// Works like [`Self::when_room_for_peers`], as a future. It fails if the leader has stopped.
    pub(super) fn room_for_peers(&mut self) -> oneshot::Receiver<()> {
        let (wake, has_room) = oneshot::channel();
        self.when_room_for_peers(move || send_reply(wake, ()));
        has_room
    }

    /// Performs the scheduler's outputs. Each handler that may change its state ends with this call.
    pub(super) fn poll_scheduler(&mut self, ctx: &mut Context<Self>) {
        while let Some(output) = self.scheduler.poll(&self.pressure()) {
            match output {
                Output::Resume(held) => self.resume(held, ctx),
                Output::Refuse(message, refusal) => {
                    let mut error = SubmitError::Overloaded;
                    match refusal {
                        Refusal::TooManyWaiting => self.metrics.refused_mailbox.inc(),
                        Refusal::Stalled => self.metrics.refused_overlay.inc(),
                        Refusal::NotWritable => error = self.admission_error().unwrap_or(error),
                    }
                    message.refuse_boxed(error);
                }
                Output::SealLayer => self.seal_for_pins(ctx),
                Output::ScheduleCommit => self.schedule_flush(ctx),
                Output::LoadRows => {
                    self.load_rows(ctx);
                    self.yield_thread(ctx);
                }
                Output::PostTurn => Self::spawn_then(ctx, async {}, |leader, (), ctx| {
                    leader.group.end_turn(&leader.metrics);
                    if leader.is_flush_scheduled && leader.scheduler.has_turn_due() {
                        // Small writes wait in the open group.
                        leader.flush(ctx);
                    }
                    leader.scheduler.begin_turn();
                }),
                Output::EndTurn { shares_commit } => {
                    self.group.end_turn(&self.metrics);
                    if self.group.awaits_end_of_turn && !shares_commit {
                        self.flush(ctx);
                    }
                }
                Output::SetTimer => {
                    Self::spawn_then(ctx, sleep(TIMER_INTERVAL), |leader, (), _| {
                        leader.scheduler.handle_timer(monotonic_ms(), &leader.pressure());
                    });
                }
            }
        }
        self.metrics.parked_writes.set(self.scheduler.waiting_for_storage() as u64);
        self.check_invariants();
    }

    pub(super) fn pressure(&self) -> Pressure {
        let status = match self.admission_error() {
            None | Some(SubmitError::Overloaded) => LeaderStatus::Open,
            Some(_) if self.is_ending() => LeaderStatus::Ending,
            Some(_) => LeaderStatus::RefusingWrites,
        };
        Pressure {
            status,
            backlog: self.overlay.backlog(),
            is_disk_short: self.disk_space.is_short(),
            pinned: self.overlay.pinned_bytes(),
            cache_bytes_max: self.overlay.cache_bytes_max(),
        }
    }
}
