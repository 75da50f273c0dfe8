//! A footprint covers the allocations of its state, and exceeds them only by the allocator's rounding.

use tombolo_datatypes::redis::{Kind, score_bytes};
use tombolo_datatypes::{DataType, Operation, Presence, TextOperation};

use crate::{COLLECTIONS, Item, put};

#[track_caller]
fn assert_true(item: Item) {
    let data_type = item.state.data_type();
    let counted = item.state.footprint().bytes;
    let value = item.state.value().clone();
    drop(item);
    let freed = allocation_counter::measure(|| drop(value));
    let requested = usize::try_from(-freed.bytes_current).unwrap();
    let is_true = (requested..=requested * 13 / 10).contains(&counted);
    assert!(is_true, "a {data_type} of {requested} bytes counts as {counted}");
}

#[test]
fn elements_and_tombstones_count_as_allocated() {
    for data_type in COLLECTIONS {
        for (stride, removed) in [(1, 0), (113, 0), (113, 290)] {
            let mut item = Item::new(data_type);
            for id in (0..300).map(|nth| nth * stride % 300) {
                item.change(id..id + 1, Presence::Added).unwrap();
            }
            for id in 0..removed {
                item.change(id..id + 1, Presence::Removed).unwrap();
            }
            assert_true(item);
        }
    }
}

#[test]
fn the_elements_of_one_change_share_their_cell() {
    let item = Item::churned(DataType::Set, 300);
    let freed = allocation_counter::measure(|| drop(item));
    assert!((300..600).contains(&-freed.count_current), "{freed:?}");
}

#[test]
fn items_of_the_other_types_count_as_allocated() {
    for (data_type, operation) in [
        (DataType::Register, put("[1,2,3]")),
        (DataType::Counter, Operation::Increment(5)),
        (DataType::BoundedCounter, put(r#"{"value":5}"#)),
        (DataType::Flag, put("true")),
        (DataType::Redis, put("\"text\"")),
        (DataType::Revisions, put(r#"{"a":1}"#)),
    ] {
        let mut item = Item::new(data_type);
        item.write(operation).unwrap();
        assert_true(item);
    }
    let mut text = Item::new(DataType::Text);
    for _ in 0..100 {
        text.write(Operation::Text(TextOperation::Create([1; 20].into()))).unwrap();
    }
    assert_true(text);
}

#[test]
fn a_redis_element_of_100_bytes_takes_about_500_and_at_most_1_070() {
    for (filler, bytes_max) in [(b'x', 540), (0xff, 580), (0, 1_070)] {
        for (kind, value) in [(Kind::Set, [].into()), (Kind::SortedSet, score_bytes(1.0))] {
            let mut item = Item::new(DataType::Redis);
            for id in 0..300 {
                let mut name = format!("{id:03}").into_bytes();
                name.resize(100, filler);
                item.edit(|draft| drop(draft.insert(kind, name.into(), value.clone()))).unwrap();
            }
            assert!(item.state.footprint().bytes / 300 <= bytes_max);
            let (shown, _) = item.state.visible(Presence::Added).unwrap();
            assert!(shown.own_bytes() / 300 <= 170, "the limit counts no escapes");
            assert_true(item);
        }
    }
}
