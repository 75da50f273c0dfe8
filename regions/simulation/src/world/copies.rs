//! The world takes disk images and backups, and restores them later.
//!
//! A copy can hold changes that its disk later loses through a lying sync or a power cut. If no peer saw
//! them, the region reuses their dots. Restoring the copy then forks the history, and [`super::forks`]
//! recovers from that.

use tombolo_causality::VersionVector;

use super::World;
use crate::coverage::FaultKind;
use crate::disk::SimulatedDisk;
use crate::network::RegionIndex;
use crate::oracle::ForkPoints;

/// A disk image or a backup.
#[derive(Clone, Debug)]
pub(super) struct DiskCopy {
    disk: SimulatedDisk,
    /// The changes in the copy.
    vector: VersionVector,
    /// The number of dots assigned when the copy was made.
    assigned: usize,
}

impl World {
    pub(super) fn new_copy(&self, disk: SimulatedDisk, vector: VersionVector) -> DiskCopy {
        DiskCopy { disk, vector, assigned: self.env.oracle.assigned().len() }
    }

    /// Returns the copy with its fork points. Returns `None` if another region's stream would fork, or if the
    /// plan forbids a fork that it needs.
    pub(super) fn usable(
        &self,
        region: RegionIndex,
        DiskCopy { disk, vector, assigned }: DiskCopy,
    ) -> Option<(SimulatedDisk, ForkPoints)> {
        let assigned_since = &self.env.oracle.assigned()[assigned..];
        let mut fork_points = ForkPoints::new();
        for dot in assigned_since.iter().filter(|dot| vector.contains(dot)) {
            let end = fork_points.entry(dot.replica).or_insert(u64::MAX);
            *end = (*end).min(dot.seq - 1);
        }
        let own = self.regions[region].name;
        let may_fork = self.env.plan.allows(FaultKind::HistoryForked);
        let is_usable = fork_points.keys().all(|replica| may_fork && replica.region == own);
        is_usable.then_some((disk, fork_points))
    }

    /// Takes an image of a region's directory.
    pub(super) fn copy_directory(&mut self, region: RegionIndex) {
        let vector = self.env.oracle.promised(region).clone();
        self.images[region] = Some(self.new_copy(self.regions[region].disk.image(), vector));
    }

    /// Restores the region's saved image.
    pub(super) fn restore_directory(&mut self, region: RegionIndex) {
        let copied = self.images[region].take().filter(|_| !self.may_lose_membership(region));
        if let Some((image, fork_points)) = copied.and_then(|copied| self.usable(region, copied)) {
            self.restore_image(region, &image);
            self.record_fork(region, fork_points);
        }
    }

    /// Replaces a directory with `image` and restarts the region.
    pub(super) fn restore_image(&mut self, region: RegionIndex, image: &SimulatedDisk) {
        self.end_process(region, false);
        self.regions[region].disk.restore(image);
        self.regions[region].disk_is_excused = true;
        self.env.oracle.cancel_rewrites(region);
        self.restart_later(region);
    }
}
