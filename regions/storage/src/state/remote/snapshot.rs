//! A snapshot reads the state in a database as of one revision.
//!
//! Every read also returns the database's revision, so the latest snapshot needs no open transaction. An earlier one
//! reads through its pin.

use core::ops::{Bound, ControlFlow};
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwapOption;
use tombolo_datatypes::ItemState;
use tombolo_protocol::{DecodeError, decode_row};
use tombolo_replication::idempotency::LedgerRecord;
use tombolo_replication::index::IndexId;
use tombolo_replication::state_transfer::RecordPosition;
use tombolo_replication::tentative::VoidWrite;
use tombolo_replication::{Key, TableId};

use super::KeySection;
use super::cache::RowCache;
use super::fetching::Fetcher;
use crate::StorageError;
use crate::collections::{CollectionCache, Found, Retention, RowSource, SnapshotGuard};
use crate::database::{
    Area, DatabaseError, DatabaseReader, KeyValue, Page, Selection, WriteSet, pages,
};
use crate::keys::byte_range::ByteRange;
use crate::keys::item_bytes::{key_of, table_bytes};
use crate::keys::merge::{Source, Walk, Walker};
use crate::state::builds::Builds;
use crate::state::ledger::{SUMMARY_KEY, StoredLedger};
use crate::state::pages::split_size;
use crate::state::source::{EngineSnapshot, RowVisitor, Scan, SizedKey};
use crate::state::{StateCheckpoint, StateSource, deadlines, requests, tentative};

#[derive(Debug)]
pub(crate) struct RemoteSnapshot {
    pub(super) fetcher: Arc<Fetcher>,
    pub(super) guard: SnapshotGuard,
    revision: u64,
    pin: ArcSwapOption<Box<dyn DatabaseReader>>,
    is_superseded: AtomicBool,
    builds: Builds,
    ledger: StoredLedger,
    earliest_deadline: Option<u64>,
    /// The prefix of the next keys to remove.
    pub(super) garbage: Option<Vec<u8>>,
    /// The stored keys of all tentative rows. A start asks for those of every table.
    tentative: OnceLock<Vec<Box<[u8]>>>,
}

impl RemoteSnapshot {
    /// Opens the state of `pin`. Only the holder, for whom the state stands still, needs none.
    pub(crate) fn open(
        database: Arc<dyn DatabaseReader>,
        pin: Option<Box<dyn DatabaseReader>>,
        cache_bytes: usize,
        collections: &Arc<CollectionCache>,
    ) -> Result<Self, StorageError> {
        let revision = pages::revision(pin.as_deref().unwrap_or(&*database), Area::State)?;
        let fetcher = Fetcher::new(database, RowCache::new(revision, cache_bytes));
        Self::at(Arc::new(fetcher), collections, revision, pin)?.with_stored_ledger()
    }

    /// Returns the state after this node has committed `writes`.
    pub(super) fn after(&self, writes: &WriteSet) -> Result<Self, StorageError> {
        let revision = self.revision + 1;
        self.fetcher.cache().revision = revision;
        let removed = writes.removed.iter().map(|key| (key, &[][..]));
        for (key, row) in removed.chain(writes.written.iter().map(|(key, row)| (key, &row[..]))) {
            if let Some(key) = key.strip_prefix(&[KeySection::Items as u8]) {
                self.fetcher.cache().insert(key, row.into(), revision);
            }
        }
        let summary_key = KeySection::Ledger.key(SUMMARY_KEY);
        let ledger = match writes.written.iter().find(|(key, _)| *key == summary_key) {
            Some((_, summary)) => StoredLedger::decode(Some(summary))?,
            None => self.ledger.unchanged(),
        };
        Ok(Self { ledger, ..Self::at(Arc::clone(&self.fetcher), self.cache(), revision, None)? })
    }

    /// Returns the state of `pin`, which another node has brought to the later `revision`.
    pub(crate) fn successor(
        &self,
        pin: Box<dyn DatabaseReader>,
        revision: u64,
    ) -> Result<Self, StorageError> {
        let empty = RowCache::new(revision, self.fetcher.cache().bytes_max());
        let outdated = core::mem::replace(&mut *self.fetcher.cache(), empty);
        // Free the rows outside the lock.
        drop(outdated);
        Self::at(Arc::clone(&self.fetcher), self.cache(), revision, Some(pin))?.with_stored_ledger()
    }

    fn with_stored_ledger(self) -> Result<Self, StorageError> {
        let found = pages::get(&self, Area::State, &[KeySection::Ledger.key(SUMMARY_KEY)])?;
        let ledger = StoredLedger::decode(found.first().map(|(_, summary)| &summary[..]))?;
        Ok(Self { ledger, ..self })
    }

    fn at(
        fetcher: Arc<Fetcher>,
        collections: &Arc<CollectionCache>,
        revision: u64,
        pin: Option<Box<dyn DatabaseReader>>,
    ) -> Result<Self, StorageError> {
        let bare = Self {
            fetcher,
            guard: collections.open_snapshot(),
            revision,
            pin: pin.map(Arc::new).into(),
            is_superseded: false.into(),
            builds: Builds::default(),
            ledger: StoredLedger::new(None),
            earliest_deadline: None,
            garbage: None,
            tentative: OnceLock::new(),
        };
        let builds =
            bare.entries(KeySection::Builds.all(), |id, build| Ok((id.to_vec(), build.to_vec())));
        let builds = Builds::decode(builds)?;
        let earliest_deadline = bare.deadline_from(0)?;
        let garbage = bare.first_key(&KeySection::Garbage.all())?;
        Ok(Self { builds, earliest_deadline, garbage, ..bare })
    }

    pub(crate) fn revision(&self) -> u64 {
        self.revision
    }

    /// Keeps this revision readable through later commits.
    pub(crate) fn set_pin(&self, pin: Box<dyn DatabaseReader>) {
        self.pin.store(Some(Arc::new(pin)));
    }

    pub(crate) fn checkpoint(&self) -> Result<StateCheckpoint, StorageError> {
        let entries =
            self.entries(KeySection::Meta.all(), |name, value| Ok((name.to_vec(), value.to_vec())));
        let mut values = BTreeMap::new();
        for entry in entries {
            let (name, value) = entry?;
            values.insert(name, value);
        }
        StateCheckpoint::read(|name| Ok(values.get(name.as_bytes()).cloned()))
    }

    /// Iterates over `range`. `read` gets each key without its section, and the value.
    pub(super) fn entries<T: 'static>(
        &self,
        range: ByteRange,
        read: fn(&[u8], &[u8]) -> Result<T, StorageError>,
    ) -> Scan<'_, T> {
        Box::new(pages::scan(self, Area::State, range).map(move |entry| {
            let (key, value) = entry?;
            read(&key[1..], &value)
        }))
    }

    /// Returns the first key of `range`, without its section.
    pub(super) fn first_key(&self, range: &ByteRange) -> Result<Option<Vec<u8>>, StorageError> {
        let page = pages::first_page(self, Area::State, range, 1)?;
        Ok(page.entries.first().map(|(key, _)| key[1..].to_vec()))
    }

    fn deadline_from(&self, time_ms: u64) -> Result<Option<u64>, StorageError> {
        let first = self
            .first_key(&rest_of(KeySection::Deadlines, Bound::Included(&time_ms.to_be_bytes())))?;
        first.map(|entry| Ok(deadlines::split(&entry)?.0)).transpose()
    }
}

/// Returns the keys of `section` that begin at `from`.
fn rest_of(section: KeySection, from: Bound<&[u8]>) -> ByteRange {
    section.all().starting_at(match from {
        Bound::Included(key) => section.key(key),
        Bound::Excluded(key) => section.key(&[key, &[0]].concat()),
        Bound::Unbounded => section.key(&[]),
    })
}

impl DatabaseReader for RemoteSnapshot {
    fn read(
        &self,
        area: Area,
        selection: Selection<'_>,
        bytes_max: usize,
    ) -> Result<Page, DatabaseError> {
        self.fetcher.count_read();
        if !self.is_superseded.load(Ordering::Relaxed) {
            let page = self.fetcher.database.read(area, selection, bytes_max)?;
            if page.revision == self.revision {
                return Ok(page);
            }
            self.is_superseded.store(true, Ordering::Relaxed);
        }
        let pin = self.pin.load_full().ok_or(DatabaseError::Fenced)?;
        let page = pin.read(area, selection, bytes_max)?;
        if page.revision == self.revision { Ok(page) } else { Err(DatabaseError::Fenced) }
    }
}

impl RowSource for RemoteSnapshot {
    fn cache(&self) -> &Arc<CollectionCache> {
        &self.guard.cache
    }

    fn snapshot_number(&self) -> Option<u64> {
        Some(self.guard.number)
    }

    fn decode_row(&self, row: &[u8]) -> Result<ItemState, DecodeError> {
        decode_row(row)
    }

    fn pages(
        &self,
        range: &ByteRange,
    ) -> Result<impl Iterator<Item = Result<KeyValue, StorageError>>, StorageError> {
        let range = range.under(&KeySection::Pages.key(&[]));
        Ok(self.entries(range, |key, page| Ok((key.to_vec(), page.to_vec()))))
    }
}

impl StateSource for RemoteSnapshot {
    fn engine(&self) -> EngineSnapshot<'_> {
        EngineSnapshot::Database(self)
    }

    fn builds(&self) -> &Builds {
        &self.builds
    }

    fn earliest_deadline(&self) -> Option<u64> {
        self.earliest_deadline
    }

    fn exceeds_cache(&self) -> bool {
        true
    }

    fn has_garbage(&self) -> bool {
        self.garbage.is_some()
    }

    fn collections(&self) -> &Arc<CollectionCache> {
        self.cache()
    }

    fn find(&self, key: &[u8]) -> Result<Option<Found>, StorageError> {
        if let Some(state) = self.guard.matched(key) {
            return Ok(Some(Found::State(state)));
        }
        let row = self.read_row(key)?;
        (!row.is_empty()).then(|| self.find_row(key, &row, Retention::Recent)).transpose()
    }

    fn load(
        &self,
        key: &[u8],
        found: Found,
        retention: Retention,
    ) -> Result<Arc<ItemState>, StorageError> {
        self.load_found(key, found, retention)
    }

    fn scan(&self, range: &ByteRange) -> Result<Source<'_, Found>, StorageError> {
        let range = range.under(&KeySection::Items.key(&[]));
        Ok(Box::new(pages::scan(self, Area::State, range).map(|entry| {
            let (key, row) = entry?;
            Ok((key[1..].into(), self.find_row(&key[1..], &row, Retention::Scanned)?))
        })))
    }

    fn walk(&self, range: &ByteRange, visit: Walker<'_>) -> Walk {
        for entry in pages::scan(self, Area::State, range.under(&KeySection::Items.key(&[]))) {
            let (key, row) = entry?;
            if visit(&key[1..], &row)?.is_break() {
                return Ok(ControlFlow::Break(()));
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    fn found_in(&self, key: &[u8], row: &[u8]) -> Result<Found, StorageError> {
        self.find_row(key, row, Retention::Scanned)
    }

    fn largest(&self, count: usize) -> Result<Vec<SizedKey>, StorageError> {
        self.entries(KeySection::Sizes.all(), |entry, _| split_size(entry)).take(count).collect()
    }

    fn row_sizes(&self, range: &ByteRange) -> Result<Source<'_, usize>, StorageError> {
        let range = range.under(&KeySection::Items.key(&[]));
        Ok(self.entries(range, |key, row| Ok((key.into(), row.len()))))
    }

    fn requests(
        &self,
        after: Option<RecordPosition>,
    ) -> Result<Scan<'_, LedgerRecord>, StorageError> {
        let after = after.map(requests::key);
        let from = after.as_ref().map_or(Bound::Unbounded, |key| Bound::Excluded(&key[..]));
        Ok(self.entries(rest_of(KeySection::Requests, from), |_, record| requests::decode(record)))
    }

    fn ledger(&self) -> &StoredLedger {
        &self.ledger
    }

    fn ledger_rows(&self, keys: &[&[u8]], visit: RowVisitor<'_>) -> Result<(), StorageError> {
        for keys in keys.chunks(pages::PAGE_ENTRIES) {
            let keys: Vec<_> = keys.iter().map(|key| KeySection::Ledger.key(key)).collect();
            let found = pages::get(self, Area::State, &keys)?;
            found.iter().try_for_each(|(key, row)| visit(&key[1..], row))?;
        }
        Ok(())
    }

    fn ledger_range(&self, range: &ByteRange) -> Result<Scan<'_, KeyValue>, StorageError> {
        let range = range.under(&KeySection::Ledger.key(&[]));
        Ok(self.entries(range, |key, row| Ok((key.to_vec(), row.to_vec()))))
    }

    fn contested(&self, from: Bound<&[u8]>) -> Result<Scan<'_, Box<[u8]>>, StorageError> {
        Ok(self.entries(rest_of(KeySection::Contested, from), |key, _| Ok(key.into())))
    }

    fn index_entries(
        &self,
        index: IndexId,
        range: &ByteRange,
    ) -> Result<Scan<'_, Box<[u8]>>, StorageError> {
        let range = range.under(&KeySection::Indexes.key(&index.0));
        Ok(self.entries(range, |key, _| Ok(key[size_of::<IndexId>()..].into())))
    }

    fn tentative_keys(&self, table: &TableId) -> Result<Vec<Key>, StorageError> {
        let keys = if let Some(keys) = self.tentative.get() {
            keys
        } else {
            let keys = self.entries(KeySection::Tentative.all(), |key, _| Ok(key.into()));
            let keys = keys.collect::<Result<_, _>>()?;
            self.tentative.get_or_init(|| keys)
        };
        let prefix = table_bytes(table);
        let rest = &keys[keys.partition_point(|key| **key < prefix[..])..];
        rest.iter().take_while(|key| key.starts_with(&prefix)).map(|key| key_of(key)).collect()
    }

    fn void_writes<'a>(&'a self, table: &'a TableId) -> Result<Scan<'a, VoidWrite>, StorageError> {
        let range = ByteRange::with_prefix(&KeySection::Void.key(&table_bytes(table)));
        Ok(self.entries(range, |_, write| tentative::decode(write)))
    }

    fn deadlines(
        &self,
        at_ms: u64,
        key: &[u8],
    ) -> Result<Scan<'_, (u64, Box<[u8]>)>, StorageError> {
        let start = deadlines::deadline_entry(at_ms, key);
        let range = rest_of(KeySection::Deadlines, Bound::Included(&start));
        Ok(self.entries(range, |entry, _| deadlines::parts(entry)))
    }

    fn deadline_after(&self, time_ms: u64) -> Result<Option<u64>, StorageError> {
        match self.earliest_deadline {
            Some(earliest_ms) if earliest_ms <= time_ms => {
                self.deadline_from(time_ms.saturating_add(1))
            }
            earliest => Ok(earliest),
        }
    }

    #[cfg(test)]
    fn count_entries(&self, prefix: &str) -> u64 {
        let section = match prefix {
            "items" => KeySection::Items,
            "pages" => KeySection::Pages,
            "sizes" => KeySection::Sizes,
            "deadlines" => KeySection::Deadlines,
            "contested" => KeySection::Contested,
            "indexes" => KeySection::Builds,
            "index-" => KeySection::Indexes,
            other => panic!("no section is named {other}"),
        };
        self.entries(section.all(), |_, _| Ok(())).count() as u64
    }
}
