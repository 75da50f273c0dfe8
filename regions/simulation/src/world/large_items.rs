//! Tiny thresholds prove nothing unless items reach them, so the world counts the paths of large items.
//!
//! A path that a region's counters show counts once in a world.

use tombolo_protocol::{JournalFrame, JournalRecord, decode_change};

use super::World;
use crate::coverage::PathKind;
use crate::network::RegionIndex;

impl World {
    /// Counts the paths that `region` has taken, up to the group with this `payload`.
    pub(super) fn count_large_items(&mut self, region: RegionIndex, payload: &[u8]) {
        let Some(open) = self.regions[region].handle() else { return };
        let env = &mut self.env;
        let used = open.data().view().collection_use();
        let paged = if env.plan.has_database(region) {
            PathKind::PagedInDatabase
        } else {
            PathKind::PagedInFile
        };
        let is_full = open.data().view().overlay_layers() > env.plan.tuning.sealed_layers_max;
        let has_runs = open.data().view().state_runs() > 0;
        let counts = [
            (PathKind::RunInLargeFile, u64::from(has_runs && env.plan.large_file_caches() == 0)),
            (PathKind::OverlayFull, u64::from(is_full)),
            (paged, used.pages_written),
            (PathKind::LargeItemLoaded, used.loads),
            (PathKind::LargeItemEvicted, used.evictions),
            (PathKind::TurnTaken, open.metrics().turn.get_sample_count()),
            (PathKind::PreparedBeside, open.metrics().preparations.get()),
        ];
        for (path, count) in counts {
            if count > 0 && !env.coverage.has_path(path) {
                env.record_path(path);
            }
        }
        if env.plan.has_tiny_thresholds
            && env.plan.workload.is_application()
            && has_clearing(payload)
        {
            env.record_path(PathKind::RedisCleared);
        }
    }
}

/// The oracle reports a frame that cannot be decoded.
fn has_clearing(payload: &[u8]) -> bool {
    let Ok(frame) = JournalFrame::decode(payload) else { return false };
    frame.records().any(|record| {
        let Ok(JournalRecord::Change(bytes)) = record else { return false };
        decode_change(bytes)
            .is_ok_and(|change| change.deltas().iter().any(|item| item.delta.clears_leaves()))
    })
}
