//! Applications save whole documents, of which few fields have changed. Every region then applies the delta.

use tombolo_causality::{Dot, HybridTimestamp};
use tombolo_datatypes::{DataType, Operation, Pointer, Presence};

use crate::{Item, author, put};

fn order(status: &str) -> Operation {
    put(&format!(r#"{{"customer":"c7","status":"{status}","total":30,"note":"fragile"}}"#))
}

fn saved(operation: Operation) -> Item {
    let mut item = Item::new(DataType::Document);
    item.write(operation).unwrap();
    item
}

fn allocations(work: impl FnOnce()) -> u64 {
    allocation_counter::measure(work).count_total
}

#[test]
fn an_unchanged_field_takes_one_allocation() {
    let [narrow, wide] = [100, 200].map(|fields| {
        let document = put(&format!("{{{}}}", crate::list(0..fields, ":1")));
        let mut item = saved(document.clone());
        allocations(|| drop(item.write(document).unwrap()))
    });
    // The list of the fields grows once more.
    assert!(wide - narrow <= 101, "{narrow} and {wide}");
}

#[test]
fn a_peer_copies_only_the_way_to_a_changed_field() {
    let mut writer = saved(order("new"));
    let mut peer = writer.clone();
    let _visible = peer.clone();
    let delta = writer.write(order("paid")).unwrap();
    let count = allocations(|| {
        peer.state.apply(Dot::new(author(), 2), HybridTimestamp::new(2, 0), &delta);
    });
    assert_eq!(peer.state, writer.state);
    // A node and its entries, and a cell and its entries.
    assert_eq!(count, 4);
}

#[test]
fn an_index_reads_a_field_with_one_allocation() {
    let item = saved(order("new"));
    let pointer = Pointer::parse("/status").unwrap();
    let count = allocations(|| {
        let (value, _) = item.state.visible(Presence::Added).unwrap();
        assert_eq!(value.at(&pointer).unwrap().as_str(), r#""new""#);
    });
    assert_eq!(count, 1);
}
