//! Thirty batches in the mailbox would make a small write wait for all of them, and would fill the layers.
//!
//! So each message is paced by its estimated [`Work`]:
//!
//! ```text
//! small ────────────────────────────────────────────────────────────────▶ decided at once
//! medium ─▶ queue ───────────────────────────────────────────────▶ turn ─▶ decided
//! long ───▶ queue ─▶ prepared on a blocking thread, one at a time ─▶ turn ─▶ given its dot
//! ```
//!
//! A *turn* is a bounded amount of such work. It goes through the mailbox, so all small writes that wait are committed
//! before it. It begins only while a layer can be sealed, so the active layer keeps room for them. A bulk load thus
//! runs at the pace of the state file, and the replay after a crash stays short.
//!
//! Only one change is prepared at a time. That bounds the memory of built changes, and leaves processors to other
//! clients.

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};

use tombolo_datatypes::Work;

use super::{Backlog, LeaderStatus, Output, Pressure, Scheduler, Stall, Ticket, Wait, WriteClass};
use crate::{Key, TableId};

/// After this many outdated preparations, the leader does the work itself. So every message ends.
const PREPARATIONS_PER_MESSAGE: u8 = 4;

/// The longest time that turns wait for the state file to take a layer.
const TURN_DELAY_MAX: Duration = Duration::from_secs(30);

/// In nearly full layers, the limit of a small write is divided by this.
const HEADROOM_DIVISOR: usize = 8;

/// The answer to whether a message may do its work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pace {
    /// Its work is small, and the leader decides it now.
    AtOnce,
    /// The leader decides it now, as a part of the present turn.
    InTurn,
    /// A blocking thread prepares its change. The leader then [holds](Scheduler::hold) it for [`Wait::Staging`].
    Prepare,
    /// The leader holds it.
    After(Wait),
}

#[derive(Debug, Default)]
pub(super) struct Turns {
    phase: Phase,
    /// The work of the present turn.
    spent: Work,
    /// The one long message whose change is being prepared, or waits to be staged.
    preparing: Option<Preparing>,
    /// The time for which turns have waited for the state file.
    pub(super) stall: Stall,
}

#[derive(Debug, Default, PartialEq, Eq)]
enum Phase {
    #[default]
    Ended,
    /// The next turn is on its way through the mailbox.
    Posted,
    Running,
}

#[derive(Debug)]
struct Preparing {
    items: BTreeMap<TableId, BTreeSet<Key>>,
    /// True if an earlier preparation of the message was outdated.
    is_retry: bool,
}

impl Turns {
    pub(super) fn is_preparing(&self) -> bool {
        self.preparing.is_some()
    }

    pub(super) fn is_running(&self) -> bool {
        self.phase == Phase::Running
    }
}

impl<M> Scheduler<M> {
    /// Decides whether a message that has started may do its `work` on `items`. This is the leader's second question.
    pub fn pace<'a>(
        &mut self,
        ticket: &mut Ticket,
        work: Work,
        mut items: &mut dyn Iterator<Item = (&'a TableId, &'a Key)>,
        pressure: &Pressure,
    ) -> Pace {
        ticket.is_prepared = false;
        let is_preparing = self.turns.is_preparing();
        let is_long =
            work > self.limits.turns.turn && ticket.preparations < PREPARATIONS_PER_MESSAGE;
        let is_being_prepared = |(table, key)| self.is_being_prepared(table, key);
        if is_preparing && !is_long && (&mut items).any(is_being_prepared) {
            return Pace::After(Wait::Preparation);
        }
        if self.is_small(work, pressure) {
            return Pace::AtOnce;
        }
        // Messages that had to load their items during their turns may all resume at once.
        let has_turn = if ticket.has_turn {
            !self.is_turn_spent()
        } else {
            !self.has_turn_due() && self.may_extend_turn(pressure)
        };
        if has_turn && !is_long {
            self.turns.spent += work;
            return Pace::InTurn;
        }
        if has_turn && !is_preparing {
            let mut preparing =
                Preparing { items: BTreeMap::new(), is_retry: ticket.preparations > 0 };
            for (table, key) in items {
                preparing.items.entry(*table).or_default().insert(key.clone());
            }
            ticket.preparations += 1;
            self.turns.preparing = Some(preparing);
            return Pace::Prepare;
        }
        ticket.work = work;
        Pace::After(if is_long { Wait::LongTurn } else { Wait::MediumTurn })
    }

    /// Learns that a message stages its prepared change, which takes the rest of the turn.
    ///
    /// # Panics
    /// Panics unless the message has waited for [`Wait::Staging`].
    pub fn stage_prepared(&mut self, ticket: &mut Ticket) {
        assert!(ticket.is_prepared, "a preparation is staged once, after its wait for a turn");
        ticket.is_prepared = false;
        self.turns.spent += self.limits.turns.slice;
    }

    /// Begins the turn that was [posted](Output::PostTurn).
    ///
    /// # Panics
    /// Panics if none was.
    pub fn begin_turn(&mut self) {
        assert_eq!(self.turns.phase, Phase::Posted, "only a posted turn begins");
        self.turns.phase = Phase::Running;
        self.turns.spent = Work::NONE;
    }

    /// True within a turn, whose end decides about the commit.
    pub fn is_in_turn(&self) -> bool {
        self.turns.is_running()
    }

    /// True if a turn would find a message.
    pub fn has_turn_due(&self) -> bool {
        self.next_in_turn().is_some()
    }

    /// True if a write to this item would outdate a preparation.
    pub fn is_being_prepared(&self, table: &TableId, key: &Key) -> bool {
        let keys = self.turns.preparing.as_ref().and_then(|preparing| preparing.items.get(table));
        keys.is_some_and(|keys| keys.contains(key))
    }

    /// True if a new horizon must wait. Horizons may come faster than a long message is prepared, and each outdates it.
    pub fn delays_horizons(&self) -> bool {
        self.turns.preparing.as_ref().is_some_and(|preparing| preparing.is_retry)
    }

    /// Returns true if a turn must be posted: to end the present one, or for a message that waits.
    pub(super) fn post_turn(&mut self, pressure: &Pressure) -> bool {
        let is_due = self.turns.phase == Phase::Ended
            && (self.turns.spent > Work::NONE
                || self.has_turn_due() && self.has_room_for_turn(pressure));
        if is_due {
            self.turns.phase = Phase::Posted;
        }
        is_due
    }

    pub(super) fn continue_turn(&mut self, pressure: &Pressure) -> Output<M> {
        if let Some(wait) = self.next_in_turn().filter(|_| self.may_extend_turn(pressure))
            && let Some(held) = self.queues.pop(wait)
        {
            if wait == Wait::Staging {
                self.turns.preparing = None;
            }
            return Output::Resume(held);
        }
        self.turns.phase = Phase::Ended;
        let shares_commit =
            self.queues.contains(Wait::MediumTurn) && self.has_room_for_turn(pressure);
        Output::EndTurn { shares_commit }
    }

    fn next_in_turn(&self) -> Option<Wait> {
        let order: &[Wait] = match self.turns.preparing {
            Some(_) => &[Wait::Staging, Wait::MediumTurn],
            None => &[Wait::Preparation, Wait::LongTurn, Wait::MediumTurn],
        };
        order.iter().copied().find(|wait| self.queues.contains(*wait))
    }

    fn is_small(&self, work: Work, pressure: &Pressure) -> bool {
        let small = self.limits.turns.small;
        work.0 <= small.0 / HEADROOM_DIVISOR || work <= small && pressure.backlog < Backlog::High
    }

    /// True once the turn has spent half its work limit, because the next message may need as much as all earlier ones.
    fn is_turn_spent(&self) -> bool {
        self.turns.spent + self.turns.spent >= self.limits.turns.turn
    }

    fn may_extend_turn(&self, pressure: &Pressure) -> bool {
        !self.is_turn_spent() && self.has_room_for_turn(pressure)
    }

    /// True if the layers have room for a large change, or waiting for that is futile.
    fn has_room_for_turn(&self, pressure: &Pressure) -> bool {
        pressure.has_room_for(WriteClass::Large)
            || pressure.status == LeaderStatus::Ending
            || pressure.is_disk_short
            || self.turns.stall.length >= TURN_DELAY_MAX
    }
}
