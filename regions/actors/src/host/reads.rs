//! A serving thread reads a view through these functions, so that it never waits for a database.
//!
//! With a state file they read at once.

use std::io;
use std::sync::Arc;

use tombolo_datatypes::ItemState;
use tombolo_replication::ItemKey;
use tombolo_storage::{StorageError, View};

/// Returns the state of `item` in `view`.
pub async fn read_item(
    view: &Arc<View>,
    item: &ItemKey,
) -> Result<Option<Arc<ItemState>>, StorageError> {
    if view.missing([(&item.table, &item.key)]).is_none() {
        return view.get(item);
    }
    let view = Arc::clone(view);
    let item = item.clone();
    in_background(move || view.get(&item)).await
}

/// Fetches the rows of `items` in one batch, so that [`View::get`] finds them in memory.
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

pub(crate) fn in_background<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, StorageError> + Send + 'static,
) -> impl Future<Output = Result<T, StorageError>> {
    let done = super::blocking(work);
    async { done.await.map_err(|error| StorageError::Disk(io::Error::other(error)))? }
}
