//! The leader tells watchers and the compactor which texts have changed.
//!
//! This state is not durable. A sweep over the tables finds after a restart what it held.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;
use tombolo_actors::CommitListener;
use tombolo_datatypes::DataType;
use tombolo_replication::ItemKey;
use tombolo_storage::CommitGroup;

/// The most texts that wait for the compactor. A sweep finds the others.
pub(crate) const WAITING_TEXTS_MAX: usize = 65_536;

#[derive(Debug, Default)]
pub(crate) struct TextStatus(Mutex<TextChanges>);

#[derive(Debug, Default)]
struct TextChanges {
    changed: BTreeSet<ItemKey>,
    watchers: BTreeMap<ItemKey, Vec<Arc<Notify>>>,
}

/// A subscription to the changes of one text.
#[derive(Debug)]
pub struct TextWatch {
    status: Arc<TextStatus>,
    item: ItemKey,
    changed: Arc<Notify>,
}

impl CommitListener for TextStatus {
    fn committed(&self, group: &CommitGroup) {
        self.mark_changed(group.changed.of(DataType::Text).cloned());
    }
}

impl TextStatus {
    fn mark_changed(&self, items: impl IntoIterator<Item = ItemKey>) {
        for item in items {
            let mut changes = self.changes();
            changes.watchers.get(&item).into_iter().flatten().for_each(|it| it.notify_one());
            if changes.changed.len() < WAITING_TEXTS_MAX {
                changes.changed.insert(item);
            }
        }
    }

    /// Returns the texts that have changed since the last call. A full set may lack some.
    pub(crate) fn take_changed(&self) -> BTreeSet<ItemKey> {
        core::mem::take(&mut self.changes().changed)
    }

    pub(crate) fn watch(self: &Arc<Self>, item: &ItemKey) -> TextWatch {
        let changed = Arc::default();
        self.changes().watchers.entry(item.clone()).or_default().push(Arc::clone(&changed));
        TextWatch { status: Arc::clone(self), item: item.clone(), changed }
    }

    fn changes(&self) -> MutexGuard<'_, TextChanges> {
        self.0.lock()
    }
}

impl TextWatch {
    /// Waits until the text has changed since the last call. A dropped table is no change. Cancel safe.
    pub async fn changed(&self) {
        self.changed.notified().await;
    }
}

impl Drop for TextWatch {
    fn drop(&mut self) {
        let mut changes = self.status.changes();
        let Some(watchers) = changes.watchers.get_mut(&self.item) else { return };
        watchers.retain(|it| !Arc::ptr_eq(it, &self.changed));
        if watchers.is_empty() {
            changes.watchers.remove(&self.item);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use tombolo_causality::Dot;
    use tombolo_replication::{Key, TableId};

    use super::*;

    #[test]
    fn a_watcher_hears_of_its_own_text_even_if_the_list_is_full() {
        let table = TableId(Dot::new("a:0000000000000001:0".parse().unwrap(), 1));
        let item = |nth: usize| ItemKey { table, key: Key::new(&nth.to_string()).unwrap() };
        let status = Arc::new(TextStatus::default());
        let watch = status.watch(&item(0));
        status.mark_changed((1..=WAITING_TEXTS_MAX).map(item));
        assert_eq!(watch.changed().now_or_never(), None);
        status.mark_changed([item(0)]);
        assert_eq!(watch.changed().now_or_never(), Some(()));
        assert_eq!(status.take_changed().len(), WAITING_TEXTS_MAX);
        drop(watch);
        assert!(status.changes().watchers.is_empty());
    }
}
