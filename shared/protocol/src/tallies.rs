//! This module encodes a counter's tallies. Encoders omit zero tallies and decoders reject them, so that
//! equal counters have equal bytes.
//!
//! A separate list holds the restart sequences of the tallies that have restarted.

use std::collections::BTreeMap;

use tombolo_causality::ReplicaId;
use tombolo_datatypes::Tally;

use crate::replica_table::{ReplicaTable, Replicas, WireDot};
use crate::rules::{ascending, holds};
use crate::wire::TallyV1;
use crate::{DecodeError, EncodeError};

const WHAT: &str = "tallies";

pub(crate) fn encode_tallies(
    tallies: &BTreeMap<ReplicaId, Tally>,
    replicas: &mut ReplicaTable,
) -> Result<Vec<TallyV1>, EncodeError> {
    let told = tallies.iter().filter(|(_, tally)| !tally.is_nothing());
    told.map(|(replica, tally)| {
        let replica = replicas.index(*replica)?;
        Ok(TallyV1 { replica, up: tally.up, down: tally.down })
    })
    .collect()
}

/// Encodes the restart sequence of each restarted tally.
pub(crate) fn encode_beginnings(
    tallies: &BTreeMap<ReplicaId, Tally>,
    replicas: &mut ReplicaTable,
) -> Result<Vec<WireDot>, EncodeError> {
    let told = tallies.iter().filter(|(_, tally)| tally.begun > 0 && !tally.is_nothing());
    told.map(|(replica, tally)| Ok((replicas.index(*replica)?, tally.begun))).collect()
}

pub(crate) fn decode_tallies(
    wire: &[TallyV1],
    begun: &[WireDot],
    replicas: Replicas<'_>,
) -> Result<BTreeMap<ReplicaId, Tally>, DecodeError> {
    let begun = replicas.vector(begun)?;
    let entries = wire.iter().map(|t| {
        let replica = replicas.get(t.replica)?;
        Ok((replica, Tally { up: t.up, down: t.down, begun: begun.get(&replica) }))
    });
    let entries: Vec<_> = entries.collect::<Result<_, DecodeError>>()?;
    ascending(WHAT, entries.iter().map(|(replica, _)| replica))?;
    holds(WHAT, entries.iter().all(|(_, tally)| !tally.is_nothing()))?;
    let entries: BTreeMap<_, _> = entries.into_iter().collect();
    holds(WHAT, begun.iter().all(|(replica, _)| entries.contains_key(&replica)))?;
    Ok(entries)
}
