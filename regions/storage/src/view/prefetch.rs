//! Another thread can read the stored rows of a write's items, so that the leader need not wait for the file.
//!
//! The leader still looks into the layers first. It uses a prefetched row only while the snapshot is the same, so the
//! row equals the one that it would read itself.

use std::sync::{Arc, Weak};

use tombolo_datatypes::ItemState;
use tombolo_replication::{Key, TableId};

use super::{Fetch, View};
use crate::keys::filter::KeyHash;
use crate::keys::item_bytes::{ItemBytes, stored_key};
use crate::layer::weight;
use crate::state::{EngineSnapshot, SmallRow, StateSource};

/// A state that takes more memory is not kept. A short row of a set can take forty times its length.
const STATE_BYTES: usize = 2 << 10;

/// Rows that were read ahead of a write.
#[derive(Debug, Default)]
pub struct Prefetched {
    snapshot: Option<Weak<dyn StateSource>>,
    /// The states in key order. An item without a row has none.
    rows: Vec<(ItemBytes, Option<Arc<ItemState>>)>,
}

impl Prefetched {
    /// Adds the rows of `later`. If they come from another snapshot, they replace these.
    pub fn extend(&mut self, later: Self) {
        match (&self.snapshot, &later.snapshot) {
            (_, None) => {}
            (Some(ours), Some(theirs)) if ours.ptr_eq(theirs) => {
                for row in later.rows {
                    let at = self.rows.partition_point(|(key, _)| *key < row.0);
                    self.rows.insert(at, row);
                }
            }
            _ => *self = later,
        }
    }

    /// Returns the state that `snapshot` has for `key`, if it was read ahead.
    pub(crate) fn get(
        &self,
        snapshot: &Arc<dyn StateSource>,
        key: &[u8],
    ) -> Option<&Option<Arc<ItemState>>> {
        let is_same = core::ptr::addr_eq(self.snapshot.as_ref()?.as_ptr(), Arc::as_ptr(snapshot));
        let at = self.rows.binary_search_by(|(known, _)| known[..].cmp(key)).ok()?;
        is_same.then(|| &self.rows[at].1)
    }
}

impl View {
    /// Returns true if the state file has outgrown its cache, so that prefetching pays.
    pub fn needs_prefetch(&self) -> bool {
        self.snapshot.exceeds_cache()
    }

    /// Reads the small rows of those `items` that are in no layer, in key order.
    pub fn prefetch<'a>(&self, items: impl Iterator<Item = (&'a TableId, &'a Key)>) -> Prefetched {
        if !self.needs_prefetch() {
            return Prefetched::default();
        }
        self.prefetch_keys(items.map(|(table, key)| stored_key(table, key)).collect())
    }

    fn prefetch_keys(&self, mut keys: Vec<ItemBytes>) -> Prefetched {
        let EngineSnapshot::File(file) = self.snapshot.engine() else {
            // The rows wait in the cache. The leader reads a failed one again, and reports the error.
            self.missing_keys(keys.into_iter()).map(Fetch::run);
            return Prefetched::default();
        };
        keys.retain(|key| {
            let hash = KeyHash::of(key);
            !self.layers.iter().any(|layer| layer.may_contain(hash))
        });
        keys.sort_unstable();
        keys.dedup();
        // The leader reads a failed row again, and reports the error.
        let rows = keys.into_iter().filter_map(|key| match file.get_small(&key) {
            Ok(SmallRow::Found(state)) => {
                (weight(&state) <= STATE_BYTES).then_some((key, Some(state)))
            }
            Ok(SmallRow::Absent) => Some((key, None)),
            Ok(SmallRow::TooLarge) | Err(_) => None,
        });
        Prefetched { snapshot: Some(Arc::downgrade(&self.snapshot)), rows: rows.collect() }
    }
}
