//! Collects the items of a load into batches, one queue for each writer thread.
//!
//! A key always takes the same lane, and a batch holds it once. So its items are written in file order, even
//! if a part of a batch is repeated.

use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::mpsc::SyncSender;

use tombolo_files::FileItem;

/// The most items of a batch: as many as a region takes.
const BATCH_ITEMS_MAX: usize = 1_000;
/// The most bytes of keys and values in a batch. A longer item travels alone.
const BATCH_BYTES_MAX: usize = 512 << 10;

#[derive(Debug)]
pub(super) struct Lanes(Vec<LoadLane>);

/// A queue, and the batch that it gets next.
#[derive(Debug)]
struct LoadLane {
    queue: SyncSender<Vec<FileItem>>,
    items: Vec<FileItem>,
    key_hashes: HashSet<u64>,
    bytes: usize,
}

impl Lanes {
    /// Creates a lane for each of `queues`, which must not be empty.
    pub(super) fn new(queues: impl Iterator<Item = SyncSender<Vec<FileItem>>>) -> Self {
        let lane =
            |queue| LoadLane { queue, items: Vec::new(), key_hashes: HashSet::new(), bytes: 0 };
        Self(queues.map(lane).collect())
    }

    /// Adds `item` to its lane. Waits while that lane's queue is full.
    pub(super) fn push(&mut self, item: FileItem) {
        let mut hasher = DefaultHasher::new();
        item.key.hash(&mut hasher);
        let hash = hasher.finish();
        let [.., low, last] = hash.to_be_bytes();
        let nth = usize::from(u16::from_be_bytes([low, last])) % self.0.len();
        let lane = &mut self.0[nth];
        let values = item.content.values().iter().map(|value| value.as_str().len());
        let bytes = item.key.len() + values.sum::<usize>();
        if lane.bytes + bytes > BATCH_BYTES_MAX || lane.key_hashes.contains(&hash) {
            lane.flush();
        }
        lane.items.push(item);
        lane.key_hashes.insert(hash);
        lane.bytes += bytes;
        if lane.items.len() == BATCH_ITEMS_MAX {
            lane.flush();
        }
    }

    /// Sends the batches that are not full.
    pub(super) fn flush(&mut self) {
        self.0.iter_mut().for_each(LoadLane::flush);
    }
}

impl LoadLane {
    fn flush(&mut self) {
        if self.items.is_empty() {
            return;
        }
        self.key_hashes.clear();
        self.bytes = 0;
        // Only a thread that has panicked closes its queue, and its scope reports that.
        self.queue.send(core::mem::take(&mut self.items)).ok();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::sync_channel;

    use tombolo_datatypes::JsonText;

    use super::*;
    use tombolo_files::{ItemContent, ItemExpiry, TextPosition};

    /// Returns the lengths of the batches for items with these keys and lengths of values.
    fn batches(items: impl IntoIterator<Item = (usize, usize)>) -> Vec<usize> {
        let (queue, batches) = sync_channel(16);
        let mut lanes = Lanes::new([queue].into_iter());
        for (key, bytes) in items {
            let content = ItemContent::Value(JsonText::from_checked(&"1".repeat(bytes)));
            let at = TextPosition::START;
            let expiry = ItemExpiry::Unnamed;
            lanes.push(FileItem {
                at,
                key: key.to_string(),
                content,
                expiry,
                floor: None,
                redis: Vec::new(),
            });
        }
        lanes.flush();
        batches.try_iter().map(|batch| batch.len()).collect()
    }

    #[test]
    fn a_batch_is_bounded_in_items_and_bytes() {
        assert_eq!(batches((0..2_001).map(|key| (key, 1))), [1_000, 1_000, 1]);
        let half = BATCH_BYTES_MAX / 2 - 1;
        assert_eq!(
            batches([(1, half), (2, half), (3, 1), (4, BATCH_BYTES_MAX), (5, 1)]),
            [2, 1, 1, 1]
        );
    }

    #[test]
    fn a_repeated_key_begins_a_new_batch() {
        assert_eq!(batches([1, 2, 3, 2, 1, 1].map(|key| (key, 1))), [3, 2, 1]);
    }
}
