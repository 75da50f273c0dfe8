//! One push to a queue of a million jobs must not fill a layer, yet the layer keeps the whole queue in memory.
//!
//! So the item counts in the cache of large items, where the overlay *pins* it until its last layer is materialized.
//! A layer is charged only for what its writes have added or copied. Pins that overflow the cache seal the layer.

use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_datatypes::{Footprint, ItemState};
use tombolo_replication::scheduler::{LargeItems, PinnedBytes};

use super::Overlay;
use crate::collections::{Found, ItemPin};
use crate::keys::item_bytes::ItemBytes;
use crate::{ItemLookup, Prefetched};

/// An item is pinned from the memory of this many pages on. Writes to a smaller one never wait for pins to end.
const PINNED_PAGES: usize = 64;
/// The cost of a copied leaf without its value: its place in the copied nodes, and a share of the rewritten page.
const COPIED_LEAF_BYTES: usize = 160;
/// A new value takes about this many times its size in the journal.
const MEMORY_PER_JOURNAL_BYTE: usize = 3;
/// Measuring takes time for each copied leaf, so it waits until the journal has grown by this much for each.
const JOURNAL_BYTES_PER_MEASURED_LEAF: usize = 2;

/// The large items of all layers.
#[derive(Debug, Default)]
pub(super) struct Pins {
    items: BTreeMap<ItemBytes, PinnedItem>,
    of_all_layers: PinnedBytes,
    of_active_layer: PinnedBytes,
}

/// A large item, and its account in the last layer that has it.
#[derive(Debug)]
struct PinnedItem {
    pin: ItemPin,
    /// The memory of its largest version in that layer.
    bytes: usize,
    layer: u64,
    /// Its state before that layer.
    base: Option<Arc<ItemState>>,
    charged_bytes: usize,
    /// The journal size of the layer at which the item is measured again.
    measure_at: usize,
    /// True once it shares no leaf with `base`. Only an undo could share some again, and is then overcharged.
    is_copied: bool,
}

impl Pins {
    pub(super) fn contains(&self, key: &[u8]) -> bool {
        self.items.contains_key(key)
    }

    pub(super) fn begin_layer(&mut self) {
        self.of_active_layer = PinnedBytes::default();
    }

    pub(super) fn check_invariants(&self, active_layer: u64) {
        let bytes: usize = self.items.values().map(|item| item.bytes).sum();
        assert_eq!(self.of_all_layers.total, bytes, "the layers count the bytes that they pin");
        let active = self.items.values().filter(|item| item.layer == active_layer);
        let bytes: usize = active.map(|item| item.bytes).sum();
        assert_eq!(self.of_active_layer.total, bytes, "the active layer counts its own pins");
    }

    /// Unpins the items that no layer from the number `oldest` on has.
    pub(super) fn release_before(&mut self, oldest: u64) -> ReleasedPins {
        let released = self.items.extract_if(.., |_, item| item.layer < oldest);
        let released = released.map(|(_, item)| item).collect();
        let sizes = self.items.values().map(|item| PinnedBytes::of(item.bytes));
        self.of_all_layers = sizes.fold(PinnedBytes::default(), PinnedBytes::and);
        ReleasedPins { _items: released }
    }
}

/// Pins that end when this is dropped, which may evict and free many items.
#[derive(Debug)]
pub(super) struct ReleasedPins {
    _items: Vec<PinnedItem>,
}

impl PinnedItem {
    /// Returns what the layer must add for `state`, once it has `journaled_bytes` of changes.
    fn charge(&mut self, state: &ItemState, journaled_bytes: usize) -> usize {
        let shared_bytes = state.footprint().shared_bytes;
        let base_bytes = self.base.as_ref().map_or(0, |base| base.footprint().shared_bytes);
        let mut changed_bytes = shared_bytes.saturating_sub(base_bytes);
        if let Some(base) = self.base.as_ref().filter(|_| journaled_bytes >= self.measure_at) {
            let leaves =
                if self.is_copied { state.leaf_count() } else { state.unshared_leaves(base) };
            self.is_copied = leaves >= state.leaf_count();
            self.measure_at = journaled_bytes + leaves * JOURNAL_BYTES_PER_MEASURED_LEAF;
            let with_all_values = leaves * (shared_bytes / state.leaf_count().max(1));
            // A copied leaf shares its value. Only a value that has passed the journal is new.
            let with_new_values =
                leaves * COPIED_LEAF_BYTES + journaled_bytes * MEMORY_PER_JOURNAL_BYTE;
            changed_bytes = changed_bytes.max(with_all_values.min(with_new_values));
        }
        let added = changed_bytes.saturating_sub(self.charged_bytes);
        self.charged_bytes += added;
        added
    }
}

impl Overlay {
    /// Returns the memory of the layers' large items.
    pub fn pinned_bytes(&self) -> PinnedBytes {
        self.pins.of_all_layers
    }

    /// Returns the bound of the cache of large items.
    pub fn cache_bytes_max(&self) -> usize {
        self.options.collections_bytes_max
    }

    /// Returns true if the cache holds these items together.
    pub(super) fn fits_cache(&self, items: PinnedBytes) -> bool {
        items.fits(self.cache_bytes_max())
    }

    /// Returns the memory of the layers' large items that exceeds the cache and the largest of them.
    pub(crate) fn excess_pinned_bytes(&self) -> usize {
        let PinnedBytes { total, largest } = self.pins.of_all_layers;
        total.saturating_sub(largest).saturating_sub(self.options.collections_bytes_max)
    }

    /// Returns true if the layers' large items overflow the cache.
    pub(crate) fn pins_overflow(&self) -> bool {
        !self.fits_cache(self.pins.of_all_layers)
    }

    pub(super) fn active_pins(&self) -> PinnedBytes {
        self.pins.of_active_layer
    }

    /// Rules out [`Self::needs_pin`] by a footprint that is known already.
    pub(super) fn may_need_pin(&self, state: &ItemState, footprint: Footprint) -> bool {
        footprint.bytes >= PINNED_PAGES * self.options.page_bytes || state.undo_log().is_some()
    }

    /// Returns true for a large state whose versions share memory. A layer or the write cache counts any other.
    pub fn needs_pin(&self, state: &ItemState) -> bool {
        let shares =
            |state: &ItemState| state.leaf_count() > 0 || state.footprint().shared_bytes > 0;
        state.loaded_bytes() >= PINNED_PAGES * self.options.page_bytes
            && (shares(state) || shares(state.committed()))
    }

    /// Describes the large items of `lookup` for the scheduler, if it has met any.
    pub fn large_items(&self, lookup: &ItemLookup) -> Option<LargeItems> {
        lookup.has_large.then(|| LargeItems {
            unloaded: lookup.unloaded.iter().map(|key| key.to_vec()).collect(),
            unpinned: lookup.unpinned,
            is_below_pin_size: !lookup.has_pinned
                && lookup.unpinned.total < PINNED_PAGES * self.options.page_bytes,
        })
    }

    /// Pins an item, and charges the active layer for its change. Call it before `state` enters that layer.
    pub(super) fn pin(&mut self, key: &[u8], state: &ItemState) {
        if self.pins.items.get(key).is_none_or(|item| item.layer != self.active_number) {
            self.open_account(key);
        }
        let Some(item) = self.pins.items.get_mut(key) else { return };
        let bytes = state.loaded_bytes();
        if bytes > item.bytes {
            self.pins.of_all_layers.resize(item.bytes, bytes);
            self.pins.of_active_layer.resize(item.bytes, bytes);
            item.pin.grow(bytes);
            item.bytes = bytes;
        }
        self.active.add_weight(item.charge(state, self.active_journaled_bytes));
    }

    /// Requests a seal if an item has lost more than a layer holds. The cache frees that memory only once the new
    /// state is stored, and an idle region would never seal.
    pub(super) fn follow_shrinking(&mut self, key: &[u8], state: &ItemState) {
        let before = match self.pins.items.get(key) {
            Some(item) if item.layer == self.active_number => item.base.clone(),
            _ => self.in_layers(key).or_else(|| self.found.get(key)?.clone()),
        };
        let stored_bytes = before.map_or(0, |before| before.footprint().shared_bytes);
        let lost_bytes = stored_bytes.saturating_sub(state.footprint().shared_bytes);
        self.is_seal_requested |= lost_bytes >= self.options.seal_bytes;
    }

    fn open_account(&mut self, key: &[u8]) {
        let base =
            self.in_memory(key).or_else(|| match self.find_stored(key, &Prefetched::default()) {
                Ok(Some(Found::State(state))) => Some(state),
                // The write has read the item, and met any error. Without a base the layer counts all of it.
                Ok(Some(Found::Unloaded(_)) | None) | Err(_) => None,
            });
        let pin = self.snapshot.collections().pin(key, 0);
        let layer = self.active_number;
        let item = PinnedItem {
            pin,
            bytes: 0,
            layer,
            base,
            charged_bytes: 0,
            measure_at: 0,
            is_copied: false,
        };
        if let Some(earlier) = self.pins.items.insert(key.into(), item) {
            self.pins.of_all_layers.resize(earlier.bytes, 0);
        }
    }
}
