//! The leader stores only Yjs updates, and never runs the text engine. So an edit such as "insert at 5" becomes an
//! update here, before the leader sees it.
//!
//! An edit locks its text until it is durable in this region. An edit that does not fit still
//! goes to the leader, which first looks for its idempotency key and checks its condition.

mod batch;
mod editor;

use std::collections::BTreeMap;

use tombolo_actors::host::reads::read_item;
use tombolo_actors::{AnsweredItems, RequestError, SubmitError, WriteAnswer};
use tombolo_datatypes::{DataType, JsonText, Operation, OperationError, TextOperation};
use tombolo_replication::ItemKey;
use tombolo_replication::leader::{ItemCommand, WriteCommand, WriteRefusal};
use tombolo_replication::request::{ItemValue, Returns, WrittenItem};

use self::editor::TextEditor;
use super::has_type;
use crate::client::ClientContext;
use crate::client::call::ClientCall;
use crate::client::folds::FOLDED_BYTES_MAX;
use crate::region::Region;

/// The values of texts just after a write.
#[derive(Debug, Default)]
pub(super) struct TextValues {
    values: BTreeMap<ItemKey, JsonText>,
    bytes: usize,
}

/// Returns true if `entry` is on a text, and the leader cannot take it as it is.
pub(super) fn needs_engine(region: &Region, entry: &ItemCommand) -> bool {
    is_edit(&entry.operation) && has_type(region, &entry.item.table, DataType::Text)
}

/// Returns true if the engine must convert this operation on a text.
pub(super) fn is_edit(operation: &Operation) -> bool {
    matches!(
        operation,
        Operation::Put(_) | Operation::Text(TextOperation::Edit(_) | TextOperation::Create(_))
    )
}

impl ClientCall<'_> {
    /// Submits a command that edits texts.
    pub(super) async fn submit_texts(
        &mut self,
        command: WriteCommand,
        values: &mut TextValues,
    ) -> Result<WriteAnswer, RequestError> {
        match self.edit_and_submit(command.clone(), values).await {
            Err(error) if self.is_worth_retrying(&command, &error).await => {
                self.edit_and_submit(command, values).await
            }
            submitted => submitted,
        }
    }

    /// Converts the edit of `entry`, and discards the edited document.
    pub(super) async fn convert_text(
        &mut self,
        entry: &mut ItemCommand,
    ) -> Result<(), RequestError> {
        let account = self.context.account(self.region.memory());
        let mut editor = TextEditor::begin(self.region, &entry.item, &account).await?;
        entry.operation = editor.convert(&entry.operation).await?;
        Ok(())
    }

    /// Converts the edits, and submits them. Other edits of these texts wait until the leader has answered.
    async fn edit_and_submit(
        &mut self,
        mut command: WriteCommand,
        values: &mut TextValues,
    ) -> Result<WriteAnswer, RequestError> {
        let region = self.region;
        let returns = command.returns;
        let mut edited: Vec<_> = command.items.iter_mut().enumerate().collect();
        edited.retain(|(_, entry)| needs_engine(region, entry));
        // All writers take their locks in one order, so they cannot deadlock.
        edited.sort_by(|(_, one), (_, other)| one.item.cmp(&other.item));
        let account = self.context.account(region.memory());
        let mut editors = Vec::new();
        for (index, entry) in edited {
            let mut editor = TextEditor::begin(region, &entry.item, &account).await?;
            // The client of a put knows the value.
            let returns = if matches!(entry.operation, Operation::Put(_)) {
                Returns::Version
            } else {
                returns
            };
            entry.operation = editor.convert(&entry.operation).await?;
            editors.push((index, editor, returns));
        }
        let answer = self.submit(command).await?;
        if let AnsweredItems::Decided(items) = &answer.items {
            for (index, editor, returns) in editors {
                editor.finish(&items[index], values.wanted(returns)).await;
            }
        }
        Ok(answer)
    }

    /// Returns true if a text was deleted during its edit, or was full and is compacted now.
    async fn is_worth_retrying(&mut self, command: &WriteCommand, error: &RequestError) -> bool {
        let item = &command.items[error.failure().index.unwrap_or(0)].item;
        let Some(WriteRefusal::Operation(cause)) = error.refusal() else { return false };
        match cause {
            OperationError::NoSuchItem => true,
            // An error is not reported here, because the background compactor meets it too.
            OperationError::TextTooLarge { .. } => {
                let account = self.context.account(self.region.memory());
                !matches!(self.region.texts().compact(item, &account).await, Ok(false))
            }
            _ => false,
        }
    }
}

impl TextValues {
    /// Returns `self` if the response takes another value.
    fn wanted(&mut self, returns: Returns) -> Option<&mut Self> {
        (returns == Returns::Value && self.bytes <= FOLDED_BYTES_MAX).then_some(self)
    }

    /// Gives the texts among `items` their values. The write is made, so an unreadable text only lacks its value.
    pub(super) async fn fill(
        &mut self,
        region: &Region,
        context: &mut ClientContext,
        items: impl Iterator<Item = &mut WrittenItem>,
    ) {
        for written in items {
            let item = &mut written.item;
            let Some(ItemValue::Json(_, write)) = item.value else { continue };
            if !has_type(region, &item.id.table, DataType::Text) {
                continue;
            }
            if written.has_current_values
                && self.bytes <= FOLDED_BYTES_MAX
                && let Ok(Some(state)) =
                    { Box::pin(read_item(&region.data().view(), &item.id)).await }
            {
                let account = context.account(region.memory());
                let read = region.texts().read(&item.id, &state, &account);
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
