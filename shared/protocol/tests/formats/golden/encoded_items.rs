//! Items that were encoded ahead give the bytes that the golden changes pin.

use core::iter::zip;

use tombolo_causality::VersionVector;
use tombolo_protocol::{EncodedItems, seal, seal_with};
use tombolo_replication::ItemKey;

use super::{changes, protocol_4, strategies};

#[test]
fn items_that_are_encoded_ahead_give_the_same_change_even_if_it_has_gained_replicas() {
    let all = changes::all().into_iter().chain(strategies::changes()).chain(protocol_4::changes());
    for (name, change) in all.filter(|(_, change)| !change.deltas().is_empty()) {
        let written = change.deltas().iter();
        let items: Vec<_> = written
            .clone()
            .map(|item| ItemKey { table: item.table, key: item.key.clone() })
            .collect();
        let deltas: Vec<_> = zip(&items, written.map(|item| &item.delta)).collect();
        for deps in [&*change.deps, &VersionVector::new()] {
            let encoded = EncodedItems::new(change.dot.replica, deps, &deltas).unwrap();
            assert_eq!(seal_with(change.clone(), Some(encoded)), seal(change.clone()), "{name}");
        }
    }
}
