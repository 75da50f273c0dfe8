//! This module encodes the records of spaces for changes and catalogs.

use tombolo_causality::{Dot, RegionId};
use tombolo_replication::space::{
    CopyState, Outside, Space, SpaceCopy, SpaceId, SpaceName, SpaceRecord,
};

use crate::DecodeError;
use crate::rules::{FormatViolation, distinct, require};

const WHAT: &str = "space";

/// A copy's region, state and `since`.
type CopyV1<'a> = (RegionId, &'a str, u64);

/// The id, name, creating and writing versions, founders, copies, witness, `outside`, and whether it is dropped.
/// The change that wrote it is stored separately.
pub(crate) type SpaceV1<'a> =
    (u64, SpaceName, u64, u64, Vec<RegionId>, Vec<CopyV1<'a>>, Option<RegionId>, &'a str, bool);

pub(crate) fn encode_space(record: &SpaceRecord) -> Result<SpaceV1<'static>, FormatViolation> {
    check(record)?;
    let Space { id, name, founders, copies, witness, outside, is_dropped } = record.space.clone();
    let copies = copies.iter().map(|copy| (copy.region, copy.state.name(), copy.since)).collect();
    let SpaceRecord { created, version, .. } = *record;
    Ok((id.0, name, created, version, founders, copies, witness, outside.name(), is_dropped))
}

pub(crate) fn decode_space(wire: SpaceV1<'_>, changed_by: Dot) -> Result<SpaceRecord, DecodeError> {
    let (id, name, created, version, founders, copies, witness, outside, is_dropped) = wire;
    let copies = copies.into_iter().map(decode_copy).collect();
    let outside = Outside::ALL.into_iter().find(|known| known.name() == outside);
    let (Some(copies), Some(outside)) = (copies, outside) else {
        return Err(DecodeError::Malformed { what: WHAT });
    };
    let space = Space { id: SpaceId(id), name, founders, copies, witness, outside, is_dropped };
    let record = SpaceRecord { space, created, version, changed_by };
    check(&record)?;
    Ok(record)
}

fn decode_copy((region, state, since): CopyV1<'_>) -> Option<SpaceCopy> {
    let state = CopyState::ALL.into_iter().find(|known| known.name() == state)?;
    Some(SpaceCopy { region, state, since })
}

/// Checks the records that the change `dot` carries.
pub(crate) fn check_changed(records: &[SpaceRecord], dot: Dot) -> Result<(), FormatViolation> {
    require(WHAT, !records.is_empty() && records.iter().all(|record| record.changed_by == dot))?;
    distinct(WHAT, records.iter().map(|record| record.space.id))
}

fn check(SpaceRecord { space, created, version, .. }: &SpaceRecord) -> Result<(), FormatViolation> {
    require(WHAT, !space.name.is_default() && !space.founders.is_empty())?;
    require(WHAT, (1..=*version).contains(created))?;
    require(WHAT, space.copies.iter().all(|copy| copy.since <= *version))?;
    if space.is_dropped {
        require(WHAT, !space.copies.iter().any(|copy| copy.state.runs()))?;
    } else {
        require(WHAT, space.serving().next().is_some())?;
    }
    distinct(WHAT, space.founders.iter().copied())?;
    distinct(WHAT, space.copies.iter().map(|copy| copy.region))
}
