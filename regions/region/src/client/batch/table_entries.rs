//! The states that one batch writes may take hundreds of megabytes, and its results only a few bytes each.
//!
//! So each sub-batch becomes results as soon as the leader answers it. One that other regions then fail to confirm
//! turns its results into failures.

use core::iter::zip;
use core::ops::Range;
use std::sync::Arc;

use tokio::time::Instant;
use tombolo_actors::{AnsweredItems, AnsweredSubBatch, RequestError, SubmitError, WriteAnswer};
use tombolo_replication::TableDefinition;
use tombolo_replication::leader::{PerItem, WriteCommand};
use tombolo_replication::request::{EntryResult, Failure, RequestOutcome};

use crate::client::call::ClientCall;
use crate::client::home::{MOVING, survives_failover};
use crate::client::pipeline::WriteRoute;

/// The entries of one table in a part.
pub(in crate::client) struct TableEntries {
    pub(super) table: Arc<TableDefinition>,
    pub(in crate::client) command: WriteCommand,
    /// The places of the entries in the part.
    indices: Vec<usize>,
    /// The results of the first entries.
    results: Vec<EntryResult>,
    unconfirmed: Vec<UnconfirmedSubBatch>,
    /// True once a record has answered. Its attempt may have applied the later entries too.
    is_repetition: bool,
}

/// A sub-batch that is durable in this region.
struct UnconfirmedSubBatch {
    /// The places of its results.
    places: Range<usize>,
    /// Its change, without states. A sub-batch without one has only read.
    write: Option<WriteAnswer>,
}

impl TableEntries {
    pub(in crate::client) fn new(
        table: Arc<TableDefinition>,
        command: WriteCommand,
        indices: Vec<usize>,
    ) -> Self {
        let results = Vec::with_capacity(indices.len());
        Self { table, command, indices, results, unconfirmed: Vec::new(), is_repetition: false }
    }

    /// Returns the result of each entry, with its place in the part.
    pub(in crate::client) fn into_results(self) -> impl Iterator<Item = (usize, EntryResult)> {
        zip(self.indices, self.results)
    }

    /// Returns the number of entries that have a result.
    pub(super) fn answered(&self) -> usize {
        self.results.len()
    }

    pub(super) fn is_answered(&self) -> bool {
        self.results.len() == self.indices.len()
    }

    pub(super) fn keeps_siblings(&self) -> bool {
        self.table.shape.resolver.keeps_siblings()
    }

    /// Adds the next sub-batch to the results and to the session.
    pub(super) fn add(&mut self, call: &mut ClientCall<'_>, sub_batch: AnsweredSubBatch) {
        let (items, write) = match sub_batch {
            AnsweredSubBatch::Written(mut answer) => {
                let items =
                    core::mem::replace(&mut answer.items, AnsweredItems::Decided(PerItem::new()));
                (items, Some(answer))
            }
            AnsweredSubBatch::Repeated { start, answer } => {
                self.is_repetition = true;
                self.results.truncate(start);
                self.unconfirmed.retain(|earlier| earlier.places.start < start);
                (answer.items.clone(), Some(answer))
            }
            AnsweredSubBatch::Unwritten(items) => (items, None),
            AnsweredSubBatch::Undecided(error) => return self.fail_rest(call, &error),
        };
        if let Some(write) = &write {
            call.context.session.record_write(write.dot);
            call.context.times = write.times.or(call.context.times);
        }
        items.record_in(&mut call.context.session);
        let start = self.results.len();
        let refusals = items.refusals().into_iter();
        match call.respond(items, self.command.returns) {
            Ok(items) => {
                self.results.extend(
                    zip(refusals, items).map(|(refusal, item)| refusal.map_or(Ok(item), Err)),
                );
            }
            Err(error) => {
                let applied =
                    || Failure { outcome: RequestOutcome::AppliedLocally, ..error.failure() };
                self.results.extend(refusals.map(|refusal| Err(refusal.unwrap_or_else(applied))));
            }
        }
        self.unconfirmed.push(UnconfirmedSubBatch { places: start..self.results.len(), write });
    }

    /// Gives `error` to the entries that have no result yet. All of them fail, so that no entry is applied after an
    /// earlier one on its key was left out.
    pub(super) fn fail_rest(&mut self, call: &ClientCall<'_>, error: &SubmitError) {
        let unavailable = |cause| call.unavailable(call.region.name(), cause).failure();
        let mut failure = match error {
            SubmitError::NotHome => unavailable(MOVING.to_owned()),
            SubmitError::TooManyUnconfirmed => unavailable(error.to_string()),
            _ => error.failure(),
        };
        if self.is_repetition {
            failure.outcome = RequestOutcome::Unknown;
        }
        self.results.resize(self.indices.len(), Err(failure));
    }

    /// True if some sub-batch has no change.
    pub(super) fn has_reads(&self) -> bool {
        self.unconfirmed.iter().any(|sub_batch| sub_batch.write.is_none())
    }

    /// False if the entries may be sent again.
    pub(super) fn may_have_written(&self) -> bool {
        self.unconfirmed.iter().any(|sub_batch| sub_batch.write.is_some())
            || self.results.iter().any(|result| result.as_ref().is_err_and(may_be_applied))
    }

    /// Waits until each change has its guarantees. Sub-batches without a change get the `read_failure`.
    pub(super) async fn confirm(
        &mut self,
        call: &ClientCall<'_>,
        read_failure: Option<&Failure>,
        deadline: Instant,
    ) {
        // The tables of a part need not share a reign or a preset.
        let route = WriteRoute::of(&self.table, deadline);
        for UnconfirmedSubBatch { places, write } in core::mem::take(&mut self.unconfirmed) {
            let failure = match write {
                Some(write) => {
                    let held = call.confirm_write(route, &write, self.command.request).await;
                    held.err().map(|error| error.failure())
                }
                None => read_failure.cloned(),
            };
            let Some(failure) = failure else { continue };
            for result in &mut self.results[places] {
                if result.as_ref().err().is_none_or(may_be_applied) {
                    *result = Err(failure.clone());
                } else if survives_failover(&self.table) {
                    // The refusal may rest on a write that a failover voids.
                    let home = call.region.name();
                    *result =
                        Err(RequestError::HomeUnavailable { home, cause: failure.detail.clone() }
                            .failure());
                }
            }
        }
    }
}

fn may_be_applied(failure: &Failure) -> bool {
    failure.outcome != RequestOutcome::NotApplied
}
