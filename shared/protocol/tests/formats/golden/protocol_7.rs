//! These fixtures cover the formats of protocol 7: the committed writes, and the loss of a voided region.

use tombolo_causality::Dot;
use tombolo_protocol::{decode_change, decode_committed, encode_committed, seal};
use tombolo_replication::tentative::{CommittedRows, CommittedWrites};
use tombolo_replication::{Body, Loss, LossCause, TableId};

use super::changes::{change, eu, us};
use super::golden;

pub(crate) const NAMES: [&str; 2] = ["committed-writes", "change-loss-voided"];

#[test]
fn committed_writes_keep_their_bytes() {
    let tables = [(1, us()), (2, eu())].map(|(seq, home)| {
        let rows = CommittedRows { epoch: 3, context: [(home, 300)].into_iter().collect() };
        (TableId(Dot::new(us(), seq)), rows)
    });
    let committed =
        CommittedWrites { tables: tables.into(), voided_after_ms: Some(1_700_000_000_000) };
    let bytes = golden(NAMES[0], &encode_committed(&committed).unwrap());
    assert_eq!(decode_committed(&bytes), Ok(committed));
}

#[test]
fn the_loss_of_a_voided_region_keeps_its_bytes() {
    let loss = Loss { at_ms: 1_700_000_000_000, region: us().region, cause: LossCause::Voided };
    let change = change(3, Body::Loss(loss));
    assert_eq!(change.protocol_min(), 7);
    let bytes = golden(NAMES[1], &seal(change.clone()).unwrap().bytes);
    assert_eq!(decode_change(&bytes), Ok(change));
}
