//! The state file stores the response to an idempotent request with the dot and stamp of its change.

use serde::{Deserialize, Serialize};
use tombolo_causality::{HybridTimestamp, ReplicaId};
use tombolo_replication::TableId;
use tombolo_replication::idempotency::LedgerRecord;

use crate::change::idempotency;
use crate::envelope::{append, decode_exact, strip_version};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::wire::IdempotencyV1;
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;
/// The version that appends the table and the epoch of a tentative change.
const TENTATIVE: u8 = 2;
const WHAT: &str = "idempotency record";

#[derive(Serialize, Deserialize)]
struct LedgerRecordV1<'a> {
    replicas: Vec<ReplicaId>,
    dot: WireDot,
    stamp: u64,
    #[serde(borrow)]
    record: IdempotencyV1<'a>,
}

/// Encodes the record of an idempotent request.
pub fn encode_ledger_record(stored: &LedgerRecord) -> Result<Vec<u8>, EncodeError> {
    let mut replicas = ReplicaTable::default();
    let dot = replicas.dot(stored.dot)?;
    let record = idempotency::encode(&stored.record, &mut replicas)?;
    let tentative =
        stored.tentative.map(|(table, epoch)| replicas.dot(table.0).map(|it| (it, epoch)));
    let replicas = replicas.into_replicas();
    let stamp = stored.stamp.to_bits();
    let wire = LedgerRecordV1 { replicas, dot, stamp, record };
    match tentative.transpose()? {
        None => append(WHAT, vec![VERSION], &wire),
        Some(tentative) => append(WHAT, vec![TENTATIVE], &(wire, tentative)),
    }
}

/// Decodes the record of an idempotent request.
pub fn decode_ledger_record(bytes: &[u8]) -> Result<LedgerRecord, DecodeError> {
    let (wire, tentative): (LedgerRecordV1<'_>, Option<(WireDot, u32)>) = match bytes {
        [TENTATIVE, rest @ ..] => decode_exact(WHAT, rest).map(|(wire, it)| (wire, Some(it)))?,
        _ => (decode_exact(WHAT, strip_version(WHAT, VERSION, bytes)?)?, None),
    };
    let replicas = ReplicaLookup::new(&wire.replicas)?;
    let tentative =
        tentative.map(|(table, epoch)| replicas.dot(table).map(|it| (TableId(it), epoch)));
    Ok(LedgerRecord {
        record: idempotency::decode(&wire.record, replicas)?,
        dot: replicas.dot(wire.dot)?,
        stamp: HybridTimestamp::from_bits(wire.stamp),
        tentative: tentative.transpose()?,
    })
}
