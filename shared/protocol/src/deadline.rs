//! This module puts deadlines before the bytes of a delta or a state, and marks their kind.

use serde::{Deserialize, Serialize};
use tombolo_datatypes::{
    Deadline, Deadlines, Delta, DeltaBody, Expiry, ItemState, StoredDeadline, TypeState,
};

use crate::envelope::{append, collect_exact, take};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::{ascending, require};
use crate::types::{self, RowOrigin};
use crate::{DecodeError, EncodeError};

/// The amount that deadlines add to the kind of a data type.
pub(crate) const WITH_DEADLINES: u8 = 128;
/// The amount that deadlines add to the kind of a state, once a change has kept them.
const WITH_KEPT_DEADLINES: u8 = 192;
/// The time of a delta that keeps the deadlines, and of a stored deadline that is superseded.
const NO_TIME: u64 = 0;
const WHAT: &str = "deadline";

/// The replica, the sequence after which it has kept the deadlines, and the expiry.
type KeptDeadlineV1 = (u32, Option<u64>, ExpiryV1);

#[derive(Serialize, Deserialize)]
enum ExpiryV1 {
    Never,
    At(u64),
    NeverAndRemoved,
    Superseded,
}

/// Returns the kind and the bytes of a delta's body and deadline.
pub(crate) fn encode_delta(
    delta: &Delta,
    replicas: &mut ReplicaTable,
) -> Result<(u8, Vec<u8>), EncodeError> {
    let (kind, body) = types::encode_delta(&delta.body, replicas)?;
    let Some(Deadline { at_ms, seen }) = delta.deadline.as_deref() else { return Ok((kind, body)) };
    require(WHAT, *at_ms != Some(NO_TIME))?;
    let head = append(WHAT, Vec::new(), &(at_ms.unwrap_or(NO_TIME), replicas.vector(seen)?))?;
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
    let at_ms = (at_ms != NO_TIME).then_some(at_ms);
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
    let deadlines = state.deadlines().iter();
    if deadlines.clone().all(|it| plain_time(it).is_some()) {
        let wire = deadlines
            .map(|it| Ok((replicas.index(it.replica)?, plain_time(it).unwrap_or(NO_TIME))));
        let head = append(WHAT, Vec::new(), &collect_exact::<_, EncodeError>(wire)?)?;
        return Ok((kind + WITH_DEADLINES, [head, body].concat()));
    }
    let wire = deadlines.map(|it| {
        let expiry = match it.expiry {
            Expiry::Never => ExpiryV1::Never,
            Expiry::At(at_ms) => ExpiryV1::At(at_ms),
            Expiry::NeverAndRemoved => ExpiryV1::NeverAndRemoved,
            Expiry::Superseded => ExpiryV1::Superseded,
        };
        Ok((replicas.index(it.replica)?, it.kept_after, expiry))
    });
    let head = append(WHAT, Vec::new(), &collect_exact::<KeptDeadlineV1, EncodeError>(wire)?)?;
    Ok((kind + WITH_KEPT_DEADLINES, [head, body].concat()))
}

/// Returns the time that stands for `deadline` in a state of kind [`WITH_DEADLINES`], if one can.
fn plain_time(deadline: &StoredDeadline) -> Option<u64> {
    match (deadline.kept_after, deadline.expiry) {
        (None, Expiry::At(at_ms)) => Some(at_ms),
        (None, Expiry::Superseded) => Some(NO_TIME),
        _ => None,
    }
}

pub(crate) fn decode_state(
    kind: u8,
    bytes: &[u8],
    replicas: ReplicaLookup<'_>,
    source: RowOrigin,
) -> Result<(TypeState, Deadlines), DecodeError> {
    let (kind, (deadlines, body)) = match kind {
        WITH_KEPT_DEADLINES.. => (kind - WITH_KEPT_DEADLINES, take_kept(bytes, replicas)?),
        WITH_DEADLINES..WITH_KEPT_DEADLINES => {
            (kind - WITH_DEADLINES, take_plain(bytes, replicas)?)
        }
        _ => return Ok((types::decode_state(kind, bytes, replicas, source)?, Vec::new())),
    };
    require(WHAT, !deadlines.is_empty())?;
    ascending(WHAT, deadlines.iter().map(|it| it.replica))?;
    Ok((types::decode_state(kind, body, replicas, source)?, deadlines))
}

fn take_plain<'a>(
    bytes: &'a [u8],
    replicas: ReplicaLookup<'_>,
) -> Result<(Deadlines, &'a [u8]), DecodeError> {
    let (wire, body) = take::<Vec<(u32, u64)>>(WHAT, bytes)?;
    let deadlines = wire.into_iter().map(|(place, at_ms)| {
        let expiry = if at_ms == NO_TIME { Expiry::Superseded } else { Expiry::At(at_ms) };
        replicas.get(place).map(|replica| StoredDeadline { replica, kept_after: None, expiry })
    });
    Ok((collect_exact(deadlines)?, body))
}

fn take_kept<'a>(
    bytes: &'a [u8],
    replicas: ReplicaLookup<'_>,
) -> Result<(Deadlines, &'a [u8]), DecodeError> {
    let (wire, body) = take::<Vec<KeptDeadlineV1>>(WHAT, bytes)?;
    let deadlines = wire.into_iter().map(|(place, kept_after, expiry)| {
        let expiry = match expiry {
            ExpiryV1::Never => Expiry::Never,
            ExpiryV1::At(at_ms) => Expiry::At(at_ms),
            ExpiryV1::NeverAndRemoved => Expiry::NeverAndRemoved,
            ExpiryV1::Superseded => Expiry::Superseded,
        };
        replicas.get(place).map(|replica| StoredDeadline { replica, kept_after, expiry })
    });
    let deadlines = collect_exact(deadlines)?;
    require(WHAT, deadlines.iter().all(|it| it.expiry != Expiry::At(NO_TIME)))?;
    require(WHAT, deadlines.iter().any(|it| plain_time(it).is_none()))?;
    Ok((deadlines, body))
}
