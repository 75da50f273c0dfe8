//! These tests check when tombstones are collected.

use tombolo_datatypes::{DataType, JsonText, Operation};
use tombolo_replication::{ItemKey, TableId};

use super::{materialize, rows};
use crate::test_store::{NEVER_SEALS, TestStore, item, visible};

fn deleted(count: usize) -> (TestStore, TableId, Vec<ItemKey>) {
    let mut region = TestStore::new(NEVER_SEALS);
    let table = region.define("notes", DataType::Register);
    let items: Vec<_> = (0..count).map(|n| item(table, &format!("{n:05}"))).collect();
    for item in &items {
        region.put(item, 7);
        region.operate(item, Operation::Delete);
    }
    materialize(&mut region);
    assert_eq!(rows(&region), count);
    (region, table, items)
}

/// Writes and materializes an unrelated item.
fn write_layer(region: &mut TestStore, table: TableId, value: i64) {
    region.put(&item(table, "other"), value);
    materialize(region);
}

#[test]
fn deleted_items_are_collected_and_can_be_rewritten() {
    let (mut region, table, items) = deleted(100);
    write_layer(&mut region, table, 1);
    assert_eq!(rows(&region), 101);
    region.advance_horizon();
    // This write shares a layer with the horizon, and its row must survive.
    region.put(&items[0], 8);
    materialize(&mut region);
    assert_eq!(rows(&region), 2);
    assert_eq!(visible(&region.view(), &items[0]), Some(8));
    assert_eq!(visible(&region.view(), &items[1]), None);
    region.put(&items[1], 9);
    assert_eq!(region.overlay.latest(&items[1]).unwrap().unwrap().context().len(), 1);
    materialize(&mut region);
    assert_eq!((rows(&region), visible(&region.view(), &items[1])), (3, Some(9)));
}

#[test]
fn a_tombstone_beyond_the_horizon_waits_for_the_next_one() {
    let (mut region, table, items) = deleted(2);
    region.put(&items[0], 1);
    region.advance_horizon();
    region.operate(&items[0], Operation::Delete);
    materialize(&mut region);
    assert_eq!(rows(&region), 1);
    region.advance_horizon();
    write_layer(&mut region, table, 1);
    assert_eq!(rows(&region), 1, "only what was written since");
}

#[test]
fn a_crash_neither_resurrects_nor_hides_a_row() {
    let (mut region, table, items) = deleted(20);
    region.advance_horizon();
    region.put(&items[3], 5);
    region.commit();
    // The horizon is journaled but not materialized.
    let region = region.reopen(NEVER_SEALS);
    assert_eq!((rows(&region), visible(&region.view(), &items[3])), (20, Some(5)));
    let mut region = region;
    write_layer(&mut region, table, 1);
    assert_eq!(rows(&region), 2);
    let mut region = region.reopen(NEVER_SEALS);
    assert_eq!((rows(&region), visible(&region.view(), &items[3])), (2, Some(5)));
    region.operate(&items[3], Operation::Delete);
    region.advance_horizon();
    region.commit();
    let mut region = region.reopen(NEVER_SEALS);
    region.advance_horizon();
    write_layer(&mut region, table, 2);
    assert_eq!(rows(&region), 1);
}

/// Each layer sweeps only a slice of the index.
#[test]
fn a_large_sweep_spans_several_layers() {
    let (mut region, table, _) = deleted(9_000);
    region.advance_horizon();
    write_layer(&mut region, table, 1);
    let left = rows(&region);
    assert!((1_000..9_000).contains(&left), "{left}");
    for value in 2..5 {
        write_layer(&mut region, table, value);
    }
    assert_eq!(rows(&region), 1);
}

#[test]
fn removed_elements_of_a_live_set_are_collected() {
    let mut region = TestStore::new(NEVER_SEALS);
    let tags = item(region.define("tags", DataType::Set), "a");
    let list = |text: &str| Operation::Put(JsonText::parse(text.as_bytes()).unwrap());
    region.operate(&tags, list("[1,2,3]"));
    region.operate(&tags, list("[3]"));
    materialize(&mut region);
    let elements = |region: &TestStore| {
        let state = region.view().get(&tags).unwrap().unwrap();
        let tombolo_datatypes::TypeState::Set(set) = state.value() else { panic!("a set") };
        set.elements.len()
    };
    assert_eq!(elements(&region), 3);
    region.advance_horizon();
    let other = region.define("notes", DataType::Register);
    write_layer(&mut region, other, 1);
    assert_eq!(elements(&region), 1);
}
