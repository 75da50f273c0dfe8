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

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tombolo_datatypes::{DataType, ItemState};
    use tombolo_replication::Catalog;

    use super::*;
    use crate::CollectionCache;
    use crate::database::MemoryDatabase;
    use crate::keys::indexes::Indexes;
    use crate::layer::Layer;
    use crate::test_store::database::take_over;
    use crate::test_store::{NEVER_SEALS, TestStore, item};

    const KEY: &[u8] = b"tableid:key";

    fn register(bytes: usize) -> Arc<ItemState> {
        let mut region =
            TestStore::leased(&take_over(&Arc::new(MemoryDatabase::default())), NEVER_SEALS);
        let item = item(region.define("t", DataType::Register), "k");
        region.put_json(&item, &format!("\"{}\"", "x".repeat(bytes)));
        region.overlay.latest(&item).unwrap().unwrap()
    }

    #[test]
    fn pages_that_a_crash_leaves_without_a_head_are_removed_or_replaced() {
        let indexes = Indexes::default();
        let catalog = Catalog::default();
        for rewritten in [None, Some(register(1_000))] {
            let database = Arc::new(MemoryDatabase::default());
            let open = || {
                RemoteState::open(
                    &take_over(&database),
                    &Arc::default(),
                    4_096,
                    &CollectionCache::disabled(8),
                )
                .unwrap()
            };
            let mut state = open();
            let mut pending = PendingCommit::new(&indexes);
            pending.replace(&state.latest, KEY, &[], Some(&register(3_000))).unwrap();
            let write = pending.paged.pop().unwrap();
            state.write_pages(&mut pending, write).unwrap();

            let mut state = open();
            assert!(state.latest.count_entries("pages") >= 20);
            let mut pending = pending.sibling();
            pending.replace(&state.latest, KEY, &[], rewritten.as_ref()).unwrap();
            state.commit(pending).unwrap();
            while state.has_work(&catalog) {
                state.slice(&catalog, &Layer::default()).unwrap();
            }
            assert_eq!(state.latest.count_entries("pages") > 0, rewritten.is_some());
            assert_eq!(state.latest.get(KEY).unwrap(), rewritten);
        }
    }
}
