//! This module encodes tentative writes: in the undo log of a row, and by themselves once they are void.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tombolo_causality::{Dot, HybridTimestamp, ReplicaId};
use tombolo_datatypes::{Delta, ItemState, TentativeWrite, UndoLog, WriteId};
use tombolo_replication::tentative::VoidWrite;
use tombolo_replication::{ItemKey, Key, TableId};

use crate::change::check_delta;
use crate::deadline::{decode_delta, encode_delta};
use crate::envelope::{append, collect_exact, decode_exact, strip_version, take};
use crate::live::{decode_write_id, encode_write_id};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::require;
use crate::settled::{decode_decisions, encode_decisions};
use crate::wire::{DeltaDecisionsV1, WireStamp, raw};
use crate::{DecodeError, EncodeError};

const VOID_VERSION: u8 = 1;
const VOID: &str = "void write";
const WHAT: &str = "tentative write";
/// The bit in the kind of a write that is later than its change. Its body then begins with the change's time.
const WITH_CHANGE_TIME: u8 = 32;

#[derive(Serialize, Deserialize)]
struct TentativeWriteV1<'a> {
    written: (WireDot, WireStamp),
    increment: i64,
    ctx: Vec<WireDot>,
    kind: u8,
    #[serde(borrow, serialize_with = "raw")]
    body: &'a [u8],
    #[serde(borrow)]
    decisions: Option<DeltaDecisionsV1<'a>>,
}

/// Appends the replicas and the writes.
pub(crate) fn encode_writes(
    out: Vec<u8>,
    writes: &[Arc<TentativeWrite>],
) -> Result<Vec<u8>, EncodeError> {
    let mut replicas = ReplicaTable::default();
    let bodies = collect_exact(writes.iter().map(|it| encode_body(it, &mut replicas)))?;
    let wire = writes.iter().zip(&bodies).map(|(write, (kind, body))| {
        check_delta(&write.delta)?;
        let decisions = write.delta.decisions.as_deref();
        Ok(TentativeWriteV1 {
            written: encode_write_id(write.written, &mut replicas)?,
            increment: write.increment,
            ctx: collect_exact(write.delta.ctx.iter().map(|dot| replicas.dot(*dot)))?,
            kind: *kind,
            body,
            decisions: decisions.map(|it| encode_decisions(it, &mut replicas)).transpose()?,
        })
    });
    let wire: Vec<_> = wire.collect::<Result<_, EncodeError>>()?;
    append(WHAT, out, &(replicas.replicas(), wire))
}

fn encode_body(
    write: &TentativeWrite,
    replicas: &mut ReplicaTable,
) -> Result<(u8, Vec<u8>), EncodeError> {
    let (kind, body) = encode_delta(&write.delta, replicas)?;
    if write.change_time == write.written.stamp.time() {
        return Ok((kind, body));
    }
    let head = append(WHAT, Vec::new(), &write.change_time.to_bits())?;
    Ok((kind | WITH_CHANGE_TIME, [head, body].concat()))
}

/// Returns the time of the change that has made `written`, and the rest of the write's body.
fn take_change_time<'a>(
    wire: &TentativeWriteV1<'a>,
    written: WriteId,
) -> Result<(HybridTimestamp, &'a [u8]), DecodeError> {
    if wire.kind & WITH_CHANGE_TIME == 0 {
        return Ok((written.stamp.time(), wire.body));
    }
    let (bits, rest) = take(WHAT, wire.body)?;
    require(WHAT, bits < written.stamp.to_bits())?;
    Ok((HybridTimestamp::from_bits(bits), rest))
}

fn decode_writes(bytes: &[u8]) -> Result<Vec<Arc<TentativeWrite>>, DecodeError> {
    let (replicas, wire): (Vec<ReplicaId>, Vec<TentativeWriteV1<'_>>) = decode_exact(WHAT, bytes)?;
    let replicas = ReplicaLookup::new(&replicas)?;
    collect_exact(wire.iter().map(|wire| {
        let decisions = wire.decisions.as_ref().map(|it| decode_decisions(it, replicas));
        let written = decode_write_id(wire.written, replicas)?;
        let (change_time, body) = take_change_time(wire, written)?;
        let (body, deadline) = decode_delta(wire.kind & !WITH_CHANGE_TIME, body, replicas)?;
        let delta = Delta {
            ctx: replicas.dots(&wire.ctx)?,
            body,
            // The write's own stamp has its rank.
            claim_term: 0,
            own_time: 0,
            deadline,
            decisions: decisions.transpose()?.map(Box::new),
        };
        check_delta(&delta)?;
        Ok(Arc::new(TentativeWrite { written, change_time, delta, increment: wire.increment }))
    }))
}

/// Gives `state` the undo log of `base` and the encoded `writes`.
pub(crate) fn decode_undo_log(
    mut state: ItemState,
    base: ItemState,
    writes: &[u8],
) -> Result<ItemState, DecodeError> {
    let writes = decode_writes(writes)?;
    let mut types = writes.iter().map(|it| it.delta.body.data_type()).chain([base.data_type()]);
    require(WHAT, !writes.is_empty() && types.all(|it| it == state.data_type()))?;
    state.set_undo_log(UndoLog { base: Arc::new(base), writes });
    Ok(state)
}

/// Returns `base` after the encoded `writes`, with their undo log.
pub(crate) fn decode_and_apply(base: ItemState, writes: &[u8]) -> Result<ItemState, DecodeError> {
    let mut state = decode_undo_log(base.clone(), base, writes)?;
    state.take_undo_log().map(UndoLog::redo).ok_or(DecodeError::Malformed { what: WHAT })
}

/// Encodes a void write for the state file.
pub fn encode_void_write(VoidWrite { item, write }: &VoidWrite) -> Result<Vec<u8>, EncodeError> {
    require(VOID, item.table.0.seq > 0)?;
    let head = append(VOID, vec![VOID_VERSION], &(item.table.0, item.key.as_str()))?;
    encode_writes(head, core::slice::from_ref(write))
}

/// The inverse of [`encode_void_write`].
pub fn decode_void_write(bytes: &[u8]) -> Result<VoidWrite, DecodeError> {
    let ((table, key), rest) =
        take::<(Dot, &str)>(VOID, strip_version(VOID, VOID_VERSION, bytes)?)?;
    require(VOID, table.seq > 0)?;
    let key = Key::stored(key).map_err(|_| DecodeError::Malformed { what: "key" })?;
    let [write] =
        decode_writes(rest)?.try_into().map_err(|_| DecodeError::Malformed { what: VOID })?;
    Ok(VoidWrite { item: ItemKey { table: TableId(table), key }, write })
}
