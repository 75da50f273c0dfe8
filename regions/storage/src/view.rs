//! An immutable view serves every read, scan, token and digest.
//!
//! It combines overlay layers, a snapshot of the state, a vector and a catalog. Each durable group publishes a new
//! view atomically. A reader sees one consistent state for as long as it holds a view.

mod contested;
mod deadlines;
mod executions;
mod fetch;
mod free_pages;
mod heads;
mod index;
mod listing;
mod peer_requests;
mod prefetch;
pub(crate) mod read_alarm;
mod redis_sizes;
mod requests;
mod walk;

use std::collections::BTreeSet;
use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp, VersionVector};
use tombolo_datatypes::ItemState;
use tombolo_protocol::RegionPosition;
use tombolo_replication::index::Direction;
use tombolo_replication::reconciler::Span;
use tombolo_replication::state_transfer::PartSelector;
use tombolo_replication::tentative::VoidWrite;
use tombolo_replication::{Catalog, Digest, Digester, Exceptions, ItemKey, Key, TableId};

pub use self::contested::ContestedItem;
pub use self::deadlines::{DeadlineEntry, DeadlinePage};
pub use self::fetch::Fetch;
pub use self::heads::{LISTED_ITEM_BYTES, LargestItems};
pub use self::index::{IndexProgress, IndexRow};
use self::listing::range;
pub use self::listing::{ListingLimits, StatePage};
pub use self::peer_requests::OfferAnswered;
pub use self::prefetch::Prefetched;
pub use self::requests::RequestPage;
pub use self::walk::WalkedRow;
use crate::collections::{CollectionUse, Found, Retention};
use crate::journal::JournalPosition;
use crate::keys::byte_range::ByteRange;
use crate::keys::item_bytes::{item_bytes, key_of, table_bytes};
use crate::keys::merge::{Row, Source, merge};
use crate::layer::Layer;
use crate::state::{EngineSnapshot, ScanEntry, StateSource};
use crate::{KeyRange, StorageError};

/// A consistent snapshot of a region's durable data.
#[derive(Debug)]
pub struct View {
    pub(crate) commit: u64,
    /// The overlay layers, newest first.
    pub(crate) layers: Vec<Arc<Layer>>,
    pub(crate) snapshot: Arc<dyn StateSource>,
    pub(crate) position: Arc<RegionPosition>,
    pub(crate) vector: Arc<VersionVector>,
    pub(crate) catalog: Arc<Catalog>,
    pub(crate) exceptions: Arc<Exceptions>,
    pub(crate) voided_after_ms: Option<u64>,
    /// The journal position after the last group that it shows.
    pub(crate) journal_end: JournalPosition,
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

    /// Returns a time before the cut that has [voided](tombolo_replication::tentative::CommittedWrites) committed writes
    /// of this region, if one has. The rows then differ from those of other regions, and must not be served.
    pub fn voided_after_ms(&self) -> Option<u64> {
        self.voided_after_ms
    }

    /// Returns true if the change `dot` is applied in this view.
    pub fn has_applied(&self, dot: &Dot) -> bool {
        self.vector.contains(dot) && !self.exceptions.contains(dot)
    }

    /// Returns each stream's sequence and running hash.
    pub fn position(&self) -> &Arc<RegionPosition> {
        &self.position
    }

    /// Counts the changes beyond the collection horizon.
    pub fn uncollected_changes(&self) -> u64 {
        let horizon = self.catalog.horizon();
        self.vector.iter().map(|(replica, seq)| seq.saturating_sub(horizon.get(&replica))).sum()
    }

    /// Returns the approximate memory use of this view's layers.
    pub fn overlay_bytes(&self) -> usize {
        self.layers.iter().map(|layer| layer.bytes()).sum()
    }

    /// Returns the number of layers, including the active one.
    pub fn overlay_layers(&self) -> usize {
        self.layers.len()
    }

    /// Finds an item that is in a layer, or has been in the cache of large items. It never loads, and never waits
    /// for a database. Any other item costs no lock and no read.
    pub fn find_if_large(&self, item: &ItemKey) -> Result<Option<Found>, StorageError> {
        let key = item_bytes(item);
        if let Some(state) = Layer::find(self.layers.iter(), &key, self.commit) {
            return Ok(Some(Found::State(state)));
        }
        let is_known = self.snapshot.collections().may_contain(&key)
            && self.missing([(&item.table, &item.key)]).is_none();
        if is_known { self.snapshot.find(&key) } else { Ok(None) }
    }

    /// Frees the large items that nobody uses, and adds their stored keys to `evicted`. An item that is already
    /// in `evicted` stays, because a client has needed it again.
    pub fn evict_idle_items(&self, evicted: &mut BTreeSet<Vec<u8>>) {
        self.snapshot.collections().evict_idle(evicted);
    }

    /// Returns the size and the counters of the cache of large items.
    pub fn collection_use(&self) -> CollectionUse {
        self.snapshot.collections().usage()
    }

    /// Returns up to `count` of the largest items that are stored in pages, with their memory, the largest first.
    pub fn largest_stored(&self, count: usize) -> Result<Vec<(ItemKey, usize)>, StorageError> {
        let mut items = Vec::new();
        for (key, bytes) in self.snapshot.largest(count)? {
            let mut tables = self.catalog.iter().map(|table| table.id);
            if let Some(table) = tables.find(|table| key.starts_with(&table_bytes(table))) {
                items.push((ItemKey { table, key: key_of(&key)? }, bytes));
            }
        }
        Ok(items)
    }

    /// Returns the number of sorted runs in the state file.
    pub fn state_runs(&self) -> usize {
        match self.snapshot.engine() {
            EngineSnapshot::File(file) => file.run_count(),
            EngineSnapshot::Database(_) => 0,
        }
    }

    /// Returns the earliest [deadline](ItemState::collectable_at) after the time of the collection horizon. It may
    /// be that of an item which has changed since.
    pub fn earliest_deadline(&self) -> Result<Option<u64>, StorageError> {
        let expired_ms = self.catalog.expiry_times().expired_ms;
        // A layer with an earlier deadline is being sealed, and the state will then list its later ones.
        let recent = self.layers.iter().filter_map(|layer| layer.earliest_deadline());
        let stored = self.snapshot.deadline_after(expired_ms)?;
        Ok(recent.filter(|deadline_ms| *deadline_ms > expired_ms).chain(stored).min())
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
        match Layer::find(self.layers.iter(), key, commit) {
            Some(state) => Ok(Some(state)),
            None => self.snapshot.get(key),
        }
    }

    /// Lazily iterates over a table's items within `range`, including deleted ones.
    pub fn scan(
        &self,
        table: &TableId,
        range: &KeyRange,
    ) -> Result<
        impl Iterator<Item = Result<(Key, Arc<ItemState>), StorageError>> + use<'_>,
        StorageError,
    > {
        let table = table_bytes(table);
        Ok(range.walk(move |part| self.entries(&part.under(&table)))?.map(|entry| {
            let (bytes, state) = entry?;
            Ok((key_of(&bytes)?, state))
        }))
    }

    /// Iterates over the writes to `table` that this region has voided.
    pub fn void_writes<'a>(
        &'a self,
        table: &'a TableId,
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
            for entry in self.uncollected(id)? {
                let (key, state) = entry?;
                digester.add(&key, &state);
            }
        }
        Ok((digester.finish(), digester.items()))
    }

    /// Iterates in key order over the items of `table`, without the expired ones that the horizon drops. The
    /// live data is the same whether or not this region has removed those.
    pub(crate) fn uncollected(
        &self,
        table: &TableId,
    ) -> Result<impl Iterator<Item = ScanEntry> + use<'_>, StorageError> {
        let horizon = self.catalog.horizon_in(table);
        let entries = self.entries(&KeyRange::all().bytes().under(&table_bytes(table)))?;
        Ok(entries.filter(move |entry| {
            !entry.as_ref().is_ok_and(|(_, state)| horizon.has_expired(state))
        }))
    }

    /// Iterates over the newest visible state of each item within `range`.
    fn entries(
        &self,
        range: &ByteRange,
    ) -> Result<impl Iterator<Item = ScanEntry> + use<'_>, StorageError> {
        Ok(self.found(range)?.map(|entry| {
            let (key, found) = entry?;
            let state = self.snapshot.load(&key, found, Retention::Scanned)?;
            Ok((key, state))
        }))
    }

    /// Works like [`Self::entries`], but loads no large item.
    fn found(
        &self,
        range: &ByteRange,
    ) -> Result<impl Iterator<Item = Row<Found>> + use<'_>, StorageError> {
        let mut sources: Vec<Source<'_, Found>> = Vec::new();
        for layer in &self.layers {
            let items = layer.iter(range, self.commit);
            sources.push(Box::new(items.map(|(key, state)| Ok((key, Found::State(state))))));
        }
        sources.push(self.snapshot.scan(range)?);
        Ok(merge(sources, range.direction()))
    }
}

/// A donor counts its state in steps, so that a recipient can tell its progress. No row is decoded.
impl View {
    /// Counts the first items of `part` within `limits`, or all idempotency records. Returns the selector of the rest.
    pub fn count_part(
        &self,
        part: PartSelector,
        limits: ListingLimits,
    ) -> Result<(u64, Option<PartSelector>), StorageError> {
        match part {
            PartSelector::StateHead => Ok((0, None)),
            PartSelector::Items(span) => self.count_items(span, limits.items_max),
            PartSelector::Requests { .. } => Ok((self.ledger_use().records as u64, None)),
        }
    }

    fn count_items(
        &self,
        mut span: Span,
        items_max: usize,
    ) -> Result<(u64, Option<PartSelector>), StorageError> {
        let keys = range(&span).bytes().under(&table_bytes(&span.table));
        let mut sources: Vec<Source<'_, usize>> = Vec::new();
        for layer in &self.layers {
            sources.push(Box::new(layer.iter(&keys, self.commit).map(|(key, _)| Ok((key, 0)))));
        }
        sources.push(self.snapshot.row_sizes(&keys)?);
        let mut count = 0;
        for row in merge(sources, Direction::Ascending) {
            let (key, _) = row?;
            count += 1;
            if count == items_max as u64 {
                return Ok((count, span.split_after(&key_of(&key)?).map(PartSelector::Items)));
            }
        }
        Ok((count, None))
    }
}

#[cfg(test)]
mod tests;
