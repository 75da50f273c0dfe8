//! The state stores the writes that its region has committed in this form.

use tombolo_causality::ReplicaId;
use tombolo_replication::TableId;
use tombolo_replication::tentative::CommittedWrites;

use crate::envelope::{append, decode_exact, strip_version};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::ascending;
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;
const WHAT: &str = "committed writes";

/// The table, the epoch and the context.
type ReignV1 = (WireDot, u32, Vec<WireDot>);

/// Encodes a region's committed writes.
pub fn encode_committed(committed: &CommittedWrites) -> Result<Vec<u8>, EncodeError> {
    let mut replicas = ReplicaTable::default();
    let mut reigns = Vec::<ReignV1>::new();
    for ((table, epoch), context) in &committed.by_reign {
        reigns.push((replicas.dot(table.0)?, *epoch, replicas.vector(context)?));
    }
    append(WHAT, vec![VERSION], &(replicas.replicas(), reigns, committed.voided_after_ms))
}

/// The inverse of [`encode_committed`].
pub fn decode_committed(bytes: &[u8]) -> Result<CommittedWrites, DecodeError> {
    let (replicas, wire, voided_after_ms): (Vec<ReplicaId>, Vec<ReignV1>, Option<u64>) =
        decode_exact(WHAT, strip_version(WHAT, VERSION, bytes)?)?;
    let replicas = ReplicaLookup::new(&replicas)?;
    let mut reigns = Vec::new();
    for (table, epoch, context) in &wire {
        reigns.push(((TableId(replicas.dot(*table)?), *epoch), replicas.vector(context)?));
    }
    ascending(WHAT, reigns.iter().map(|(reign, _)| reign))?;
    Ok(CommittedWrites { by_reign: reigns.into_iter().collect(), voided_after_ms })
}
