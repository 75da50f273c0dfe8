//! Versions, positions, sessions and CouchDB's sequences all carry their [start ids](StartId) in this form.
//!
//! A tag refers to an entry of its token's vector, and mostly names that very change. It then takes 7 bytes.

use core::num::NonZeroU32;

use serde::{Deserialize, Serialize};
use tombolo_causality::{Dot, ReplicaId, StartId, StartTag, StartTags, VersionVector};
use tombolo_replication::fork::StartIds;
use tombolo_replication::{StartRecord, StartRecords};

use crate::DecodeError;
use crate::envelope::{append, decode_exact};
use crate::limits::STREAMS_MAX;
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::{ascending, at_most, require};

const WHAT: &str = "start ids";
/// The most tags of a token: a checked and an unchecked one for each entry of the largest vector.
pub(crate) const TAGS_MAX: usize = 2 * STREAMS_MAX;

/// The tags of a token. Each has the index of an entry, its distance from that entry's sequence, and its id or 0.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct WireTags(Vec<(usize, i64, u32)>);

/// A start's change, its id and its number.
pub(crate) type StartV1 = (WireDot, NonZeroU32, u64);

impl WireTags {
    /// Encodes the tags of a token with `vector`. It leaves out those of replicas that the token does not name.
    pub fn new(tags: &StartTags, vector: &VersionVector) -> Self {
        let mut entries = vector.iter().enumerate().peekable();
        let wire = tags.iter().filter_map(|StartTag { dot, start }| {
            while entries.next_if(|(_, (replica, _))| *replica < dot.replica).is_some() {}
            let (index, (_, seq)) = entries.peek().filter(|(_, (it, _))| *it == dot.replica)?;
            let distance = dot.seq.wrapping_sub(*seq).cast_signed();
            Some((*index, distance, start.map_or(0, |id| id.0.get())))
        });
        Self(wire.take(TAGS_MAX).collect())
    }

    /// True if a tag names a start. Any other token keeps the format that every release reads.
    pub fn has_id(&self) -> bool {
        self.0.iter().any(|(.., id)| *id > 0)
    }

    /// Validates and decodes the tags of a token with `vector`.
    pub fn decode(&self, vector: &VersionVector) -> Result<StartTags, DecodeError> {
        at_most(WHAT, self.0.len(), TAGS_MAX)?;
        ascending(WHAT, self.0.iter().map(|(index, _, id)| (index, id)))?;
        let entries: Vec<Dot> = vector.dots().collect();
        let tags = self.0.iter().map(|(index, distance, id)| {
            let entry = entries.get(*index).ok_or(DecodeError::Malformed { what: WHAT })?;
            let dot = Dot::new(entry.replica, entry.seq.wrapping_add_signed(*distance));
            require(WHAT, dot.seq > 0)?;
            Ok(StartTag { dot, start: NonZeroU32::new(*id).map(StartId) })
        });
        tags.collect()
    }
}

pub(crate) fn encode_starts(
    starts: &StartRecords,
    replicas: &mut ReplicaTable,
) -> Result<Vec<StartV1>, crate::EncodeError> {
    let records = starts.as_slice().iter();
    records.map(|it| Ok((replicas.dot(it.dot)?, it.id.0, it.number))).collect()
}

pub(crate) fn decode_starts(
    wire: &[StartV1],
    replicas: ReplicaLookup<'_>,
) -> Result<StartRecords, DecodeError> {
    let records = wire.iter().map(|(dot, id, number)| {
        Ok(StartRecord { dot: replicas.dot(*dot)?, id: StartId(*id), number: *number })
    });
    let records = records.collect::<Result<Vec<_>, DecodeError>>()?;
    ascending(WHAT, records.iter().map(|record| record.dot))?;
    for of_region in records.chunk_by(|one, next| one.dot.replica.region == next.dot.replica.region)
    {
        at_most("starts of a region", of_region.len(), StartRecords::PER_REGION_MAX)?;
    }
    Ok(records.into_iter().collect())
}

/// Appends the starts of one region to a frame.
pub(crate) fn encode_start_ids(
    out: Vec<u8>,
    ids: &StartIds,
) -> Result<Vec<u8>, crate::EncodeError> {
    let wire: Vec<_> = ids.iter().map(|(dot, id)| (dot.replica, dot.seq, id.0)).collect();
    append(WHAT, out, &wire)
}

pub(crate) fn decode_start_ids(bytes: &[u8]) -> Result<StartIds, DecodeError> {
    let wire: Vec<(ReplicaId, u64, NonZeroU32)> = decode_exact(WHAT, bytes)?;
    at_most("starts of a region", wire.len(), StartRecords::PER_REGION_MAX)?;
    ascending(WHAT, wire.iter().map(|(replica, seq, _)| (replica, seq)))?;
    require(WHAT, wire.iter().all(|(_, seq, _)| *seq > 0))?;
    Ok(wire.into_iter().map(|(replica, seq, id)| (Dot::new(replica, seq), StartId(id))).collect())
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Incarnation, RegionId};

    use super::*;

    fn replica(nth: u64) -> ReplicaId {
        ReplicaId::new(RegionId::new("r").unwrap(), Incarnation(nth))
    }

    fn tag(nth: u64, seq: u64, id: u32) -> StartTag {
        StartTag { dot: Dot::new(replica(nth), seq), start: NonZeroU32::new(id).map(StartId) }
    }

    #[test]
    fn tags_below_at_and_beyond_their_entry_round_trip() {
        let vector: VersionVector = [(replica(2), 9), (replica(4), 1)].into_iter().collect();
        let named = [tag(2, 3, 0), tag(2, 9, 7), tag(4, u64::MAX, 8)];
        let all = named.into_iter().chain([tag(1, 1, 5), tag(3, 1, 5), tag(5, 1, 5)]).collect();
        assert_eq!(WireTags::new(&all, &vector).decode(&vector), Ok(named.into_iter().collect()));
    }

    #[test]
    fn tags_without_an_entry_or_out_of_order_are_refused() {
        let vector: VersionVector = [(replica(1), 9)].into_iter().collect();
        for wire in [vec![(1, 0, 7)], vec![(0, -9, 7)], vec![(0, 0, 7), (0, -1, 7)]] {
            assert!(WireTags(wire.clone()).decode(&vector).is_err(), "{wire:?}");
        }
    }
}
