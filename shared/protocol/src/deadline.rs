//! This module puts deadlines before the bytes of a delta or a state, and marks their kind.

use tombolo_datatypes::{Deadline, Deadlines, Delta, DeltaBody, ItemState, TypeState};

use crate::envelope::{append, collect_exact, take};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::{ascending, require};
use crate::types::{self, RowOrigin};
use crate::{DecodeError, EncodeError};

/// The amount that deadlines add to the kind of a data type.
pub(crate) const WITH_DEADLINES: u8 = 128;
const WHAT: &str = "deadline";

/// Returns the kind and the bytes of a delta's body and deadline.
pub(crate) fn encode_delta(
    delta: &Delta,
    replicas: &mut ReplicaTable,
) -> Result<(u8, Vec<u8>), EncodeError> {
    let (kind, body) = types::encode_delta(&delta.body, replicas)?;
    let Some(Deadline { at_ms, seen }) = delta.deadline.as_deref() else { return Ok((kind, body)) };
    require(WHAT, *at_ms > 0)?;
    let head = append(WHAT, Vec::new(), &(at_ms, replicas.vector(seen)?))?;
    Ok((kind + WITH_DEADLINES, [head, body].concat()))
}

pub(crate) fn decode_delta(
    kind: u8,
    bytes: &[u8],
    replicas: ReplicaLookup<'_>,
) -> Result<(DeltaBody, Option<Box<Deadline>>), DecodeError> {
    let Some(kind) = kind.checked_sub(WITH_DEADLINES) else {
        return Ok((types::decode_delta(kind, bytes, replicas)?, None));
    };
    let ((at_ms, seen), body) = take::<(u64, Vec<WireDot>)>(WHAT, bytes)?;
    require(WHAT, at_ms > 0)?;
    let deadline = Deadline { at_ms, seen: replicas.vector(&seen)? };
    Ok((types::decode_delta(kind, body, replicas)?, Some(Box::new(deadline))))
}

/// Returns the kind and the bytes of a state's value and deadlines.
pub(crate) fn encode_state(
    state: &ItemState,
    replicas: &mut ReplicaTable,
) -> Result<(u8, Vec<u8>), EncodeError> {
    let (kind, body) = types::encode_state(state.value(), replicas)?;
    if state.deadlines().is_empty() {
        return Ok((kind, body));
    }
    let wire =
        state.deadlines().iter().map(|(it, at_ms)| replicas.index(*it).map(|it| (it, *at_ms)));
    let head = append(WHAT, Vec::new(), &collect_exact(wire)?)?;
    Ok((kind + WITH_DEADLINES, [head, body].concat()))
}

pub(crate) fn decode_state(
    kind: u8,
    bytes: &[u8],
    replicas: ReplicaLookup<'_>,
    source: RowOrigin,
) -> Result<(TypeState, Deadlines), DecodeError> {
    let Some(kind) = kind.checked_sub(WITH_DEADLINES) else {
        return Ok((types::decode_state(kind, bytes, replicas, source)?, Vec::new()));
    };
    let (wire, body) = take::<Vec<(u32, u64)>>(WHAT, bytes)?;
    let deadlines = wire.iter().map(|(it, at_ms)| replicas.get(*it).map(|it| (it, *at_ms)));
    let deadlines = collect_exact(deadlines)?;
    require(WHAT, !deadlines.is_empty())?;
    ascending(WHAT, deadlines.iter().map(|(replica, _)| replica))?;
    Ok((types::decode_state(kind, body, replicas, source)?, deadlines))
}
