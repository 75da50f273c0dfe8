//! A serving thread reads a view through these functions, so that it never waits for a database or a load.
//!
//! With a state file they read a small item at once.

use std::io;
use std::sync::Arc;

use tombolo_datatypes::{ItemHead, ItemState};
use tombolo_replication::ItemKey;
use tombolo_storage::{Found, StorageError, View};

/// Returns the state of `item` in `view`.
pub async fn read_item(
    view: &Arc<View>,
    item: &ItemKey,
) -> Result<Option<Arc<ItemState>>, StorageError> {
    if view.missing([(&item.table, &item.key)]).is_none() {
        match view.find(item)? {
            None => return Ok(None),
            Some(Found::State(state)) => return Ok(Some(state)),
            Some(Found::Unloaded(_)) => {}
        }
    }
    let view = Arc::clone(view);
    let item = item.clone();
    in_background(move || view.get(&item)).await
}

/// Returns the head of `item` in `view`. It loads no item that is stored in pages.
pub async fn read_head(view: &Arc<View>, item: &ItemKey) -> Result<Option<ItemHead>, StorageError> {
    fetch_items(view, [item]).await?;
    let Some(found) = view.find(item)? else { return Ok(None) };
    match found.head() {
        Some(head) => Ok(Some(head)),
        None => Ok(read_item(view, item).await?.map(|state| state.head())),
    }
}

/// Fetches the rows of `items` in one batch, so that [`View::find`] finds them in memory. It loads no large item.
pub async fn fetch_items(
    view: &View,
    items: impl IntoIterator<Item = &ItemKey>,
) -> Result<(), StorageError> {
    match view.missing(items.into_iter().map(|item| (&item.table, &item.key))) {
        Some(fetch) => in_background(|| fetch.run()).await,
        None => Ok(()),
    }
}

/// Runs `read`, on a blocking thread if the storage of `view` is a database.
pub async fn read_view<T: Send + 'static>(
    view: Arc<View>,
    read: impl FnOnce(&View) -> Result<T, StorageError> + Send + 'static,
) -> Result<T, StorageError> {
    if view.is_remote() { in_background(move || read(&view)).await } else { read(&view) }
}

/// Runs `work` on a blocking thread.
pub fn in_background<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, StorageError> + Send + 'static,
) -> impl Future<Output = Result<T, StorageError>> {
    let done = super::blocking(work);
    async { done.await.map_err(|error| StorageError::Disk(io::Error::other(error)))? }
}
