//! A region knows the size of each Redis table without a scan, because each group lists how it has resized its keys.

use std::sync::Arc;

use tombolo_causality::Dot;
use tombolo_datatypes::ItemState;
use tombolo_datatypes::redis::KeySize;
use tombolo_replication::{Change, ItemKey};

use super::Overlay;
use crate::StorageError;

/// One new state of a Redis key.
#[derive(Clone, Debug)]
pub struct ResizedKey {
    /// The key.
    pub item: ItemKey,
    /// The size of the earlier state.
    pub before: KeySize,
    /// The size of the new state.
    pub after: KeySize,
    /// The time in its new entry of the index by last write, if it gets one.
    pub written_ms: Option<u64>,
    /// The reason for the new state.
    pub cause: ResizeCause,
}

/// The reason for a key's new state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ResizeCause {
    /// This change writes it.
    Write(Dot),
    /// This change evicts it.
    Eviction(Dot),
    /// A repair, a state transfer or a failover has changed it.
    Other,
}

impl Overlay {
    /// Makes groups list their resized keys. A replay needs no such list.
    #[must_use]
    pub fn with_key_sizes(mut self) -> Self {
        self.resized = Some(Vec::new());
        self
    }

    /// Without the `earlier` state, call it before `state` is staged. The caller has just read the item, so it is in memory.
    pub(super) fn note_size(
        &mut self,
        item: &ItemKey,
        earlier: Option<Arc<ItemState>>,
        state: &ItemState,
        change: Option<&Change>,
    ) -> Result<(), StorageError> {
        if self.resized.is_none() || !state.data_type().is_redis() {
            return Ok(());
        }
        let earlier = if earlier.is_some() { earlier } else { self.latest(item)? };
        let name_bytes = item.key.as_str().len();
        let before = earlier.as_ref().map(|state| state.key_size(name_bytes)).unwrap_or_default();
        let after = state.key_size(name_bytes);
        let table = self.catalog.by_id(&item.table);
        let mut written_ms = None;
        if table.is_some_and(|table| table.shape.schema.bytes_max.is_some()) {
            let earlier_ms = earlier.and_then(|state| state.last_write_ms());
            written_ms = state.last_write_ms().filter(|ms| Some(*ms) != earlier_ms);
        }
        let cause = change.map_or(ResizeCause::Other, |change| {
            // A change that evicts does nothing else.
            let evicts = change.deltas().first().is_some_and(|first| first.delta.is_eviction());
            if evicts { ResizeCause::Eviction(change.dot) } else { ResizeCause::Write(change.dot) }
        });
        if let Some(resized) = &mut self.resized {
            if resized.is_empty() {
                resized.reserve(change.map_or(0, |change| change.deltas().len()));
            }
            resized.push(ResizedKey { item: item.clone(), before, after, written_ms, cause });
        }
        Ok(())
    }
}
