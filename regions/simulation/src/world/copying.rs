//! Copies of what regions had, which are put back later: images of disks, and backups.
//!
//! A copy can tell more than is left on the disk that it was made of, where that has lied or lost with its
//! power what was under way. If nobody else had heard of it, the region gives the same names to other
//! changes. Put back, the copy is another history under these names: [`super::forking`] has the way out.

use tombolo_causality::VersionVector;

use super::World;
use crate::coverage::FaultKind;
use crate::disk::SimulatedDisk;
use crate::network::RegionIndex;
use crate::truth::Ends;

/// See the module.
#[derive(Clone, Debug)]
pub(super) struct Copied {
    disk: SimulatedDisk,
    /// The names that mean something in it.
    names: VersionVector,
    /// How many names had been given when it was made.
    given: usize,
}

impl World {
    /// Remembers a copy, in which `names` mean something.
    pub(super) fn copied(&self, disk: SimulatedDisk, names: VersionVector) -> Copied {
        Copied { disk, names, given: self.around.truth.given().len() }
    }

    /// The copy of `region`, with the positions after which its history differs from what the region has
    /// written since. Nothing, if streams of other regions differ or the world does without forks.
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

    /// Copies a directory as programs see it.
    pub(super) fn copy_directory(&mut self, region: RegionIndex) {
        let names = self.around.truth.promised(region).clone();
        self.images[region] = Some(self.copied(self.regions[region].disk.image(), names));
    }

    /// Puts that copy back in place of the directory.
    pub(super) fn restore_directory(&mut self, region: RegionIndex) {
        let copied = self.images[region].take().filter(|_| !self.may_lose_the_list(region));
        if let Some((image, ends)) = copied.and_then(|copied| self.usable(region, copied)) {
            self.puts_back(region, &image);
            self.may_have_forked(region, ends);
        }
    }

    /// Puts `image` in place of a directory, and starts the region on it.
    pub(super) fn puts_back(&mut self, region: RegionIndex, image: &SimulatedDisk) {
        self.end_process(region, false);
        self.regions[region].disk.restore(image);
        self.regions[region].disk_is_excused = true;
        self.around.truth.owes_nothing(region);
        self.restart_later(region);
    }
}
