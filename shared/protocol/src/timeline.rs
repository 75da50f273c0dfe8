//! The timeline file records when a region applied changes.

use std::collections::BTreeSet;

use tombolo_causality::{RegionId, ReplicaId, VersionVector};
use tombolo_replication::clock_skew::Clocks;
use tombolo_replication::{Timeline, TimelineMark};

use crate::envelope::{append, decode_exact, strip_version};
use crate::replica_table::{ReplicaLookup, ReplicaTable, WireDot};
use crate::rules::{ascending, at_most, require};
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;
const WHAT: &str = "timeline";

/// The most regions whose clocks a timeline holds, including removed members.
const CLOCKS_MAX: usize = 256;

/// Clock readings by region index, whether the region was alone, and the entries raised since the last mark.
type MarkV1 = (Vec<(u32, u64)>, bool, Vec<WireDot>);

/// Encodes a timeline. Equal timelines have equal bytes.
pub fn encode_timeline(timeline: &Timeline) -> Result<Vec<u8>, EncodeError> {
    let marks = timeline.marks();
    at_most(WHAT, marks.len(), Timeline::MARKS_MAX)?;
    let clocks = marks.iter().flat_map(|mark| mark.clocks.readings());
    let regions: BTreeSet<_> = clocks.map(|(region, _)| *region).collect();
    at_most(WHAT, regions.len(), CLOCKS_MAX)?;
    let regions: Vec<_> = regions.into_iter().collect();
    let mut replicas = ReplicaTable::default();
    let mut before = &VersionVector::new();
    let mut written: Vec<MarkV1> = Vec::with_capacity(marks.len());
    for TimelineMark { clocks, applied } in marks {
        require(WHAT, applied.descends(before))?;
        let index = |region: &RegionId| regions.partition_point(|known| known < region);
        let readings = clocks.readings().iter().map(|(region, ms)| (index(region), *ms));
        let readings = readings.filter_map(|(index, ms)| Some((u32::try_from(index).ok()?, ms)));
        let raised = applied.iter().filter(|(replica, seq)| *seq > before.get(replica));
        let raised = replicas.vector(&raised.collect())?;
        written.push((readings.collect(), clocks.is_alone(), raised));
        before = applied;
    }
    append(WHAT, vec![VERSION], &(regions, replicas.into_replicas(), written))
}

/// The inverse of [`encode_timeline`].
pub fn decode_timeline(bytes: &[u8]) -> Result<Timeline, DecodeError> {
    let (regions, replicas, written): (Vec<RegionId>, Vec<ReplicaId>, Vec<MarkV1>) =
        decode_exact(WHAT, strip_version(WHAT, VERSION, bytes)?)?;
    at_most(WHAT, written.len(), Timeline::MARKS_MAX)?;
    at_most(WHAT, regions.len(), CLOCKS_MAX)?;
    ascending(WHAT, &regions)?;
    let replicas = ReplicaLookup::new(&replicas)?;
    let mut applied = VersionVector::new();
    let mut marks = Vec::with_capacity(written.len());
    for (readings, is_alone, raised) in written {
        ascending(WHAT, readings.iter().map(|(index, _)| index))?;
        let region = |index: u32| usize::try_from(index).ok().and_then(|at| regions.get(at));
        let readings = readings.into_iter().map(|(index, ms)| Some((*region(index)?, ms)));
        let readings: Option<Vec<_>> = readings.collect();
        let readings = readings.ok_or(DecodeError::Malformed { what: WHAT })?;
        let raised = replicas.vector(&raised)?;
        require(WHAT, raised.iter().all(|(replica, seq)| seq > applied.get(&replica)))?;
        applied.join(&raised);
        marks.push(TimelineMark {
            clocks: Clocks::new(readings, is_alone),
            applied: applied.clone(),
        });
    }
    Ok(Timeline::from_marks(marks))
}
