//! These fixtures cover the terms of global claims: in a record, in a delta and in the catalog.

use tombolo_causality::Dot;
use tombolo_protocol::{decode_catalog, decode_change, encode_catalog, seal};
use tombolo_replication::{Body, ClaimTerm};

use super::changes::{change, eu, put, us};
use super::golden;

pub(crate) const NAMES: [&str; 3] =
    ["change-claim-term", "change-put-with-claim-term", "catalog-with-claim-terms"];

#[test]
fn claim_terms_keep_their_bytes() {
    let mut ranked = put(1, "1");
    let Body::Items(items) = &mut ranked.body else { panic!("no items") };
    items[0].delta.claim_term = 300;
    for (name, change) in [(NAMES[0], change(2, Body::ClaimTerm(300))), (NAMES[1], ranked)] {
        assert_eq!(change.protocol_min(), 6);
        let bytes = golden(name, &seal(change.clone()).unwrap().bytes);
        assert_eq!(decode_change(&bytes), Ok(change));
    }

    let mut catalog = super::protocol_5::catalog();
    catalog.upgrade(6);
    catalog.record_claim_term(ClaimTerm { term: 3, dot: Dot::new(us(), 2) });
    catalog.record_claim_term(ClaimTerm { term: 300, dot: Dot::new(eu(), 1) });
    assert_eq!(decode_catalog(&golden(NAMES[2], &encode_catalog(&catalog).unwrap())), Ok(catalog));
}
