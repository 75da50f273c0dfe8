//! This fixture covers a quorum table between the two steps of a change.

use tombolo_causality::Dot;
use tombolo_datatypes::DataType;
use tombolo_protocol::{decode_change, seal};
use tombolo_replication::{Body, Quorum, Strategy};

use super::changes::{change, definition, us};
use super::golden;

pub(super) const NAME: &str = "change-redefine-changing-quorums";

#[test]
fn changing_quorums_keep_their_bytes() {
    let mut table = definition(Dot::new(us(), 7), "users", DataType::Register);
    let raised = Quorum { n: 3, w: 3, r: 2, is_ordered: true, preset: None, is_changing: true };
    table.shape.strategy = Strategy::Quorum(raised);
    table.altered = Some(Dot::new(us(), 30));
    let change = change(30, Body::Redefine(Box::new(table)));
    assert_eq!(change.protocol_min(), 6);
    assert_eq!(decode_change(&golden(NAME, &seal(change.clone()).unwrap().bytes)), Ok(change));
}
