//! These tests compare a state file that has runs with a map.

use std::collections::BTreeMap;
use std::fs;

use tombolo_datatypes::{DataType, Operation};
use tombolo_replication::index::Direction;
use tombolo_replication::{ItemKey, TableId};

use crate::keys::item_bytes::mix;
use crate::state::FILE;
use crate::test_store::{NEVER_SEALS, RUNS, TestStore, item, number, open, visible};
use crate::{KeyRange, OpenMode};

const ITEMS: u64 = 2_000;

/// A store that has outgrown its cache, and the values that it must show.
struct Large {
    region: TestStore,
    table: TableId,
    expected: BTreeMap<ItemKey, i64>,
    writes: i64,
}

impl Large {
    fn new() -> Self {
        let mut region = TestStore::new(NEVER_SEALS);
        let table = region.define("notes", DataType::Register);
        let mut large = Self { region, table, expected: BTreeMap::new(), writes: 0 };
        large.write_layer(0..ITEMS);
        large
    }

    fn item(&self, key: u64) -> ItemKey {
        item(self.table, &format!("{key:0500}"))
    }

    fn write_layer(&mut self, keys: impl IntoIterator<Item = u64>) {
        for key in keys {
            self.writes += 1;
            self.region.put(&self.item(key), self.writes);
            self.expected.insert(self.item(key), self.writes);
        }
        self.region.commit();
        self.region.install_active();
    }

    /// Writes layers of scattered keys, some of them new.
    fn scatter(&mut self, layers: usize) {
        for _ in 0..layers {
            let seed = self.writes.unsigned_abs();
            self.write_layer((seed..seed + 100).map(|nth| mix(nth) % (ITEMS + 100)));
        }
    }

    /// Extends the file with a hole, so that redb's map of free pages has the size of a large file's.
    fn extend_file(mut self, bytes: u64) -> Self {
        let (disk, directory) = self.region.close();
        disk.open(FILE).unwrap().set_len(bytes + 4_096).unwrap();
        let store = open(&disk, OpenMode::Existing, NEVER_SEALS).unwrap();
        self.region = TestStore::from_store(store, disk, directory);
        self
    }

    fn runs(&self) -> usize {
        self.region.view().state_runs()
    }

    fn assert_whole(&self) {
        let view = self.region.view();
        for (item, value) in &self.expected {
            assert_eq!(visible(&view, item), Some(*value));
        }
        let mut values: Vec<_> = self.expected.values().copied().map(Some).collect();
        for direction in [Direction::Ascending, Direction::Descending] {
            let rows = view.scan(&self.table, &KeyRange::all().in_order(direction)).unwrap();
            assert_eq!(rows.map(|row| number(&row.unwrap().1)).collect::<Vec<_>>(), values);
            values.reverse();
        }
    }
}

#[test]
fn runs_stay_within_their_limit_and_survive_reopening() {
    let mut large = Large::new();
    let mut most = 0;
    for _ in 0..12 {
        large.scatter(1);
        most = most.max(large.runs());
        large.assert_whole();
    }
    assert!((RUNS - 1..=RUNS).contains(&most), "{most} runs");
    let runs = large.runs();
    large.region = large.region.reopen(NEVER_SEALS);
    assert_eq!(large.runs(), runs);
    for direction in [Direction::Ascending, Direction::Descending] {
        let range = KeyRange::all().in_order(direction);
        large.region.view().assert_walks_as_it_scans(&large.table, &range);
    }
    large.assert_whole();
}

/// Returns the bytes that this thread has written to files.
fn written_bytes() -> u64 {
    let io = fs::read_to_string("/proc/thread-self/io").unwrap();
    io.lines().find_map(|line| line.strip_prefix("wchar: ")).unwrap().parse().unwrap()
}

#[test]
fn a_layer_of_a_large_file_writes_the_map_of_free_pages_once() {
    const FILE_BYTES: u64 = 128 << 30;
    const MAP_BYTES: u64 = FILE_BYTES / 2_900;
    let mut large = Large::new();
    large.scatter(RUNS);
    let mut large = large.extend_file(FILE_BYTES);
    for _ in 0..3 {
        let before = written_bytes();
        large.scatter(1);
        let bytes = written_bytes() - before;
        assert!((MAP_BYTES / 2..MAP_BYTES * 5 / 4).contains(&bytes), "{bytes} bytes");
        assert!((1..=RUNS).contains(&large.runs()));
    }
    large.region = large.region.reopen(NEVER_SEALS);
    large.assert_whole();
}

#[test]
fn a_sorted_load_needs_no_runs() {
    let mut large = Large::new();
    large.write_layer(ITEMS..ITEMS + 100);
    assert_eq!(large.runs(), 0);
}

#[test]
fn a_dense_layer_replaces_the_rows_of_runs_and_merges_the_rest() {
    let mut large = Large::new();
    large.scatter(3);
    assert!(large.runs() > 0);
    large.write_layer((0..ITEMS).step_by(2));
    assert_eq!(large.runs(), 0);
    large.assert_whole();
}

#[test]
fn a_collected_item_does_not_return_from_an_older_run() {
    let mut large = Large::new();
    large.write_layer(1_900..2_000);
    let deleted = large.item(1_999);
    large.region.operate(&deleted, Operation::Delete);
    large.expected.remove(&deleted);
    large.write_layer([]);
    large.region.advance_horizon();
    large.write_layer([]);
    assert!(large.runs() > 0);
    assert_eq!(large.region.view().get(&deleted).unwrap(), None);
    large.assert_whole();
}

#[test]
fn the_lists_are_exact_for_rows_in_runs() {
    let mut large = Large::new();
    large.write_layer(1_900..2_000);
    large.region.set_index("notes", &[""]);
    large.region.commit_and_install();
    large.region.settle();
    let mut other = large.region.other_region("there");
    large.region.relay_blind(&mut other, &large.item(1_999), Operation::Put(0.into()));
    let contested = |large: &Large| large.region.view().contested(None, None).unwrap().count();
    large.write_layer([]);
    assert_eq!((large.runs(), contested(&large)), (2, 1));
    assert_eq!(large.region.view().stored_entries(), ITEMS);
    large.region.operate(&large.item(1_998), Operation::Delete);
    large.write_layer([]);
    assert_eq!(large.region.view().stored_entries(), ITEMS - 1);
}

#[test]
fn a_compaction_keeps_the_runs_of_the_tables_that_are_left() {
    let mut large = Large::new();
    large.scatter(2);
    large.table = large.region.define("kept", DataType::Register);
    large.expected.clear();
    large.write_layer(0..160);
    large.write_layer(0..160);
    let before_bytes = large.region.used_bytes(FILE);
    large.region.drop_table("notes");
    large.region.commit_and_install();
    large.region.settle();
    assert!(large.region.used_bytes(FILE) < before_bytes / 2);
    assert!(large.runs() > 0);
    large.assert_whole();
}

#[test]
fn a_prefetched_row_serves_only_until_its_item_is_written() {
    let mut large = Large::new();
    large.region =
        large.region.reopen(crate::OverlayOptions { recent_bytes_max: 0, ..NEVER_SEALS });
    let item = large.item(7);
    let prefetched = large.region.view().prefetch([(&item.table, &item.key)].into_iter());
    let latest =
        |large: &Large| large.region.overlay.latest_with(&item, &prefetched).unwrap().unwrap();
    assert!(std::sync::Arc::ptr_eq(&latest(&large), &latest(&large)), "the row was read again");
    large.region.put(&item, -1);
    assert_eq!(number(&latest(&large)), Some(-1));
    large.write_layer([]);
    assert_eq!(number(&latest(&large)), Some(-1));
}

#[test]
fn an_item_moves_from_a_run_into_pages_and_back() {
    let mut large = Large::new();
    let item = large.item(7);
    let others = || (0..ITEMS).step_by(20);
    large.write_layer(others().chain([7]));
    large.region.put_json(&item, &format!("\"{}\"", "x".repeat(250_000)));
    let paged = large.region.overlay.latest(&item).unwrap();
    large.write_layer(others());
    assert_eq!(large.region.view().snapshot.count_entries("pages"), 5);
    assert_eq!(large.region.view().get(&item).unwrap(), paged);
    large.write_layer(others().chain([7]));
    assert!(large.runs() > 0);
    assert_eq!(large.region.view().snapshot.count_entries("pages"), 0);
    large.assert_whole();
}
