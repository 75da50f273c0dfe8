//! The region that receives a call proposes it to the agreement.
//!
//! It drafts the change on its own catalog. If another change comes first, it drafts again. It answers
//! without a change only after a majority has confirmed the catalog.

use core::time::Duration;
use std::sync::Arc;

use tokio::sync::oneshot;
use tokio::time::timeout;
use tombolo_agreement::{Proposal, RaftSnapshot, Status};
use tombolo_causality::{Dot, ReplicaId};
use tombolo_protocol::seal;
use tombolo_replication::leader::{CatalogCommand, CatalogDraft};

use super::{CatalogOrder, OrderError};
use crate::cluster::agreement::AgreementInput;
use crate::error::SubmitError;
use crate::host::clock::random;
use crate::leader::{CheckWritable, DraftChange, DraftedChange};

const RESEND_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Agreed {
    /// This change executed the call.
    Done(Dot),
    /// The catalog was already as requested: by this change, or from the founding if `None`.
    Unchanged(Option<Dot>),
}

/// One call, over all its attempts.
struct ProposalAttempts {
    id: u64,
    command: CatalogCommand,
    /// The state on which it was first proposed.
    proposed_on: Option<Arc<RaftSnapshot>>,
}

impl CatalogOrder {
    /// Proposes `command` and waits for a majority.
    pub(crate) async fn agree(&self, command: CatalogCommand) -> Result<Agreed, OrderError> {
        if !matches!(command, CatalogCommand::Upgrade { .. }) {
            self.await_first_record().await;
        }
        let id = random().map_err(|error| OrderError::Refused(unreadable(&error)))?;
        let mut call = ProposalAttempts { id, command, proposed_on: None };
        match timeout(self.wait, self.attempts(&mut call)).await {
            Ok(Ok(Some(agreed))) => return Ok(agreed),
            // A refusal is confirmed. After any other error a proposal may still be agreed.
            Ok(Err(error @ SubmitError::Refused(_))) => return Err(OrderError::Refused(error)),
            Ok(Err(error)) if call.proposed_on.is_none() => return Err(OrderError::Refused(error)),
            Ok(Ok(None) | Err(_)) | Err(_) => {}
        }
        let status = self.agreement.status();
        let own = self.links.own();
        Err(match status.last_leader.or(self.membership.members().sequencer()) {
            Some(leader) if leader != own => OrderError::Elsewhere(leader),
            _ if call.proposed_on.is_some() => OrderError::Undecided(status.silent.clone()),
            _ => OrderError::Unsettled(status.silent.clone()),
        })
    }

    pub(super) async fn check_writable(&self) -> Result<(), SubmitError> {
        if !self.membership_status.is_member() {
            return Err(SubmitError::NotAMember);
        }
        self.leader.send(CheckWritable).await.unwrap_or(Err(SubmitError::Stopping))
    }

    /// Drafts and proposes until the call is decided. Returns `None` if a proposal's outcome can no longer be
    /// determined.
    async fn attempts(&self, call: &mut ProposalAttempts) -> Result<Option<Agreed>, SubmitError> {
        self.check_writable().await?;
        let mut guard = None;
        loop {
            let (stream, state) = self.until(|it| it.stream.zip(it.snapshot.clone())).await?;
            let DraftedChange { draft, basis, hash_before } =
                self.draft(call, stream, &state).await?;
            // The draft may rest on this call's own change, which the log can bring before Raft does.
            let may_be_done = call.proposed_on.is_some() && !state.frontier.descends(&basis);
            let mut is_current = true;
            if may_be_done || !matches!(draft, Ok(CatalogDraft::Change(_))) {
                guard = None;
                is_current = basis.descends(&self.confirm_leader().await?.frontier);
            }
            let status = self.agreement.status();
            if call.done(&status).is_some() || !call.is_traceable(&status) {
                return Ok(call.done(&status));
            }
            if !is_current {
                continue;
            }
            let sealed = match draft? {
                CatalogDraft::Unchanged(by) => return Ok(Some(Agreed::Unchanged(by))),
                CatalogDraft::Change(change) => {
                    seal(*change).map_err(|error| unreadable(&error))?
                }
            };
            if guard.is_none() {
                guard = Some(self.agreement.proposal_lock.lock().await);
            }
            let dot = sealed.change.dot;
            let change = sealed.bytes.to_vec();
            let hash_before = hash_before.0;
            self.propose(call, Proposal { call: call.id, dot, basis, hash_before, change }).await?;
            if let Some(done) = call.done(&self.agreement.status()) {
                return Ok(Some(done));
            }
        }
    }

    async fn draft(
        &self,
        call: &ProposalAttempts,
        stream: ReplicaId,
        state: &RaftSnapshot,
    ) -> Result<DraftedChange, SubmitError> {
        self.until_applied(&state.frontier).await?;
        let command = call.command.clone();
        let frontier = state.frontier.clone();
        let (reply, drafted) = oneshot::channel();
        let sent = self.leader.send(DraftChange { command, stream, frontier, reply }).await;
        sent.map_err(|_| SubmitError::Stopping)?;
        drafted.await.unwrap_or(Err(SubmitError::Stopping))
    }

    /// Sends a proposal, and waits a while for the next agreed change or another leader.
    async fn propose(
        &self,
        call: &mut ProposalAttempts,
        proposal: Proposal,
    ) -> Result<(), SubmitError> {
        let stream = Some(proposal.dot.replica);
        let basis = proposal.basis.clone();
        let is_open = |status: &Status| {
            status.stream == stream
                && status.snapshot.as_ref().is_some_and(|it| basis.descends(&it.frontier))
        };
        let status = self.agreement.status();
        if !is_open(&status) {
            return Ok(());
        }
        call.proposed_on = call.proposed_on.take().or_else(|| status.snapshot.clone());
        self.agreement.send(AgreementInput::Propose(Box::new(proposal))).await?;
        let closed = self.until(|status| (!is_open(status)).then_some(()));
        timeout(RESEND_INTERVAL, closed).await.unwrap_or(Ok(()))
    }
}

impl ProposalAttempts {
    fn done(&self, status: &Status) -> Option<Agreed> {
        let mut recent = status.snapshot.as_ref()?.recent.iter();
        recent.find(|agreed| agreed.call == self.id).map(|agreed| Agreed::Done(agreed.dot))
    }

    /// Returns true if the status lists every change agreed since the first proposal.
    fn is_traceable(&self, status: &Status) -> bool {
        let Some(then) = &self.proposed_on else { return true };
        status.snapshot.as_ref().is_some_and(|now| {
            let are_listed = now.changes <= then.changes + now.recent.len() as u64;
            now.group == then.group && are_listed || then.frontier.descends(&now.frontier)
        })
    }
}

fn unreadable(error: &dyn std::error::Error) -> SubmitError {
    SubmitError::Unreadable { detail: error.to_string() }
}
