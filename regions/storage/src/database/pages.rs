//! A scan reads a range of a database in pages. They grow, so that a short scan reads little.

use tombolo_replication::index::Direction;

use super::{Area, DatabaseError, DatabaseReader, KeyValue, Page, Selection};
use crate::keys::byte_range::ByteRange;

/// The entries of a scan's first page. It serves a client's page of the default size.
const FIRST_PAGE_ENTRIES: usize = 128;
/// The entries of the largest page.
pub(crate) const PAGE_ENTRIES: usize = 2_048;
/// A page ends with the value that reaches this size.
pub(crate) const PAGE_BYTES: usize = 1 << 20;

impl Page {
    /// Returns true if the page may have ended at [`PAGE_BYTES`].
    pub(crate) fn is_full(&self) -> bool {
        self.entries.iter().map(|(_, value)| value.len()).sum::<usize>() >= PAGE_BYTES
    }
}

/// Reads up to `limit` entries of `range`.
pub(crate) fn first_page(
    reader: &dyn DatabaseReader,
    area: Area,
    range: &ByteRange,
    limit: usize,
) -> Result<Page, DatabaseError> {
    let (start, end) = range.ends();
    let is_descending = range.direction() == Direction::Descending;
    reader.read(area, Selection::Range { start, end, is_descending, limit }, PAGE_BYTES)
}

/// Reads the entries that exist among `keys`, which are distinct and ascend.
pub(crate) fn get(
    reader: &dyn DatabaseReader,
    area: Area,
    mut keys: &[Vec<u8>],
) -> Result<Vec<KeyValue>, DatabaseError> {
    let mut found = Vec::new();
    while !keys.is_empty() {
        let page = reader.read(area, Selection::Keys(keys), PAGE_BYTES)?;
        keys = match page.entries.last() {
            Some((last, _)) if page.is_full() => &keys[keys.partition_point(|key| key <= last)..],
            _ => &[],
        };
        found.extend(page.entries);
    }
    Ok(found)
}

/// Returns the revision of `area`.
pub(crate) fn revision(reader: &dyn DatabaseReader, area: Area) -> Result<u64, DatabaseError> {
    Ok(reader.read(area, Selection::Keys(&[]), PAGE_BYTES)?.revision)
}

/// Iterates over the entries of `range`, up to the first error.
pub(crate) fn scan(
    reader: &dyn DatabaseReader,
    area: Area,
    range: ByteRange,
) -> impl Iterator<Item = Result<KeyValue, DatabaseError>> {
    let mut rest = Some(range);
    let mut limit = FIRST_PAGE_ENTRIES;
    let mut entries = Vec::new().into_iter();
    core::iter::from_fn(move || {
        if entries.len() == 0 {
            let mut range = rest.take()?;
            let page = match first_page(reader, area, &range, limit) {
                Ok(page) => page,
                Err(error) => return Some(Err(error)),
            };
            range.pass(&page.entries.last()?.0);
            rest = (page.entries.len() == limit || page.is_full()).then_some(range);
            limit = PAGE_ENTRIES.min(4 * limit);
            entries = page.entries.into_iter();
        }
        entries.next().map(Ok)
    })
}
