//! The leader decides all entries of a batch in one step, so that they share a sync unless the group fills first.
//!
//! It refuses the whole message, or takes all its tables. After that, a failure concerns only the entries that are
//! left.

use std::sync::Arc;
use std::time::{Duration, Instant};

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_replication::leader::{BatchEntries, Effect, SubBatch, WriteCommand, WriteRefusal};
use tombolo_replication::request::ErrorCode;
use tombolo_storage::Prefetched;

use super::fetching::{Items, ReadsItems, Requests};
use super::{AnsweredItems, LeaderActor, WriteAnswer, send_reply};
use crate::error::SubmitError;
use crate::host::clock::{instant, wall_ms};
use crate::status::metrics::WriteTimes;

/// A group closes once deciding its batches has taken as long as this many syncs. Otherwise it would gather all clients,
/// and the workers and the leader would wait for each other in turn.
const SYNC_TIMES_PER_GROUP: u32 = 5;

/// The entries of a batch. The reply comes when they are durable, and lists the sub-batches of each table.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct SubmitBatch {
    /// The entries of each table.
    pub(crate) commands: Vec<WriteCommand>,
    pub(crate) prefetched: Prefetched,
    /// The time at which the batch entered the mailbox.
    pub(crate) enqueued: Instant,
    pub(crate) reply: oneshot::Sender<Result<Vec<Vec<AnsweredSubBatch>>, SubmitError>>,
}

/// The result of consecutive entries of one table.
#[derive(Debug)]
pub(crate) enum AnsweredSubBatch {
    /// A change, new or repeated, has written some of them.
    Written(WriteAnswer),
    /// All are checks, or are refused.
    Unwritten(AnsweredItems),
    /// Nothing was done for any entry that is left.
    Undecided(SubmitError),
}

impl Handler<SubmitBatch> for LeaderActor {
    type Result = ();

    fn handle(&mut self, submit: SubmitBatch, ctx: &mut Self::Context) {
        if self.is_fetch_queue_full() {
            send_reply(submit.reply, Err(SubmitError::Overloaded));
        } else if let Some(submit) = self.unless_fetching(submit, ctx) {
            self.submit_batch(submit, ctx);
        }
    }
}

impl ReadsItems for SubmitBatch {
    fn items(&self) -> Items<'_> {
        let items = self.commands.iter().flat_map(|command| &command.items);
        Box::new(items.map(|it| (&it.item.table, &it.item.key)))
    }

    fn requests(&self) -> Requests<'_> {
        Box::new(self.commands.iter().filter_map(|command| Some(command.request?.of_sub_batch(0))))
    }

    fn resume(self: Box<Self>, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        leader.submit_batch(*self, ctx);
    }
}

impl LeaderActor {
    fn submit_batch(&mut self, mut submit: SubmitBatch, ctx: &mut Context<Self>) {
        if submit.commands.iter().all(|command| command.commit_point.is_none()) {
            return self.decide_batch(submit, ctx);
        }
        self.decide_as_home(|leader, clock_ms| {
            for command in &mut submit.commands {
                command.clock_ms = clock_ms;
            }
            leader.decide_batch(submit, ctx);
        });
    }

    fn decide_batch(&mut self, submit: SubmitBatch, ctx: &mut Context<Self>) {
        let SubmitBatch { commands, prefetched, enqueued, reply } = submit;
        let dequeued = instant();
        let batches = commands.into_iter().map(|command| self.admit_batch(command, &prefetched));
        let batches: Vec<_> = match batches.collect() {
            Ok(batches) => batches,
            Err(error) => return self.decline(error, reply),
        };
        let mut tables: Vec<_> =
            batches.into_iter().map(|it| self.decide_sub_batches(it, ctx)).collect();
        if self.is_failed {
            return send_reply(reply, Err(SubmitError::Unknown));
        }
        let staged = instant();
        let metrics = Arc::clone(&self.metrics);
        self.when_durable(move |result| {
            let last = tables.iter_mut().flatten().rev().find_map(|sub_batch| match sub_batch {
                AnsweredSubBatch::Written(answer) if answer.repetition().is_none() => Some(answer),
                _ => None,
            });
            if let (Ok(()), Some(answer)) = (&result, last) {
                let times = WriteTimes { enqueued, dequeued, staged, durable: instant() };
                metrics.observe(answer.times.insert(times));
            }
            send_reply(reply, result.map(|()| tables));
        });
        self.flush_if_slow(staged - dequeued, ctx);
    }

    /// Adds `time` to that of the group's batches and procedures. If they have taken too long, it commits the
    /// group and [yields](super::continuation).
    pub(super) fn flush_if_slow(&mut self, time: Duration, ctx: &mut Context<Self>) {
        self.group_batch_time += time;
        if self.group_batch_time > SYNC_TIMES_PER_GROUP * self.journal.last_sync {
            self.flush(ctx);
            self.yield_thread(ctx);
        }
    }

    fn admit_batch(
        &mut self,
        command: WriteCommand,
        prefetched: &Prefetched,
    ) -> Result<BatchEntries, SubmitError> {
        let (command, states) = self.admit(command, prefetched)?;
        if command.tables().any(|id| self.machine.catalog().by_id(&id).is_none()) {
            return Err(WriteRefusal::NoSuchTable.into());
        }
        if self.repeated(command.request.map(|request| request.of_sub_batch(0)))?.is_none() {
            self.check_unconfirmed(&command, &states)?;
        }
        Ok(BatchEntries::new(command, states))
    }

    fn decide_sub_batches(
        &mut self,
        mut batch: BatchEntries,
        ctx: &mut Context<Self>,
    ) -> Vec<AnsweredSubBatch> {
        let mut sub_batches = Vec::new();
        while !batch.is_done() {
            match self.decide_sub_batch(&mut batch, ctx) {
                Ok(sub_batch) => sub_batches.push(sub_batch),
                Err(error) => {
                    sub_batches.push(AnsweredSubBatch::Undecided(error));
                    break;
                }
            }
        }
        sub_batches
    }

    fn decide_sub_batch(
        &mut self,
        batch: &mut BatchEntries,
        ctx: &mut Context<Self>,
    ) -> Result<AnsweredSubBatch, SubmitError> {
        self.admission_error().map_or(Ok(()), Err)?;
        if let Some((record, _)) = self.repeated(batch.next_identity())? {
            self.metrics.repeated.inc();
            return Ok(AnsweredSubBatch::Written(WriteAnswer::repeated(
                batch.repeat(&record),
                record,
            )));
        }
        let mut deletions = Vec::new();
        let sub_batch = self.machine.decide_sub_batch(wall_ms(), batch, &mut deletions);
        for deletion in deletions {
            self.stage_ahead(deletion, ctx);
        }
        let (dot, items) = match sub_batch? {
            _ if self.is_failed => return Err(SubmitError::Unknown),
            SubBatch::Unwritten(items) => (None, items),
            SubBatch::Written(decided) => {
                (Some(decided.change.dot), self.stage_ahead(*decided, ctx))
            }
        };
        let unmet = items.iter().filter(
            |it| matches!(&it.effect, Effect::Refused(no) if no.code == ErrorCode::VersionMismatch),
        );
        self.metrics.conditions_unmet.inc_by(unmet.count() as u64);
        let items = AnsweredItems::Decided(items);
        Ok(match dot {
            Some(dot) => AnsweredSubBatch::Written(WriteAnswer { dot, items, times: None }),
            None => AnsweredSubBatch::Unwritten(items),
        })
    }
}
