//! A layer keeps its items in a B-tree behind a lock.
//!
//! A write to a cached item takes no lock. A scan copies a few entries at a time, so no lock is held for long.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::RwLock;
use tombolo_datatypes::ItemState;
use tombolo_replication::index::Direction;

use crate::keys::byte_range::ByteRange;
use crate::keys::item_bytes::ItemBytes;
use crate::layer::versions::Versions;

/// The entries that a scan copies at a time. It starts with one, and doubles up to this.
const STEP_ENTRIES: usize = 32;

#[derive(Debug, Default)]
pub(super) struct Items(RwLock<BTreeMap<ItemBytes, Arc<Versions>>>);

impl Items {
    pub(super) fn get_or_insert(
        &self,
        key: &[u8],
        new: impl FnOnce() -> Versions,
    ) -> Arc<Versions> {
        let mut items = self.0.write();
        Arc::clone(items.entry(ItemBytes::from_slice(key)).or_insert_with(|| Arc::new(new())))
    }

    pub(super) fn get(&self, key: &[u8], commit: u64) -> Option<Arc<ItemState>> {
        self.0.read().get(key)?.at(commit)
    }

    pub(super) fn len(&self) -> usize {
        self.0.read().len()
    }

    /// Returns the range from the first key up to the last.
    pub(super) fn span(&self) -> Option<ByteRange> {
        let items = self.0.read();
        let (first, _) = items.first_key_value()?;
        let (last, _) = items.last_key_value()?;
        Some(ByteRange::new(first.to_vec()..last.to_vec(), Direction::Ascending))
    }

    pub(super) fn range(
        &self,
        mut rest: ByteRange,
    ) -> impl Iterator<Item = (Box<[u8]>, Arc<Versions>)> {
        let mut count = 1;
        let steps = core::iter::from_fn(move || {
            let items = self.0.read();
            let entries = rest.order(items.range::<[u8], _>(rest.bounds())).take(count);
            let step: Vec<(Box<[u8]>, _)> =
                entries.map(|(key, it)| (key[..].into(), Arc::clone(it))).collect();
            rest.pass(&step.last()?.0);
            count = STEP_ENTRIES.min(2 * count);
            Some(step)
        });
        steps.flatten()
    }
}
