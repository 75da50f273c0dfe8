//! A path may be longer than a database's key, so pages are stored by number. The directory of an item tells which
//! page holds a path. It is not stored: a load reads every page anyway.

use std::collections::BTreeMap;

use tombolo_datatypes::{ItemState, Path};
use tombolo_protocol::{DecodeError, PageDecoder};
use tombolo_replication::index::Direction;

use crate::StorageError;
use crate::database::KeyValue;
use crate::keys::byte_range::ByteRange;
use crate::keys::item_bytes::TABLE_BYTES;

/// The pages with lower numbers are the pieces of the root row.
const FIRST_LEAF_PAGE: u64 = 1 << 32;
const PREFIX_BYTES: usize = 32;
/// The memory of one page in a directory.
const ENTRY_BYTES: usize = 128;

/// The keys of one item's pages: its table's prefix, a hash of its stored key, and a big-endian number.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PageKeys([u8; PREFIX_BYTES]);

impl PageKeys {
    pub(crate) fn of(key: &[u8]) -> Self {
        let mut prefix = *blake3::hash(key).as_bytes();
        prefix[..TABLE_BYTES].copy_from_slice(&key[..TABLE_BYTES]);
        Self(prefix)
    }

    pub(crate) fn prefix(&self) -> &[u8] {
        &self.0
    }

    /// Returns the key of a page. Every paged item has page 0.
    pub(crate) fn key(&self, number: u64) -> Vec<u8> {
        [self.prefix(), &number.to_be_bytes()].concat()
    }

    pub(crate) fn all(&self) -> ByteRange {
        ByteRange::new(self.key(0)..self.key(u64::MAX), Direction::Ascending)
    }
}

/// The hash and the length of a page, or the sum of those of many pages.
///
/// A write updates the sum from its changed pages alone, and a load still detects a missing, stale or foreign page.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct PageSum {
    pub(super) hash: u128,
    pub(super) bytes: usize,
}

impl PageSum {
    /// Hashes a page with its key, so that it passes for no other page.
    pub(super) fn of(key: &[u8], page: &[u8]) -> Self {
        let mut hash = [0; 16];
        blake3::Hasher::new().update(page).update(key).finalize_xof().fill(&mut hash);
        Self { hash: u128::from_le_bytes(hash), bytes: page.len() }
    }

    pub(super) fn add(&mut self, page: Self) {
        self.hash ^= page.hash;
        self.bytes += page.bytes;
    }

    pub(super) fn subtract(&mut self, page: Self) {
        self.hash ^= page.hash;
        self.bytes -= page.bytes;
    }
}

#[derive(Clone, Copy, Debug)]
pub(super) struct LeafPage {
    pub(super) number: u64,
    pub(super) sum: PageSum,
}

/// The stored pages of one item.
#[derive(Debug, Default)]
pub(super) struct PageDirectory {
    /// The pieces of the root row.
    pub(super) pieces: Vec<PageSum>,
    /// The pages of leaves, by their first paths.
    pub(super) leaves: BTreeMap<Path, LeafPage>,
    pub(super) total: PageSum,
    last_number: u64,
}

impl PageDirectory {
    /// Decodes the item of `pages`, whose keys ascend. It fails unless they have the `checksum` of its head.
    pub(super) fn load(
        pages: impl Iterator<Item = Result<KeyValue, StorageError>>,
        checksum: u128,
    ) -> Result<(ItemState, Self), StorageError> {
        // The head has a known version, so a page that seems to have a newer one is damaged.
        let damaged = |cause: DecodeError| StorageError::Mismatched {
            detail: format!("cannot decode a page of a large item: {cause}"),
        };
        let mut directory = Self::default();
        let mut root_row = Vec::new();
        let mut decoder = None;
        for page in pages {
            let (key, bytes) = page?;
            let number = u64::from_be_bytes(*key.last_chunk().ok_or(StorageError::StateDamaged)?);
            let sum = PageSum::of(&key, &bytes);
            directory.total.add(sum);
            directory.last_number = number;
            if number < FIRST_LEAF_PAGE {
                directory.pieces.push(sum);
                root_row.extend_from_slice(&bytes);
                continue;
            }
            let decoder = match &mut decoder {
                Some(decoder) => decoder,
                None => decoder.insert(PageDecoder::new(&root_row).map_err(damaged)?),
            };
            let first = decoder.add_page(&bytes).map_err(damaged)?;
            directory.leaves.insert(first, LeafPage { number, sum });
        }
        if directory.total.hash != checksum {
            let detail = "a page of a large item is missing or does not match its checksum";
            return Err(StorageError::Mismatched { detail: detail.to_owned() });
        }
        let decoder = decoder.map_or_else(|| PageDecoder::new(&root_row), Ok);
        Ok((decoder.and_then(PageDecoder::finish).map_err(damaged)?, directory))
    }

    /// Returns the first path of the page that takes `path`. The first page also takes all paths before it.
    pub(super) fn page_of(&self, path: &Path) -> Option<&Path> {
        let page = self.leaves.range(..=path).next_back();
        page.or_else(|| self.leaves.first_key_value()).map(|(first, _)| first)
    }

    /// Returns a number that no page has.
    pub(super) fn new_number(&mut self) -> u64 {
        self.last_number = FIRST_LEAF_PAGE.max(self.last_number + 1);
        self.last_number
    }

    pub(super) fn memory_bytes(&self) -> usize {
        ENTRY_BYTES * self.leaves.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_and_the_hash_of_a_page_never_change() {
        let key = PageKeys::of(b"tableid:key").key(PageDirectory::default().new_number());
        let item = blake3::hash(b"tableid:key");
        assert_eq!(key, [b"tableid:", &item.as_bytes()[8..], &[0, 0, 0, 1, 0, 0, 0, 0]].concat());
        let page = blake3::hash(&[b"page", &key[..]].concat());
        assert_eq!(PageSum::of(&key, b"page").hash.to_le_bytes(), page.as_bytes()[..16]);
    }
}
