//! Loading a large item takes up to seconds, which the leader and the workers must not spend. So a read has two
//! steps: it finds a row at once, and loads the item only if its caller may wait.

use std::sync::Arc;

use tombolo_datatypes::{ItemHead, ItemState};
use tombolo_protocol::{DecodeError, StoredHead, row_is_head};

use super::cache::{Decoded, RowRead};
use super::directory::PageDirectory;
use super::{CollectionCache, PageKeys};
use crate::StorageError;
use crate::database::KeyValue;
use crate::keys::byte_range::ByteRange;

/// A whole row tells nothing of its memory. One of small elements takes about this many times its length.
const ROW_GROWTH: usize = 16;

/// A stored item, as far as it is known without a load.
#[derive(Clone, Debug)]
pub enum Found {
    /// The item is small, or in memory.
    State(Arc<ItemState>),
    /// The item is large, and must be loaded from the snapshot that has found it.
    Unloaded(Unloaded),
}

/// The row of a large item that is not in memory.
#[derive(Clone, Debug)]
pub struct Unloaded {
    row: Arc<[u8]>,
    head: Option<Box<StoredHead>>,
}

impl Unloaded {
    /// Returns the item's head. An item in one long row has none.
    pub fn head(&self) -> Option<&ItemHead> {
        self.head.as_ref().map(|head| &head.item)
    }

    /// Returns the length of the item's row and pages.
    pub fn stored_bytes(&self) -> usize {
        self.row.len() + self.head.as_ref().map_or(0, |head| head.pages_bytes)
    }

    /// Returns the memory of the loaded item, or the length of its row if it has no head.
    pub fn bytes(&self) -> usize {
        self.head().map_or(self.row.len(), |head| head.memory_bytes)
    }
}

/// The place of a read item in the order of eviction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Retention {
    /// A read has asked for the item by its key, so it is evicted last.
    Recent,
    /// A scan has met the item. It is evicted first, so that the scan does not empty the cache.
    Scanned,
}

/// The rows and pages of one engine, as of one moment.
pub(crate) trait RowSource {
    fn cache(&self) -> &Arc<CollectionCache>;

    /// Returns the [number](super::SnapshotGuard::number) of the snapshot. A write transaction has none.
    fn snapshot_number(&self) -> Option<u64>;

    fn decode_row(&self, row: &[u8]) -> Result<ItemState, DecodeError>;

    /// Iterates over the pages within `range`.
    fn pages(
        &self,
        range: &ByteRange,
    ) -> Result<impl Iterator<Item = Result<KeyValue, StorageError>>, StorageError>;

    /// Returns the item of `row` if it is small or in the cache. It never waits for a load.
    fn find_row(
        &self,
        key: &[u8],
        row: &[u8],
        retention: Retention,
    ) -> Result<Found, StorageError> {
        let cache = self.cache();
        let read = RowRead { key, row, snapshot: self.snapshot_number(), retention };
        if let Some(state) = cache.get(read) {
            return Ok(Found::State(state));
        }
        if row_is_head(row) || cache.is_long(row) {
            let head = head_of(row)?.map(Box::new);
            return Ok(Found::Unloaded(Unloaded { row: row.into(), head }));
        }
        let state = Arc::new(self.decode_row(row).map_err(damaged)?);
        if retention == Retention::Recent && cache.is_large(&state) {
            cache.insert(read, Decoded::whole(Arc::clone(&state)));
        }
        Ok(Found::State(state))
    }

    /// Returns the state of an item that this source has found. It blocks.
    fn load_found(
        &self,
        key: &[u8],
        found: Found,
        retention: Retention,
    ) -> Result<Arc<ItemState>, StorageError> {
        let unloaded = match found {
            Found::State(state) => return Ok(state),
            Found::Unloaded(unloaded) => unloaded,
        };
        let row = &*unloaded.row;
        let read = RowRead { key, row, snapshot: self.snapshot_number(), retention };
        let bytes = unloaded.bytes();
        match &unloaded.head {
            None => self.cache().load(read, bytes..=ROW_GROWTH * bytes, &|| {
                Ok(Decoded::whole(Arc::new(self.decode_row(row).map_err(damaged)?)))
            }),
            Some(head) => self.cache().load(read, bytes..=bytes, &|| {
                let range = PageKeys::of(key).all();
                let (state, directory) = PageDirectory::load(self.pages(&range)?, head.checksum)?;
                Ok(Decoded { directory: Some(directory), ..Decoded::whole(Arc::new(state)) })
            }),
        }
    }

    /// Returns the state of `row` for the materializer. It blocks.
    fn load_row(&self, key: &[u8], row: &[u8]) -> Result<Arc<ItemState>, StorageError> {
        self.load_found(key, self.find_row(key, row, Retention::Scanned)?, Retention::Scanned)
    }
}

/// Decodes `row` if it is a head.
pub(crate) fn head_of(row: &[u8]) -> Result<Option<StoredHead>, StorageError> {
    row_is_head(row).then(|| StoredHead::decode(row).map_err(damaged)).transpose()
}

fn damaged(source: DecodeError) -> StorageError {
    StorageError::Decode { what: "item", source }
}
