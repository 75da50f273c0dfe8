//! The leader recognizes repeated requests by the ledger, and lets its records age.

use std::sync::Arc;

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_replication::idempotency::{LedgerLookup, LedgerRecord, RequestIdentity};
use tombolo_replication::leader::WriteRefusal;

use super::fetching::{Items, ReadsItems, Requests};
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

impl Handler<Recall> for LeaderActor {
    type Result = ();

    fn handle(&mut self, recall: Recall, ctx: &mut Self::Context) {
        if self.is_fetch_queue_full() {
            send_reply(recall.reply, Err(SubmitError::Overloaded));
        } else if let Some(recall) = self.unless_fetching(recall, ctx) {
            self.recall(recall);
        }
    }
}

impl ReadsItems for Recall {
    fn items(&self) -> Items<'_> {
        Box::new(core::iter::empty())
    }

    fn requests(&self) -> Requests<'_> {
        Box::new(core::iter::once(self.request))
    }

    fn resume(self: Box<Self>, leader: &mut LeaderActor, _: &mut Context<LeaderActor>) {
        leader.recall(*self);
    }
}

impl LeaderActor {
    fn recall(&mut self, Recall { request, reply }: Recall) {
        // A lookup writes nothing, so it needs no free space.
        if self.is_failed || self.stopping.is_some() {
            return send_reply(reply, Err(SubmitError::Stopping));
        }
        match self.repeated(Some(request)) {
            // The ledger's capacity is checked when the request is decided.
            Ok(None) | Err(SubmitError::Refused(WriteRefusal::TooManyIdempotencyKeys { .. })) => {
                send_reply(reply, Ok(None));
            }
            Ok(Some((record, _))) => {
                self.when_durable(move |result| send_reply(reply, result.map(|()| Some(record))));
            }
            Err(error) => self.decline(error, reply),
        }
    }

    /// Returns the record of a request that was already executed, with the lookup that found it.
    pub(super) fn repeated(
        &mut self,
        request: Option<RequestIdentity>,
    ) -> Result<Option<(Arc<LedgerRecord>, LedgerLookup)>, SubmitError> {
        let Some(request) = request else { return Ok(None) };
        let lookup = match self.overlay.look_up(&request) {
            Ok(lookup) => lookup,
            // Nothing is staged yet, so the region outlasts a database that is away.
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

    /// False if `request` is known to be no repetition.
    pub(super) fn may_have_record(&mut self, request: &RequestIdentity) -> bool {
        // After an error the handler reads the record again, and reports that.
        let Ok(lookup) = self.overlay.look_up(request) else { return true };
        matches!(self.machine.repeated(request, &lookup), Ok(Some(_)))
    }

    /// Advances the ledger's clock, and has it stored from time to time.
    pub(super) fn age_requests(&mut self, ctx: &mut Context<Self>) {
        self.overlay.set_uptime(instant() - self.started);
        if self.admission_error().is_none()
            && let Some(sealed) = self.overlay.age_requests()
        {
            self.materialize(sealed, ctx);
        }
    }
}
