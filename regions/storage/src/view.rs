//! An immutable view serves every read, scan, token and digest.
//!
//! It combines overlay layers, a redb snapshot, a vector and a catalog. Each durable group publishes a new
//! view atomically. A reader sees one consistent state for as long as it holds a view.

mod contested;
mod listing;
mod peer_requests;

use core::ops::Bound;
use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, VersionVector};
use tombolo_datatypes::ItemState;
use tombolo_protocol::RegionPosition;
use tombolo_replication::tentative::VoidWrite;
use tombolo_replication::{Catalog, Digest, Digester, Exceptions, ItemKey, Key, TableId};

pub use self::contested::ContestedItem;
pub use self::listing::{ListingLimits, RequestPage, StatePage};
pub use self::peer_requests::OfferAnswered;
use crate::item_bytes::{after_prefix, item_bytes, key_of, table_bytes};
use crate::layer::Layer;
use crate::state::{ScanEntry, StateSnapshot};
use crate::{KeyRange, StorageError};

/// A consistent snapshot of a region's durable data.
#[derive(Debug)]
pub struct View {
    pub(crate) commit: u64,
    /// The overlay layers, newest first.
    pub(crate) layers: Vec<Arc<Layer>>,
    pub(crate) snapshot: Arc<StateSnapshot>,
    pub(crate) position: Arc<RegionPosition>,
    pub(crate) vector: Arc<VersionVector>,
    pub(crate) catalog: Arc<Catalog>,
    pub(crate) exceptions: Arc<Exceptions>,
}

impl View {
    /// Returns the catalog.
    pub fn catalog(&self) -> &Arc<Catalog> {
        &self.catalog
    }

    /// Returns the vector of durable changes. All but [`Self::exceptions`] are visible.
    pub fn vector(&self) -> &Arc<VersionVector> {
        &self.vector
    }

    /// Returns the quarantined changes, which the vector covers although they were not applied.
    pub fn exceptions(&self) -> &Arc<Exceptions> {
        &self.exceptions
    }

    /// Returns true if the change `dot` is applied in this view.
    pub fn has_applied(&self, dot: &Dot) -> bool {
        self.vector.contains(dot) && !self.exceptions.contains(dot)
    }

    /// Returns each stream's sequence and running hash.
    pub fn position(&self) -> &Arc<RegionPosition> {
        &self.position
    }

    /// Returns the approximate memory use of this view's layers.
    pub fn overlay_bytes(&self) -> usize {
        self.layers.iter().map(|layer| layer.bytes()).sum()
    }

    /// Returns the number of layers, including the active one.
    pub fn overlay_layers(&self) -> usize {
        self.layers.len()
    }

    /// Returns the highest stamp in this view.
    pub fn stamp_floor(&self) -> HybridTimestamp {
        self.position.stamp_floor
    }

    /// Returns the state of an item, or `None` if it is unknown.
    pub fn get(&self, item: &ItemKey) -> Result<Option<Arc<ItemState>>, StorageError> {
        self.get_bytes(&item_bytes(item), self.commit)
    }

    pub(crate) fn get_bytes(
        &self,
        key: &[u8],
        commit: u64,
    ) -> Result<Option<Arc<ItemState>>, StorageError> {
        match self.layers.iter().find_map(|layer| layer.get(key, commit)) {
            Some(state) => Ok(Some(state)),
            None => self.snapshot.get(key),
        }
    }

    /// Lazily iterates in key order over a table's items within `range`, including deleted ones.
    pub fn scan(
        &self,
        table: &TableId,
        range: &KeyRange,
    ) -> Result<
        impl Iterator<Item = Result<(Key, Arc<ItemState>), StorageError>> + use<>,
        StorageError,
    > {
        let prefix = table_bytes(table);
        let stored = |key: &str| [&prefix[..], key.as_bytes()].concat().into_boxed_slice();
        let entries = self.entries(&range.start().map(stored))?;
        let range = range.clone();
        let is_within =
            move |key: &[u8]| key.strip_prefix(&prefix[..]).is_some_and(|key| range.reaches(key));
        let of_table =
            entries.take_while(move |entry| entry.as_ref().map_or(true, |(key, _)| is_within(key)));
        Ok(of_table.map(|entry| {
            let (bytes, state) = entry?;
            Ok((key_of(&bytes)?, state))
        }))
    }

    /// Iterates over the writes to `table` that this region has voided.
    pub fn void_writes(
        &self,
        table: &TableId,
    ) -> Result<impl Iterator<Item = Result<VoidWrite, StorageError>>, StorageError> {
        let recent = self.layers.iter().rev().flat_map(|layer| layer.void_writes(self.commit));
        let recent = recent.filter(move |void| void.item.table == *table);
        Ok(self.snapshot.void_writes(table)?.chain(recent.map(Ok)))
    }

    /// Returns the digest and the item count of one table, or of all tables in id order. Reads every item.
    pub fn digest(&self, table: Option<&TableId>) -> Result<(Digest, u64), StorageError> {
        let mut digester = Digester::default();
        let mut tables: Vec<_> = self.catalog.iter().map(|definition| definition.id).collect();
        tables.sort_unstable();
        for id in tables.iter().filter(|id| table.is_none_or(|wanted| wanted == *id)) {
            let prefix = table_bytes(id);
            let end = after_prefix(prefix);
            for entry in self.entries(&Bound::Included(prefix[..].into()))? {
                let (key, state) = entry?;
                if end.is_some_and(|end| *key >= end[..]) {
                    break;
                }
                digester.add(&key, &state);
            }
        }
        Ok((digester.finish(), digester.items()))
    }

    /// Iterates in key order over each item's newest visible state, starting at `from`.
    fn entries(
        &self,
        from: &Bound<Box<[u8]>>,
    ) -> Result<impl Iterator<Item = ScanEntry> + use<>, StorageError> {
        let mut sources: Vec<core::iter::Peekable<Box<dyn Iterator<Item = ScanEntry>>>> =
            Vec::new();
        for layer in &self.layers {
            let entries = Arc::clone(layer).iter(from.clone(), self.commit).map(Ok);
            sources.push((Box::new(entries) as Box<dyn Iterator<Item = ScanEntry>>).peekable());
        }
        let stored = self.snapshot.scan(from.as_ref().map(|key| &**key))?;
        sources.push((Box::new(stored) as Box<dyn Iterator<Item = ScanEntry>>).peekable());
        Ok(core::iter::from_fn(move || merge_next(&mut sources)))
    }
}

/// Pops the smallest key from all sources. On a tie, the first (newest) source wins.
fn merge_next(
    sources: &mut [core::iter::Peekable<Box<dyn Iterator<Item = ScanEntry>>>],
) -> Option<ScanEntry> {
    let mut smallest: Option<(usize, Box<[u8]>)> = None;
    for (at, source) in sources.iter_mut().enumerate() {
        match source.peek() {
            Some(Err(_)) => return source.next(),
            Some(Ok((key, _))) if smallest.as_ref().is_none_or(|(_, least)| key < least) => {
                smallest = Some((at, key.clone()));
            }
            _ => {}
        }
    }
    let (at, key) = smallest?;
    for source in &mut sources[at + 1..] {
        if source.peek().is_some_and(|entry| entry.as_ref().is_ok_and(|(k, _)| *k == key)) {
            source.next();
        }
    }
    sources[at].next()
}

#[cfg(test)]
mod tests;
