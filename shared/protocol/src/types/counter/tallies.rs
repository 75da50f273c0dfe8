//! This module encodes a counter's tallies. Encoders omit zero tallies and decoders reject them, so that
//! equal counters have equal bytes.
//!
//! A separate list holds the restart sequences of the tallies that have restarted.

use serde::{Deserialize, Serialize};
use tombolo_datatypes::{Tallies, Tally};

use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::{ascending, require};
use crate::{DecodeError, EncodeError};

const WHAT: &str = "tallies";

#[derive(Serialize, Deserialize)]
pub(super) struct TallyV1 {
    replica: u32,
    up: u128,
    down: u128,
}

pub(super) fn encode_tallies(
    tallies: &Tallies,
    replicas: &mut ReplicaTable,
) -> Result<Vec<TallyV1>, EncodeError> {
    let listed = tallies.iter().filter(|(_, tally)| !tally.is_zero());
    listed
        .map(|(replica, tally)| {
            let replica = replicas.index(replica)?;
            Ok(TallyV1 { replica, up: tally.up, down: tally.down })
        })
        .collect()
}

pub(super) fn encode_restarts(
    tallies: &Tallies,
    replicas: &mut ReplicaTable,
) -> Result<Vec<WireDot>, EncodeError> {
    let listed = tallies.iter().filter(|(_, tally)| tally.restarted_at > 0 && !tally.is_zero());
    listed.map(|(replica, tally)| Ok((replicas.index(replica)?, tally.restarted_at))).collect()
}

pub(super) fn decode_tallies(
    wire: &[TallyV1],
    restarts: &[WireDot],
    replicas: ReplicaLookup<'_>,
) -> Result<Tallies, DecodeError> {
    let restarts = replicas.vector(restarts)?;
    let entries = wire.iter().map(|t| {
        let replica = replicas.get(t.replica)?;
        Ok((replica, Tally { up: t.up, down: t.down, restarted_at: restarts.get(&replica) }))
    });
    let entries: Vec<_> = entries.collect::<Result<_, DecodeError>>()?;
    ascending(WHAT, entries.iter().map(|(replica, _)| replica))?;
    require(WHAT, entries.iter().all(|(_, tally)| !tally.is_zero()))?;
    let entries: Tallies = entries.into_iter().collect();
    require(WHAT, restarts.iter().all(|(replica, _)| entries.contains(&replica)))?;
    Ok(entries)
}
