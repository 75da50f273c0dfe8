//! The timeline file records when a region applied changes.

use std::collections::BTreeSet;

use tombolo_causality::{RegionId, ReplicaId, VersionVector};
use tombolo_replication::clock_skew::Clocks;
use tombolo_replication::{Mark, Timeline};

use crate::envelope::{append, versioned, whole};
use crate::replica_table::{ReplicaTable, Replicas, WireDot};
use crate::rules::{ascending, at_most, holds};
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;
const WHAT: &str = "timeline";

/// The most regions whose clocks a timeline holds, including removed members.
const CLOCKS_MAX: usize = 256;

/// A mark: clock readings by region index, whether the region was alone, and the vector entries that rose
/// since the previous mark.
type MarkV1 = (Vec<(u32, u64)>, bool, Vec<WireDot>);

/// Encodes a timeline. Equal timelines have equal bytes.
pub fn encode_timeline(timeline: &Timeline) -> Result<Vec<u8>, EncodeError> {
    let marks = timeline.marks();
    at_most(WHAT, marks.len(), Timeline::MARKS_MAX)?;
    let clocks = marks.iter().flat_map(|mark| mark.clocks.shown());
    let regions: BTreeSet<_> = clocks.map(|(region, _)| *region).collect();
    at_most(WHAT, regions.len(), CLOCKS_MAX)?;
    let regions: Vec<_> = regions.into_iter().collect();
    let (mut replicas, mut before) = (ReplicaTable::default(), &VersionVector::new());
    let mut written: Vec<MarkV1> = Vec::with_capacity(marks.len());
    for Mark { clocks, applied } in marks {
        holds(WHAT, applied.descends(before))?;
        let place = |region: &RegionId| regions.partition_point(|known| known < region);
        let shown = clocks.shown().iter().map(|(region, ms)| (place(region), *ms));
        let shown = shown.filter_map(|(place, ms)| Some((u32::try_from(place).ok()?, ms)));
        let raised = applied.iter().filter(|(replica, seq)| *seq > before.get(replica));
        let raised = replicas.vector(&raised.collect())?;
        written.push((shown.collect(), clocks.is_alone(), raised));
        before = applied;
    }
    append(WHAT, vec![VERSION], &(regions, replicas.into_replicas(), written))
}

/// The inverse of [`encode_timeline`].
pub fn decode_timeline(bytes: &[u8]) -> Result<Timeline, DecodeError> {
    let (regions, replicas, written): (Vec<RegionId>, Vec<ReplicaId>, Vec<MarkV1>) =
        whole(WHAT, versioned(WHAT, VERSION, bytes)?)?;
    at_most(WHAT, written.len(), Timeline::MARKS_MAX)?;
    at_most(WHAT, regions.len(), CLOCKS_MAX)?;
    ascending(WHAT, &regions)?;
    let replicas = Replicas::new(&replicas)?;
    let (mut applied, mut marks) = (VersionVector::new(), Vec::with_capacity(written.len()));
    for (shown, is_alone, raised) in written {
        ascending(WHAT, shown.iter().map(|(place, _)| place))?;
        let region = |place: u32| usize::try_from(place).ok().and_then(|at| regions.get(at));
        let shown = shown.into_iter().map(|(place, ms)| Some((*region(place)?, ms)));
        let shown: Option<Vec<_>> = shown.collect();
        let shown = shown.ok_or(DecodeError::Malformed { what: WHAT })?;
        let raised = replicas.vector(&raised)?;
        holds(WHAT, raised.iter().all(|(replica, seq)| seq > applied.get(&replica)))?;
        applied.join(&raised);
        marks.push(Mark { clocks: Clocks::new(shown, is_alone), applied: applied.clone() });
    }
    Ok(Timeline::from_marks(marks))
}
