//! Each statement costs a round trip to the database, so these methods fetch many rows at once, through the cache.
//!
//! Threads that each want one row share a statement: while one of them reads, the keys of the others gather.

use core::ops::ControlFlow;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use parking_lot::{Mutex, MutexGuard};
use tombolo_datatypes::ItemState;

use super::cache::{CachedRow, ENTRY_BYTES, RowCache};
use super::{KeySection, RemoteSnapshot};
use crate::StorageError;
use crate::collections::head_of;
use crate::database::pages::{PAGE_BYTES, PAGE_ENTRIES};
use crate::database::{Area, DatabaseError, DatabaseReader, Selection};
use crate::keys::item_bytes::ItemBytes;
use crate::threads::may_block;

/// One fetch fills at most this part of the cache, so that its rows last until they are used.
const FETCHED_SHARE: usize = 4;

/// The number of statements that have read the state in a database.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DatabaseReads {
    /// The number of statements from threads that [may wait](crate::allow_database_reads) for the database.
    pub background: u64,
    /// The number of statements from threads that are not meant to wait for the database.
    pub inline: u64,
}

/// A callback for a key and its row.
type Visitor<'a, T, E> = &'a mut dyn FnMut(&[u8], T) -> Result<ControlFlow<()>, E>;

/// The database and the cache that a node's snapshots share.
#[derive(Debug)]
pub(super) struct Fetcher {
    pub(super) database: Arc<dyn DatabaseReader>,
    cache: Mutex<RowCache>,
    gathering: Mutex<SharedFetch>,
    /// Held during a shared fetch.
    turn: Mutex<()>,
    background_reads: AtomicU64,
    inline_reads: AtomicU64,
}

#[derive(Debug, Default)]
struct SharedFetch {
    keys: Vec<ItemBytes>,
    result: Arc<OnceLock<Result<(), DatabaseError>>>,
}

impl Fetcher {
    pub(super) fn new(database: Arc<dyn DatabaseReader>, cache: RowCache) -> Self {
        Self {
            database,
            cache: Mutex::new(cache),
            gathering: Mutex::default(),
            turn: Mutex::default(),
            background_reads: 0.into(),
            inline_reads: 0.into(),
        }
    }

    pub(super) fn cache(&self) -> MutexGuard<'_, RowCache> {
        self.cache.lock()
    }

    pub(super) fn count_read(&self) {
        let reads = if may_block() { &self.background_reads } else { &self.inline_reads };
        reads.fetch_add(1, Ordering::Relaxed);
    }
}

impl RemoteSnapshot {
    pub(crate) fn reads(&self) -> DatabaseReads {
        DatabaseReads {
            background: self.fetcher.background_reads.load(Ordering::Relaxed),
            inline: self.fetcher.inline_reads.load(Ordering::Relaxed),
        }
    }

    pub(crate) fn is_cached(&self, key: &[u8]) -> bool {
        self.cached(key).is_some() || self.guard.matched(key).is_some()
    }

    fn cached(&self, key: &[u8]) -> Option<CachedRow> {
        self.fetcher.cache().get(key, self.revision())
    }

    pub(super) fn read_row(&self, key: &[u8]) -> Result<CachedRow, StorageError> {
        if let Some(row) = self.cached(key) {
            return Ok(row);
        }
        let result = {
            let mut gathering = self.fetcher.gathering.lock();
            gathering.keys.push(key.into());
            Arc::clone(&gathering.result)
        };
        let fetch = || {
            let _turn = self.fetcher.turn.lock();
            let SharedFetch { keys, .. } = core::mem::take(&mut *self.fetcher.gathering.lock());
            self.fetch(&keys)
        };
        result.get_or_init(fetch).clone()?;
        let mut found = CachedRow::default();
        self.visit(vec![key], &mut |_, row| {
            found = row;
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(found)
    }

    /// Brings the rows of `keys` into the cache, as far as they fit.
    pub(crate) fn fetch(&self, keys: &[ItemBytes]) -> Result<(), DatabaseError> {
        let mut budget_bytes = self.fetcher.cache().bytes_max() / FETCHED_SHARE;
        self.visit_rows(keys.iter().map(|key| &**key).collect(), &mut |key, row| {
            budget_bytes = budget_bytes.saturating_sub(ENTRY_BYTES + key.len() + row.len());
            self.fetcher.cache().insert(key, row, self.revision());
            Ok(if budget_bytes > 0 { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
        })
    }

    /// Passes `visit` the row of each of `keys`, in any order.
    pub(super) fn visit(
        &self,
        keys: Vec<&[u8]>,
        visit: Visitor<'_, CachedRow, StorageError>,
    ) -> Result<(), StorageError> {
        self.visit_rows(keys, visit)
    }

    /// Takes `state` as the item of its stored row, which the holder has made of the same changes. A follower then
    /// need not load the item after each commit. It may keep tombstones that the row has lost, which no read shows.
    pub(crate) fn adopt(&self, key: &[u8], state: Arc<ItemState>) -> Result<(), StorageError> {
        let row = self.read_row(key)?;
        if head_of(&row)?.is_some_and(|head| head.item.context == *state.context()) {
            self.guard.cache.adopt(self.guard.number, key, &row, state);
        }
        Ok(())
    }

    fn visit_rows<E: From<DatabaseError>>(
        &self,
        mut keys: Vec<&[u8]>,
        visit: Visitor<'_, CachedRow, E>,
    ) -> Result<(), E> {
        keys.sort_unstable();
        keys.dedup();
        let mut missing = Vec::new();
        for key in keys {
            let Some(row) = self.cached(key) else {
                missing.push(KeySection::Items.key(key));
                continue;
            };
            if visit(key, row)?.is_break() {
                return Ok(());
            }
        }
        let mut rest = &missing[..];
        while !rest.is_empty() {
            let mut asked = &rest[..rest.len().min(PAGE_ENTRIES)];
            let page = self.read(Area::State, Selection::Keys(asked), PAGE_BYTES)?;
            if page.is_full()
                && let Some((last, _)) = page.entries.last()
            {
                asked = &asked[..asked.partition_point(|key| key <= last)];
            }
            let mut found = page.entries.into_iter().peekable();
            for key in asked {
                let row = found.next_if(|(stored, _)| stored == key).map(|(_, row)| row.into());
                if visit(&key[1..], row.unwrap_or_default())?.is_break() {
                    return Ok(());
                }
            }
            rest = &rest[asked.len()..];
        }
        Ok(())
    }
}
