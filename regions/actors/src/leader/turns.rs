//! Thirty batches in the mailbox would make a small write wait for all of them, and would fill the layers.
//!
//! So each message is paced by its estimated [`Work`]:
//!
//! ```text
//! small ───────────────────────────────────────────────────────────────▶ decided at once
//! short ─▶ queue ───────────────────────────────────────────────▶ turn ─▶ decided
//! long ──▶ queue ─▶ prepared on a blocking thread, one at a time ─▶ turn ─▶ given its dot
//! ```
//!
//! A *turn* goes through the mailbox, so all small writes that wait are committed before it. It begins only while a
//! layer can be sealed, so the active layer keeps room for them. A message that has waited starts again from its admission.

mod queue;

use core::mem::take;
use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Instant;

use actix::prelude::*;
use tombolo_datatypes::Work;
use tombolo_memory::{Account, MemoryBudget, Meter};
use tombolo_replication::leader::Preparer;
use tombolo_replication::{Key, TableId};

use self::queue::FairQueue;
use super::LeaderActor;
use super::fetching::ReadsItems;
use crate::host;
use crate::host::clock::instant;

/// After this many outdated preparations, the leader does the work itself. So every message ends.
const PREPARATIONS_PER_MESSAGE: u8 = 4;

/// The longest time that turns wait for the state file to take a layer.
const TURN_DELAY_MAX: Duration = Duration::from_secs(30);

/// The time between two looks at a state file that is behind. Each installed layer causes one too.
const ROOM_POLL: Duration = Duration::from_millis(100);

/// In nearly full layers, the limit of a small write is divided by this.
const HEADROOM_DIVISOR: usize = 8;

/// A message whose work may be more than small.
pub(super) trait TakesTurns: ReadsItems + Send {
    fn ticket(&mut self) -> &mut Ticket;

    /// Drops the states that it has read, before it waits.
    fn release_states(&mut self) {}
}

/// A message's progress through the queues.
#[derive(Debug, Default)]
pub(crate) struct Ticket {
    has_turn: bool,
    pub(super) was_parked: bool,
    preparations: u8,
    /// The reservations of the message's request and of its change.
    _memory: [Option<Meter>; 2],
    /// The request's account. A small request has none.
    account: Option<Account>,
    load_meter: Option<Meter>,
}

impl Ticket {
    /// True if the message was parked, queued or prepared. The clock that its sender has read is then outdated.
    pub(super) fn has_waited(&self) -> bool {
        self.has_turn || self.was_parked
    }

    pub(crate) fn holding(account: Option<Account>, memory: [Option<Meter>; 2]) -> Self {
        Self { _memory: memory, account, ..Self::default() }
    }

    /// Returns the meter of the items that the message loads beyond their cache.
    pub(super) fn load_meter(&mut self, budget: &MemoryBudget) -> Meter {
        let account = self.account.get_or_insert_with(|| budget.account());
        self.load_meter.get_or_insert_with(|| account.meter()).clone()
    }
}

/// The next step for a message.
pub(super) enum Pace<M> {
    /// The leader decides it now.
    Decide(M),
    /// The caller hands it to [`LeaderActor::prepare`].
    Prepare(M),
    /// It is queued, and will be resumed.
    Wait,
}

/// A message that waits.
type Waiting = Box<dyn FnOnce(&mut LeaderActor, &mut Context<LeaderActor>)>;

/// The state of the one long message that is under way.
#[derive(Default)]
enum LongMessage {
    #[default]
    None,
    Preparing,
    Prepared(Waiting),
}

#[derive(Default, PartialEq, Eq)]
enum TurnPhase {
    #[default]
    Ended,
    /// The next turn is on its way through the mailbox.
    Posted,
    Running,
}

#[derive(Default)]
pub(super) struct Turns {
    short: FairQueue<Waiting>,
    long: FairQueue<Waiting>,
    current: LongMessage,
    /// The items of the current long message. A write to one would outdate its preparation.
    reserved: BTreeMap<TableId, BTreeSet<Key>>,
    /// The preparations that the current long message has had, this one included.
    preparations: u8,
    /// The messages that wait for those items, in their order. They precede the next long message.
    blocked: VecDeque<Waiting>,
    /// The work of the present turn.
    spent: Work,
    /// The start of the work that the metric has yet to count.
    began: Option<Instant>,
    without_room_since: Option<Instant>,
    phase: TurnPhase,
    is_polling: bool,
    /// True if a turn has staged changes, and no commit is scheduled for them.
    pub(super) is_flush_due: bool,
}

impl Turns {
    /// Returns the number of waiting messages.
    pub(super) fn len(&self) -> usize {
        self.short.len() + self.long.len() + self.blocked.len()
    }

    pub(super) fn is_reserved(&self, table: &TableId, key: &Key) -> bool {
        self.reserved.get(table).is_some_and(|keys| keys.contains(key))
    }

    /// True within a turn, whose end decides about the commit.
    pub(super) fn is_running(&self) -> bool {
        self.phase == TurnPhase::Running
    }

    /// True if a new horizon must wait. Horizons may come faster than a long message is prepared, and each outdates it.
    pub(super) fn reserves_horizon(&self) -> bool {
        !self.is_idle() && self.preparations > 1
    }

    /// Lets `message` wait until the current long message has ended.
    pub(super) fn block(&mut self, mut message: impl TakesTurns) {
        message.ticket().has_turn = true;
        self.blocked.push_back(waiting(message));
    }

    fn pop_any(&mut self) -> Option<Waiting> {
        self.blocked.pop_front().or_else(|| self.long.pop()).or_else(|| self.short.pop())
    }

    fn is_idle(&self) -> bool {
        matches!(self.current, LongMessage::None)
    }

    /// True if a turn would find a message.
    fn has_next(&self) -> bool {
        match self.current {
            LongMessage::None => self.len() > 0,
            LongMessage::Preparing => !self.short.is_empty(),
            LongMessage::Prepared(_) => true,
        }
    }
}

fn waiting<M: TakesTurns>(mut message: M) -> Waiting {
    message.release_states();
    Box::new(|leader, ctx| leader.restart(message, ctx))
}

impl LeaderActor {
    /// Handles `message` again from its admission.
    pub(super) fn restart<M: TakesTurns>(&mut self, message: M, ctx: &mut Context<Self>) {
        if let Some(message) = self.unless_fetching(message, ctx) {
            Box::new(message).resume(self, ctx);
        }
    }

    /// Chooses the next step for a message that is admitted.
    pub(super) fn pace<M: TakesTurns>(
        &mut self,
        mut message: M,
        work: Work,
        ctx: &mut Context<Self>,
    ) -> Pace<M> {
        let turns = &self.turns;
        let is_long = work > self.limits.turns.turn
            && message.ticket().preparations < PREPARATIONS_PER_MESSAGE;
        let is_reserved = |(table, key)| turns.is_reserved(table, key);
        if !is_long && !turns.is_idle() && message.items().any(is_reserved) {
            self.turns.block(message);
            return Pace::Wait;
        }
        if self.is_small(work) {
            self.group_work += work;
            return Pace::Decide(message);
        }
        let ticket = message.ticket();
        // Messages that were parked in their turns may all come back at once.
        let has_turn = if ticket.has_turn {
            !self.is_turn_spent()
        } else {
            !turns.has_next() && self.may_extend_turn()
        };
        if has_turn && !is_long {
            self.spend(work, ctx);
            return Pace::Decide(message);
        }
        // A message that comes back has its turn.
        ticket.has_turn = true;
        if has_turn && turns.is_idle() {
            return Pace::Prepare(message);
        }
        let queue = if is_long { &mut self.turns.long } else { &mut self.turns.short };
        queue.push(work, waiting(message));
        self.post_turn(ctx);
        Pace::Wait
    }

    /// Reserves the items of `message`, runs `prepare` on a blocking thread, and resumes the message in a later turn.
    pub(super) fn prepare<M: TakesTurns>(
        &mut self,
        mut message: M,
        ctx: &mut Context<Self>,
        prepare: impl FnOnce(&mut M, Preparer) + Send + 'static,
    ) {
        message.ticket().preparations += 1;
        self.turns.preparations = message.ticket().preparations;
        self.metrics.preparations.inc();
        self.turns.current = LongMessage::Preparing;
        for (table, key) in message.items() {
            self.turns.reserved.entry(*table).or_default().insert(key.clone());
        }
        let preparer = self.machine.preparer();
        let work = host::blocking(move || {
            prepare(&mut message, preparer);
            message
        });
        Self::spawn_then(ctx, work, |leader, result, ctx| match result {
            Ok(message) => {
                leader.turns.current = LongMessage::Prepared(waiting(message));
                leader.post_turn(ctx);
            }
            Err(error) => leader.fail(&error),
        });
    }

    /// Counts `work` towards the present turn and the open group.
    pub(super) fn spend(&mut self, work: Work, ctx: &mut Context<Self>) {
        self.turns.began.get_or_insert_with(instant);
        self.turns.spent += work;
        self.group_work += work;
        self.post_turn(ctx);
    }

    /// Puts the next turn behind the messages in the mailbox, if one is needed.
    pub(super) fn post_turn(&mut self, ctx: &mut Context<Self>) {
        if self.turns.phase != TurnPhase::Ended {
            return;
        }
        if self.turns.spent > Work::NONE || self.turns.has_next() && self.has_room_for_turn() {
            self.turns.phase = TurnPhase::Posted;
            Self::spawn_then(ctx, async {}, |leader, (), ctx| leader.take_turn(ctx));
        } else if self.turns.has_next() && !self.turns.is_polling {
            self.turns.is_polling = true;
            self.turns.without_room_since.get_or_insert_with(instant);
            ctx.run_later(ROOM_POLL, |leader, ctx| {
                leader.turns.is_polling = false;
                leader.post_turn(ctx);
            });
        }
    }

    /// Learns that the state file has made progress.
    pub(super) fn resume_turns(&mut self, ctx: &mut Context<Self>) {
        self.turns.without_room_since = None;
        self.post_turn(ctx);
    }

    fn take_turn(&mut self, ctx: &mut Context<Self>) {
        self.observe_turn();
        if self.flush_scheduled && self.turns.has_next() {
            // Small writes wait in the open group.
            self.flush(ctx);
        }
        self.turns.phase = TurnPhase::Running;
        self.turns.spent = Work::NONE;
        while self.may_extend_turn() && self.resume_next(ctx) {}
        self.turns.phase = TurnPhase::Ended;
        self.observe_turn();
        // Consecutive turns share a sync, unless a small write comes between them.
        if self.turns.is_flush_due && (self.turns.short.is_empty() || !self.has_room_for_turn()) {
            self.flush(ctx);
        }
        self.post_turn(ctx);
    }

    /// Resumes one waiting message. Returns false if there is none.
    pub(super) fn resume_next(&mut self, ctx: &mut Context<Self>) -> bool {
        let next = match take(&mut self.turns.current) {
            LongMessage::Prepared(prepared) => {
                self.turns.reserved.clear();
                Some(prepared)
            }
            LongMessage::Preparing => {
                self.turns.current = LongMessage::Preparing;
                if self.is_ending() { self.turns.pop_any() } else { self.turns.short.pop() }
            }
            LongMessage::None => self.turns.pop_any(),
        };
        next.map(|message| message(self, ctx)).is_some()
    }

    /// Records the length of a turn, which a commit ends.
    pub(super) fn observe_turn(&mut self) {
        if let Some(began) = self.turns.began.take() {
            self.metrics.turn.observe((instant() - began).as_secs_f64());
        }
    }

    fn is_small(&self, work: Work) -> bool {
        let small = self.limits.turns.small;
        work.0 <= small.0 / HEADROOM_DIVISOR || work <= small && !self.overlay.is_full_for_peers()
    }

    /// True from half the limit on, because the next message may be as long as those before.
    fn is_turn_spent(&self) -> bool {
        self.turns.spent + self.turns.spent >= self.limits.turns.turn
    }

    fn may_extend_turn(&self) -> bool {
        !self.is_turn_spent() && self.has_room_for_turn()
    }

    /// True if the layers have room for a large change, or waiting for that is futile.
    fn has_room_for_turn(&self) -> bool {
        self.overlay.has_room_for_bulk()
            || self.is_failed
            || self.stopping.is_some()
            || self.disk_space.is_short()
            || self
                .turns
                .without_room_since
                .is_some_and(|since| instant() - since >= TURN_DELAY_MAX)
    }
}
