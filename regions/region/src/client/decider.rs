//! A retry must reach the region that may have applied its first attempt, even if another could answer it by now.
//!
//! ```text
//! a note names a peer ─▶ the record has arrived ─▶ this region repeats the answer
//!          │                      └─ not yet ────▶ that peer, or `forward_unanswered`
//!          └─ no note ─▶ this region has the session ─▶ this region
//!                                 └─ it lags ────▶ note a peer and pass on, unless this region has a record
//! ```
//!
//! A home and the consensus leader decide every attempt anyway, so their writes follow no note. A home is noted all
//! the same, because its table may lose it before the retry. Only the region that the client has asked keeps notes.

mod records;

use core::time::Duration;

use tombolo_actors::forwarding::NOT_DONE;
use tombolo_actors::{KeyedAttempt, RequestError, SubmitError};
use tombolo_causality::RegionId;
use tombolo_replication::idempotency::deciders::Decider;
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::ItemWrite;

pub(super) use self::records::KeyedRequest;
use self::records::Recorded;
use super::call::ClientCall;
use super::forwarding::{ForwardOutcome, PeerReply, misdirected};
use super::{Client, data_types};

/// One attempt of a keyed write, or of a part of a keyed batch.
pub(super) struct WriteAttempt<'a> {
    request: KeyedRequest<'a>,
    notes: KeyedAttempt<'a>,
}

/// The end of an offer to pass a call on to a peer.
pub(super) enum Passed {
    Answered(PeerReply),
    /// This region has the whole answer to an earlier attempt, which needs no session.
    Recorded,
    /// Nothing was done.
    Declined,
}

impl WriteAttempt<'_> {
    /// Returns true if an earlier attempt may have reached a peer.
    pub(super) fn has_peer(&self) -> bool {
        self.notes.peer().is_some()
    }
}

/// Ends `attempt` once its call has a result.
pub(super) fn finish(attempt: Option<&WriteAttempt<'_>>) {
    if let Some(attempt) = attempt {
        attempt.notes.finish();
    }
}

impl<'a> Client<'a> {
    /// Begins an attempt, if the request has a key and comes from its client.
    ///
    /// A region that leaves its space takes only its own keys. It may have relayed a retry while this request arrived.
    pub(super) fn begin_attempt<'r>(
        &self,
        request: Option<KeyedRequest<'r>>,
    ) -> Result<Option<WriteAttempt<'r>>, SubmitError>
    where
        'a: 'r,
    {
        let Some(request) = request.filter(|_| self.context.hop == Hop::First) else {
            return Ok(None);
        };
        let life = request.life(self.region.settings());
        let notes = self.region.peers().deciders().begin(request.keys(), life);
        // The check follows the beginning, so that a retry after it finds the running attempt.
        if !self.context.is_own_key && self.region.cluster().is_leaving_space() {
            notes.finish();
            return Err(SubmitError::Leaving);
        }
        Ok(Some(WriteAttempt { request, notes }))
    }

    /// If the caller only asks for this region's own keys, refuses a request unless one of its `parts` has been here.
    pub(super) async fn check_own_key(
        &mut self,
        parts: impl IntoIterator<Item = KeyedRequest<'_>>,
    ) -> Result<(), RequestError> {
        let own = self.region.name();
        if self.context.earlier_attempt != Some(own) {
            return Ok(());
        }
        for part in parts {
            if Box::pin(part.is_known(self.region, self.context)).await? {
                self.context.earlier_attempt = None;
                self.context.is_own_key = true;
                return Ok(());
            }
        }
        Err(misdirected(own).relayed())
    }
}

impl<'a> ClientCall<'a> {
    /// Returns the call's attempt if any region could decide `write`, as far as this one knows.
    pub(super) fn attempt_to_route(&mut self, write: &ItemWrite) -> Option<&'a WriteAttempt<'a>> {
        let is_alone = matches!(self.attempt?.request, KeyedRequest::Change(_));
        let view = self.region.data().borrow_view();
        let table = view.catalog().by_name(&write.table);
        if table.is_some_and(|table| table.shape.strategy.home().is_some()) {
            return None;
        }
        if self.guarantees.is_global
            || is_alone && table.is_some_and(|table| data_types::is_claim(table, &write.operation))
        {
            self.attempt = None;
        }
        self.attempt
    }

    /// Returns true if an earlier attempt may be in another region, which then waits for the session.
    pub(super) fn has_other_decider(&self, attempt: &WriteAttempt<'_>) -> bool {
        self.context.earlier_attempt.is_some() || attempt.has_peer()
    }

    /// Passes the call on to `peer`, unless an earlier attempt has another decider.
    pub(super) async fn pass_on(
        &self,
        peer: RegionId,
        peer_wait: Duration,
    ) -> Result<Passed, RequestError> {
        let Some(attempt) = self.attempt else {
            let reply = reply_of(self.forward(peer, peer_wait).await?);
            return Ok(reply.map_or(Passed::Declined, Passed::Answered));
        };
        if let Some(decider) = self.choose_peer(attempt) {
            return Ok(self
                .follow(attempt, decider)
                .await?
                .map_or(Passed::Recorded, Passed::Answered));
        }
        match attempt.request.recorded(self.region, self.context).await? {
            Recorded::All => Ok(Passed::Recorded),
            Recorded::Nothing if attempt.notes.pass_on(peer) => {
                let reply = self.send_noted(attempt, peer, peer_wait).await?;
                Ok(reply.map_or(Passed::Declined, Passed::Answered))
            }
            Recorded::Nothing | Recorded::Part => Ok(Passed::Declined),
        }
    }

    /// Forwards the call to `home`. It does not wait for the note, which matters only if the table loses its home.
    pub(super) async fn forward_to_home(
        &self,
        home: RegionId,
        peer_wait: Duration,
    ) -> Result<ForwardOutcome, RequestError> {
        let Some(WriteAttempt { notes, .. }) = self.attempt else {
            return self.forward(home, peer_wait).await;
        };
        // A former home stays the decider until the new one has taken an attempt.
        let noted = notes.peer().unwrap_or(home);
        notes.note(noted);
        let outcome = self.forward(home, peer_wait).await;
        if !may_be_applied(&outcome) {
            notes.withdraw();
        } else if noted != home {
            notes.note(home);
        }
        outcome
    }

    /// Makes this region the decider of `attempt`. Returns false, and changes nothing, if a peer may be.
    pub(super) fn choose_here(&self, attempt: &WriteAttempt<'_>) -> bool {
        self.context.earlier_attempt.is_none() && attempt.notes.choose_here()
    }

    /// Returns the peer that decides `attempt`. Without one, this region is the decider from now on.
    pub(super) fn choose_peer(&self, attempt: &WriteAttempt<'_>) -> Option<RegionId> {
        if self.context.earlier_attempt.is_some() {
            return self.context.earlier_attempt;
        }
        while let Decider::Peer(peer) = attempt.notes.choose() {
            if self.is_member(peer) {
                return Some(peer);
            }
            // A removed region has handed over all changes that will ever arrive.
            attempt.notes.forget();
        }
        None
    }

    fn is_member(&self, peer: RegionId) -> bool {
        self.region.cluster().members().listed().iter().any(|member| member.region == peer)
    }

    /// Returns the reply of `decider`, or `None` if this region can repeat its answer.
    pub(super) async fn follow(
        &self,
        attempt: &WriteAttempt<'_>,
        decider: RegionId,
    ) -> Result<Option<PeerReply>, RequestError> {
        if attempt.request.recorded(self.region, self.context).await? == Recorded::All {
            return Ok(None);
        }
        // The member that an outsider has chosen may have a note of its own, which a forwarded call would not follow.
        if self.context.earlier_attempt.is_none()
            && let Some(reply) = self.send_noted(attempt, decider, self.guarantees.timeout).await?
        {
            return Ok(Some(reply));
        }
        Err(RequestError::ForwardUnanswered { region: decider })
    }

    /// Forwards the call once its note is durable. Returns `None` if `peer` has not taken it.
    async fn send_noted(
        &self,
        attempt: &WriteAttempt<'_>,
        peer: RegionId,
        peer_wait: Duration,
    ) -> Result<Option<PeerReply>, RequestError> {
        attempt.notes.store().await?;
        let outcome = self.forward(peer, peer_wait).await;
        if !may_be_applied(&outcome) {
            attempt.notes.withdraw_durably().await?;
        }
        outcome.map(reply_of)
    }
}

/// Returns the peer's reply, unless it has not taken the call.
fn reply_of(outcome: ForwardOutcome) -> Option<PeerReply> {
    match outcome {
        ForwardOutcome::Answered(reply) if reply.status() != NOT_DONE => Some(reply),
        _ => None,
    }
}

fn may_be_applied(outcome: &Result<ForwardOutcome, RequestError>) -> bool {
    match outcome {
        Ok(ForwardOutcome::Answered(reply)) => !reply.is_refusal(),
        Ok(ForwardOutcome::Misdirected | ForwardOutcome::Unreachable) => false,
        Err(error) => matches!(error, RequestError::ForwardUnanswered { .. }),
    }
}
