//! These fixtures cover every change to a bounded counter, its row, and a borrow request.

use tombolo_causality::Dot;
use tombolo_datatypes::{BoundedCounterDelta, CounterId, DataType, Delta, ItemState};
use tombolo_protocol::{BorrowRequest, decode_change, decode_row, encode_row, seal};
use tombolo_replication::{Body, ItemDelta, ItemKey, Key, TableId};

use super::changes::{change, eu, stamp, us};
use super::golden;

pub(crate) const NAMES: [&str; 3] =
    ["change-bounded-counters", "row-bounded-counter", "borrow-request"];

/// Returns a creation, a rewrite of its claim, a transfer, a decrement and a deletion.
fn deltas() -> [Delta; 5] {
    let id = CounterId(Dot::new(us(), 1));
    [
        (vec![], BoundedCounterDelta::Created { floor: -5, value: 100 }),
        (vec![id.0], BoundedCounterDelta::Reclaimed(id)),
        (vec![], BoundedCounterDelta::Posted(id, [(us(), -35), (eu(), 35)].into())),
        (vec![], BoundedCounterDelta::Posted(id, [(us(), -2)].into())),
        (vec![Dot::new(us(), 2)], BoundedCounterDelta::Deleted(vec![id])),
    ]
    .map(|(ctx, delta)| Delta::new(ctx, delta.into()))
}

#[test]
fn changes_rows_and_requests() {
    let table = TableId(Dot::new(eu(), 1));
    let keys = ["a", "b", "c", "d", "e"].map(|key| Key::new(key).unwrap());
    let items =
        keys.iter().cloned().zip(deltas()).map(|(key, delta)| ItemDelta { table, key, delta });
    let change = change(8, Body::Items(items.collect()));
    assert_eq!(decode_change(&golden(NAMES[0], &seal(change.clone()).unwrap().bytes)), Ok(change));

    let mut state = ItemState::new(DataType::BoundedCounter);
    for (seq, delta) in (1..=4).zip(deltas()) {
        state.apply(Dot::new(us(), seq), stamp(1), &delta);
    }
    assert_eq!(state.stock().unwrap().value(), 98);
    assert_eq!(decode_row(&golden(NAMES[1], &encode_row(&state).unwrap())), Ok(state));

    let [key, ..] = keys;
    let request = BorrowRequest { item: ItemKey { table, key }, borrower: eu(), amount: 300 };
    assert_eq!(BorrowRequest::decode(&golden(NAMES[2], &request.encode().unwrap())), Ok(request));
}
