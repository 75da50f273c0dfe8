//! The leader recognizes repeated requests by the ledger, and lets its records age.

use std::sync::Arc;

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_replication::idempotency::{LedgerLookup, LedgerRecord, RequestIdentity};
use tombolo_replication::scheduler::{Sender, Ticket};

use super::scheduled::{Requests, Scheduled};
use super::{LeaderActor, send_reply};
use crate::error::SubmitError;
use crate::host::clock::instant;

/// Looks up the answer that any region gave to an idempotent request. The reply comes once it is durable
/// here.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct Recall {
    pub(crate) request: RequestIdentity,
    pub(crate) reply: oneshot::Sender<Result<Option<Arc<LedgerRecord>>, SubmitError>>,
}

impl Scheduled for Recall {
    fn sender(&self) -> Sender {
        Sender::Reader
    }

    fn requests(&self) -> Requests<'_> {
        Box::new(core::iter::once(self.request))
    }

    fn refuse(self, error: SubmitError) {
        send_reply(self.reply, Err(error));
    }

    fn run(self, _: Ticket, leader: &mut LeaderActor, _: &mut Context<LeaderActor>) {
        let Self { request, reply } = self;
        // A lookup writes nothing, so it needs no free space.
        if leader.is_ending() {
            return send_reply(reply, Err(SubmitError::Stopping));
        }
        match leader.repeated(Some(request)) {
            Ok(None) => send_reply(reply, Ok(None)),
            Ok(Some((record, _))) => {
                leader.when_durable(move |result| send_reply(reply, result.map(|()| Some(record))));
            }
            Err(error) => leader.decline(error, reply),
        }
    }
}

impl LeaderActor {
    /// Returns the record of a request that was already executed, with the lookup that found it.
    pub(super) fn repeated(
        &mut self,
        request: Option<RequestIdentity>,
    ) -> Result<Option<(Arc<LedgerRecord>, LedgerLookup)>, SubmitError> {
        let Some(request) = request else { return Ok(None) };
        let lookup = match self.overlay.look_up(&request) {
            Ok(lookup) => lookup,
            // Nothing is staged yet, so an unreachable database fails only this request, and the region keeps running.
            Err(error) => {
                return Err(match error.database() {
                    Some(cause) => cause.clone().into(),
                    None => self.unreadable(&error),
                });
            }
        };
        #[cfg(feature = "planted-bugs")]
        let lookup = crate::planted::forget_stored_keys(lookup);
        let Some(record) = self.machine.repeated(&request, &lookup)? else { return Ok(None) };
        if lookup.stored > 0 {
            self.metrics.repeated_from_state.inc();
        }
        Ok(Some((record, lookup)))
    }

    /// Fails if clients' writes are refused now. A region that leaves its space still repeats the answers that it has
    /// recorded for any of `requests`, because the other members may lack them.
    pub(super) fn check_admission_of(
        &mut self,
        mut requests: impl Iterator<Item = RequestIdentity>,
    ) -> Result<(), SubmitError> {
        match self.check_admission() {
            Err(SubmitError::Leaving)
                if requests.any(|request| matches!(self.repeated(Some(request)), Ok(Some(_)))) =>
            {
                Ok(())
            }
            checked => checked,
        }
    }

    /// Advances the ledger's clock, and has it stored from time to time.
    pub(super) fn age_requests(&mut self, ctx: &mut Context<Self>) {
        self.overlay.set_uptime(instant() - self.started);
        if self.commit_error().is_none()
            && let Some(sealed) = self.overlay.age_requests()
        {
            self.materialize(sealed, ctx);
        }
    }
}
