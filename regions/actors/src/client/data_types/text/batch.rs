//! A batch joins its consecutive edits of one text into one update, unless they have conditions.
//!
//! The leader gets a check for each edit that fits, a refusal for each other, and then the update. They form one
//! run, so its idempotency record repeats the result of each edit.

use core::cell::Cell;
use core::iter::zip;
use std::sync::Arc;

use tokio::time::Instant;
use tombolo_datatypes::{Operation, TextEdit, TextOperation};
use tombolo_replication::ItemKey;
use tombolo_replication::leader::{ItemCommand, WriteCommand};
use tombolo_replication::request::{EntryResult, ItemValue, ItemWrite, Returns, Ttl, WriteOptions};

use super::{Draft, Strings, refusal};
use crate::client::Client;
use crate::client::claim::ONLY_SINGLE;
use crate::client::folds::FOLDED_BYTES_MAX;
use crate::error::{RequestError, SubmitError};
use crate::leader::{AnsweredItems, AnsweredSubBatch};

/// An entry with its place in the part.
type Entry<'a> = (usize, &'a ItemWrite);

/// Returns the edit of an entry that asks for nothing else.
fn plain_edit<'a>((_, write): &Entry<'a>) -> Option<&'a Arc<TextEdit>> {
    let Operation::Text(TextOperation::Edit(edit)) = &write.operation else { return None };
    (write.condition.is_none() && write.ttl == Ttl::Unnamed).then_some(edit)
}

impl Client<'_> {
    /// Writes the entries on one text. Only the last ones return its value, while the response has room.
    pub(in crate::client) async fn write_text(
        &mut self,
        entries: Vec<Entry<'_>>,
        options: &WriteOptions,
        deadline: Instant,
        returned_bytes: &Cell<usize>,
    ) -> Vec<(usize, EntryResult)> {
        let mut results = Vec::with_capacity(entries.len());
        for joined in entries.chunk_by(|one, next| plain_edit(one).and(plain_edit(next)).is_some())
        {
            let is_last = results.len() + joined.len() == entries.len();
            let returns = if is_last { options.returns } else { Returns::Version };
            let options = &WriteOptions { returns, ..*options };
            let written = match joined {
                _ if options.guarantees.is_global => Err(RequestError::Unsupported(ONLY_SINGLE)),
                [entry] => self.write_entry(*entry, options, deadline).await.map(|it| vec![Ok(it)]),
                _ => Box::pin(self.write_joined(joined, options, deadline)).await,
            };
            results.extend(written.unwrap_or_else(|it| vec![Err(it.failure()); joined.len()]));
        }
        if let Some(last) = results.iter_mut().flatten().next_back() {
            last.item.value.take_if(|_| returned_bytes.get() > FOLDED_BYTES_MAX);
            returned_bytes.update(|it| it + last.item.value.as_ref().map_or(0, ItemValue::bytes));
        }
        zip(entries.iter().map(|(index, _)| *index), results).collect()
    }

    async fn write_joined(
        &mut self,
        entries: &[Entry<'_>],
        options: &WriteOptions,
        deadline: Instant,
    ) -> Result<Vec<EntryResult>, RequestError> {
        let region = self.region;
        let (index, first) = entries[0];
        let WriteOptions { guarantees, identity, returns, span } = self.own_options(options);
        let table = self.table(&first.table)?;
        let mut call = self.call(guarantees, None)?;
        call.check_level(table.shape.strategy)?;
        let _permit = (guarantees.w > Some(1)).then(|| call.wait_permit()).transpose()?;

        let item = ItemKey { table: table.id, key: first.key.clone() };
        let mut draft = Draft::begin(region, &item).await?;
        let (update, fits) =
            draft.edit(entries.iter().filter_map(plain_edit).cloned().collect()).await?;
        let verdicts = fits.into_iter().map(|it| it.map_or_else(refusal, |()| Operation::Check));
        let items = verdicts.chain([update]).map(|it| ItemCommand::new(item.clone(), it)).collect();
        let request = identity
            .map(|it| it.of_table(&first.table, [&first.key].into_iter()).of_sub_batch(index));
        let command = WriteCommand { items, request, returns, span, ..WriteCommand::default() };
        let run = region.submit_batch(vec![command], deadline).await?.into_iter().flatten().next();

        let mut strings = Strings::default();
        let (items, unconfirmed) = match run.ok_or(SubmitError::Unknown)? {
            AnsweredSubBatch::Written(answer) => {
                match &answer.items {
                    AnsweredItems::Decided(items) => {
                        draft.finish(&items[entries.len()], strings.wanted(returns)).await;
                    }
                    AnsweredItems::Repeated(..) => drop(draft),
                }
                call.client.session.record_write(answer.dot);
                call.client.times = answer.times;
                let held = call.confirm_run(&table, &answer, request.is_some(), deadline).await;
                (answer.items, held.err().map(|error| error.failure()))
            }
            AnsweredSubBatch::Unwritten(items) => (items, None),
            AnsweredSubBatch::Undecided(error) => return Err(error.into()),
        };
        items.record_in(&mut call.client.session);
        let mut results = call.results(&table, items, unconfirmed, returns);
        let mut update = results.pop().ok_or(SubmitError::Unknown)?;
        strings.fill(region, update.iter_mut()).await;
        share(update, &mut results);
        Ok(results)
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
