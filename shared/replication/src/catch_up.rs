//! State transfer catches a region up when its peers' logs no longer hold the changes that it lacks.
//!
//! ```text
//!  Head ─▶ tables ─▶ items, span by span ─▶ answers to requests ─▶ adopt the head's streams ─▶ wait
//! ```
//!
//! The recipient pulls the donor's whole state and joins it with its own, so no local write is lost. Each
//! part comes from its own view. The recipient finally adopts the stream positions of the first part, and the
//! log delivers any later changes that the other parts have seen.
//!
//! Until then, items may be present without their causes. The region therefore serves no reads or writes from
//! the first join until it has applied every change that the parts have seen. It persists this goal before it
//! joins a part that depends on it.
//!
//! The recipient pulls the next part while it joins the previous one.

mod ahead;
pub mod course;
mod ends;
mod forgotten;
mod giver;
mod messages;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;

use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};

pub use self::ahead::furthest_ahead;
pub use self::ends::EndOfLog;
pub use self::forgotten::Forgotten;
pub use self::giver::Giver;
pub use self::messages::{Content, Head, Pull, Pulled, RequestPlace, Seen, Wanted};
use crate::reconciler::{Misfit, Span};
use crate::{Exceptions, Streams};

/// An event for a state transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The donor has responded.
    Pulled(Pulled),
    /// The connection failed, so the outstanding pull gets no response.
    Lost,
    /// The answer to [`Output::Take`], once it is durable.
    Taken,
    /// The answer to [`Output::Adopt`], once it is durable.
    Adopted,
    /// The answer to [`Output::Wait`].
    Shown,
}

/// An action that a state transfer requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Network: send this request to the donor.
    Pull(Pull),
    /// Storage: persist the goal before any later action. The region must reach it before serving.
    Remember(Goal),
    /// Leader: merge these items, idempotency records or tables.
    Take {
        /// The part.
        content: Content,
        /// The key range that a part with items covers. The donor has no other items in it.
        span: Option<Span>,
    },
    /// Leader: adopt these stream positions.
    Adopt(Head),
    /// Report when this vector is visible.
    Wait(VersionVector),
    /// The region may serve requests again.
    Done,
}

/// The condition for a recipient to serve requests again.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Goal {
    /// The changes that must be visible.
    pub seen: Seen,
    /// True if all parts are merged and the streams adopted. The log delivers the rest.
    pub is_adopted: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Pulling,
    Adopting,
    Waiting,
    Done,
}

/// The recipient's state machine for a transfer from one donor.
#[derive(Debug)]
pub struct CatchUp {
    goal: Goal,
    remembered: Goal,
    head: Option<Head>,
    wanted: VecDeque<Wanted>,
    pulling: Option<(u64, Wanted)>,
    /// A received part that waits to be merged.
    ready: Option<(Content, Option<Span>)>,
    is_taking: bool,
    stage: Stage,
    requests: u64,
}

impl CatchUp {
    /// Starts a transfer, or resumes one from its persisted goal.
    pub fn new(remembered: Goal) -> Self {
        let stage = if remembered.is_adopted { Stage::Waiting } else { Stage::Pulling };
        let wanted = if remembered.is_adopted { None } else { Some(Wanted::Head) };
        Self {
            goal: remembered.clone(),
            remembered,
            head: None,
            wanted: wanted.into_iter().collect(),
            pulling: None,
            ready: None,
            is_taking: false,
            stage,
            requests: 0,
        }
    }

    /// Starts a full transfer, even if another donor's streams are already adopted.
    pub fn anew(remembered: Goal) -> Self {
        let goal = Goal { is_adopted: false, ..remembered.clone() };
        Self { remembered, ..Self::new(goal) }
    }

    /// Returns the goal that was last handed to storage.
    pub fn remembered(&self) -> Goal {
        self.remembered.clone()
    }

    /// Returns all changes that the received parts may have seen, including parts not yet merged.
    pub fn told(&self) -> &Seen {
        &self.goal.seen
    }

    /// Returns true if the transfer can resume from a donor that reconnects with `shown`.
    ///
    /// A donor that has lost changes since its first part would omit them from later parts. The changes that
    /// its items may have seen prove nothing, because it may still be waiting for those items itself.
    pub fn can_go_on_with(&self, shown: &VersionVector) -> bool {
        self.head.as_ref().is_none_or(|head| shown.descends(&head.streams.vector()))
    }

    /// Returns true if the donor has not sent its first part yet.
    pub fn is_at_the_beginning(&self) -> bool {
        self.head.is_none()
    }

    /// Returns the initial actions.
    pub fn begin(&mut self) -> Vec<Output> {
        let mut outputs = Vec::new();
        if self.stage == Stage::Waiting {
            outputs.push(Output::Wait(self.goal.seen.streams.vector()));
        }
        self.go_on(&mut outputs);
        outputs
    }

    /// Handles one event.
    pub fn handle(&mut self, input: Input) -> Result<Vec<Output>, Misfit> {
        let mut outputs = Vec::new();
        match (input, self.stage) {
            (Input::Pulled(pulled), Stage::Pulling) => self.pulled(pulled)?,
            (Input::Lost, Stage::Pulling) => {
                if let Some((_, what)) = self.pulling.take() {
                    self.wanted.push_front(what);
                }
            }
            (Input::Taken, Stage::Pulling) => self.is_taking = false,
            (Input::Adopted, Stage::Adopting) => {
                self.goal.is_adopted = true;
                self.stage = Stage::Waiting;
                self.remember(&mut outputs);
                outputs.push(Output::Wait(self.goal.seen.streams.vector()));
            }
            (Input::Shown, Stage::Waiting) => {
                self.stage = Stage::Done;
                outputs.push(Output::Done);
            }
            _ => return Err(Misfit { what: "an answer" }),
        }
        self.go_on(&mut outputs);
        Ok(outputs)
    }

    fn go_on(&mut self, out: &mut Vec<Output>) {
        if self.stage != Stage::Pulling {
            return;
        }
        if !self.is_taking
            && let Some((content, span)) = self.ready.take()
        {
            self.is_taking = true;
            self.remember(out);
            out.push(Output::Take { content, span });
        }
        if self.pulling.is_none()
            && self.ready.is_none()
            && let Some(what) = self.wanted.pop_front()
        {
            self.requests += 1;
            self.pulling = Some((self.requests, what.clone()));
            out.push(Output::Pull(Pull { request: self.requests, what }));
        }
        let is_over = self.pulling.is_none() && self.ready.is_none() && !self.is_taking;
        if is_over && let Some(head) = self.head.take() {
            self.stage = Stage::Adopting;
            out.push(Output::Adopt(head));
        }
    }

    fn remember(&mut self, out: &mut Vec<Output>) {
        if self.goal != self.remembered {
            self.remembered = self.goal.clone();
            out.push(Output::Remember(self.goal.clone()));
        }
    }

    fn pulled(&mut self, pulled: Pulled) -> Result<(), Misfit> {
        let misfit = Misfit { what: "a part" };
        let Pulled { request, until, content, is_last } = pulled;
        let (asked, what) = self.pulling.take().ok_or(misfit)?;
        if asked != request {
            return Err(misfit);
        }
        let mut whole = None;
        let rest = match (what, &content) {
            (Wanted::Head, Content::Head(head)) => {
                let tables = head.catalog.iter().map(|table| Wanted::Items(Span::of(table.id)));
                self.wanted.extend(tables);
                self.wanted.push_back(Wanted::Requests { after: None });
                self.head = Some(head.clone());
                None
            }
            (Wanted::Items(mut span), Content::Items { table, items, .. }) => {
                let are_within = items.iter().all(|(key, _)| span.contains(key));
                if *table != span.table || !are_within {
                    return Err(misfit);
                }
                let last = items.last().map(|(key, _)| key).filter(|_| !is_last);
                let rest = last.and_then(|last| span.cut(last)).map(Wanted::Items);
                whole = Some(span);
                if is_last { None } else { Some(rest.ok_or(misfit)?) }
            }
            // The table was dropped meanwhile. The log delivers the drop.
            (Wanted::Items(_), Content::NoSuchTable) => None,
            (Wanted::Requests { after }, Content::Requests(records)) => {
                let mut places = records.iter().map(RequestPlace::of);
                if !places.clone().is_sorted() || places.clone().any(|at| Some(at) <= after) {
                    return Err(misfit);
                }
                let rest = places.next_back().map(|after| Wanted::Requests { after: Some(after) });
                if is_last { None } else { Some(rest.ok_or(misfit)?) }
            }
            _ => return Err(misfit),
        };
        if let Some(rest) = rest {
            self.wanted.push_front(rest);
        }
        self.goal.seen.join(&until);
        self.ready = Some((content, whole));
        Ok(())
    }
}

/// The reason why a donor's streams cannot be adopted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum NotAdopted {
    /// The donor has a different history of a stream, or a longer history of this replica.
    #[error("the peer knows another history of {origin}")]
    Forked {
        /// The stream.
        origin: ReplicaId,
    },
    /// The donor applied a change that is quarantined here, and its states may include the effects.
    #[error("the peer shows {dot}, which is set aside here")]
    SetAside {
        /// The change.
        dot: Dot,
    },
    /// The donor's quarantined changes would exceed the local limit.
    #[error("with those of the peer more than {max} changes would be set aside")]
    TooManyExceptions {
        /// The maximum number of quarantined changes.
        max: usize,
    },
    /// The donor lists this region as a member but, still catching up itself, has not applied the addition.
    /// With its streams, this region would be mistaken for an earlier incarnation.
    #[error("the peer has yet to apply {since}, which added this region")]
    BeforeTheAddition {
        /// The change.
        since: Dot,
    },
}

/// The progress that a recipient adopts from its donor.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct Adopted {
    /// The streams in which the donor is ahead.
    pub streams: Streams,
    /// The donor's quarantined changes in the adopted ranges.
    pub exceptions: Exceptions,
}

impl Head {
    /// Returns the streams in which this head is ahead of `ours`, with their quarantined changes. `set_aside`
    /// is the recipient's own quarantine.
    pub fn adoptable(
        &self,
        own: ReplicaId,
        (ours, set_aside): (&Streams, &Exceptions),
    ) -> Result<Adopted, NotAdopted> {
        self.check_addition(own.region, ours)?;
        let is_shown = |dot: &Dot| {
            dot.seq <= self.streams.get(&dot.replica).seq && !self.exceptions.contains(dot)
        };
        if let Some(dot) = set_aside.dots().find(is_shown) {
            return Err(NotAdopted::SetAside { dot });
        }
        let mut adopted = Adopted::default();
        for (origin, theirs) in self.streams.iter() {
            let here = ours.get(&origin);
            let is_other = theirs.seq == here.seq && theirs.hash != here.hash;
            if is_other || (origin == own && theirs.seq > here.seq) {
                return Err(NotAdopted::Forked { origin });
            }
            if theirs.seq > here.seq {
                adopted.streams.set(origin, theirs);
            }
        }
        let is_new = |(dot, _): &(Dot, _)| {
            let origin = &dot.replica;
            ours.get(origin).seq < dot.seq && dot.seq <= adopted.streams.get(origin).seq
        };
        adopted.exceptions = self.exceptions.iter().filter(is_new).collect();
        let max = Exceptions::CHANGES_MAX;
        if set_aside.len() + adopted.exceptions.len() > max {
            return Err(NotAdopted::TooManyExceptions { max });
        }
        Ok(adopted)
    }

    /// Checks that this head or `ours` includes the change that added `own`, if there is one.
    pub fn check_addition(&self, own: RegionId, ours: &Streams) -> Result<(), NotAdopted> {
        let since = self.catalog.members().and_then(|members| members.member(own)?.since);
        let has = |streams: &Streams, dot: Dot| streams.get(&dot.replica).seq >= dot.seq;
        match since.filter(|since| !has(&self.streams, *since) && !has(ours, *since)) {
            Some(since) => Err(NotAdopted::BeforeTheAddition { since }),
            None => Ok(()),
        }
    }
}
