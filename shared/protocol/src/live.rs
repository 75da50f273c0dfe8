//! This module encodes live entries in ascending (stamp, dot) order.

use tombolo_causality::HybridTimestamp;
use tombolo_datatypes::{CellEntry, Live, WriteId};

use crate::envelope::collect_exact;
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::{FormatViolation, ascending, distinct};
use crate::wire::{EntryV1, WireStamp};
use crate::{DecodeError, EncodeError};

pub(crate) fn encode_write_id(
    written: WriteId,
    replicas: &mut ReplicaTable,
) -> Result<(WireDot, WireStamp), EncodeError> {
    Ok((replicas.dot(written.dot)?, written.stamp.to_wide_bits()))
}

pub(crate) fn decode_write_id(
    (dot, stamp): (WireDot, WireStamp),
    replicas: ReplicaLookup<'_>,
) -> Result<WriteId, DecodeError> {
    Ok(WriteId { stamp: HybridTimestamp::from_wide_bits(stamp), dot: replicas.dot(dot)? })
}

pub(crate) fn encode_entry<'a, T, W>(
    entry: &'a CellEntry<T>,
    replicas: &mut ReplicaTable,
    value: impl FnOnce(&'a T, &mut ReplicaTable) -> Result<W, EncodeError>,
) -> Result<EntryV1<W>, EncodeError> {
    let (dot, stamp) = encode_write_id(entry.written(), replicas)?;
    Ok((dot, stamp, value(&entry.value, replicas)?))
}

pub(crate) fn decode_entry<T, W>(
    (dot, stamp, wire): EntryV1<W>,
    replicas: ReplicaLookup<'_>,
    value: impl FnOnce(W) -> Result<T, DecodeError>,
) -> Result<CellEntry<T>, DecodeError> {
    Ok(CellEntry::new(decode_write_id((dot, stamp), replicas)?, value(wire)?))
}

pub(crate) fn encode_live<'a, T, W>(
    live: &'a Live<T>,
    replicas: &mut ReplicaTable,
    value: impl Fn(&'a T, &mut ReplicaTable) -> Result<W, EncodeError>,
) -> Result<Vec<EntryV1<W>>, EncodeError> {
    check(live.all())?;
    live.all().map(|entry| encode_entry(entry, replicas, &value)).collect()
}

pub(crate) fn decode_live<T, W>(
    wire: Vec<EntryV1<W>>,
    replicas: ReplicaLookup<'_>,
    value: impl Fn(W) -> Result<T, DecodeError>,
) -> Result<Live<T>, DecodeError> {
    let entries = wire.into_iter().map(|entry| decode_entry(entry, replicas, &value));
    let entries = collect_exact(entries)?;
    check(entries.iter())?;
    Ok(Live::from_entries(entries))
}

/// Checks the order, and that each change has at most one entry.
fn check<'a, T: 'a>(
    entries: impl Iterator<Item = &'a CellEntry<T>> + Clone,
) -> Result<(), FormatViolation> {
    ascending("live entries", entries.clone().map(CellEntry::written))?;
    distinct("live entries", entries.map(|entry| entry.dot))
}
