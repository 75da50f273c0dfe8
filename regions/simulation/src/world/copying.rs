//! The world takes disk images and backups, and restores them later.
//!
//! A copy can hold changes that its disk later loses through a lying sync or a power cut. If no peer saw
//! them, the region reuses their dots. Restoring the copy then forks the history, and [`super::forking`]
//! recovers from that.

use tombolo_causality::VersionVector;

use super::World;
use crate::coverage::FaultKind;
use crate::disk::SimulatedDisk;
use crate::network::RegionIndex;
use crate::truth::Ends;

/// A disk image or a backup.
#[derive(Clone, Debug)]
pub(super) struct Copied {
    disk: SimulatedDisk,
    /// The changes in the copy.
    names: VersionVector,
    /// The number of dots assigned when the copy was made.
    given: usize,
}

impl World {
    /// Wraps a copy that holds the given changes.
    pub(super) fn copied(&self, disk: SimulatedDisk, names: VersionVector) -> Copied {
        Copied { disk, names, given: self.around.truth.given().len() }
    }

    /// Returns the copy with its fork points. Returns `None` if another region's stream would fork, or if the
    /// plan forbids a fork that it needs.
    pub(super) fn usable(
        &self,
        region: RegionIndex,
        Copied { disk, names, given }: Copied,
    ) -> Option<(SimulatedDisk, Ends)> {
        let given_since = &self.around.truth.given()[given..];
        let mut ends = Ends::new();
        for dot in given_since.iter().filter(|dot| names.contains(dot)) {
            let end = ends.entry(dot.replica).or_insert(u64::MAX);
            *end = (*end).min(dot.seq - 1);
        }
        let own = self.regions[region].name;
        let may_fork = self.around.plan.allows(FaultKind::HistoryForked);
        let is_usable = ends.keys().all(|life| may_fork && life.region == own);
        is_usable.then_some((disk, ends))
    }

    /// Takes an image of a region's directory.
    pub(super) fn copy_directory(&mut self, region: RegionIndex) {
        let names = self.around.truth.promised(region).clone();
        self.images[region] = Some(self.copied(self.regions[region].disk.image(), names));
    }

    /// Restores the region's saved image.
    pub(super) fn restore_directory(&mut self, region: RegionIndex) {
        let copied = self.images[region].take().filter(|_| !self.may_lose_the_list(region));
        if let Some((image, ends)) = copied.and_then(|copied| self.usable(region, copied)) {
            self.puts_back(region, &image);
            self.may_have_forked(region, ends);
        }
    }

    /// Replaces a directory with `image` and restarts the region.
    pub(super) fn puts_back(&mut self, region: RegionIndex, image: &SimulatedDisk) {
        self.end_process(region, false);
        self.regions[region].disk.restore(image);
        self.regions[region].disk_is_excused = true;
        self.around.truth.owes_nothing(region);
        self.restart_later(region);
    }
}
