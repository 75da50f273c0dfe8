//! These tests write successive states of one item into a map of pages, and load them again.

use std::collections::BTreeMap;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use tombolo_causality::{Dot, HybridTimestamp};
use tombolo_datatypes::DataType;
use tombolo_datatypes::{ItemLimits, Operation, TentativeWrite, UndoLog, WriteId};
use tombolo_memory::MemoryBudget;
use tombolo_resolvers::ResolverKind;

use super::*;
use crate::collections::tests::{PAGED_TYPES, edit};
use crate::test_store::replica;

const KEY: &[u8] = b"tableid:key";

struct PagedItem {
    cache: Arc<CollectionCache>,
    state: ItemState,
    head: Vec<u8>,
    pages: BTreeMap<Vec<u8>, Vec<u8>>,
    seq: u64,
}

impl PagedItem {
    fn new(data_type: DataType, page_bytes: usize) -> Self {
        let cache = CollectionCache::new(
            1 << 20,
            page_bytes,
            &MemoryBudget::unlimited(),
            &crate::CachePool::default(),
        );
        Self {
            cache,
            state: ItemState::new(data_type),
            head: Vec::new(),
            pages: BTreeMap::new(),
            seq: 0,
        }
    }

    /// Applies an operation as a tentative write.
    fn operate(&mut self, operation: Operation) {
        let resolver = ResolverKind::for_type(self.state.data_type())[0].resolver();
        let delta = resolver
            .operate(&self.state, replica("a"), operation, None, &ItemLimits::default())
            .unwrap();
        let undo = self.state.take_undo_log();
        let mut undo = undo
            .unwrap_or_else(|| UndoLog { base: Arc::new(self.state.clone()), writes: Vec::new() });
        self.seq += 1;
        let written = WriteId {
            dot: Dot::new(replica("a"), self.seq),
            stamp: HybridTimestamp::new(self.seq, 0),
        };
        self.state.apply(written.dot, written.stamp, &delta);
        undo.writes.push(Arc::new(TentativeWrite::new(written, &delta, 0)));
        self.state.set_undo_log(undo);
    }

    /// Commits an edit and stores it. Returns the number of page edits.
    fn edit(&mut self, added: &[u32], removed: &[u32]) -> usize {
        self.operate(edit(Arc::new(self.state.clone()), added, removed));
        self.state.take_undo_log();
        self.store()
    }

    fn store(&mut self) -> usize {
        let mut writer =
            PageWriter::new(&self.cache, KEY, &self.head, &Arc::new(self.state.clone()));
        if writer.writes_all_pages() {
            self.pages.clear();
        }
        let mut edited = BTreeSet::new();
        while let Some((key, page)) = writer.next_edit().unwrap() {
            assert!(edited.insert(key.clone()));
            match page {
                Some(page) => self.pages.insert(key, page),
                None => self.pages.remove(&key),
            };
        }
        self.head = writer.finish().unwrap();
        edited.len()
    }

    fn load(&self) -> Result<ItemState, StorageError> {
        let checksum = StoredHead::decode(&self.head).unwrap().checksum;
        Ok(PageDirectory::load(self.pages.clone().into_iter().map(Ok), checksum)?.0)
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn pages_equal_the_whole_item_after_each_write_commit_and_undo(
        data_type in prop::sample::select(&PAGED_TYPES[..]),
        page_bytes in 1..400_usize,
        steps in vec((0..10, vec(0..80_u32, 1..20), 0..80_u32, 0..30_u32), 1..25),
    ) {
        let mut item = PagedItem::new(data_type, page_bytes);
        for (choice, added, start, count) in steps {
            let removed: Vec<_> = (start..start + count).collect();
            match choice {
                0 if item.state.has_live_data() => item.operate(Operation::Delete),
                1 => item.state = item.state.committed().clone(),
                2 => drop(item.state.collect_tombstones(&item.state.context().clone())),
                3..=5 => item.operate(edit(Arc::new(item.state.clone()), &added, &removed)),
                _ => drop(item.edit(&added, &removed)),
            }
            item.store();
            prop_assert_eq!(&item.load().unwrap(), &item.state);
            let head = StoredHead::decode(&item.head).unwrap();
            prop_assert_eq!(head.pages_bytes, item.pages.values().map(Vec::len).sum::<usize>());
        }
    }
}

#[test]
fn one_operation_writes_a_few_pages_at_most() {
    for data_type in PAGED_TYPES {
        let mut item = PagedItem::new(data_type, 256);
        assert!(item.edit(&(0..2_000).step_by(2).collect::<Vec<_>>(), &[]) > 40);
        for step in 0..200 {
            // The root row is one page, and a page of leaves may split.
            assert!(item.edit(&[step * 1_237 % 2_003], &[]) <= 3, "{data_type:?}");
        }
        assert_eq!(item.store(), 0);
    }
}

#[test]
fn pages_stay_filled_while_a_queue_moves_and_thins_out() {
    let mut item = PagedItem::new(DataType::Redis, 512);
    let full = item.edit(&(1_000..1_400).collect::<Vec<_>>(), &[]);
    for first in (500..1_000).rev() {
        assert!(item.edit(&[first], &[first + 400]) <= 4);
    }
    assert!(item.pages.len() <= 2 * full + 2);
    item.edit(&[500], &(500..900).filter(|job| job % 16 > 0).collect::<Vec<_>>());
    assert!(item.pages.len() <= full / 2);
}

#[test]
fn a_missing_stale_or_foreign_page_is_damage() {
    let mut item = PagedItem::new(DataType::Set, 64);
    item.edit(&(0..30).collect::<Vec<_>>(), &[]);
    let stale = item.pages.clone();
    item.edit(&(0..30).collect::<Vec<_>>(), &[]);
    for (key, page) in item.pages.clone() {
        item.pages.remove(&key);
        assert!(item.load().unwrap_err().is_damage());
        for wrong in stale.values() {
            item.pages.insert(key.clone(), wrong.clone());
            assert!(item.load().unwrap_err().is_damage());
        }
        item.pages.insert(key, page);
    }
    assert_eq!(item.load().unwrap(), item.state);
}
