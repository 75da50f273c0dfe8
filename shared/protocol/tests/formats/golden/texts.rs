//! These fixtures cover every change to a text, its row, and its forwarded operations.

use tombolo_causality::{Dot, Session};
use tombolo_datatypes::{
    DataType, Delta, ItemState, Operation, TextDelta, TextEdit, TextOperation,
};
use tombolo_protocol::{
    ForwardedRequest, ItemRequest, decode_change, decode_row, encode_row, seal,
};
use tombolo_replication::request::{ItemWrite, Ttl, WriteOptions};
use tombolo_replication::{Body, ItemDelta, Key, TableId};

use super::changes::{change, eu, stamp, us};
use super::golden;

pub(crate) const NAMES: [&str; 3] = ["change-texts", "row-text", "request-texts"];

/// Client 7 inserts "a" into the `Y.Text` named `text`.
const INSERTION: &[u8] = b"\x01\x01\x07\x00\x04\x01\x04text\x01a\x00";
const DELETION: &[u8] = b"\x00\x01\x07\x01\x00\x01";

fn deltas() -> [Delta; 4] {
    [
        (vec![], TextDelta::Created(INSERTION.into(), vec![(eu(), 2)].into())),
        (vec![Dot::new(us(), 1)], TextDelta::Edited(DELETION.into())),
        (vec![], TextDelta::Compacted(INSERTION.into(), vec![(eu(), 3)].into())),
        (vec![], TextDelta::Deleted),
    ]
    .map(|(ctx, delta)| Delta::new(ctx, delta.into()))
}

#[test]
fn changes() {
    let table = TableId(Dot::new(eu(), 1));
    let keys = ["a", "b", "c", "d"].map(|key| Key::new(key).unwrap());
    let items = keys.into_iter().zip(deltas()).map(|(key, delta)| ItemDelta { table, key, delta });
    let change = change(8, Body::Items(items.collect()));
    assert_eq!(decode_change(&golden(NAMES[0], &seal(change.clone()).unwrap().bytes)), Ok(change));
}

#[test]
fn rows() {
    let mut state = ItemState::new(DataType::Text);
    for (seq, delta) in (1..).zip(deltas()) {
        state.apply(Dot::new(us(), seq), stamp(1), &delta);
    }
    assert_eq!(decode_row(&golden(NAMES[1], &encode_row(&state).unwrap())), Ok(state));
}

#[test]
fn requests() {
    let patch = TextEdit::Patch { delete: Some((3, 2)), insert: Some((1, "é".to_owned())) };
    let operations = [
        TextOperation::Edit(patch.into()),
        TextOperation::Create(INSERTION.into()),
        TextOperation::Append(DELETION.into()),
    ];
    let writes = operations.map(|it| ItemWrite {
        table: "pages".to_owned(),
        key: Key::new("a").unwrap(),
        operation: Operation::Text(it),
        condition: None,
        ttl: Ttl::Unnamed,
    });
    let request = ItemRequest::Batch { writes: writes.into(), options: WriteOptions::default() };
    let request = ForwardedRequest { session: Session::new(), principal: None, request };
    assert_eq!(
        ForwardedRequest::decode(&golden(NAMES[2], &request.encode().unwrap())),
        Ok(request)
    );
}
