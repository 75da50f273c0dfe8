//! This module encodes the claim terms that a catalog lists.

use tombolo_replication::{Catalog, ClaimTerm};

use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::require;
use crate::{DecodeError, EncodeError};

const WHAT: &str = "claim terms";

/// A term, and the change that recorded it.
pub(crate) type ClaimTermV1 = (u32, WireDot);

pub(crate) fn encode_claim_terms(
    catalog: &Catalog,
    replicas: &mut ReplicaTable,
) -> Result<Vec<ClaimTermV1>, EncodeError> {
    let records = catalog.claim_terms().iter();
    records.map(|record| Ok((record.term, replicas.dot(record.dot)?))).collect()
}

pub(crate) fn add_claim_terms(
    catalog: &mut Catalog,
    wire: &[ClaimTermV1],
    replicas: ReplicaLookup<'_>,
) -> Result<(), DecodeError> {
    let mut records = Vec::new();
    for &(term, dot) in wire {
        let record = ClaimTerm { term, dot: replicas.dot(dot)? };
        catalog.record_claim_term(record);
        records.push(record);
    }
    // The catalog would have mended a wrong order, a duplicate or an excess.
    Ok(require(WHAT, catalog.claim_terms() == records)?)
}
