//! Tombstones count towards an item's memory, and slow neither reads nor writes.

use tombolo_datatypes::Presence::{Added, Removed};
use tombolo_datatypes::{DataType, Operation, OperationError};

use crate::{COLLECTIONS, Item, put};

fn full(data_type: DataType) -> Item {
    let mut item = Item::churned(data_type, 50);
    item.limits.item_bytes_max = 1_000;
    item.limits.memory_bytes_max = 10_000;
    item
}

#[test]
fn a_full_item_refuses_only_growth_until_its_tombstones_are_due() {
    for data_type in COLLECTIONS {
        let mut item = full(data_type);
        let refusal = item.change(100..101, Added).unwrap_err();
        let OperationError::OutOfRoom { bytes, removed_bytes, bytes_max: 10_000 } = refusal else {
            panic!("{refusal}");
        };
        assert!((bytes * 8 / 10..bytes).contains(&removed_bytes), "{refusal}");
        item.change(0..1, Added).unwrap();
        item.change(0..1, Removed).unwrap();
        item.clone().write(Operation::Delete).unwrap();
        item.horizon = item.state.context().clone();
        item.change(100..101, Added).unwrap();
    }
}

#[test]
fn an_item_within_its_own_limit_grows_in_any_memory() {
    for data_type in COLLECTIONS {
        let mut item = Item::churned(data_type, 50);
        item.limits.memory_bytes_max = 0;
        assert!(item.change(100..200, Added).is_ok());
    }
}

#[test]
fn removals_of_absent_elements_do_not_grow_a_full_set() {
    let mut item = full(DataType::Set);
    assert_eq!(item.change(100..110, Removed).unwrap().leaf_count(), 0);
    item.wins = Removed;
    assert!(matches!(item.change(100..110, Removed), Err(OperationError::OutOfRoom { .. })));
    assert_eq!(item.change(0..2, Removed).unwrap().leaf_count(), 2);
}

#[test]
fn the_deletion_of_a_churned_document_leaves_no_work_for_later_writes() {
    let mut item = Item::churned(DataType::Document, 500);
    assert!(item.write(Operation::Delete).unwrap().leaf_count() < 300);
    assert!(!item.state.is_contested());
    assert_eq!(item.write(put(r#"{"b":1}"#)).unwrap().leaf_count(), 2);
}

#[test]
fn portions_add_up_to_a_whole_collection() {
    for data_type in COLLECTIONS {
        let mut state = Item::churned(data_type, 50).state;
        let horizon = state.context().clone();
        let mut whole = state.clone();
        whole.collect_tombstones(&horizon);
        while state.has_due_leaves(&horizon) {
            let before = state.write_ids().len();
            state.collect_portion((&horizon).into(), 10);
            assert_eq!(state.write_ids().len(), before - 10);
        }
        assert_eq!((&state, state.footprint()), (&whole, whole.footprint()));
    }
}
