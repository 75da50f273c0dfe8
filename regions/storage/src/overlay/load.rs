//! A load brings the items of one message into memory, on a thread that may block.
//!
//! It first reads all their heads. So a message whose items have no room is stopped before any large one is loaded.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};

use tombolo_memory::{HeldItems, HeldItemsLimits, ItemsTooLarge, Meter, NoMemory};
use tombolo_replication::{Key, TableId};

use super::lookups::FoundItems;
use super::{ItemLookup, Overlay};
use crate::StorageError;
use crate::collections::{Found, ItemPin};
use crate::keys::item_bytes::{ItemBytes, stored_key};
use crate::state::StateSource;

/// The stored items of a message, of which some are not in memory.
#[derive(Debug)]
pub struct Load {
    snapshot: Arc<dyn StateSource>,
    unloaded: BTreeSet<ItemBytes>,
    loaded: Loaded,
    held: HeldItems,
    is_atomic: bool,
    room: Option<(Meter, HeldItemsLimits)>,
}

/// The result of a load. The message's large items stay in the cache for as long as it lives, whatever their size.
#[derive(Debug)]
pub struct Loaded {
    snapshot: Weak<dyn StateSource>,
    found: FoundItems,
    _pins: Vec<ItemPin>,
}

/// The reason why a load has stopped.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// The items cannot be in memory together.
    #[error(transparent)]
    TooLarge(#[from] ItemsTooLarge),
    /// The load can run again once its meter has [made room](Meter::make_room).
    #[error(transparent)]
    NoMemory(#[from] NoMemory),
    /// An item cannot be read.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

impl Load {
    /// Makes the load keep to `limits`, and reserve its memory on `meter`.
    pub fn limit(&mut self, meter: Meter, limits: HeldItemsLimits) {
        self.room = Some((meter, limits));
    }

    /// Loads the items. It blocks.
    pub fn run(mut self) -> Result<Loaded, LoadError> {
        for (key, expected_bytes) in self.find_all()? {
            self.reserve()?;
            let state = self.snapshot.get(&key)?;
            let bytes = state.as_ref().map_or(0, |state| state.loaded_bytes());
            self.held.correct(expected_bytes, bytes);
            self.loaded.found.insert(key, state);
        }
        Ok(self.loaded)
    }

    /// Decodes the small items. Returns the others, with their expected memory.
    fn find_all(&mut self) -> Result<Vec<(ItemBytes, usize)>, LoadError> {
        let mut large = Vec::new();
        for key in core::mem::take(&mut self.unloaded) {
            match self.snapshot.find(&key)? {
                None => drop(self.loaded.found.insert(key, None)),
                Some(Found::State(state)) => {
                    self.held.add_loaded(state.loaded_bytes());
                    self.reserve()?;
                    self.loaded.found.insert(key, Some(state));
                }
                Some(Found::Unloaded(unloaded)) => {
                    self.held.add_loaded(unloaded.bytes());
                    large.push((key, unloaded.bytes()));
                }
            }
        }
        Ok(large)
    }

    fn reserve(&self) -> Result<(), LoadError> {
        let Some((meter, limits)) = &self.room else { return Ok(()) };
        if self.is_atomic {
            self.held.check(*limits)?;
        }
        Ok(meter.fit(self.held.uncached_bytes(*limits))?)
    }
}

impl Overlay {
    /// Returns the load for the last lookup, which was that of `items`.
    pub fn begin_load<'a>(
        &mut self,
        items: &mut dyn Iterator<Item = (&'a TableId, &'a Key)>,
        lookup: &ItemLookup,
    ) -> Load {
        let cache = self.snapshot.collections();
        let keys: BTreeSet<_> = items.map(|(table, key)| stored_key(table, key)).collect();
        let mut held = HeldItems::default();
        let mut pins = Vec::new();
        for key in &keys {
            if lookup.unloaded.contains(key) {
                pins.push(cache.pin(key, 0));
            } else if let Some(state) = self.in_memory(key).or_else(|| self.found.get(key)?.clone())
            {
                held.add_resident(state.loaded_bytes());
                // An item that is in a layer now may be materialized before the load ends.
                pins.extend(cache.is_large(&state).then(|| cache.pin(key, 0)));
            }
        }
        let loaded = Loaded {
            snapshot: Arc::downgrade(&self.snapshot),
            found: core::mem::take(&mut self.found),
            _pins: pins,
        };
        Load {
            snapshot: Arc::clone(&self.snapshot),
            unloaded: lookup.unloaded.clone(),
            loaded,
            held,
            is_atomic: lookup.is_atomic,
            room: None,
        }
    }

    /// Takes the states of a load for [`Self::latest`], unless the snapshot has changed since.
    pub fn finish_load(&mut self, loaded: &mut Loaded) {
        if loaded.snapshot.ptr_eq(&Arc::downgrade(&self.snapshot)) {
            self.found = core::mem::take(&mut loaded.found);
        }
    }
}
