//! The checkpoint of a lost phone must expire, although no client asks for that. So the task that expires
//! checkpoints needs no grant. In return it reaches only the local documents of `revisions` tables.

use std::sync::Arc;

use tombolo_actors::host::reads::{in_background, read_item};
use tombolo_actors::{RequestError, SubmitError};
use tombolo_datatypes::{Checkpoint, ItemState, JsonText, Revise};
use tombolo_replication::leader::ItemCommand;
use tombolo_replication::{ItemKey, Key, TableId};
use tombolo_storage::KeyRange;

use crate::region::Region;

/// The local documents of all users of one table.
#[derive(Clone, Copy, Debug)]
pub struct LocalDocuments<'a> {
    pub(super) region: &'a Region,
    pub(super) table: TableId,
}

impl LocalDocuments<'_> {
    /// Returns the state at `key`, if that is a local document.
    pub async fn get(self, key: Key) -> Result<Option<Arc<ItemState>>, RequestError> {
        let item = ItemKey { table: self.table, key };
        let state = read_item(&self.region.data().complete_view()?, &item).await?;
        Ok(state.filter(|state| is_local(state)))
    }

    /// Scans the first `count` items of `range` on a blocking thread. Returns what `parse` makes of the local
    /// documents among them, and the rest of the range.
    pub async fn page<T: Send + 'static>(
        self,
        range: KeyRange,
        count: usize,
        parse: fn(Key, &ItemState) -> Option<T>,
    ) -> Result<(Vec<T>, Option<KeyRange>), RequestError> {
        let view = self.region.data().complete_view()?;
        let table = self.table;
        let page = in_background(move || {
            let mut documents = Vec::new();
            for (scanned, row) in (1..).zip(view.scan(&table, &range)?) {
                let (key, state) = row?;
                if is_local(&state) {
                    documents.extend(parse(key.clone(), &state));
                }
                if scanned == count {
                    return Ok((documents, Some(range.after(key))));
                }
            }
            Ok((documents, None))
        });
        Ok(page.await?)
    }

    /// Writes a local document, or deletes it if `json` is `None`. `replaces` is the number that it must have.
    ///
    /// Returns false if `key` is not that of a local document, or if another write or the table's drop has come first.
    pub async fn write(
        self,
        key: Key,
        replaces: Option<u64>,
        json: Option<JsonText>,
    ) -> Result<bool, RequestError> {
        if !Checkpoint::is_key(key.as_str()) {
            return Ok(false);
        }
        let item = ItemKey { table: self.table, key };
        let command = ItemCommand::new(item, Revise::Checkpoint { replaces, json }.into());
        match self.region.data().submit(command.into()).await {
            Ok(_) => Ok(true),
            Err(SubmitError::Refused(_)) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }
}

fn is_local(state: &ItemState) -> bool {
    state.revisions().is_some_and(|tree| tree.checkpoint().is_some())
}
