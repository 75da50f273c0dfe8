//! The leader decides one slice of a batch, and hands the batch back with the answer once that is durable.
//!
//! Anything may change between two slices. So each slice is admitted anew, for all tables that have entries left, and
//! looks for the records of another attempt.

use std::sync::Arc;
use std::time::Instant;

use actix::prelude::*;
use tokio::sync::oneshot;
use tombolo_datatypes::Work;
use tombolo_protocol::EncodedItems;
use tombolo_replication::idempotency::LedgerRecord;
use tombolo_replication::leader::{BatchEntries, Preparer, SlicedBatch, SubBatch, WriteRefusal};
use tombolo_replication::scheduler::{Sender, Ticket};
use tombolo_storage::{ItemLookup, Needed, Overlay, Prefetched, StorageError};

use super::prepared::PreparedWrite;
use super::scheduled::{Items, Requests, ReservedMemory, Scheduled};
use super::scheduling::Paced;
use super::{AnsweredItems, LeaderActor, WriteAnswer, send_reply};
use crate::error::SubmitError;
use crate::host::clock::instant;
use crate::status::metrics::WriteTimes;

/// Asks for the next slice of a batch. An error concerns all entries that are left.
#[derive(Debug, Message)]
#[rtype(result = "()")]
pub(crate) struct SubmitSlice {
    pub(crate) batch: SlicedBatch,
    pub(crate) prefetched: Prefetched,
    /// The time at which the message entered the mailbox.
    pub(crate) enqueued: Instant,
    pub(crate) reply: oneshot::Sender<Result<AnsweredSlice, SubmitError>>,
    pub(crate) memory: ReservedMemory,
    pub(crate) prepared: Option<Box<PreparedWrite>>,
}

/// The answer to one slice of a batch.
#[derive(Debug)]
pub struct AnsweredSlice {
    /// The entries that are left.
    pub batch: SlicedBatch,
    /// The end of the slice.
    pub outcome: SliceOutcome,
}

/// The end of a slice. Tables are named by their places in the batch.
#[derive(Debug)]
pub enum SliceOutcome {
    /// The listed sub-batches are decided, and each has its result.
    Decided(Vec<(usize, AnsweredSubBatch)>),
    /// Nothing was done, because this table takes no entries now.
    Refused(usize, SubmitError),
}

/// The result of consecutive entries of one table.
#[derive(Debug)]
pub enum AnsweredSubBatch {
    /// A new change has written some of the entries.
    Written(WriteAnswer),
    /// Another attempt has written the entries from `start` on. Its results replace those of earlier slices.
    Repeated {
        /// The place of the first entry.
        start: usize,
        /// The recorded answer.
        answer: WriteAnswer,
    },
    /// All are checks, or are refused.
    Unwritten(AnsweredItems),
    /// Nothing was done for any entry that is left.
    Undecided(SubmitError),
}

/// The result of a slice's admission.
enum Admitted {
    Planned(Work),
    Answered(SliceOutcome),
}

impl Scheduled for SubmitSlice {
    fn sender(&self) -> Sender {
        Sender::Writer
    }

    fn items(&self) -> Items<'_> {
        Box::new(self.batch.next_items().map(|item| (&item.table, &item.key)))
    }

    fn requests(&self) -> Requests<'_> {
        Box::new(self.batch.tables.iter().filter_map(BatchEntries::next_identity))
    }

    fn look_up(&mut self, overlay: &mut Overlay) -> Result<ItemLookup, StorageError> {
        let needed = if self.batch.is_sliced() && self.prepared.is_none() {
            Needed::First(1)
        } else {
            Needed::All
        };
        let lookup = overlay.look_up_items(&mut self.items(), needed, &self.prefetched)?;
        if let Some(count) = lookup.stopped_after {
            self.batch.keep_first(count);
        }
        Ok(lookup)
    }

    fn release_states(&mut self) {
        self.batch.release_states();
    }

    fn memory(&mut self) -> Option<&mut ReservedMemory> {
        Some(&mut self.memory)
    }

    fn refuse(self, error: SubmitError) {
        send_reply(self.reply, Err(error));
    }

    fn run(mut self, ticket: Ticket, leader: &mut LeaderActor, ctx: &mut Context<LeaderActor>) {
        let has_home =
            self.batch.tables.iter().any(|entries| entries.command().commit_point.is_some());
        if !has_home && !ticket.has_waited() {
            return self.decide(ticket, leader, ctx);
        }
        leader.decide_as_home(|leader, clock_ms| {
            for entries in &mut self.batch.tables {
                entries.set_clock(clock_ms);
            }
            self.decide(ticket, leader, ctx);
        });
    }
}

impl SubmitSlice {
    fn decide(
        mut self,
        mut ticket: Ticket,
        leader: &mut LeaderActor,
        ctx: &mut Context<LeaderActor>,
    ) {
        let dequeued = instant();
        let work = match self.admit(leader) {
            Ok(Admitted::Planned(work)) => work,
            Ok(Admitted::Answered(outcome)) => return self.answer(outcome, dequeued, leader, ctx),
            Err(error) => return leader.decline(error, self.reply),
        };
        let first = self.batch.tables.iter().take_while(|entries| entries.is_done()).count();
        if self.prepared.is_some() {
            let entries = &mut self.batch.tables[first];
            let clock_ms = entries.command().clock_ms;
            if let Some(prepared) = leader.if_current(
                self.prepared.take(),
                &entries.slice_states(),
                clock_ms,
                &mut ticket,
            ) {
                let Some(sub_batch) = finish_sub_batch(entries, *prepared, leader, ctx) else {
                    return leader.start(ticket, self, ctx);
                };
                let answered = vec![(first, sub_batch)];
                return self.answer(SliceOutcome::Decided(answered), dequeued, leader, ctx);
            }
        }
        match leader.pace(&mut ticket, self, work) {
            Paced::Decide(mut submit) => {
                let answered = submit.decide_sub_batches(leader, ctx);
                submit.answer(SliceOutcome::Decided(answered), dequeued, leader, ctx);
            }
            Paced::Prepare(submit) => {
                leader.prepare(ticket, submit, ctx, move |submit, preparer| {
                    let prepare =
                        |preparer: Preparer| preparer.sub_batch(&mut submit.batch.tables[first]);
                    submit.prepared = Some(PreparedWrite::new(preparer, prepare));
                });
            }
            Paced::Held => {}
        }
    }

    /// Plans the slice, unless a table refuses it or records answer it.
    fn admit(&mut self, leader: &mut LeaderActor) -> Result<Admitted, SubmitError> {
        leader
            .check_admission_of(self.batch.tables.iter().filter_map(BatchEntries::next_identity))?;
        let Self { batch, prefetched, .. } = self;
        let mut records = Vec::new();
        for (place, entries) in batch.tables.iter().enumerate() {
            match admit_table(entries, leader) {
                Ok(record) => records.extend(record.map(|record| (place, record))),
                Err(error) if leader.is_failed => return Err(error),
                Err(error) => return Ok(Admitted::Answered(SliceOutcome::Refused(place, error))),
            }
        }
        if !records.is_empty() {
            leader.metrics.repeated.inc_by(records.len() as u64);
            // This batch is a retry, so the ledger probably answers its next slice too. Prefetch only one entry.
            batch.keep_first(1);
            let repeated = records.into_iter().map(|(place, record)| {
                let entries = &mut batch.tables[place];
                let start = entries.sub_batch_start();
                let answer = WriteAnswer::repeated(entries.repeat(&record), record);
                (place, AnsweredSubBatch::Repeated { start, answer })
            });
            return Ok(Admitted::Answered(SliceOutcome::Decided(repeated.collect())));
        }
        let planned = leader.machine.plan_slice(batch, leader.limits.turns, |item| {
            leader.overlay.latest_with(item, prefetched)
        });
        let work = planned.map_err(|error| leader.unreadable(&error))?;
        Ok(
            match batch
                .tables
                .iter()
                .position(|entries| lacks_confirmations(entries, &leader.overlay))
            {
                Some(place) => Admitted::Answered(SliceOutcome::Refused(
                    place,
                    SubmitError::TooManyUnconfirmed,
                )),
                None => Admitted::Planned(work),
            },
        )
    }

    fn decide_sub_batches(
        &mut self,
        leader: &mut LeaderActor,
        ctx: &mut Context<LeaderActor>,
    ) -> Vec<(usize, AnsweredSubBatch)> {
        let mut answered = Vec::new();
        for (place, entries) in self.batch.tables.iter_mut().enumerate() {
            while entries.has_slice() && !leader.is_failed {
                let now_ms = leader.clock.now_ms();
                let sub_batch = leader.with_deletions(ctx, |machine, deletions| {
                    machine.decide_sub_batch(now_ms, entries, deletions)
                });
                let is_written = matches!(sub_batch, Ok(SubBatch::Written(_)));
                answered.push((place, stage_sub_batch(entries, sub_batch, None, leader, ctx)));
                if is_written && entries.has_slice() && needs_admission(entries, leader) {
                    break;
                }
            }
        }
        answered
    }

    /// Replies once all that the slice has read and written is durable.
    fn answer(
        self,
        mut outcome: SliceOutcome,
        dequeued: Instant,
        leader: &mut LeaderActor,
        ctx: &mut Context<LeaderActor>,
    ) {
        let Self { mut batch, enqueued, reply, .. } = self;
        if leader.is_failed {
            return send_reply(reply, Err(SubmitError::Unknown));
        }
        batch.end_slice();
        let staged = instant();
        let metrics = Arc::clone(&leader.metrics);
        leader.when_durable(move |result| {
            if let (Ok(()), Some(answer)) = (&result, outcome.last_write()) {
                let times = WriteTimes { enqueued, dequeued, staged, durable: instant() };
                metrics.observe(answer.times.insert(times));
            }
            send_reply(reply, result.map(|()| AnsweredSlice { batch, outcome }));
        });
        leader.flush_if_slow(staged - dequeued, ctx);
    }
}

/// Checks that this region decides for the table. Returns the record of its next sub-batch, if there is one.
fn admit_table(
    entries: &BatchEntries,
    leader: &mut LeaderActor,
) -> Result<Option<Arc<LedgerRecord>>, SubmitError> {
    let Some(id) = entries.table() else { return Ok(None) };
    let commit_point = entries.command().commit_point;
    let table = leader.machine.catalog().by_id(&id).ok_or(WriteRefusal::NoSuchTable)?;
    if leader.machine.is_fenced_from(table, commit_point) {
        return Err(SubmitError::NotHome);
    }
    if let Some(point) = commit_point {
        leader.overlay.commit_tentative(&id, point).map_err(|error| leader.unreadable(&error))?;
    }
    Ok(leader.repeated(entries.next_identity())?.map(|(record, _)| record))
}

/// True if the table, or an item of the slice, is full of tentative writes.
fn lacks_confirmations(entries: &BatchEntries, overlay: &Overlay) -> bool {
    entries.table().zip(entries.command().commit_point).is_some_and(|(table, point)| {
        overlay.is_full_of_tentative(&table)
            || entries.slice_states().iter().flatten().any(|state| point.is_full(state))
    })
}

/// True if the next sub-batch may have a record, or the ledger refuses it. The next slice then answers it.
fn needs_admission(entries: &BatchEntries, leader: &mut LeaderActor) -> bool {
    entries.next_identity().is_some_and(|request| {
        leader.overlay.missing_with(core::iter::empty(), request.keys()).is_some()
            || !matches!(leader.repeated(Some(request)), Ok(None))
    })
}

/// Stages what was prepared. Returns `None` if that only deletes expired items, and so answers no entry.
fn finish_sub_batch(
    entries: &mut BatchEntries,
    PreparedWrite { preparation, encoded }: PreparedWrite,
    leader: &mut LeaderActor,
    ctx: &mut Context<LeaderActor>,
) -> Option<AnsweredSubBatch> {
    let sub_batch = if preparation.deletes_expired() {
        Err(leader.stage_deletions(entries.command(), preparation, ctx).err()?)
    } else {
        leader.machine.finish_sub_batch(leader.clock.now_ms(), entries, preparation)
    };
    Some(stage_sub_batch(entries, sub_batch, encoded, leader, ctx))
}

fn stage_sub_batch(
    entries: &mut BatchEntries,
    sub_batch: Result<SubBatch, WriteRefusal>,
    encoded: Option<EncodedItems>,
    leader: &mut LeaderActor,
    ctx: &mut Context<LeaderActor>,
) -> AnsweredSubBatch {
    let (dot, items) = match sub_batch {
        _ if leader.is_failed => return AnsweredSubBatch::Undecided(SubmitError::Unknown),
        Ok(SubBatch::Unwritten(items)) => (None, items),
        Ok(SubBatch::Written(decided)) => {
            (Some(decided.change.dot), leader.stage_ahead(*decided, encoded, ctx))
        }
        Err(refusal) => {
            entries.abandon();
            return AnsweredSubBatch::Undecided(refusal.into());
        }
    };
    for failure in items.iter().filter_map(|item| item.effect.refusal()) {
        leader.metrics.count_refusal(failure.code);
    }
    let items = AnsweredItems::Decided(items);
    match dot {
        Some(dot) => AnsweredSubBatch::Written(WriteAnswer { dot, items, times: None }),
        None => AnsweredSubBatch::Unwritten(items),
    }
}

impl SliceOutcome {
    fn last_write(&mut self) -> Option<&mut WriteAnswer> {
        let Self::Decided(sub_batches) = self else { return None };
        sub_batches.iter_mut().rev().find_map(|(_, sub_batch)| match sub_batch {
            AnsweredSubBatch::Written(answer) => Some(answer),
            _ => None,
        })
    }
}
