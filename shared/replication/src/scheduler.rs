//! The scheduler decides when the leader runs a message, and what the message waits for until then.
//!
//! One thread decides all writes. A push to a queue of a million jobs that is only on disk needs a load of seconds, and
//! thirty batches take a second of work. A small write to another item must wait for neither. So later messages pass one
//! that waits. A connection and the intake keep their order, because each awaits its reply.
//!
//! The leader asks two questions about each message. Nearly always, both answers are "now".
//!
//! ```text
//! mailbox ─▶ start: are its items in memory, ─▶ pace: may it do its ─▶ decided and staged
//!      ▲            and is there room?                work now?
//!      │                   │ no                          │ no
//!      └──── poll ◀─────── hold, with a Wait ◀───────────┘
//! ```
//!
//! *Room* is space in the cache of large items, and in the overlay's layers, which hold writes until the state file has
//! them. *Work* is the estimated processor time of a write, and sorts writes into three kinds:
//!
//! - A *small* write, of up to about 0.4 ms, is decided at once.
//! - A *medium* write fits a *turn* of about 4 ms. Small writes run between turns.
//! - A *long* write is *prepared* on another thread, one at a time. It needs one turn to begin that, and one to end it.
//!
//! A medium or long write takes its turn at once if no other waits for one, and the present turn is not spent.
//!
//! For example, a client adds 50,000 ids to a large set that is only on disk:
//!
//! 1. The request reserves memory for its body and its change before it reaches the leader.
//! 2. The message waits while a blocking thread loads the set into the cache of large items.
//! 3. Its work is long, so it waits for a turn. A blocking thread then prepares the change.
//! 4. In a second turn the leader checks that the set is unchanged, gives the change its dot, and stages it.
//! 5. The set stays in the cache until the materializer has written its changed pages to the state file.
//!
//! [`Wait`] lists all that a message can wait for, and [`Scheduler::poll`] gives the order in which the waiting messages
//! go on. A message that has waited is asked both questions again, so it may wait several times. [`Refusal`] lists the
//! ways in which a client's wait ends with an error.

mod loads;
mod pressure;
mod queues;
#[cfg(test)]
mod tests;
mod ticket;
mod turns;

use core::mem::replace;
use core::time::Duration;
use std::collections::VecDeque;

use self::loads::Loads;
pub use self::loads::{EndedLoad, LargeItems, LoadId, Needs, Start};
pub use self::pressure::{Backlog, LeaderStatus, PinnedBytes, Pressure, WriteClass};
use self::queues::Queues;
pub use self::ticket::{Sender, Ticket};
pub use self::turns::Pace;
use self::turns::Turns;
use crate::leader::TurnLimits;

/// The time from [`Output::SetTimer`] to [`Scheduler::handle_timer`].
pub const TIMER_INTERVAL: Duration = Duration::from_millis(100);

/// Clients' writes that wait for room are refused once no layer was stored and no load has ended for this time.
const ROOM_WAIT_MAX: Duration = Duration::from_secs(30);

/// The reason why a message waits. Each reason has its own queue, which is in the order of arrival unless it says otherwise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Wait {
    /// Its rows are only in the region's database. The next load of rows reads them, for all messages that wait here.
    Rows,
    /// A blocking thread loads its large items.
    OwnLoad(LoadId),
    /// A running load reads its rows, or one of its large items.
    SharedLoad(LoadId),
    /// Its large items exceed their cache, and its load lacked the memory for them. Other requests must end first.
    Memory(LoadId),
    /// The cache of large items has no room for its items. Other loads must end, or a layer must be stored.
    Cache,
    /// The layers have no room, and the state file must take one first. Writes to large items must wait first, then a
    /// peer's changes, and other writes last.
    Layers(WriteClass),
    /// A blocking thread has prepared its change, and it needs a turn to stage that.
    Staging,
    /// Another message's change of the same item is being prepared. A write would outdate that preparation.
    Preparation,
    /// It is long, and needs a turn in which no other change is being prepared. Less work goes first, until it has had its
    /// share.
    LongTurn,
    /// It is medium, and needs a turn. Less work goes first, until it has had its share.
    MediumTurn,
}

/// A message that waits, or has waited.
#[derive(Debug, PartialEq, Eq)]
pub struct Held<M> {
    /// Its progress so far.
    pub ticket: Ticket,
    /// The message.
    pub message: M,
}

/// A step for the leader.
#[derive(Debug, PartialEq, Eq)]
pub enum Output<M> {
    /// Handle this message again, from [`Scheduler::start`].
    Resume(Held<M>),
    /// Answer this client with an error. Nothing of its message was done.
    Refuse(M, Refusal),
    /// Seal the active layer, so that its pins end once it is stored.
    SealLayer,
    /// Commit the open group once the mailbox is empty. Each commit calls [`Scheduler::begin_row_load`].
    ScheduleCommit,
    /// Call [`Scheduler::begin_row_load`] now, because enough messages wait for a full group.
    LoadRows,
    /// Call [`Scheduler::begin_turn`] after the messages that are in the mailbox now.
    PostTurn,
    /// The turn has ended.
    EndTurn {
        /// True if another turn follows, so that the commit can wait for it.
        shares_commit: bool,
    },
    /// Call [`Scheduler::handle_timer`] after [`TIMER_INTERVAL`].
    SetTimer,
}

/// The reason why a client's message may not wait. The client gets a 503, and may retry.
///
/// A wait for a load or for a turn has no deadline.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// [`Limits::waiting_max`] messages wait already.
    TooManyWaiting,
    /// It waits for room, and no layer was stored and no load has ended for 30 seconds. That time is shared, so a
    /// message that comes later waits less.
    Stalled,
    /// It has waited for room, and the leader [refuses writes](LeaderStatus::RefusingWrites) now.
    NotWritable,
}

/// The bounds of a scheduler.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// While this many messages of clients wait, no further one may.
    pub waiting_max: usize,
    /// The changes of a full group.
    pub group_changes: usize,
    /// The amounts of work by which messages take turns.
    pub turns: TurnLimits,
}

/// Holds the leader's waiting messages. It never looks into one.
#[derive(Debug)]
pub struct Scheduler<M> {
    limits: Limits,
    queues: Queues<M>,
    loads: Loads,
    turns: Turns,
    outputs: VecDeque<Output<M>>,
    arrivals: u64,
    /// The time for which messages have waited for room without progress.
    room_stall: Stall,
    is_timer_set: bool,
}

/// Measures a wait by the timer, until it is replaced by a new one.
#[derive(Debug, Default)]
struct Stall {
    since_ms: Option<u64>,
    length: Duration,
}

impl Stall {
    fn extend_to(&mut self, now_ms: u64) {
        self.length = Duration::from_millis(now_ms - *self.since_ms.get_or_insert(now_ms));
    }
}

impl<M> Scheduler<M> {
    /// Creates a scheduler in which no message waits.
    pub fn new(limits: Limits) -> Self {
        Self {
            limits,
            queues: Queues::default(),
            loads: Loads::default(),
            turns: Turns::default(),
            outputs: VecDeque::new(),
            arrivals: 0,
            room_stall: Stall::default(),
            is_timer_set: false,
        }
    }

    /// Keeps `message` until `wait` ends. It refuses a client's message that has not waited yet, if too many wait.
    ///
    /// Other senders have one message under way each, and slow down by themselves.
    pub fn hold(&mut self, mut ticket: Ticket, message: M, wait: Wait) {
        let has_begun = ticket.has_waited() || matches!(wait, Wait::OwnLoad(_) | Wait::Staging);
        let is_full = self.queues.client_count() >= self.limits.waiting_max;
        if is_full && ticket.is_from_client() && !has_begun {
            return self.outputs.push_back(Output::Refuse(message, Refusal::TooManyWaiting));
        }
        self.arrivals += 1;
        ticket.begin_wait(wait, self.arrivals);
        self.queues.push(wait, Held { ticket, message });
        // The earlier changes of a peer are committed without this one.
        if wait == Wait::Rows || !ticket.is_from_client() {
            self.outputs.push_back(Output::ScheduleCommit);
        }
        match wait {
            Wait::Rows => self.note_wait_for_rows(),
            Wait::Cache => self.note_wait_for_cache(&ticket),
            _ => {}
        }
    }

    /// Returns the next step. The leader calls it after each message, until it returns `None`.
    ///
    /// Waiting messages go on in this order. The end of a load comes before all of them: [`Self::end_load`] returns
    /// the load's own message, and then those that have shared it.
    ///
    /// 1. If the leader refuses writes, as on a full disk, the clients that wait for room get that answer. If the leader
    ///    is stopping, all messages get theirs.
    /// 2. Messages that wait for the cache go one by one, until one has to go on waiting.
    /// 3. Messages that wait for the layers go in their order of arrival, as far as there is room for each.
    /// 4. The next turn begins behind the mailbox, and so after all small writes that have arrived. Until its work is spent:
    ///    1. the prepared write is staged;
    ///    2. the writes to its items go on;
    ///    3. the next long write begins its preparation, unless one is running;
    ///    4. medium writes are decided.
    ///
    /// Turns pause while the state file lags, so that small writes keep the room. After 30 seconds without a stored
    /// layer they go on, until the layers are full. Their writes then wait for room, as small ones do.
    pub fn poll(&mut self, pressure: &Pressure) -> Option<Output<M>> {
        if let Some(output) = self.outputs.pop_front() {
            return Some(output);
        }
        if self.turns.is_running() {
            return Some(self.continue_turn(pressure));
        }
        if let Some(output) = self.next_unwritable(pressure) {
            return Some(output);
        }
        let next = self.next_for_cache().or_else(|| self.next_for_layers(pressure));
        if let Some(held) = next {
            return Some(Output::Resume(held));
        }
        if self.post_turn(pressure) {
            return Some(Output::PostTurn);
        }
        let sets_timer = !self.queues.is_empty() && !replace(&mut self.is_timer_set, true);
        sets_timer.then_some(Output::SetTimer)
    }

    /// Learns that the state file has made progress.
    pub fn handle_layer_stored(&mut self) {
        self.turns.stall = Stall::default();
        self.note_progress();
    }

    /// Ends the waits that have become futile. `now_ms` is a monotonic time.
    ///
    /// # Panics
    /// Panics unless the timer was [set](Output::SetTimer).
    pub fn handle_timer(&mut self, now_ms: u64, pressure: &Pressure) {
        assert!(self.is_timer_set, "only one timer runs");
        self.is_timer_set = false;
        if self.has_turn_due() && !pressure.has_room_for(WriteClass::Large) {
            self.turns.stall.extend_to(now_ms);
        }
        if self.waiting_for_storage() == 0 {
            self.room_stall = Stall::default();
            return;
        }
        self.room_stall.extend_to(now_ms);
        while self.room_stall.length >= ROOM_WAIT_MAX
            && let Some(held) = self.next_client_without_room()
        {
            self.outputs.push_back(Output::Refuse(held.message, Refusal::Stalled));
        }
    }

    /// Returns the messages that wait for `wait`, in their order.
    pub fn waiting_for(&self, wait: Wait) -> impl Iterator<Item = &M> + Clone {
        self.queues.iter(wait).map(|held| &held.message)
    }

    /// Counts the messages that wait for the load of a large item, or as clients' writes for room.
    pub fn waiting_for_storage(&self) -> usize {
        let counts = self.queues.lengths().filter(|(wait, _)| match wait {
            Wait::OwnLoad(_) | Wait::Memory(_) | Wait::Cache => true,
            Wait::SharedLoad(id) => !self.loads.reads_rows(*id),
            Wait::Layers(class) => *class != WriteClass::Remote,
            Wait::Rows | Wait::Staging | Wait::Preparation | Wait::LongTurn | Wait::MediumTurn => {
                false
            }
        });
        counts.map(|(_, count)| count).sum()
    }

    /// Checks the invariants that need a scan. Only tests and simulated regions call it.
    ///
    /// # Panics
    /// Panics if one is broken.
    pub fn check_invariants(&self) {
        self.queues.check_invariants();
        for (wait, count) in self.queues.lengths() {
            match wait {
                Wait::OwnLoad(id) | Wait::SharedLoad(id) => {
                    assert!(self.loads.is_running(id), "a message waits only for a running load");
                }
                Wait::Staging => {
                    assert_eq!(count, 1, "only one change is prepared at a time");
                    assert!(self.turns.is_preparing(), "a prepared change holds its items");
                }
                _ => {}
            }
        }
    }

    fn note_progress(&mut self) {
        self.room_stall = Stall::default();
        self.loads.retry_cache_queue();
    }

    fn next_unwritable(&mut self, pressure: &Pressure) -> Option<Output<M>> {
        match pressure.status {
            LeaderStatus::Open => None,
            LeaderStatus::RefusingWrites => {
                let held = self.next_client_without_room()?;
                Some(Output::Refuse(held.message, Refusal::NotWritable))
            }
            LeaderStatus::Ending => {
                // Do not resume a peer under backpressure: it would only send more changes. It learns of the stop when
                // the leader drops its message.
                let backpressure = Wait::Layers(WriteClass::Remote);
                let (wait, _) = self.queues.lengths().find(|(wait, _)| *wait != backpressure)?;
                self.queues.pop(wait).map(Output::Resume)
            }
        }
    }

    fn next_client_without_room(&mut self) -> Option<Held<M>> {
        let waits = [Wait::Cache, Wait::Layers(WriteClass::Large), Wait::Layers(WriteClass::Small)];
        let held = waits.into_iter().find_map(|wait| self.queues.pop_client(wait))?;
        self.loads.retry_cache_queue();
        Some(held)
    }

    fn next_for_layers(&mut self, pressure: &Pressure) -> Option<Held<M>> {
        let classes = WriteClass::ALL.into_iter().filter(|class| pressure.has_room_for(*class));
        let firsts = classes
            .map(Wait::Layers)
            .filter_map(|wait| Some((self.queues.first(wait)?.arrival, wait)));
        let (_, wait) = firsts.min()?;
        self.queues.pop(wait)
    }
}
