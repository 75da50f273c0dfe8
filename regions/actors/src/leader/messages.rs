//! The leader actor handles these messages, and gives these answers.

use std::sync::Arc;

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_causality::{Dot, RegionId, Session, VersionVector};
use tombolo_protocol::RefusalCode;
use tombolo_replication::idempotency::LedgerRecord;
use tombolo_replication::leader::{DecidedItem, ExpiredConflicts, PerItem};
use tombolo_replication::request::Failure;
use tombolo_replication::{ItemKey, Streams};
use tombolo_storage::Prefetched;

use super::{CommitWaiter, LeaderActor, OpenDelivery};
use crate::error::SubmitError;
use crate::status::metrics::WriteTimes;

/// Applies remote changes, given in causal order. The reply comes once they are staged and the leader has
/// capacity for more, or at once if one is rejected.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct ApplyDelivery {
    pub(crate) delivery: OpenDelivery,
    pub(crate) prefetched: Prefetched,
    pub(crate) reply: oneshot::Sender<Result<(), Box<RejectedChange>>>,
}

/// A rejected change. The changes after it were dropped too.
#[derive(Debug)]
pub(crate) struct RejectedChange {
    pub(crate) dot: Dot,
    pub(crate) sender: RegionId,
    /// The refusal code for that peer.
    pub(crate) code: RefusalCode,
    pub(crate) detail: String,
    /// The leader's position in each stream.
    pub(crate) streams: Streams,
}

/// Expires old conflicts.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct Expire(pub(crate) ExpiredConflicts);

/// Proposes a collection horizon, for the sequencer only.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct ProposeHorizon {
    /// The confirmed time, if items have expired that the horizon does not cover.
    pub(crate) due_ms: Option<u64>,
    pub(crate) horizon: VersionVector,
}

/// Replies once everything decided so far is durable.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct AwaitDurable {
    pub(crate) reply: oneshot::Sender<Result<(), SubmitError>>,
}

/// Commits and materializes everything, closes the state, and stops. Dropping `done` signals the end.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct StopLeader {
    pub(crate) done: oneshot::Sender<()>,
}

impl Handler<ProposeHorizon> for LeaderActor {
    type Result = ();

    fn handle(
        &mut self,
        ProposeHorizon { horizon, due_ms }: ProposeHorizon,
        ctx: &mut Self::Context,
    ) {
        self.record_start(ctx);
        if self.admission_error().is_some() || self.scheduler.delays_horizons() {
            // The next round proposes it again.
            return;
        }
        match self.machine.decide_horizon(self.clock.now_ms(), horizon, due_ms) {
            Ok(None) => {}
            Ok(Some(change)) => {
                let dot = change.dot;
                let waiter =
                    CommitWaiter::Other(Box::new(move |result: Result<(), SubmitError>| {
                        tracing::debug!(
                            %dot,
                            agreed = result.is_ok(),
                            "proposed a new horizon for purging tombstones"
                        );
                    }));
                self.stage(change, None, ctx, waiter);
            }
            Err(refusal) => {
                tracing::debug!(%refusal, "cannot propose a tombstone purge");
            }
        }
    }
}

impl Handler<Expire> for LeaderActor {
    type Result = ();

    fn handle(&mut self, Expire(expired): Expire, _: &mut Self::Context) {
        self.machine.expire(expired);
    }
}

impl Handler<AwaitDurable> for LeaderActor {
    type Result = ();

    fn handle(&mut self, AwaitDurable { reply }: AwaitDurable, _: &mut Self::Context) {
        self.when_durable(move |result| super::send_reply(reply, result));
    }
}

impl Handler<StopLeader> for LeaderActor {
    type Result = ();

    fn handle(&mut self, StopLeader { done }: StopLeader, ctx: &mut Self::Context) {
        if self.is_failed {
            return ctx.stop();
        }
        self.stopping = Some(done);
        self.poll_scheduler(ctx);
        self.flush(ctx);
    }
}

/// The result of a write, new or repeated. The leader sends it once the write is durable.
#[derive(Clone, Debug)]
pub struct WriteAnswer {
    /// The write.
    pub dot: Dot,
    /// Its items.
    pub items: AnsweredItems,
    /// The times of the write's stages, or `None` for a repeated request.
    pub times: Option<WriteTimes>,
}

/// The items of an answer.
#[derive(Clone, Debug)]
pub enum AnsweredItems {
    /// This region has just written the items.
    Decided(PerItem<DecidedItem>),
    /// The request on these items was executed before, and this is its record.
    Repeated(Vec<ItemKey>, Arc<LedgerRecord>),
}

impl WriteAnswer {
    /// Builds the answer to a repeated request that settled a conflict. Returns `None` for other requests.
    pub(crate) fn recalled(record: Arc<LedgerRecord>) -> Option<Self> {
        let item = record.record.response.body.settled()?.item.clone();
        Some(Self::repeated(vec![item], record))
    }

    /// Builds the answer to a repeated request.
    pub(super) fn repeated(items: Vec<ItemKey>, record: Arc<LedgerRecord>) -> Self {
        Self { dot: record.dot, items: AnsweredItems::Repeated(items, record), times: None }
    }

    /// Returns the items and the record of a request that was executed before.
    pub fn repetition(&self) -> Option<(&[ItemKey], &LedgerRecord)> {
        match &self.items {
            AnsweredItems::Decided(_) => None,
            AnsweredItems::Repeated(items, record) => Some((items, record)),
        }
    }

    /// Adds the write and the versions of its items to `session`.
    pub fn record_in(&self, session: &mut Session) {
        session.record_write(self.dot);
        self.items.record_in(session);
    }
}

impl AnsweredItems {
    /// Returns the refusal of each item that a batch has refused.
    pub fn refusals(&self) -> Vec<Option<Failure>> {
        match self {
            Self::Decided(items) => items.iter().map(|it| it.effect.refusal().cloned()).collect(),
            Self::Repeated(_, record) => {
                record.responses().iter().map(|it| it.body.refusal().cloned()).collect()
            }
        }
    }

    /// Adds the versions of the items to `session`.
    pub fn record_in(&self, session: &mut Session) {
        match self {
            Self::Decided(items) => {
                for item in items {
                    session.record_read(item.state.context());
                }
            }
            Self::Repeated(_, record) => {
                record.responses().iter().for_each(|it| session.record_read(&it.context));
            }
        }
    }
}
