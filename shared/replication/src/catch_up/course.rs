//! The coordinator drives state transfer from the first report of a truncated log until the region serves
//! again. It picks donors, schedules retries and detects completion.
//!
//! ```text
//!  out of log ─▶ ask a peer ─▶ does the log bring it after all? ─▶ silent ─▶ take, adopt ─▶ shown
//!                   ▲                                                │
//!                   └──────────────── lost, refused ◀────────────────┘
//! ```
//!
//! The region serves normally until it merges the first part. From then on it cannot return to its earlier
//! state, so every failure is retried until the transfer succeeds.
//!
//! A donor that restarts from an old copy of its directory could reuse dots. The identity check of a starting
//! region therefore covers all [reported](Course::told) changes, and responses to pulls sent before that
//! start are dropped.
//!
//! Changes that the parts have seen may be lost with the donor's disk before any log delivers them. The
//! merged states are then their only trace. The region continues with those states, and its peers get them
//! from it.

mod here;
mod steps;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use tombolo_causality::{RegionId, VersionVector};

pub use self::here::{Here, Peer};
pub use self::steps::{Action, BrokenOff, Event};
use super::ends::Ends;
use super::{CatchUp, Content, Giver, Goal, Input, Output, Pulled, Seen};

/// The bounds of the retry backoff, which doubles after each failure.
const AGAIN_MS_MIN: u64 = 250;
const AGAIN_MS_MAX: u64 = 15_000;

/// The time that the log gets to deliver the missing changes before a transfer starts.
const LOG_MS_MAX: u64 = 2_000;

/// The time for which no peer must have a change before it counts as lost. Changes in flight arrive by then.
const LOST_MS_MIN: u64 = 10_000;

/// The interval between checks for peers that have the missing changes.
const LOOK_EVERY_MS: u64 = 1_000;

/// The condition that the coordinator waits for, apart from responses.
#[derive(Debug)]
enum Waits {
    Nothing,
    /// The transfer has not started.
    ToBegin,
    /// The log may still deliver the changes: the peer may be mistaken, or an impostor.
    ForTheLog {
        head: Pulled,
        until_ms: u64,
    },
    /// A lost pull will be retried.
    ToAskAgain {
        at_ms: u64,
    },
    /// The transfer will restart from the first part, with another donor if possible.
    ToBeginAnew {
        at_ms: u64,
    },
    /// This vector must become visible.
    ForTheGoal {
        vector: VersionVector,
    },
}

#[derive(Debug)]
struct UnderWay {
    giver: Giver,
    machine: CatchUp,
    waits: Waits,
    /// The value of [`Here::starts`] when the outstanding pull was sent.
    asked: Option<u64>,
}

impl UnderWay {
    fn new(from: RegionId, machine: CatchUp) -> Self {
        Self { giver: Giver::new(from), machine, waits: Waits::ToBegin, asked: None }
    }
}

/// The state machine that starts, retries and completes a region's state transfers.
#[derive(Debug)]
pub struct Course {
    ends: Ends,
    streams_max: usize,
    under_way: Option<UnderWay>,
    is_silent: bool,
    /// True while a response from the leader is outstanding.
    is_taking: bool,
    again_ms: u64,
    looked_ms: u64,
    /// The value of [`Here::starts`] at the last event.
    starts: u64,
    /// The time since which no peer has had some awaited change.
    lost_since_ms: Option<u64>,
    /// The peers whose states were merged since the loss became certain.
    taken: Option<BTreeSet<RegionId>>,
    /// True if the streams, and with them the collection horizons, of all donors so far are adopted.
    has_adopted: bool,
}

impl Course {
    /// Creates a coordinator for at most `streams_max` streams, resuming the persisted transfer if there is
    /// one.
    pub fn resume(streams_max: usize, begun: Option<(RegionId, Goal)>) -> Self {
        let is_silent = begun.is_some();
        let has_adopted = begun.as_ref().is_some_and(|(_, goal)| goal.is_adopted);
        Self {
            ends: Ends::default(),
            streams_max,
            under_way: begun.map(|(from, goal)| UnderWay::new(from, CatchUp::new(goal))),
            is_silent,
            is_taking: false,
            again_ms: AGAIN_MS_MIN,
            looked_ms: 0,
            starts: 0,
            lost_since_ms: None,
            taken: None,
            has_adopted,
        }
    }

    /// Returns true while the region serves no reads or writes.
    pub fn is_silent(&self) -> bool {
        self.is_silent
    }

    /// Returns all changes that the transferred state may have seen, merged or not. This covers everything
    /// that local items may have seen beyond the visible vector.
    pub fn told(&self) -> Seen {
        let Some(under_way) = &self.under_way else { return Seen::default() };
        let mut told = under_way.machine.told().clone();
        if let Waits::ForTheLog { head, .. } = &under_way.waits {
            told.join(&head.until);
        }
        told
    }

    /// Returns true if the coordinator must be polled when more changes become visible.
    pub fn looks_out(&self) -> bool {
        let waits = self.under_way.as_ref().map(|under_way| &under_way.waits);
        matches!(waits, Some(Waits::ForTheLog { .. } | Waits::ForTheGoal { .. }))
    }

    /// Returns the time of the next poll, in monotonic ms.
    pub fn due_ms(&self) -> Option<u64> {
        let look_ms = self.looked_ms + LOOK_EVERY_MS;
        let Some(under_way) = &self.under_way else {
            return (!self.ends.are_none()).then_some(look_ms);
        };
        match under_way.waits {
            // The leader's response wakes the coordinator.
            Waits::ToBeginAnew { .. } if self.is_taking => None,
            Waits::ForTheLog { until_ms: at_ms, .. }
            | Waits::ToAskAgain { at_ms }
            | Waits::ToBeginAnew { at_ms } => Some(at_ms),
            Waits::ForTheGoal { .. } => Some(look_ms),
            Waits::ToBegin => Some(0),
            Waits::Nothing => None,
        }
    }

    /// Handles one event.
    pub fn handle(&mut self, here: &Here<'_>, event: Event) -> Vec<Action> {
        (self.looked_ms, self.starts) = (here.now_ms, here.starts);
        let mut out = Vec::new();
        match event {
            Event::OutOfLog(end) => self.ends.are_told(end, here.shown, self.streams_max),
            Event::Looked => {}
            Event::Welcomed(shown) => self.welcomed(here, &shown, &mut out),
            Event::Pulled(pulled) => self.pulled(here, pulled, &mut out),
            Event::Lost => self.lost(here),
            Event::Taken => self.answered(here, Input::Taken, &mut out),
            Event::Adopted => {
                self.has_adopted = true;
                self.answered(here, Input::Adopted, &mut out);
            }
            Event::GivenUp => self.is_taking = false,
            Event::Refused => {
                self.is_taking = false;
                self.break_off(here, BrokenOff::NotTaken, &mut out);
            }
        }
        self.go_on(here, &mut out);
        out
    }

    /// Handles a response from the leader, which may belong to an aborted attempt.
    fn answered(&mut self, here: &Here<'_>, input: Input, out: &mut Vec<Action>) {
        self.is_taking = false;
        let is_broken_off = |u: &UnderWay| matches!(u.waits, Waits::ToBeginAnew { .. });
        if !self.under_way.as_ref().is_none_or(is_broken_off) {
            self.feed(here, input, out);
        }
    }

    fn welcomed(&mut self, here: &Here<'_>, shown: &VersionVector, out: &mut Vec<Action>) {
        let Some(under_way) = self.under_way.as_ref().filter(|u| u.asked.is_some()) else { return };
        let (machine, goal) = (&under_way.machine, under_way.machine.remembered());
        let (can_go_on, begins) = (machine.can_go_on_with(shown), machine.is_at_the_beginning());
        if !can_go_on || (begins && !self.can_follow(here, &goal, shown)) {
            self.break_off(here, BrokenOff::ShowsLess, out);
        }
    }

    /// Returns true if a peer that has applied `shown` can replace earlier donors.
    ///
    /// A peer that lags behind them may still hold tombstones that they have collected, and those would
    /// conflict with later writes. Their horizon is known here only after adoption. If no peer is that far
    /// any more, any peer qualifies.
    fn can_follow(&mut self, here: &Here<'_>, goal: &Goal, shown: &VersionVector) -> bool {
        if self.has_adopted || shown.descends(&goal.seen.streams.vector()) {
            return true;
        }
        if !here.is_lost(&goal.seen) {
            self.lost_since_ms = None;
            return false;
        }
        here.now_ms >= *self.lost_since_ms.get_or_insert(here.now_ms) + LOST_MS_MIN
    }

    fn pulled(&mut self, here: &Here<'_>, pulled: Pulled, out: &mut Vec<Action>) {
        let Some(under_way) = self.under_way.as_mut().filter(|u| u.asked.is_some()) else { return };
        if under_way.asked != Some(here.starts) {
            return self.lost(here);
        }
        under_way.asked = None;
        self.again_ms = AGAIN_MS_MIN;
        if let Content::Head(head) = &pulled.content {
            under_way.giver.says(head);
            if !self.is_silent {
                let until_ms = here.now_ms + LOG_MS_MAX;
                under_way.waits = Waits::ForTheLog { head: pulled, until_ms };
                return;
            }
        }
        self.feed(here, Input::Pulled(pulled), out);
    }

    fn lost(&mut self, here: &Here<'_>) {
        let Some(under_way) = self.under_way.as_mut().filter(|u| u.asked.is_some()) else { return };
        under_way.asked = None;
        let at_ms = here.now_ms + self.again_ms;
        under_way.waits = Waits::ToAskAgain { at_ms };
        self.again_ms = (self.again_ms * 2).min(AGAIN_MS_MAX);
    }

    fn break_off(&mut self, here: &Here<'_>, because: BrokenOff, out: &mut Vec<Action>) {
        let Some(under_way) = &mut self.under_way else { return };
        under_way.asked = None;
        under_way.waits = Waits::ToBeginAnew { at_ms: here.now_ms + self.again_ms };
        self.again_ms = (self.again_ms * 2).min(AGAIN_MS_MAX);
        out.push(Action::HangUp(Some(because)));
    }

    /// Takes the next step if the awaited condition holds.
    fn go_on(&mut self, here: &Here<'_>, out: &mut Vec<Action>) {
        let Some(under_way) = &mut self.under_way else {
            if let Some(from) = self.ends.leave_only(here) {
                self.begin(here, from, Goal::default(), out);
            }
            return;
        };
        let from = under_way.giver.region;
        match core::mem::replace(&mut under_way.waits, Waits::Nothing) {
            Waits::ToBegin => {
                let outputs = under_way.machine.begin();
                self.perform(outputs, out);
            }
            // Nothing is merged yet, so cancel if the donor was removed or the log has caught up.
            Waits::ForTheLog { head, .. }
                if here.peer(from).is_none()
                    || here.shown.descends(&head.until.streams.vector()) =>
            {
                self.ends.are_denied(from);
                self.under_way = None;
                out.push(Action::HangUp(None));
            }
            Waits::ForTheLog { head, until_ms } if here.now_ms >= until_ms => {
                self.begin_to_take(here, head, out);
            }
            Waits::ToAskAgain { at_ms } if here.now_ms >= at_ms => self.ask_again(here, out),
            Waits::ToBeginAnew { at_ms } if here.now_ms >= at_ms && !self.is_taking => {
                let goal = under_way.machine.remembered();
                self.begin(here, here.behind(from), goal, out);
            }
            Waits::ForTheGoal { vector } if here.shown.descends(&vector) => {
                self.feed(here, Input::Shown, out);
            }
            Waits::ForTheGoal { vector } => {
                let goal = under_way.machine.remembered();
                under_way.waits = Waits::ForTheGoal { vector };
                self.look_at_the_lost(here, goal, out);
            }
            waits => under_way.waits = waits,
        }
    }

    /// Handles a goal that is not yet visible. A peer's state replaces a truncated log. Changes that no peer
    /// has are given up only after merging every peer's state, because each may hold other parts of them.
    fn look_at_the_lost(&mut self, here: &Here<'_>, goal: Goal, out: &mut Vec<Action>) {
        if self.is_taking {
            return;
        }
        if let Some(from) = self.ends.leave_only(here) {
            return self.begin(here, from, goal, out);
        }
        let lost = here.lost(&goal.seen);
        if lost.streams.iter().len() == 0 {
            (self.lost_since_ms, self.taken) = (None, None);
            return;
        }
        if here.now_ms < *self.lost_since_ms.get_or_insert(here.now_ms) + LOST_MS_MIN {
            return;
        }
        let taken = self.taken.get_or_insert_default();
        if let Some(peer) = here.peers.iter().find(|peer| !taken.contains(&peer.region)) {
            return self.begin(here, peer.region, goal, out);
        }
        self.is_taking = true;
        out.push(Action::GiveUp(lost));
    }

    /// Starts merging after the log failed to deliver. This step is irreversible.
    fn begin_to_take(&mut self, here: &Here<'_>, head: Pulled, out: &mut Vec<Action>) {
        let Content::Head(content) = &head.content else { return };
        match (here.adoptable)(content) {
            Ok(()) => self.feed(here, Input::Pulled(head), out),
            Err(error) => self.break_off(here, error.into(), out),
        }
    }

    /// Retries a lost pull. Switches donors if nothing is merged yet, or if the donor was removed or stays
    /// unreachable while another peer is up. Merged parts and their goal are kept.
    fn ask_again(&mut self, here: &Here<'_>, out: &mut Vec<Action>) {
        let Some(under_way) = &self.under_way else { return };
        let (from, goal) = (under_way.giver.region, under_way.machine.remembered());
        let (other, peer) = (here.behind(from), here.peer(from));
        let is_away = || {
            let is_other_there = here.peer(other).is_some_and(|other| other.is_usable);
            self.again_ms >= AGAIN_MS_MAX && is_other_there
        };
        let is_there = peer.is_some_and(|peer| peer.is_usable || !is_away());
        if goal == Goal::default() || !is_there {
            self.begin(here, other, goal, out);
        } else {
            self.feed(here, Input::Lost, out);
        }
    }

    /// Starts from the first part, regardless of earlier progress.
    fn begin(&mut self, here: &Here<'_>, from: RegionId, goal: Goal, out: &mut Vec<Action>) {
        self.under_way = Some(UnderWay::new(from, CatchUp::anew(goal)));
        out.push(Action::HangUp(None));
        self.go_on(here, out);
    }

    fn feed(&mut self, here: &Here<'_>, input: Input, out: &mut Vec<Action>) {
        let Some(under_way) = &mut self.under_way else { return };
        match under_way.machine.handle(input) {
            Ok(outputs) => self.perform(outputs, out),
            Err(misfit) => self.break_off(here, misfit.into(), out),
        }
    }

    fn perform(&mut self, outputs: Vec<Output>, out: &mut Vec<Action>) {
        for output in outputs {
            let Some(under_way) = &mut self.under_way else { return };
            let from = under_way.giver.region;
            match output {
                Output::Pull(pull) => {
                    under_way.asked = Some(self.starts);
                    out.push(Action::Ask { from, pull });
                }
                Output::Remember(goal) => {
                    let begins = !goal.is_adopted && (self.has_adopted || !self.is_silent);
                    out.push(Action::Remember { from, goal });
                    if begins {
                        (self.is_silent, self.has_adopted) = (true, false);
                        out.push(Action::FallSilent);
                    }
                }
                Output::Take { content, span } => {
                    self.is_taking = true;
                    out.push(Action::Take { content, giver: under_way.giver.of_part(span) });
                }
                Output::Adopt(head) => {
                    self.is_taking = true;
                    out.push(Action::Adopt(head));
                }
                Output::Wait(vector) => {
                    // The log delivers all remaining changes.
                    out.push(Action::HangUp(None));
                    under_way.waits = Waits::ForTheGoal { vector };
                    if let Some(taken) = &mut self.taken {
                        taken.insert(from);
                    }
                }
                Output::Done => {
                    self.under_way = None;
                    self.is_silent = false;
                    self.lost_since_ms = None;
                    self.taken = None;
                    self.has_adopted = false;
                    out.push(Action::End);
                }
            }
        }
    }
}
