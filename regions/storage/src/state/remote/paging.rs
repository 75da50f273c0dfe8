//! A commit to a database is built in memory, and a restored queue may have a hundred megabytes of pages.
//!
//! So an item that has no pages yet gets them in commits of their own, where no head names them. They are listed as
//! garbage until the head is committed, so a slice removes them after a crash. All other pages commit with their head.

use super::pending_commit::{PagedWrite, PendingCommit};
use super::{KeySection, RemoteState};
use crate::StorageError;
use crate::collections::PageKeys;
use crate::state::StateSource as _;

impl RemoteState {
    /// Adds the pages and the head of an item to `pending`, as far as they are not committed ahead of it.
    pub(super) fn write_pages(
        &mut self,
        pending: &mut PendingCommit<'_>,
        PagedWrite { mut writer, had_pages }: PagedWrite,
    ) -> Result<(), StorageError> {
        let key = writer.key().to_vec();
        let prefix = KeySection::Pages.key(PageKeys::of(&key).prefix());
        let mut pages = pending.sibling();
        let mut bytes = 0;
        if writer.writes_all_pages() && (had_pages || self.latest.has_garbage()) {
            pages.remove_pages(&key);
        }
        while let Some((page_key, page)) = writer.next_edit()? {
            bytes += page.as_ref().map_or(0, Vec::len);
            pages.set(KeySection::Pages, &page_key, page);
            if !had_pages && bytes >= self.slice_bytes {
                pages.set(KeySection::Garbage, &prefix, Some(Vec::new()));
                self.commit(core::mem::replace(&mut pages, pending.sibling()))?;
                bytes = 0;
            }
        }
        if self.latest.has_garbage() {
            pending.set(KeySection::Garbage, &prefix, None);
        }
        pending.cleared.extend(pages.cleared);
        pending.entries.extend(pages.entries);
        pending.set(KeySection::Items, &key, Some(writer.finish()?));
        Ok(())
    }
}
