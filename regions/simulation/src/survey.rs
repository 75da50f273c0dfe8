//! A survey tells a workload what only the world knows: which calls took effect, and what faults excuse.

use std::collections::BTreeMap;

use tombolo_causality::VersionVector;
use tombolo_replication::Key;

use crate::network::RegionIndex;
use crate::oracle::CountedWrite;

#[derive(Clone, Debug, Default)]
pub(crate) struct WorldSurvey {
    /// The number of regions, with added and removed ones.
    pub(crate) regions: usize,
    pub(crate) members: Vec<RegionIndex>,
    /// The members' common vector, once the world has healed and they are equal.
    pub(crate) vector: Option<VersionVector>,
    /// The number of changes within that vector, by the number of their call and the key of their item.
    pub(crate) applied: BTreeMap<(u64, Key), usize>,
    /// The writes of clients within that vector, without the void ones.
    pub(crate) counted: Vec<CountedWrite>,
    /// The units that each member reports as lacking in a counter.
    pub(crate) deficits: BTreeMap<(RegionIndex, Key), u64>,
    /// The number of regions that have lost data or were removed. A write with more copies survives.
    pub(crate) regions_with_losses: usize,
    /// True if a copied directory may have spent a share again.
    pub(crate) may_have_deficits: bool,
    /// True if streams were given up. The items then need not match `applied`.
    pub(crate) has_partial_streams: bool,
    pub(crate) incidents: Incidents,
    /// The status of the regions, for a failure report.
    pub(crate) status: String,
}

/// The events of a world that withdraw a promise of the fault model.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each can happen beside the others")]
pub(crate) struct Incidents {
    /// A clock was off by more than a drift.
    pub(crate) has_wrong_clock: bool,
    /// A region was put back without knowing it, or more disks were lost than a write with two copies survives.
    pub(crate) has_lost_copies: bool,
    /// A loss of copies (`has_lost_copies`) has cost a write that its home may have acknowledged.
    pub(crate) has_undone_confirmed_write: bool,
    /// A region has started on an old copy while a member's release could not read start records.
    pub(crate) has_unrecorded_start: bool,
    /// A region was refused for a change that it only holds, and that its author has lost.
    pub(crate) has_refused_orphan: bool,
    /// A second process ran on a copy of a running region's directory, because no peer could refuse it.
    pub(crate) has_admitted_duplicate: bool,
}
