//! The reconciler finds the items that differ from a peer's and repairs them in both regions.
//!
//! ```text
//!  Read ─▶ storage ─▶ Compare ─▶ peer: the same │ its list ─▶ Load ─▶ storage ─▶ Offer ─▶ peer joins
//!                                                                                  Join ◀─ its states
//! ```
//!
//! It initiates the comparison, and the peer only responds ([`to_join`]). It keeps no state between runs,
//! because a stored digest tree could itself be corrupt. A change in flight is no difference ([`verdict()`]):
//! its item is rechecked a few times and then counted. A repair joins both states and never overwrites one
//! with the other.
//!
//! The outstanding spans, the items per span and the rounds are bounded. The caller handles all timing.

mod conclusion;
mod messages;
mod round;
mod span;
mod steps;
mod survey;
#[cfg(test)]
mod tests;
mod timeout;
mod verdict;

use std::collections::{BTreeMap, VecDeque};

use tombolo_causality::{Dot, RegionId, VersionVector};

pub use self::conclusion::{ComparisonContext, Conclusion, Findings};
pub use self::messages::{Compare, Compared, Comparison, ItemCopy, Offer, Offered};
use self::round::{RepairRound, RepairStep, SuspectItems};
use self::span::differing;
pub use self::span::{ItemDigest, Span};
pub use self::steps::{Input, Limits, Listing, Output};
pub use self::survey::{ComparisonOutcome, Survey};
pub use self::timeout::{LogTimeout, WAIT_MS_MAX};
pub use self::verdict::{ItemVerdict, ObservedCopy, to_join, verdict};
use crate::{Digest, TableId};

/// The error for a response that does not match its request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{what} does not match the request")]
pub struct UnexpectedResponse {
    /// The kind of response.
    pub what: &'static str,
}

/// The status of a table that the peer lacks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Absence {
    /// The drop may be in flight, so the reconciler waits for the peer's vector.
    Awaited,
    /// The wait has ended, and the table is compared again.
    Retried,
    /// The peer has lost the table.
    Certain,
}

/// The initiator's state machine for a comparison with one peer.
#[derive(Debug)]
pub struct Reconciler {
    limits: Limits,
    authority: Vec<RegionId>,
    /// The changes that only the peer has quarantined. It joins no state that may include them.
    peer_only_quarantined: Vec<Dot>,
    spans: VecDeque<Span>,
    is_reading: bool,
    pending: VecDeque<(u64, Listing)>,
    suspects: VecDeque<SuspectItems>,
    round: Option<RepairRound>,
    absent: BTreeMap<TableId, Absence>,
    requests: u64,
    findings: Findings,
}

impl Reconciler {
    /// Creates a reconciler for `tables`, backed in disputes by the regions in `authority`.
    pub fn new(
        limits: Limits,
        tables: impl IntoIterator<Item = TableId>,
        authority: Vec<RegionId>,
    ) -> Self {
        Self {
            limits,
            authority,
            peer_only_quarantined: Vec::new(),
            spans: tables.into_iter().map(Span::of).collect(),
            is_reading: false,
            pending: VecDeque::new(),
            suspects: VecDeque::new(),
            round: None,
            absent: BTreeMap::new(),
            requests: 0,
            findings: Findings::default(),
        }
    }

    /// Sets the changes that only the peer has quarantined.
    #[must_use]
    pub fn with_peer_only_quarantined(self, peer_only_quarantined: Vec<Dot>) -> Self {
        Self { peer_only_quarantined, ..self }
    }

    /// Returns the initial actions.
    pub fn begin(&mut self) -> Vec<Output> {
        let mut outputs = Vec::new();
        self.advance(&mut outputs);
        outputs
    }

    /// Handles one event.
    pub fn handle(&mut self, input: Input) -> Result<Vec<Output>, UnexpectedResponse> {
        let mut outputs = Vec::new();
        let unexpected = UnexpectedResponse { what: "a response" };
        match input {
            Input::Read { listing, rest } => outputs.extend(self.read(listing, rest)),
            Input::Compared(compared) => outputs.extend(self.compared(compared)?),
            Input::Awaited { table } => {
                self.absent.insert(table, Absence::Retried);
                self.spans.push_back(Span::of(table));
            }
            Input::Loaded { vector, horizon, items } => {
                let request = self.next_request();
                let authority = self.authority.clone();
                let round = self.round.as_mut().ok_or(unexpected)?;
                outputs.extend(round.loaded(request, authority, vector, horizon, items)?);
            }
            Input::Offered(offered) => {
                let round = self.round.as_mut().ok_or(unexpected)?;
                outputs.extend(round.offered(
                    offered,
                    &self.peer_only_quarantined,
                    &mut self.findings,
                )?);
            }
            Input::Joined { left_over } => {
                if let Some(round) = &mut self.round {
                    round.joined(left_over, &mut self.findings);
                }
            }
        }
        self.advance(&mut outputs);
        Ok(outputs)
    }

    fn advance(&mut self, out: &mut Vec<Output>) {
        let outstanding = self.pending.len() + self.suspects.len();
        if !self.is_reading
            && outstanding < self.limits.spans_max
            && let Some(span) = self.spans.pop_front()
        {
            self.is_reading = true;
            out.push(Output::Read(span));
        }
        while let Some(mut round) = self.round.take().or_else(|| self.next_round()) {
            match round.next() {
                RepairStep::Finished => {
                    let again = round.finish(self.limits.rounds_max, &mut self.findings);
                    self.suspects.extend(again);
                }
                step => {
                    self.round = Some(round);
                    if let RepairStep::Load(load) = step {
                        out.push(load);
                    }
                    break;
                }
            }
        }
        let awaits = self.absent.values().any(|absence| *absence == Absence::Awaited);
        let is_idle = !self.is_reading && self.pending.is_empty() && self.round.is_none();
        if is_idle && let Some(span) = self.spans.pop_front() {
            // The rounds that filled the window have ended without a request, so no input will follow.
            self.is_reading = true;
            out.push(Output::Read(span));
        } else if is_idle && !awaits {
            out.push(Output::Done(self.findings));
        }
    }

    fn next_round(&mut self) -> Option<RepairRound> {
        self.suspects.pop_front().map(RepairRound::new)
    }

    fn read(&mut self, listing: Option<Listing>, rest: Option<Span>) -> Option<Output> {
        self.is_reading = false;
        if let Some(rest) = rest {
            self.spans.push_front(rest);
        }
        let listing = listing?;
        let compare = Compare {
            request: self.next_request(),
            vector: listing.vector.clone(),
            span: listing.span.clone(),
            digest: Digest::of_items(&listing.items),
        };
        self.pending.push_back((compare.request, listing));
        Some(Output::Compare(compare))
    }

    fn compared(&mut self, compared: Compared) -> Result<Option<Output>, UnexpectedResponse> {
        let Compared { request, vector, answer } = compared;
        let unexpected = UnexpectedResponse { what: "a comparison response" };
        let (_, mut listing) = self
            .pending
            .pop_front()
            .filter(|(pending, _)| *pending == request)
            .ok_or(unexpected)?;
        self.findings.spans += 1;
        let table = listing.span.table;
        match answer {
            Comparison::Same => self.findings.compared_items += listing.items.len() as u64,
            Comparison::NoSuchTable => return Ok(self.without_table(table, vector)),
            Comparison::Differs { items, up_to } => {
                let last = items.last().map(|(key, _)| key);
                let are_within = items.iter().all(|(key, _)| listing.span.contains(key));
                let reaches = up_to.as_ref().is_none_or(|up_to| {
                    listing.span.contains(up_to) && last.is_none_or(|last| last <= up_to)
                });
                if !are_within || !reaches {
                    return Err(unexpected);
                }
                if let Some(up_to) = &up_to {
                    self.spans.extend(listing.span.split_after(up_to));
                }
                let ours = listing.items.partition_point(|(key, _)| listing.span.contains(key));
                let (keys, compared) = differing(&listing.items[..ours], &items);
                self.findings.compared_items += compared;
                let keys = keys.into();
                let common = vector
                    .iter()
                    .map(|(replica, seq)| (replica, seq.min(listing.vector.get(&replica))))
                    .collect();
                self.suspects.push_back(SuspectItems { table, keys, vector, common, rounds: 0 });
            }
        }
        Ok(None)
    }

    fn without_table(&mut self, table: TableId, vector: VersionVector) -> Option<Output> {
        // One span is enough to detect a missing table.
        self.spans.retain(|span| span.table != table);
        if !vector.contains(&table.0) {
            // The peer has not received the definition yet.
            return None;
        }
        match self.absent.get(&table) {
            None => {
                self.absent.insert(table, Absence::Awaited);
                Some(Output::Await { table, vector })
            }
            Some(Absence::Retried) => {
                self.absent.insert(table, Absence::Certain);
                self.findings.missing_tables += 1;
                None
            }
            Some(Absence::Awaited | Absence::Certain) => None,
        }
    }

    fn next_request(&mut self) -> u64 {
        self.requests += 1;
        self.requests
    }
}
