//! An edit changes a cached Yjs document before the leader has accepted it.
//!
//! If the leader then refuses it, as for a condition, no reader may see that document. So an editor takes the
//! document out of the cache, and puts it back only once the edits are stored.

use std::sync::Arc;

use tombolo_actors::host::reads::read_item;
use tombolo_actors::{RequestError, SubmitError};
use tombolo_datatypes::{EditError, ItemState, Operation, OperationError, TextEdit, TextOperation};
use tombolo_memory::{Account, Meter};
use tombolo_replication::ItemKey;
use tombolo_replication::leader::{DecidedItem, Effect, WriteRefusal};
use tombolo_replication::text_compaction::deleted_content;
use tombolo_resolvers::{DeletedContent, Edited};

use super::TextValues;
use crate::folding::in_time;
use crate::region::Region;
use crate::texts::{Loaded, TextLock};

/// One call's edit of a locked text.
pub(super) struct TextEditor<'a> {
    region: &'a Region,
    lock: TextLock<'a>,
    /// The stored state when the lock was taken.
    state: Arc<ItemState>,
    /// The document with the edits that are not stored yet, unless it is too large to keep.
    edited: Option<Loaded>,
    is_edited: bool,
    deleted_content: DeletedContent,
    _memory: Meter,
}

/// Returns the operation that the leader refuses with `error`.
pub(super) fn refusal(error: impl Into<OperationError>) -> Operation {
    Operation::Text(TextOperation::Refuse(Box::new(error.into())))
}

impl<'a> TextEditor<'a> {
    /// Waits for the earlier edits of `item`.
    pub(super) async fn begin(
        region: &'a Region,
        item: &ItemKey,
        account: &Account,
    ) -> Result<Self, RequestError> {
        let meter = account.meter();
        meter.retry(async || Self::try_begin(region, item, meter.clone()).await).await
    }

    async fn try_begin(
        region: &'a Region,
        item: &ItemKey,
        meter: Meter,
    ) -> Result<Self, RequestError> {
        let texts = region.texts();
        let lock =
            in_time(async { Ok::<_, SubmitError>(texts.cache.lock_text(item).await) }).await?;
        let view = region.data().complete_view()?;
        let table = view
            .catalog()
            .by_id(&item.table)
            .ok_or(SubmitError::Refused(WriteRefusal::NoSuchTable))?;
        let state = read_item(&view, item)
            .await?
            .unwrap_or_else(|| ItemState::new(table.shape.data_type).into());
        let deleted_content = deleted_content(&table.shape);
        drop(view);
        if lock.slot.is_none() {
            texts.reserve_load(&state, &meter).await?;
        }
        Ok(Self {
            region,
            lock,
            state,
            edited: None,
            is_edited: false,
            deleted_content,
            _memory: meter,
        })
    }

    /// Returns the leader's form of a client's operation.
    pub(super) async fn convert(
        &mut self,
        operation: &Operation,
    ) -> Result<Operation, SubmitError> {
        let edit = match operation {
            Operation::Put(value) => match TextEdit::of_value(value) {
                Ok(edit) => Arc::new(edit),
                Err(error) => return Ok(refusal(error)),
            },
            Operation::Text(TextOperation::Edit(edit)) => Arc::clone(edit),
            Operation::Text(TextOperation::Create(update)) => {
                return self.creation(Arc::clone(update)).await;
            }
            other => return Ok(other.clone()),
        };
        let (operation, results) = self.edit(vec![edit]).await?;
        match results.into_iter().find_map(Result::err) {
            Some(error) => Ok(refusal(error)),
            None => Ok(operation),
        }
    }

    /// Makes `edits`, and returns one operation for all that fit, and the result of each.
    pub(super) async fn edit(
        &mut self,
        edits: Vec<Arc<TextEdit>>,
    ) -> Result<(Operation, Vec<Result<(), EditError>>), SubmitError> {
        let cached = self.lock.slot.take();
        let bytes = edits.iter().map(|edit| edit.bytes()).sum();
        let edited =
            self.region.texts().with_document(cached, &self.state, bytes, move |document| {
                document.edit(&edits.iter().map(|edit| &**edit).collect::<Vec<_>>())
            });
        let (loaded, Edited { update, results, is_shorter }) = in_time(edited).await?;
        if results.iter().all(Result::is_err) {
            *self.lock.slot = loaded;
            return Ok((Operation::Check, results));
        }
        self.edited = loaded;
        self.is_edited = true;
        let operation = if !self.state.has_live_data() {
            self.creation(update.into()).await?
        } else if is_shorter && self.deleted_content == DeletedContent::Discarded {
            Operation::Text(TextOperation::Shorten(update.into()))
        } else {
            Operation::Text(TextOperation::Append(update.into()))
        };
        Ok((operation, results))
    }

    /// Returns the operation that begins a document with `update`.
    ///
    /// Until a deleted text is collected, concurrent edits and compactions of it may arrive. So its successor
    /// keeps its structure, marked as deleted: those edits find their place, and the old content stays away.
    async fn creation(&self, mut update: Arc<[u8]>) -> Result<Operation, SubmitError> {
        let deleted = self.state.text().filter(|text| !text.exists() && text.updates.count() > 0);
        if let Some(deleted) = deleted.cloned() {
            // An edit that began with a cached document has not checked the bound.
            self.region.texts().measure(&self.state).await?;
            let bytes = deleted.updates.bytes() + update.len();
            let deleted_content = self.deleted_content;
            let whole = self.region.texts().run(bytes, move |engine| {
                // A text that cannot be read must still be replaceable.
                let whole = engine.replace(&deleted, &update, deleted_content);
                Ok(whole.map_or(update, Arc::from))
            });
            update = in_time(whole).await?;
        }
        Ok(Operation::Text(TextOperation::Create(update)))
    }

    /// Keeps the document if the leader has written its edits, and adds its value to `values`.
    pub(super) async fn finish(mut self, decided: &DecidedItem, values: Option<&mut TextValues>) {
        if !self.is_edited || decided.effect != Effect::Written {
            return;
        }
        *self.lock.slot = self.edited.map(|edited| edited.stored_in(&decided.state));
        if let Some(values) = values {
            let value =
                in_time(self.region.texts().value(&mut self.lock.slot, &decided.state)).await;
            values.add(&decided.item, value);
        }
    }
}
