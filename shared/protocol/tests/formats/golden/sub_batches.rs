//! This fixture covers the record of a sub-batch that names its place.

use tombolo_protocol::{decode_change, seal};
use tombolo_replication::idempotency::{BatchPlace, IdempotencyKeyHash, RecordedBody};

use super::changes::idempotent_put;
use super::golden;

pub(super) const NAME: &str = "change-sub-batch-with-place";

#[test]
fn the_place_of_a_sub_batch_keeps_its_bytes() {
    let mut change = idempotent_put(RecordedBody::Empty);
    let record = change.idempotency.as_mut().unwrap();
    record.set_place(BatchPlace { batch: IdempotencyKeyHash([7; 16]), start: 300 });
    record.life_s = 60.try_into().ok();
    assert_eq!(change.protocol_min(), 6);
    assert_eq!(decode_change(&golden(NAME, &seal(change.clone()).unwrap().bytes)), Ok(change));
}
