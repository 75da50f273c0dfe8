//! The leader actor handles these messages.

use std::sync::Arc;

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_causality::{Dot, RegionId, VersionVector};
use tombolo_protocol::RefusalCode;
use tombolo_replication::leader::{ExpiredConflicts, MemberDecision, TableCommand};
use tombolo_replication::{Change, MemberCommand, Streams, TableName};
use tombolo_storage::Prefetched;

use super::{CommitWaiter, LeaderActor, OpenDelivery};
use crate::error::SubmitError;
use crate::host::clock::wall_ms;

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

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TableDecision {
    /// This change defined, altered or dropped the table.
    Done(Dot),
    /// This earlier change already made the table as requested, or executed the same request.
    Existing(Dot),
}

/// A table call, for the sequencer only. The reply comes once a new change is durable.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct DecideTable {
    pub(crate) command: TableCommand,
    pub(crate) reply: oneshot::Sender<Result<TableDecision, SubmitError>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MembersDecision {
    /// This change altered the membership.
    Done(Dot),
    /// The membership was already as requested: by this change, or from the founding if `None`.
    Unchanged(Option<Dot>),
}

/// A membership call, for the sequencer only. The reply comes once a new change is durable.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct DecideMembers {
    pub(crate) command: MemberCommand,
    pub(crate) reply: oneshot::Sender<Result<MembersDecision, SubmitError>>,
}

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

impl Handler<DecideTable> for LeaderActor {
    type Result = ();

    fn handle(&mut self, decide: DecideTable, ctx: &mut Self::Context) {
        let DecideTable { command, reply } = decide;
        if let Some(error) = self.admission_error() {
            return super::send_reply(reply, Err(error));
        }
        match self.repeated(command.request) {
            Ok(None) => {}
            Ok(Some((record, _))) => {
                let decision = TableDecision::Existing(record.dot);
                return self.when_durable(move |result| {
                    super::send_reply(reply, result.map(|()| decision));
                });
            }
            Err(error) => return self.decline(error, reply),
        }
        let name = command.name.clone();
        match self.machine.decide_table(wall_ms(), command) {
            Ok(Some(change)) => self.stage_table_change(change, reply, ctx),
            Ok(None) => self.table_exists(&name, reply),
            Err(refusal) => self.refuse(refusal, reply),
        }
    }
}

impl Handler<DecideMembers> for LeaderActor {
    type Result = ();

    fn handle(&mut self, decide: DecideMembers, ctx: &mut Self::Context) {
        let DecideMembers { command, reply } = decide;
        if let Some(error) = self.admission_error() {
            return super::send_reply(reply, Err(error));
        }
        let founding = Arc::clone(self.membership.founding());
        match self.machine.decide_members(wall_ms(), &founding, command) {
            Ok(MemberDecision::Change(change)) => {
                let decision = MembersDecision::Done(change.dot);
                let waiter =
                    CommitWaiter::Other(Box::new(move |result: Result<(), SubmitError>| {
                        super::send_reply(reply, result.map(|()| decision));
                    }));
                self.stage(*change, None, ctx, waiter);
            }
            // The earlier change may not be durable yet, so the caller waits for it.
            Ok(MemberDecision::Unchanged(by)) => {
                super::send_reply(reply, Ok(MembersDecision::Unchanged(by)));
            }
            Err(refusal) => self.refuse(refusal, reply),
        }
    }
}

impl Handler<ProposeHorizon> for LeaderActor {
    type Result = ();

    fn handle(
        &mut self,
        ProposeHorizon { horizon, due_ms }: ProposeHorizon,
        ctx: &mut Self::Context,
    ) {
        if self.admission_error().is_some() || self.scheduler.delays_horizons() {
            // The next round proposes it again.
            return;
        }
        match self.machine.decide_horizon(wall_ms(), horizon, due_ms) {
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

impl LeaderActor {
    /// Replies that the table is already as requested. The caller waits for that change, which may not be
    /// durable yet.
    fn table_exists(
        &self,
        name: &TableName,
        reply: oneshot::Sender<Result<TableDecision, SubmitError>>,
    ) {
        let table = self.machine.catalog().by_name(name.as_str());
        let decision = table.map(|table| TableDecision::Existing(table.last_changed_by()));
        super::send_reply(reply, decision.ok_or(SubmitError::Stopping));
    }

    fn stage_table_change(
        &mut self,
        change: Change,
        reply: oneshot::Sender<Result<TableDecision, SubmitError>>,
        ctx: &mut Context<Self>,
    ) {
        let decision = TableDecision::Done(change.dot);
        let waiter = CommitWaiter::Other(Box::new(move |result: Result<(), SubmitError>| {
            super::send_reply(reply, result.map(|()| decision));
        }));
        self.stage(change, None, ctx, waiter);
    }
}
