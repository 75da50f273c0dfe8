//! These fixtures cover a write that is later than its change: in the change, and in an undo log.

use std::sync::Arc;

use tombolo_causality::HybridTimestamp;
use tombolo_datatypes::{TentativeWrite, WriteId};
use tombolo_protocol::{decode_change, decode_void_write, encode_void_write, seal};
use tombolo_replication::tentative::VoidWrite;
use tombolo_replication::{Body, Change};

use super::changes::put;
use super::golden;
use super::protocol_4::void_write;

pub(crate) const NAMES: [&str; 2] = ["change-put-with-own-time", "void-write-with-change-time"];

/// Returns a write to a claimed item that is a day ahead.
fn ahead() -> Change {
    let mut change = put(1, "1");
    let Body::Items(items) = &mut change.body else { unreachable!("a put has an item") };
    items[0].delta.claim_term = 300;
    items[0].delta.own_time = HybridTimestamp::new(change.stamp.millis() + 86_400_000, 1).to_bits();
    change
}

#[test]
fn the_own_time_of_a_write_keeps_its_bytes() {
    let change = ahead();
    assert_eq!(change.protocol_min(), 7);
    let bytes = golden(NAMES[0], &seal(change.clone()).unwrap().bytes);
    assert_eq!(decode_change(&bytes), Ok(change));
}

#[test]
fn a_tentative_write_keeps_the_time_of_its_change() {
    let change = ahead();
    let id = WriteId { dot: change.dot, stamp: change.stamp };
    let write = Arc::new(TentativeWrite::new(id, &change.deltas()[0].delta, 0));
    assert_eq!((write.change_time, write.written.stamp.time()), (id.stamp, change.latest_time()));
    let void = VoidWrite { write, ..void_write() };
    let bytes = golden(NAMES[1], &encode_void_write(&void).unwrap());
    assert_eq!(decode_void_write(&bytes), Ok(void));
}
