//! Each edit locks its text, so a batch of a hundred would wait for a hundred syncs. It therefore joins
//! consecutive edits into one update, unless they have conditions.
//!
//! The leader gets a check for each edit that fits, a refusal for each other, and then the update. They form one
//! sub-batch, so its idempotency record repeats the result of each edit.

use core::cell::Cell;
use std::sync::Arc;

use tokio::time::Instant;
use tombolo_actors::{AnsweredItems, AnsweredSubBatch, RequestError, SubmitError};
use tombolo_datatypes::{Operation, TextEdit, TextOperation};
use tombolo_replication::leader::{ItemCommand, PerItem, Slicing, WriteCommand};
use tombolo_replication::request::{EntryResult, ItemValue, ItemWrite, Returns, Ttl, WriteOptions};
use tombolo_replication::{ItemKey, TableId};

use super::TextValues;
use super::editor::{TextEditor, refusal};
use crate::client::Client;
use crate::client::batch::{PartMessage, PlacedWrite, TableEntries};
use crate::client::call::{ClientCall, Routing};
use crate::client::claim::ONLY_SINGLE;
use crate::client::folds::FOLDED_BYTES_MAX;
use crate::client::home::HomeTable;
use crate::client::pipeline::{Confirmation, WriteMessage, WriteRoute};
use crate::client::write::empty_command;

/// The message of consecutive edits of one text.
struct JoinedEdits<'a> {
    item: ItemKey,
    entries: &'a [PlacedWrite<'a>],
    /// A part of one table, whose command gets its operations once this call has locked its texts.
    part: PartMessage,
    values: TextValues,
}

/// Returns the edit of an entry that asks for nothing else.
fn plain_edit<'a>(entry: &PlacedWrite<'a>) -> Option<&'a Arc<TextEdit>> {
    let ItemWrite { operation, condition, ttl, .. } = entry.write;
    let Operation::Text(TextOperation::Edit(edit)) = operation else { return None };
    (condition.is_none() && *ttl == Ttl::Unnamed).then_some(edit)
}

impl Client<'_> {
    /// Writes the entries on one text. Only the last ones return its value, while the response has room.
    pub(in crate::client::data_types) async fn write_text(
        &mut self,
        entries: &[PlacedWrite<'_>],
        options: &WriteOptions,
        deadline: Instant,
        returned_bytes: &Cell<usize>,
    ) -> Vec<EntryResult> {
        let mut results = Vec::with_capacity(entries.len());
        let may_join = |one: &_, next: &_| plain_edit(one).is_some() && plain_edit(next).is_some();
        for joined in entries.chunk_by(may_join) {
            let is_last = results.len() + joined.len() == entries.len();
            let returns = if is_last { options.returns } else { Returns::Version };
            let options = &WriteOptions { returns, ..*options };
            let written = match joined {
                _ if options.guarantees.is_global => Err(RequestError::Unsupported(ONLY_SINGLE)),
                [entry] => {
                    self.write_entry(entry, options, deadline).await.map(|item| vec![Ok(item)])
                }
                _ => Box::pin(self.write_joined(joined, options, deadline)).await,
            };
            results
                .extend(written.unwrap_or_else(|error| vec![Err(error.failure()); joined.len()]));
        }
        if let Some(last) = results.iter_mut().flatten().next_back() {
            if returned_bytes.get() > FOLDED_BYTES_MAX {
                last.item.value = None;
            }
            returned_bytes.update(|sum| sum + last.item.value.as_ref().map_or(0, ItemValue::bytes));
        }
        results
    }

    async fn write_joined(
        &mut self,
        entries: &[PlacedWrite<'_>],
        options: &WriteOptions,
        deadline: Instant,
    ) -> Result<Vec<EntryResult>, RequestError> {
        let first = &entries[0];
        let table = self.table(&first.write.table)?;
        let strategy = table.shape.strategy;
        let item = ItemKey { table: table.id, key: first.write.key.clone() };
        let request = first.identity(&self.own_options(options));
        let command = WriteCommand { request, ..empty_command(options) };
        // The update follows the edits as one more entry.
        let tables = vec![TableEntries::new(table, command, (0..=entries.len()).collect())];
        let part = PartMessage { tables, slicing: Slicing::Never, deadline };
        let mut joined = JoinedEdits { item, entries, part, values: TextValues::default() };

        let mut call = self.call(options.guarantees, None)?;
        // A table of texts is always `multi_leader`, so this region decides.
        let Routing::Here(()) = call.send(strategy, &mut joined).await? else {
            return Err(SubmitError::Unknown.into());
        };
        let results = joined.part.tables.into_iter().flat_map(TableEntries::into_results);
        let (_, mut results): (Vec<_>, Vec<_>) = results.unzip();
        let mut update = results.pop().ok_or(SubmitError::Unknown)?;
        joined.values.fill(self.region, self.context, update.iter_mut()).await;
        share(update, &mut results);
        Ok(results)
    }
}

impl WriteMessage for JoinedEdits<'_> {
    type Answer = <PartMessage as WriteMessage>::Answer;

    fn tables(&self) -> PerItem<TableId> {
        self.part.tables()
    }

    fn deadline(&self) -> Option<Instant> {
        self.part.deadline()
    }

    async fn submit(
        &mut self,
        call: &mut ClientCall<'_>,
        home_tables: &[HomeTable],
    ) -> Result<Self::Answer, RequestError> {
        let account = call.context.account(call.region.memory());
        let mut editor = TextEditor::begin(call.region, &self.item, &account).await?;
        let edits = self.entries.iter().filter_map(plain_edit).cloned().collect();
        let (update, fits) = editor.edit(edits).await?;
        let verdicts = fits.into_iter().map(|fit| fit.map_or_else(refusal, |()| Operation::Check));
        let on_text = |operation| ItemCommand::new(self.item.clone(), operation);
        let command = &mut self.part.tables[0].command;
        command.items = verdicts.chain([update]).map(on_text).collect();
        let values = self.values.wanted(command.returns);

        let mut updated = None;
        let mut keep_update = |sub_batch: &AnsweredSubBatch| {
            if let AnsweredSubBatch::Written(write) = sub_batch
                && let AnsweredItems::Decided(items) = &write.items
            {
                updated = items.last().cloned();
            }
        };
        self.part.submit_slices(call, home_tables, &mut keep_update).await?;
        if let Some(updated) = updated {
            editor.finish(&updated, values).await;
        }
        Ok(())
    }

    async fn confirm(
        &mut self,
        call: &ClientCall<'_>,
        route: WriteRoute<'_>,
        answer: &Self::Answer,
    ) -> Result<Confirmation, RequestError> {
        self.part.confirm(call, route, answer).await
    }
}

/// Gives each edit that fits the result of their `update`. The first may create the item, and the last has its value.
fn share(mut update: EntryResult, results: &mut [EntryResult]) {
    let value = update.as_mut().ok().and_then(|written| written.item.value.take());
    for result in results.iter_mut().filter(|result| result.is_ok()) {
        result.clone_from(&update);
        if let Ok(written) = &mut update {
            written.existed = true;
        }
    }
    if let Some(last) = results.iter_mut().flatten().next_back() {
        last.item.value = value;
    }
}
