//! The state stores the writes that its region has committed in this form.

use tombolo_causality::ReplicaId;
use tombolo_replication::TableId;
use tombolo_replication::tentative::{CommittedRows, CommittedWrites};

use crate::envelope::{append, decode_exact, strip_version};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::ascending;
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;
const WHAT: &str = "committed writes";

/// The table, the epoch and the context.
type RowsV1 = (WireDot, u32, Vec<WireDot>);

/// Encodes a region's committed writes.
pub fn encode_committed(committed: &CommittedWrites) -> Result<Vec<u8>, EncodeError> {
    let mut replicas = ReplicaTable::default();
    let mut tables = Vec::<RowsV1>::new();
    for (table, CommittedRows { epoch, context }) in &committed.tables {
        tables.push((replicas.dot(table.0)?, *epoch, replicas.vector(context)?));
    }
    append(WHAT, vec![VERSION], &(replicas.replicas(), tables, committed.voided_after_ms))
}

/// The inverse of [`encode_committed`].
pub fn decode_committed(bytes: &[u8]) -> Result<CommittedWrites, DecodeError> {
    let (replicas, wire, voided_after_ms): (Vec<ReplicaId>, Vec<RowsV1>, Option<u64>) =
        decode_exact(WHAT, strip_version(WHAT, VERSION, bytes)?)?;
    let replicas = ReplicaLookup::new(&replicas)?;
    let mut tables = Vec::new();
    for (table, epoch, context) in &wire {
        let rows = CommittedRows { epoch: *epoch, context: replicas.vector(context)? };
        tables.push((TableId(replicas.dot(*table)?), rows));
    }
    ascending(WHAT, tables.iter().map(|(table, _)| table))?;
    Ok(CommittedWrites { tables: tables.into_iter().collect(), voided_after_ms })
}
