//! These fixtures cover the records that a region adds when it gives changes up.

use tombolo_causality::Dot;
use tombolo_protocol::{decode_catalog, decode_change, encode_catalog, seal};
use tombolo_replication::{Body, Catalog, Loss, LossCause};

use super::changes::{change, us};
use super::golden;

pub(super) const NAMES: [&str; 2] = ["change-loss-partial", "catalog-with-given-up-changes"];

#[test]
fn the_loss_of_a_partial_copy_keeps_its_bytes() {
    let loss = Loss { at_ms: 1_700_000_000_000, region: us().region, cause: LossCause::Partial };
    let change = change(3, Body::Loss(loss));
    assert_eq!(change.protocol_min(), 7);
    let bytes = golden(NAMES[0], &seal(change.clone()).unwrap().bytes);
    assert_eq!(decode_change(&bytes), Ok(change));
}

/// The format is that of all start records. Only its id tells such a record from a start's, so that must not change.
#[test]
fn the_start_record_of_given_up_changes_keeps_its_bytes() {
    let mut catalog = Catalog::default();
    catalog.upgrade(6);
    catalog.give_up(Dot::new(us(), 5), 9);
    assert_eq!(decode_catalog(&golden(NAMES[1], &encode_catalog(&catalog).unwrap())), Ok(catalog));
}
