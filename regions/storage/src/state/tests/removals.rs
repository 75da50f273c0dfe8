//! These tests check when tombstones are collected.

use tombolo_datatypes::{DataType, JsonText, Operation};
use tombolo_replication::{ItemKey, TableId};

use super::{materialize, rows};
use crate::hand_driven::{HandDriven, NEVER_SEALS, item, shown};

/// Returns a region whose state holds `count` deleted items.
fn deleted(count: usize) -> (HandDriven, TableId, Vec<ItemKey>) {
    let mut region = HandDriven::begin(NEVER_SEALS);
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
fn go_on(region: &mut HandDriven, table: TableId, value: i64) {
    region.put(&item(table, "other"), value);
    materialize(region);
}

#[test]
fn deleted_items_are_gone_once_the_cut_has_moved_past_them_and_are_written_anew() {
    let (mut region, table, items) = deleted(100);
    go_on(&mut region, table, 1);
    assert_eq!(rows(&region), 101);
    region.agree_on_cut();
    // This write shares a layer with the horizon, and its row must survive.
    region.put(&items[0], 8);
    materialize(&mut region);
    assert_eq!(rows(&region), 2);
    assert_eq!(shown(&region.view(), &items[0]), Some(8));
    assert_eq!(shown(&region.view(), &items[1]), None);
    region.put(&items[1], 9);
    assert_eq!(region.overlay.latest(&items[1]).unwrap().unwrap().context().len(), 1);
    materialize(&mut region);
    assert_eq!((rows(&region), shown(&region.view(), &items[1])), (3, Some(9)));
}

#[test]
fn what_is_deleted_after_the_cut_stays_until_the_next_one() {
    let (mut region, table, items) = deleted(2);
    region.put(&items[0], 1);
    region.agree_on_cut();
    region.operate(&items[0], Operation::Delete);
    materialize(&mut region);
    assert_eq!(rows(&region), 1);
    region.agree_on_cut();
    go_on(&mut region, table, 1);
    assert_eq!(rows(&region), 1, "only what was written since");
}

#[test]
fn a_crash_in_between_neither_brings_a_row_back_nor_hides_one() {
    let (mut region, table, items) = deleted(20);
    region.agree_on_cut();
    region.put(&items[3], 5);
    region.commit();
    // The horizon is journaled but not materialized.
    let region = region.reopen(NEVER_SEALS);
    assert_eq!((rows(&region), shown(&region.view(), &items[3])), (20, Some(5)));
    let mut region = region;
    go_on(&mut region, table, 1);
    assert_eq!(rows(&region), 2);
    let mut region = region.reopen(NEVER_SEALS);
    assert_eq!((rows(&region), shown(&region.view(), &items[3])), (2, Some(5)));
    region.operate(&items[3], Operation::Delete);
    region.agree_on_cut();
    region.commit();
    let mut region = region.reopen(NEVER_SEALS);
    region.agree_on_cut();
    go_on(&mut region, table, 2);
    assert_eq!(rows(&region), 1);
}

/// Each layer sweeps only a slice of the index.
#[test]
fn more_rows_than_have_a_turn_at_once_go_one_layer_after_the_other() {
    let (mut region, table, _) = deleted(9_000);
    region.agree_on_cut();
    go_on(&mut region, table, 1);
    let left = rows(&region);
    assert!((1_000..9_000).contains(&left), "{left}");
    for value in 2..5 {
        go_on(&mut region, table, value);
    }
    assert_eq!(rows(&region), 1);
}

#[test]
fn a_set_that_lives_forgets_the_elements_that_were_removed() {
    let mut region = HandDriven::begin(NEVER_SEALS);
    let tags = item(region.define("tags", DataType::Set), "a");
    let list = |text: &str| Operation::Put(JsonText::parse(text.as_bytes()).unwrap());
    region.operate(&tags, list("[1,2,3]"));
    region.operate(&tags, list("[3]"));
    materialize(&mut region);
    let elements = |region: &HandDriven| {
        let state = region.view().get(&tags).unwrap().unwrap();
        let tombolo_datatypes::TypeState::Set(set) = state.value() else { panic!("a set") };
        set.elements.len()
    };
    assert_eq!(elements(&region), 3);
    region.agree_on_cut();
    let other = region.define("notes", DataType::Register);
    go_on(&mut region, other, 1);
    assert_eq!(elements(&region), 1);
}
