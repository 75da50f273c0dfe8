//! Loading a large item takes up to seconds, and the leader cannot tell by a key whether its item is large.
//!
//! So it looks up a message's items before it decides anything. The lookup decodes each small item once, however many
//! entries name it, and keeps it for [`Overlay::latest`]. It leaves the others to a [load](super::Load) on another thread.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use tombolo_datatypes::ItemState;
use tombolo_replication::scheduler::PinnedBytes;
use tombolo_replication::{ItemKey, Key, TableId};

use super::Overlay;
use crate::collections::Found;
use crate::keys::hasher::KeyHasher;
use crate::keys::item_bytes::{ItemBytes, item_bytes, stored_key};
use crate::{Prefetched, StorageError};

/// A lookup decodes items of about this many pages, in a few milliseconds. It leaves the rest to a load.
const LOOKUP_PAGES: usize = 512;
/// Finding this many rows takes about as long as decoding a page.
const ROWS_PER_PAGE: usize = 8;
/// A found item counts as this many pages at most. A larger one was in the cache, and took no time.
const FOUND_ITEM_PAGES: usize = 64;
/// The table of found items keeps room for this many, so that a small write allocates nothing.
const KEPT_ENTRIES: usize = 256;

/// The states that the current snapshot has for the items of the last lookup.
pub(super) type FoundItems = HashMap<ItemBytes, Option<Arc<ItemState>>, KeyHasher>;

/// The items of a message that must be in memory together.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Needed {
    /// All items must be in memory, as for a transaction.
    All,
    /// At least this many of the first items must be in memory, as for a batch.
    First(usize),
}

/// The result of looking up a message's items.
#[derive(Debug, Default)]
pub struct ItemLookup {
    /// The number of items that it covers, if it has stopped early.
    pub stopped_after: Option<usize>,
    /// True if it has met a large item.
    pub(super) has_large: bool,
    /// True if it has met an item that a layer pins.
    pub(super) has_pinned: bool,
    /// The large items that no layer has.
    pub(super) unpinned: PinnedBytes,
    /// The stored keys that are left to a load.
    pub(super) unloaded: BTreeSet<ItemBytes>,
    /// True if the message needs all its items at once.
    pub(super) is_atomic: bool,
}

impl ItemLookup {
    fn add_large(&mut self, bytes: usize) {
        self.has_large = true;
        self.unpinned = self.unpinned.and(PinnedBytes::of(bytes));
    }
}

impl Overlay {
    /// Finds out which of `items` need a load. It never loads, and reads no row that is `prefetched`.
    pub fn look_up_items<'a>(
        &mut self,
        items: &mut dyn Iterator<Item = (&'a TableId, &'a Key)>,
        needed: Needed,
        prefetched: &Prefetched,
    ) -> Result<ItemLookup, StorageError> {
        self.forget_found();
        let page_bytes = self.options.page_bytes;
        let mut lookup = ItemLookup { is_atomic: needed == Needed::All, ..ItemLookup::default() };
        let mut bytes = 0;
        for (nth, (table, key)) in items.enumerate() {
            let key = stored_key(table, key);
            if self.pins.contains(&key) {
                lookup.has_large = true;
                lookup.has_pinned = true;
                continue;
            }
            let is_known = prefetched.get(&self.snapshot, &key).is_some()
                || self.cache.state(&key).is_some()
                || self.in_layers(&key).is_some()
                || self.found.contains_key(&key)
                || lookup.unloaded.contains(&key);
            if is_known {
                continue;
            }
            let may_stop = matches!(needed, Needed::First(count) if nth >= count);
            if bytes / page_bytes + self.found.len() / ROWS_PER_PAGE >= LOOKUP_PAGES {
                if may_stop {
                    lookup.stopped_after = Some(nth);
                    break;
                }
                // Its size is unknown, so assume that it is like the earlier ones.
                lookup.add_large(bytes / (self.found.len() + lookup.unloaded.len()));
                lookup.unloaded.insert(key);
                continue;
            }
            match self.snapshot.find(&key)? {
                None => drop(self.found.insert(key, None)),
                Some(Found::State(state)) => {
                    bytes += state.footprint().bytes.min(FOUND_ITEM_PAGES * page_bytes);
                    if self.needs_pin(&state) {
                        lookup.add_large(state.loaded_bytes());
                    }
                    self.found.insert(key, Some(state));
                }
                Some(Found::Unloaded(unloaded)) => {
                    let together = lookup.unpinned.and(PinnedBytes::of(unloaded.bytes()));
                    if may_stop && !self.fits_cache(together) {
                        lookup.stopped_after = Some(nth);
                        break;
                    }
                    bytes += unloaded.bytes();
                    lookup.add_large(unloaded.bytes());
                    lookup.unloaded.insert(key);
                }
            }
        }
        Ok(lookup)
    }

    /// Works like [`Self::latest_with`], but never loads. It keeps a stored state as a lookup does.
    pub fn find_and_keep(
        &mut self,
        item: &ItemKey,
        prefetched: &Prefetched,
    ) -> Result<Option<Found>, StorageError> {
        let key = item_bytes(item);
        if let Some(state) = self.in_memory(&key) {
            return Ok(Some(Found::State(state)));
        }
        let found = self.find_stored(&key, prefetched)?;
        match &found {
            None => self.found.insert(key, None),
            Some(Found::State(state)) => self.found.insert(key, Some(Arc::clone(state))),
            Some(Found::Unloaded(_)) => None,
        };
        Ok(found)
    }

    pub(super) fn find_stored(
        &self,
        key: &[u8],
        prefetched: &Prefetched,
    ) -> Result<Option<Found>, StorageError> {
        match prefetched.get(&self.snapshot, key).or_else(|| self.found.get(key)) {
            Some(state) => Ok(state.clone().map(Found::State)),
            None => self.snapshot.find(key),
        }
    }

    pub(super) fn forget_found(&mut self) {
        self.found.clear();
        self.found.shrink_to(KEPT_ENTRIES);
    }
}
