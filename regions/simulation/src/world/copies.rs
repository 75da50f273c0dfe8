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
use crate::region::SimulatedRegion;
use crate::scheduled_event::FaultFollowUp;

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
        let copied = self.images[region].take().filter(|_| !self.must_keep_disk(region));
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
        self.incidents.has_lost_copies = true;
        self.env.oracle.cancel_rewrites(region);
        self.restart_later(region);
    }

    /// Copies some regions beside a home, or else beside `region`, and cuts the remaining ones off. The copied ones then
    /// confirm its writes alone, and no other region learns what they will lose. Returns false if none can be copied.
    pub(super) fn copy_before_outage(&mut self, region: RegionIndex) -> bool {
        let failing = self.home_with_failover().unwrap_or(region);
        let mut others: Vec<_> = (0..self.regions.len()).filter(|it| *it != failing).collect();
        let first = self.env.random.index(others.len());
        others.rotate_left(first);
        let count = 1 + self.env.random.index(others.len());
        let (copied, rest) = others.split_at(count);
        if self.has_pending_copy() || copied.iter().any(|it| self.regions[*it].open().is_none()) {
            return false;
        }
        for &other in copied {
            match &mut self.regions[other].nodes {
                Some(nodes) => nodes.copy = Some(nodes.database.memory.copy()),
                None => self.copy_directory(other),
            }
        }
        for &other in rest {
            for &inside in copied.iter().chain([&failing]) {
                self.cut_both_ways(inside, other);
            }
        }
        self.schedule_follow_up(500, 3_000, FaultFollowUp::Outage { region: failing });
        true
    }

    /// Keeps `failing` down, and puts the copies of the others back. They may fail its tables over without the writes
    /// that they had confirmed.
    pub(super) fn put_back_during_outage(&mut self, failing: RegionIndex) {
        self.keep_down(failing, false);
        self.schedule_follow_up(5_000, 40_000, FaultFollowUp::Return { region: failing });
        for other in (0..self.regions.len()).filter(|it| *it != failing) {
            self.restore_directory(other);
            self.roll_database_back(other);
        }
        let regions = self.regions.len();
        for from in 0..regions {
            for to in (0..regions).filter(|to| *to != from) {
                // The writes that wait at a cut must not arrive.
                self.handles.wire.bar(from, to);
                self.follow_up(FaultFollowUp::Link { from, to });
            }
        }
    }

    /// Returns true if a copy is yet to be put back, or a disk is yet to lose what it has lied about.
    pub(super) fn has_pending_copy(&self) -> bool {
        let is_pending = |region: &SimulatedRegion| {
            region.disk_has_lied || region.nodes.as_ref().is_some_and(|nodes| nodes.copy.is_some())
        };
        self.images.iter().any(Option::is_some)
            || !self.backups.is_empty()
            || !self.after_stop.is_empty()
            || self.regions.iter().any(is_pending)
    }
}
