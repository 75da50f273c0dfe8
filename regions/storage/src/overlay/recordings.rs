//! While another thread joins a large item, the overlay records the item's updates for it.
//!
//! A recording ends when its last holder drops it. It is either complete or interrupted, so no write is missed.

use std::sync::{Arc, Weak};

use parking_lot::{Mutex, MutexGuard};
use tombolo_replication::leader::ItemUpdate;
use tombolo_replication::tentative::CommitPoint;
use tombolo_replication::{Catalog, Change, ItemKey, TableId};

/// The updates of one item that its join has not taken yet.
#[derive(Debug)]
pub(crate) struct Recording {
    item: ItemKey,
    bytes_max: usize,
    /// The updates that wait for the join, or `None` once the recording is interrupted.
    backlog: Mutex<Option<Backlog>>,
}

#[derive(Debug, Default)]
struct Backlog {
    updates: Vec<ItemUpdate>,
    bytes: usize,
}

impl Recording {
    /// Removes the updates so far. Returns `None` if the recording is interrupted.
    pub(crate) fn take(&self) -> Option<Vec<ItemUpdate>> {
        self.backlog().as_mut().map(|backlog| core::mem::take(backlog).updates)
    }

    fn push(&self, update: ItemUpdate) {
        let mut backlog = self.backlog();
        backlog.take_if(|backlog| backlog.bytes > self.bytes_max);
        if let Some(backlog) = &mut *backlog {
            backlog.bytes += update.bytes();
            backlog.updates.push(update);
        }
    }

    fn backlog(&self) -> MutexGuard<'_, Option<Backlog>> {
        self.backlog.lock()
    }
}

/// The running recordings. Usually there is none.
#[derive(Debug, Default)]
pub(super) struct Recordings(Vec<Weak<Recording>>);

impl Recordings {
    /// Begins a recording. A backlog of more than `bytes_max` interrupts it.
    pub(super) fn begin(&mut self, item: ItemKey, bytes_max: usize) -> Arc<Recording> {
        let backlog = Mutex::new(Some(Backlog::default()));
        let recording = Arc::new(Recording { item, bytes_max, backlog });
        self.0.push(Arc::downgrade(&recording));
        recording
    }

    /// Records that `change` has written `item`.
    pub(super) fn record_write(&mut self, item: &ItemKey, change: &Change) {
        for recording in self.running().filter(|recording| recording.item == *item) {
            if let Some(write) = ItemUpdate::write(change, item) {
                recording.push(write);
            }
        }
    }

    pub(super) fn record_commit(&mut self, table: &TableId, point: CommitPoint) {
        for recording in self.running().filter(|recording| recording.item.table == *table) {
            recording.push(ItemUpdate::Commit(point));
        }
    }

    pub(super) fn record_catalog(&mut self, catalog: &Arc<Catalog>) {
        for recording in self.running() {
            recording.push(ItemUpdate::Catalog(Arc::clone(catalog)));
        }
    }

    /// Interrupts the recordings of the items that change in a way that no update describes.
    pub(super) fn interrupt(&mut self, is_affected: impl Fn(&ItemKey) -> bool) {
        for recording in self.running().filter(|recording| is_affected(&recording.item)) {
            *recording.backlog() = None;
        }
    }

    fn running(&mut self) -> impl Iterator<Item = Arc<Recording>> {
        self.0.retain(|recording| recording.strong_count() > 0);
        self.0.iter().filter_map(Weak::upgrade)
    }
}
