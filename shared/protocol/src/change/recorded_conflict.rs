//! This module encodes the conflict record returned to the idempotent request that settled it.
//!
//! After a restore, the winning and lost writes have the same value, which is encoded once.

use tombolo_datatypes::JsonText;
use tombolo_replication::idempotency::RecordedConflict;
use tombolo_replication::{ConflictRecord, ItemKey, Key, RecordedWrite, TableId};
use tombolo_resolvers::ConflictReason;

use crate::live::{decode_write_id, encode_write_id};
use crate::replica_table::{ReplicaLookup, ReplicaTable};
use crate::settled::{outcome, outcome_code};
use crate::types::{decode_json, decode_path};
use crate::wire::{RecordedConflictV1, RecordedValueV1};
use crate::{DecodeError, EncodeError};

pub(crate) fn encode<'a>(
    item: &'a ItemKey,
    record: &'a ConflictRecord,
    replicas: &mut ReplicaTable,
) -> Result<RecordedConflictV1<'a>, EncodeError> {
    let json = |value: Option<&'a JsonText>| {
        value.map_or(RecordedValueV1::Removed, |value| RecordedValueV1::Json(value.as_str()))
    };
    let lost = &record.lost;
    let kept = &record.kept;
    let table = replicas.dot(item.table.0)?;
    let (lost_dot, lost_stamp) = encode_write_id(lost.written, replicas)?;
    let (kept_dot, kept_stamp) = encode_write_id(kept.written, replicas)?;
    let kept_value = if kept.value == lost.value {
        RecordedValueV1::SameAsLost
    } else {
        json(kept.value.as_ref())
    };
    Ok(RecordedConflictV1 {
        table,
        key: item.key.as_str(),
        element: record.element.as_ref().map(|element| element.text().as_str()),
        lost: (lost_dot, lost_stamp, json(lost.value.as_ref())),
        kept: (kept_dot, kept_stamp, kept_value),
        resolver: record.resolver.name(),
        reason: record.reason.name(),
        outcome: outcome_code(record.outcome),
    })
}

pub(crate) fn decode(
    wire: &RecordedConflictV1<'_>,
    replicas: ReplicaLookup<'_>,
) -> Result<RecordedConflict, DecodeError> {
    let value = |wire: &RecordedValueV1<'_>, lost: Option<&JsonText>| match wire {
        RecordedValueV1::Removed => Ok(None),
        RecordedValueV1::Json(text) => decode_json(text).map(Some),
        RecordedValueV1::SameAsLost => Ok(lost.cloned()),
    };
    let (lost_dot, lost_stamp, lost_value) = &wire.lost;
    let (kept_dot, kept_stamp, kept_value) = &wire.kept;
    let lost = RecordedWrite {
        value: value(lost_value, None)?,
        written: decode_write_id((*lost_dot, *lost_stamp), replicas)?,
    };
    let kept = RecordedWrite {
        value: value(kept_value, lost.value.as_ref())?,
        written: decode_write_id((*kept_dot, *kept_stamp), replicas)?,
    };
    let key = Key::stored(wire.key).map_err(|_| DecodeError::Malformed { what: "key" })?;
    let item = ItemKey { table: TableId(replicas.dot(wire.table)?), key };
    let element = wire.element.map(decode_path).transpose()?;
    let unknown = |what| DecodeError::UnknownName { what };
    let resolver = wire.resolver.parse().map_err(|_| unknown("conflict resolver"))?;
    let reason = ConflictReason::ALL.into_iter().find(|reason| reason.name() == wire.reason);
    let reason = reason.ok_or(unknown("conflict reason"))?;
    let why = (reason, outcome(wire.outcome)?);
    let record =
        ConflictRecord::new((&item.table, &item.key), element, (lost, kept), resolver, why);
    Ok(RecordedConflict { item, record })
}
