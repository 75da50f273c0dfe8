//! State transfer catches a region up when its peers' logs no longer hold the changes that it lacks.
//!
//! ```text
//!  StateHead ─▶ tables ─▶ items, span by span ─▶ idempotency records ─▶ adopt the head's streams ─▶ wait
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
//! The recipient asks for the head, and then once for all other parts. The donor streams those, so that the link's
//! bandwidth is the limit. Parts that arrive during a merge share the next one.

mod ahead;
pub mod coordinator;
mod horizon_check;
mod messages;
mod progress;
mod received;
#[cfg(test)]
mod tests;
mod truncations;

use std::collections::VecDeque;

use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};

pub use self::ahead::{PeerData, furthest_ahead, has_cluster_data};
pub use self::horizon_check::HorizonCheck;
pub use self::messages::{
    CausalBound, Donor, PartContent, PartSelector, Pull, PullAll, Pulled, RecordPosition, StateHead,
};
pub use self::progress::{TransferPhase, TransferProgress};
use self::received::ReceivedParts;
pub use self::truncations::EndOfLog;
use crate::reconciler::{Span, UnexpectedResponse};
use crate::{Exceptions, Streams};

/// An event for a state transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The donor has responded.
    Pulled(Pulled),
    /// The connection failed, so the outstanding pull gets no response.
    Disconnected,
    /// The answer to [`Output::Merge`], once it is durable.
    Merged,
    /// The answer to [`Output::Adopt`], once it is durable.
    Adopted,
    /// The answer to [`Output::Wait`].
    Visible,
}

/// An action that a state transfer requests.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Output {
    /// Network: ask the donor for one part.
    Pull(Pull),
    /// Network: ask the donor to stream all remaining parts.
    PullAll(PullAll),
    /// Storage: persist the goal before any later action. The region must reach it before serving.
    Persist(TransferGoal),
    /// Leader: merge these items, idempotency records or tables.
    Merge {
        /// The part.
        content: PartContent,
        /// The key range that a part with items covers. The donor has no other items in it.
        span: Option<Span>,
    },
    /// Leader: adopt these stream positions.
    Adopt(StateHead),
    /// Report when this vector is visible.
    Wait(VersionVector),
    /// The region may serve requests again.
    Done,
}

/// The condition for a recipient to serve requests again.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TransferGoal {
    /// The changes that must be visible.
    pub seen: CausalBound,
    /// True if all parts are merged and the streams adopted. The log delivers the rest.
    pub is_adopted: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TransferStage {
    Pulling,
    Adopting,
    Waiting,
    Done,
}

/// The parts that the current connection has asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Asked {
    Nothing,
    OnePart,
    /// The donor streams all remaining parts.
    All,
}

/// The recipient's state machine for a transfer from one donor.
#[derive(Debug)]
pub struct StateTransfer {
    goal: TransferGoal,
    persisted: TransferGoal,
    head: Option<StateHead>,
    wanted: VecDeque<PartSelector>,
    /// The number and the selector of the next part. It is set until the last part has arrived.
    pulling: Option<(u64, PartSelector)>,
    asked: Asked,
    ready: ReceivedParts,
    /// The items and idempotency records that have arrived.
    received: u64,
    is_merging: bool,
    stage: TransferStage,
    requests: u64,
}

impl StateTransfer {
    /// Starts a transfer, or resumes one from its persisted goal.
    pub fn new(persisted: TransferGoal) -> Self {
        let stage =
            if persisted.is_adopted { TransferStage::Waiting } else { TransferStage::Pulling };
        let wanted = if persisted.is_adopted { None } else { Some(PartSelector::StateHead) };
        Self {
            goal: persisted.clone(),
            persisted,
            head: None,
            wanted: wanted.into_iter().collect(),
            pulling: None,
            asked: Asked::Nothing,
            ready: ReceivedParts::default(),
            received: 0,
            is_merging: false,
            stage,
            requests: 0,
        }
    }

    /// Starts a full transfer, even if another donor's streams are already adopted.
    pub fn restart(persisted: TransferGoal) -> Self {
        let goal = TransferGoal { is_adopted: false, ..persisted.clone() };
        Self { persisted, ..Self::new(goal) }
    }

    /// Returns the goal that was last handed to storage.
    pub fn persisted(&self) -> TransferGoal {
        self.persisted.clone()
    }

    /// Returns all changes that the received parts may have seen, including parts not yet merged.
    pub fn reported(&self) -> &CausalBound {
        &self.goal.seen
    }

    /// Returns true if the transfer can resume from a donor that reconnects with `visible`.
    ///
    /// A donor that has lost changes since its first part would omit them from later parts. The changes that
    /// its items may have seen prove nothing, because it may still be waiting for those items itself.
    pub fn can_resume_with(&self, visible: &VersionVector) -> bool {
        self.head.as_ref().is_none_or(|head| visible.descends(&head.streams.vector()))
    }

    /// Returns true if the donor has not sent its first part yet.
    pub fn awaits_head(&self) -> bool {
        self.head.is_none()
    }

    /// Returns true until the last part has arrived.
    pub fn awaits_parts(&self) -> bool {
        self.pulling.is_some()
    }

    /// Returns false while enough parts wait for their merge. The caller then reads no more.
    pub fn has_room(&self) -> bool {
        self.ready.has_room()
    }

    /// Returns the initial actions.
    pub fn begin(&mut self) -> Vec<Output> {
        let mut outputs = Vec::new();
        if self.stage == TransferStage::Waiting {
            outputs.push(Output::Wait(self.goal.seen.streams.vector()));
        }
        self.advance(&mut outputs);
        outputs
    }

    /// Handles one event.
    pub fn handle(&mut self, input: Input) -> Result<Vec<Output>, UnexpectedResponse> {
        let mut outputs = Vec::new();
        match (input, self.stage) {
            (Input::Pulled(pulled), TransferStage::Pulling) => self.pulled(pulled)?,
            (Input::Disconnected, TransferStage::Pulling) => {
                self.asked = Asked::Nothing;
                if let Some((_, part)) = self.pulling.take() {
                    self.wanted.push_front(part);
                }
            }
            (Input::Merged, TransferStage::Pulling) => self.is_merging = false,
            (Input::Adopted, TransferStage::Adopting) => {
                self.goal.is_adopted = true;
                self.stage = TransferStage::Waiting;
                self.persist(&mut outputs);
                outputs.push(Output::Wait(self.goal.seen.streams.vector()));
            }
            (Input::Visible, TransferStage::Waiting) => {
                self.stage = TransferStage::Done;
                outputs.push(Output::Done);
            }
            _ => return Err(UnexpectedResponse { what: "a response" }),
        }
        self.advance(&mut outputs);
        Ok(outputs)
    }

    fn advance(&mut self, out: &mut Vec<Output>) {
        if self.stage != TransferStage::Pulling {
            return;
        }
        if !self.is_merging
            && let Some((content, span)) = self.ready.pop()
        {
            self.is_merging = true;
            self.persist(out);
            out.push(Output::Merge { content, span });
        }
        if self.pulling.is_none()
            && let Some(part) = self.wanted.pop_front()
        {
            self.requests += 1;
            self.pulling = Some((self.requests, part.clone()));
            let request = self.requests;
            // A donor before protocol 7 ends a connection that asks for a stream from within a table. So each connection
            // pulls one part of such a table first, and the copy still advances.
            let resumes_table = matches!(&part, PartSelector::Items(span) if span.after.is_some());
            if part == PartSelector::StateHead || resumes_table && self.asked == Asked::Nothing {
                self.asked = Asked::OnePart;
                out.push(Output::Pull(Pull { request, part }));
            } else if self.asked != Asked::All {
                self.asked = Asked::All;
                let parts = [part].into_iter().chain(self.wanted.iter().cloned()).collect();
                out.push(Output::PullAll(PullAll { request, parts }));
            }
        }
        let is_over = self.pulling.is_none() && !self.is_merging;
        if is_over && let Some(head) = self.head.take() {
            assert!(
                self.wanted.is_empty() && self.ready.is_empty(),
                "streams are adopted only after all parts are merged"
            );
            self.stage = TransferStage::Adopting;
            out.push(Output::Adopt(head));
        }
    }

    fn persist(&mut self, out: &mut Vec<Output>) {
        if self.goal != self.persisted {
            self.persisted = self.goal.clone();
            out.push(Output::Persist(self.goal.clone()));
        }
    }

    fn pulled(&mut self, pulled: Pulled) -> Result<(), UnexpectedResponse> {
        let Pulled { request, until, content, is_last } = pulled;
        let expected = self.pulling.take().filter(|(expected, _)| *expected == request);
        let (_, mut part) = expected.ok_or(PartSelector::MISMATCH)?;
        if let Some(rest) = part.split_after(&content, is_last)? {
            self.wanted.push_front(rest);
        }
        let mut span = None;
        match (part, &content) {
            (_, PartContent::StateHead(head)) => {
                let tables =
                    head.catalog.iter().map(|table| PartSelector::Items(Span::of(table.id)));
                self.wanted.extend(tables);
                self.wanted.push_back(PartSelector::Requests { after: None });
                self.head = Some(head.clone());
            }
            (PartSelector::Items(covered), PartContent::Items { items, .. }) => {
                self.received += items.len() as u64;
                span = Some(covered);
            }
            (_, PartContent::Requests(records)) => self.received += records.len() as u64,
            _ => {}
        }
        self.goal.seen.join(&until);
        self.ready.push(content, span);
        Ok(())
    }
}

/// The reason why a donor's streams cannot be adopted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum AdoptionError {
    /// The donor has a different history of a stream, or a longer history of this replica.
    #[error("the peer has a different history of replica {origin}")]
    Forked {
        /// The stream.
        origin: ReplicaId,
    },
    /// The donor applied a change that is quarantined here, and its states may include the effects.
    #[error("the peer has applied change {dot}, which is quarantined here")]
    Quarantined {
        /// The change.
        dot: Dot,
    },
    /// The donor's quarantined changes would exceed the local limit.
    #[error("the peer's quarantined changes would exceed this region's limit of {max}")]
    TooManyExceptions {
        /// The maximum number of quarantined changes.
        max: usize,
    },
    /// The donor lists this region as a member but, still catching up itself, has not applied the addition.
    /// With its streams, this region would be mistaken for an earlier incarnation.
    #[error("the peer has not yet applied change {since}, which added this region")]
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

impl StateHead {
    /// Returns the streams in which this head is ahead of `ours`, with their quarantined changes.
    /// `quarantined` is the recipient's own quarantine.
    pub fn adoptable(
        &self,
        own: ReplicaId,
        (ours, quarantined): (&Streams, &Exceptions),
    ) -> Result<Adopted, AdoptionError> {
        self.check_addition(own.region, ours)?;
        let is_visible = |dot: &Dot| {
            dot.seq <= self.streams.get(&dot.replica).seq && !self.exceptions.contains(dot)
        };
        if let Some(dot) = quarantined.dots().find(is_visible) {
            return Err(AdoptionError::Quarantined { dot });
        }
        let mut adopted = Adopted::default();
        for (origin, theirs) in self.streams.iter() {
            let local = ours.get(&origin);
            let is_other = theirs.seq == local.seq && theirs.hash != local.hash;
            if is_other || (origin == own && theirs.seq > local.seq) {
                return Err(AdoptionError::Forked { origin });
            }
            if theirs.seq > local.seq {
                adopted.streams.set(origin, theirs);
            }
        }
        let is_new = |(dot, _): &(Dot, _)| {
            let origin = &dot.replica;
            ours.get(origin).seq < dot.seq && dot.seq <= adopted.streams.get(origin).seq
        };
        adopted.exceptions = self.exceptions.iter().filter(is_new).collect();
        let max = Exceptions::CHANGES_MAX;
        if quarantined.len() + adopted.exceptions.len() > max {
            return Err(AdoptionError::TooManyExceptions { max });
        }
        Ok(adopted)
    }

    /// Checks that this head or `ours` includes the change that added `own`, if there is one.
    pub fn check_addition(&self, own: RegionId, ours: &Streams) -> Result<(), AdoptionError> {
        let since = self.catalog.members().and_then(|members| members.member(own)?.since);
        let has = |streams: &Streams, dot: Dot| streams.get(&dot.replica).seq >= dot.seq;
        match since.filter(|since| !has(&self.streams, *since) && !has(ours, *since)) {
            Some(since) => Err(AdoptionError::BeforeTheAddition { since }),
            None => Ok(()),
        }
    }
}
