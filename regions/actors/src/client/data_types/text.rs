//! An edit of a text becomes a Yjs update here, before the leader sees it.
//!
//! The edits of one text take turns, each until it is durable in this region. An edit that does not fit still
//! goes to the leader, which first looks for its idempotency key and checks its condition.

mod batch;
mod editor;

use std::collections::BTreeMap;

use tombolo_datatypes::{JsonText, Operation, OperationError, TextOperation};
use tombolo_replication::ItemKey;
use tombolo_replication::leader::{WriteCommand, WriteRefusal};
use tombolo_replication::request::{ItemValue, ItemWrite, Returns, WrittenItem};

pub(in crate::client) use self::editor::{Draft, refusal};
use crate::client::call::{Call, ConfirmedWrite};
use crate::client::folds::FOLDED_BYTES_MAX;
use crate::error::{RequestError, SubmitError};
use crate::leader::{AnsweredItems, WriteAnswer};
use crate::region::Region;

/// The values of texts just after a write.
#[derive(Debug, Default)]
pub(in crate::client) struct Strings {
    values: BTreeMap<ItemKey, JsonText>,
    bytes: usize,
}

/// Returns true if `write` is to a text, and the leader cannot take it as it is.
pub(in crate::client) fn needs_engine(region: &Region, write: &ItemWrite) -> bool {
    is_drafted(&write.operation) && is_text(region, write)
}

pub(in crate::client) fn is_text(region: &Region, write: &ItemWrite) -> bool {
    let view = region.0.views.load();
    view.catalog().by_name(&write.table).is_some_and(|table| table.shape.data_type.is_text())
}

fn is_in_text_table(region: &Region, item: &ItemKey) -> bool {
    let view = region.0.views.load();
    view.catalog().by_id(&item.table).is_some_and(|table| table.shape.data_type.is_text())
}

fn is_drafted(operation: &Operation) -> bool {
    matches!(
        operation,
        Operation::Put(_) | Operation::Text(TextOperation::Edit(_) | TextOperation::Create(_))
    )
}

impl Call<'_> {
    /// Writes a command of multi-leader tables that edits texts.
    pub(in crate::client) async fn write_texts(
        &mut self,
        command: WriteCommand,
        strings: &mut Strings,
    ) -> Result<ConfirmedWrite, RequestError> {
        let w = self.guarantees.w.unwrap_or(1);
        let permit = (w > 1).then(|| self.wait_permit()).transpose()?;
        let answer = match self.submit_drafts(command.clone(), strings).await {
            Err(error) if self.may_pass_again(&command, &error).await => {
                self.submit_drafts(command.clone(), strings).await?
            }
            answer => answer?,
        };
        self.replicate((answer, command.request.is_some()), w, self.guarantees.timeout, permit)
            .await
    }

    async fn submit_drafts(
        &mut self,
        mut command: WriteCommand,
        strings: &mut Strings,
    ) -> Result<WriteAnswer, RequestError> {
        let region = self.region;
        let returns = command.returns;
        let mut edited: Vec<_> = command.items.iter_mut().enumerate().collect();
        edited.retain(|(_, it)| is_drafted(&it.operation) && is_in_text_table(region, &it.item));
        // All writers take their turns in one order, so none waits for another in a circle.
        edited.sort_by(|(_, one), (_, other)| one.item.cmp(&other.item));
        let mut drafts = Vec::new();
        for (index, entry) in edited {
            let mut draft = Draft::begin(region, &entry.item).await?;
            // The client of a put knows the value.
            let returns = if matches!(entry.operation, Operation::Put(_)) {
                Returns::Version
            } else {
                returns
            };
            entry.operation = draft.convert(&entry.operation).await?;
            drafts.push((index, draft, returns));
        }
        let answer = self.submit(command).await?;
        if let AnsweredItems::Decided(items) = &answer.items {
            for (index, draft, returns) in drafts {
                draft.finish(&items[index], strings.wanted(returns)).await;
            }
        }
        Ok(answer)
    }

    /// Returns true if a text was deleted during its edit, or was full and is compacted now.
    async fn may_pass_again(&self, command: &WriteCommand, error: &RequestError) -> bool {
        let item = &command.items[error.failure().index.unwrap_or(0)].item;
        let cause = if let RequestError::AtEntry { error, .. } = error { error } else { error };
        let RequestError::Submit(SubmitError::Refused(WriteRefusal::Operation(cause))) = cause
        else {
            return false;
        };
        match cause {
            OperationError::NoSuchItem => true,
            // The compactor meets a failure too, and reports it.
            OperationError::TextTooLarge { .. } => {
                !matches!(self.region.compact_text(item).await, Ok(false))
            }
            _ => false,
        }
    }
}

impl Strings {
    /// Returns `self` if the response takes another value.
    pub(in crate::client) fn wanted(&mut self, returns: Returns) -> Option<&mut Self> {
        (returns == Returns::Value && self.bytes <= FOLDED_BYTES_MAX).then_some(self)
    }

    /// Gives the texts among `items` their values. The write is made, so one that cannot be read has none.
    pub(in crate::client) async fn fill(
        &mut self,
        region: &Region,
        items: impl Iterator<Item = &mut WrittenItem>,
    ) {
        for written in items {
            let item = &mut written.item;
            let Some(ItemValue::Json(_, write)) = item.value else { continue };
            if !is_in_text_table(region, &item.id) {
                continue;
            }
            if written.has_current_values
                && self.bytes <= FOLDED_BYTES_MAX
                && let Ok(Some(state)) = { region.view().get(&item.id) }
            {
                let read = region.read_text(&item.id, &state);
                self.add(&item.id, Box::pin(read).await);
            }
            item.value = self.values.remove(&item.id).map(|value| ItemValue::Json(value, write));
        }
    }

    fn add(&mut self, item: &ItemKey, value: Result<JsonText, SubmitError>) {
        match value {
            Ok(value) => {
                self.bytes += value.as_str().len();
                self.values.insert(item.clone(), value);
            }
            Err(error) => tracing::debug!(%error, "the response to a write omits a text"),
        }
    }
}
