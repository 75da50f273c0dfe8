//! A layer holds the whole new state of a large item, of which little has changed. The page writer compares it with
//! the stored state in the cache, and encodes only the pages that differ.
//!
//! A page holds both versions of a leaf that a tentative write has changed. To replay those writes instead, a load
//! would need the resolver and the horizon of their time.
//!
//! The writer yields one page at a time, so that an engine can bound its transactions. It reads no page: if the cache
//! lacks the stored state, it writes all pages anew, which is cheaper than loading them.

use std::collections::BTreeSet;
use std::sync::Arc;

use tombolo_datatypes::{ItemState, Path};
use tombolo_protocol::{
    EncodedPage, PathRange, StoredHead, encode_page, encode_root_row, row_is_head,
};

use super::cache::Decoded;
use super::directory::{LeafPage, PageDirectory, PageSum};
use super::{CollectionCache, PageKeys};
use crate::StorageError;

/// The size of a piece of the root row, in pages. redb would copy one huge value at each write to a neighbouring key.
const PIECE_PAGES: usize = 16;
/// A page that shrinks below this part of its size merges with the next one.
const MERGED_SHARE: usize = 4;
/// The memory that an earlier state keeps for each leaf that has changed since.
const CHANGED_LEAF_BYTES: usize = 1 << 10;

/// The key of a page, with its new bytes or without any if it is removed.
pub(crate) type PageEdit = (Vec<u8>, Option<Vec<u8>>);

/// The write of one large item.
#[derive(Debug)]
pub(crate) struct PageWriter {
    cache: Arc<CollectionCache>,
    key: Box<[u8]>,
    keys: PageKeys,
    state: Arc<ItemState>,
    directory: PageDirectory,
    /// The number of changed leaves, or `None` if all pages are written anew.
    changed_leaves: Option<usize>,
    /// The root row once it is encoded, and the number of its next piece.
    root_row: Option<Vec<u8>>,
    next_piece: usize,
    /// The first paths of the stored pages that have changed.
    changed: BTreeSet<Path>,
    /// The paths that have lost their page and have no new one yet.
    unwritten: Option<PathRange>,
    /// The numbers of the replaced pages. Those that no new page takes are removed.
    unused: Vec<u64>,
}

impl PageWriter {
    /// Begins to write `state` in place of the row `before`, which is empty if there is none.
    pub(crate) fn new(
        cache: &Arc<CollectionCache>,
        key: &[u8],
        before: &[u8],
        state: &Arc<ItemState>,
    ) -> Self {
        let mut writer = Self {
            cache: Arc::clone(cache),
            key: key.into(),
            keys: PageKeys::of(key),
            state: Arc::clone(state),
            directory: PageDirectory::default(),
            changed_leaves: None,
            root_row: None,
            next_piece: 0,
            changed: BTreeSet::new(),
            unwritten: None,
            unused: Vec::new(),
        };
        if row_is_head(before)
            && let Some((stored, directory)) = cache.take_directory(key, before)
        {
            writer.directory = directory;
            writer.find_changes(&stored);
        }
        writer.unwritten = writer.directory.leaves.is_empty().then(PathRange::default);
        writer
    }

    fn find_changes(&mut self, stored: &ItemState) {
        let mut leaves = 0;
        let mut note = |path: &Path| {
            leaves += 1;
            self.changed.extend(self.directory.page_of(path).cloned());
        };
        stored.changed_paths(&self.state, &mut note);
        if stored.undo_log().is_some() || self.state.undo_log().is_some() {
            stored.committed().changed_paths(self.state.committed(), &mut note);
        }
        self.changed_leaves = Some(leaves);
    }

    /// Returns the item's stored key.
    pub(crate) fn key(&self) -> &[u8] {
        &self.key
    }

    /// Returns true if the caller must first remove all pages that the item has.
    pub(crate) fn writes_all_pages(&self) -> bool {
        self.changed_leaves.is_none()
    }

    /// Returns the next edit, until there is none. No two have the same key.
    pub(crate) fn next_edit(&mut self) -> Result<Option<PageEdit>, StorageError> {
        let (key, bytes) = if let Some(piece) = self.next_piece()? {
            piece
        } else if let Some(EncodedPage { bytes, first, .. }) = self.next_page()? {
            let number = self.unused.pop().unwrap_or_else(|| self.directory.new_number());
            let key = self.keys.key(number);
            let sum = PageSum::of(&key, &bytes);
            self.directory.total.add(sum);
            self.directory.leaves.insert(first, LeafPage { number, sum });
            (key, Some(bytes))
        } else {
            return Ok(self.unused.pop().map(|number| (self.keys.key(number), None)));
        };
        if bytes.is_some() {
            self.cache.count_written_page();
        }
        Ok(Some((key, bytes)))
    }

    /// Returns the head, after the last edit. The caller must commit it together with the edits.
    pub(crate) fn finish(self) -> Result<Vec<u8>, StorageError> {
        let PageSum { hash: checksum, bytes: pages_bytes } = self.directory.total;
        let head = StoredHead { item: self.state.head(), pages_bytes, checksum }.encode()?;
        let changed_leaves = self.changed_leaves.filter(|_| !self.directory.leaves.is_empty());
        let changed_bytes = changed_leaves.map_or(usize::MAX, |count| count * CHANGED_LEAF_BYTES);
        let decoded = Decoded { state: self.state, directory: Some(self.directory), changed_bytes };
        self.cache.store_paged(&self.key, &head, decoded);
        Ok(head)
    }

    /// Returns the next piece of the root row that differs from the stored one.
    fn next_piece(&mut self) -> Result<Option<PageEdit>, StorageError> {
        let row = match &self.root_row {
            Some(row) => row,
            None => self.root_row.insert(encode_root_row(&self.state)?),
        };
        let PageDirectory { pieces, total, .. } = &mut self.directory;
        for piece in row.chunks(PIECE_PAGES * self.cache.page_bytes()).skip(self.next_piece) {
            let number = self.next_piece;
            self.next_piece += 1;
            let key = self.keys.key(number as u64);
            let sum = PageSum::of(&key, piece);
            if number == pieces.len() {
                pieces.push(PageSum::default());
            }
            if pieces[number] != sum {
                total.subtract(core::mem::replace(&mut pieces[number], sum));
                total.add(sum);
                return Ok(Some((key, Some(piece.to_vec()))));
            }
        }
        let has_shrunk = pieces.len() > self.next_piece;
        let Some(sum) = pieces.pop_if(|_| has_shrunk) else { return Ok(None) };
        total.subtract(sum);
        Ok(Some((self.keys.key(pieces.len() as u64), None)))
    }

    fn next_page(&mut self) -> Result<Option<EncodedPage>, StorageError> {
        if let Some(range) = self.unwritten.take() {
            return self.encode(&range);
        }
        while let Some(first) = self.changed.pop_first() {
            let is_first_page = self.directory.leaves.keys().next() == Some(&first);
            let end = self.release(&first);
            let mut range = PathRange { start: (!is_first_page).then_some(first), end };
            while let Some(page) = self.encode(&range)? {
                let is_small = page.bytes.len() < self.cache.page_bytes() / MERGED_SHARE;
                match range.end {
                    Some(next) if is_small && page.next.is_none() => {
                        range.end = self.release(&next);
                    }
                    _ => return Ok(Some(page)),
                }
            }
        }
        Ok(None)
    }

    /// Encodes the first page of `range`, and leaves the rest for the next call of [`Self::next_page`].
    fn encode(&mut self, range: &PathRange) -> Result<Option<EncodedPage>, StorageError> {
        let page = encode_page(&self.state, range, self.cache.page_bytes())?;
        let next = page.as_ref().and_then(|page| page.next.clone());
        self.unwritten = next.map(|next| PathRange { start: Some(next), end: range.end.clone() });
        Ok(page)
    }

    /// Takes the page that begins at `first` out of the directory. Returns the first path of the next one.
    fn release(&mut self, first: &Path) -> Option<Path> {
        self.changed.remove(first);
        if let Some(page) = self.directory.leaves.remove(first) {
            self.directory.total.subtract(page.sum);
            self.unused.push(page.number);
        }
        self.directory.leaves.range(first..).next().map(|(next, _)| next.clone())
    }
}

#[cfg(test)]
mod tests;
