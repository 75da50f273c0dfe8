//! The pages of large items must not lie among the rows, or each scan of keys would read them. The state file keeps
//! them in a table of their own, and never in a run. A list names their items by size, for the alarm.

use std::sync::Arc;

use redb::{ReadableTable, TableDefinition};
use tombolo_datatypes::ItemState;
use tombolo_protocol::{DecodeError, RowReplicas};

use super::deadlines;
use crate::StorageError;
use crate::collections::{CollectionCache, RowSource};
use crate::database::KeyValue;
use crate::keys::byte_range::ByteRange;
use crate::keys::merge::Row;

/// The keys are [`PageKeys`](crate::collections::PageKeys).
pub(super) const PAGES: TableDefinition<'static, &[u8], &[u8]> = TableDefinition::new("pages");
/// The key is [`size_entry`].
pub(super) const SIZES: TableDefinition<'static, &[u8], ()> = TableDefinition::new("sizes");

/// Returns the inverted big-endian memory of a paged item, followed by its stored key. The largest sorts first.
pub(super) fn size_entry(bytes: u64, key: &[u8]) -> Box<[u8]> {
    deadlines::deadline_entry(!bytes, key)
}

/// The inverse of [`size_entry`].
pub(super) fn split_size(entry: &[u8]) -> Row<usize> {
    let (inverted, key) = deadlines::split(entry)?;
    Ok((key.into(), usize::try_from(!inverted).unwrap_or(usize::MAX)))
}

/// The parts of a transaction that turn rows into items.
pub(super) struct FileRows<T> {
    pub(super) cache: Arc<CollectionCache>,
    pub(super) snapshot_number: Option<u64>,
    pub(super) replicas: RowReplicas,
    /// The table of pages. A file of an earlier release has none.
    pub(super) pages: Option<T>,
}

impl<T: ReadableTable<&'static [u8], &'static [u8]>> RowSource for FileRows<T> {
    fn cache(&self) -> &Arc<CollectionCache> {
        &self.cache
    }

    fn snapshot_number(&self) -> Option<u64> {
        self.snapshot_number
    }

    fn decode_row(&self, row: &[u8]) -> Result<ItemState, DecodeError> {
        self.replicas.decode_row(row)
    }

    fn pages(
        &self,
        range: &ByteRange,
    ) -> Result<impl Iterator<Item = Result<KeyValue, StorageError>>, StorageError> {
        let pages = self.pages.as_ref().ok_or(StorageError::StateDamaged)?;
        Ok(pages.range::<&[u8]>(range.bounds())?.map(|entry| {
            let (key, page) = entry?;
            Ok((key.value().to_vec(), page.value().to_vec()))
        }))
    }
}
