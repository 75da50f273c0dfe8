//! The operator takes images, cuts links, sets clocks, and replaces the volumes of stopped regions.
//!
//! It stays inside the fault model: no two processes of a region run at once, and no image is older than its cluster.

use core::time::Duration;

use super::sites::Site;
use super::{ATTEMPTS_MAX, RETRY, SnapshotWorld};
use crate::clock::SimulatedClock;
use crate::coverage::{FaultKind, PathKind};
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

/// The faults of a round. Half of them put images back.
const FAULTS: [FaultKind; 10] = [
    FaultKind::ImageRestored,
    FaultKind::ImageRestored,
    FaultKind::ImageRestored,
    FaultKind::ImageRestored,
    FaultKind::ImageRestored,
    FaultKind::DirectoryCloned,
    FaultKind::DirectoryLost,
    FaultKind::ProcessKilled,
    FaultKind::PowerCut,
    FaultKind::GracefulRestart,
];

/// The most draws of images that fit together.
const DRAWS_MAX: usize = 8;

/// The way in which a process ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ending {
    Stop,
    Kill,
    PowerCut,
}

impl SnapshotWorld {
    /// Takes hot or cold images of some regions.
    pub(super) async fn take_images(&mut self) -> Result<(), Violation> {
        self.await_transfers().await?;
        let regions = self.some_regions();
        if self.random.one_in(4) {
            for at in &regions {
                self.end_region(*at, Ending::Stop).await?;
            }
        }
        for at in regions {
            self.take_image(at);
        }
        self.start_all().await
    }

    pub(super) fn take_image(&mut self, at: RegionIndex) {
        let image = self.sites[at].take_image();
        let name = self.sites[at].name;
        let vector = self.sites[at].holdings.vector();
        self.log(|| format!("image {image} of {name} is taken at {vector:?}"));
    }

    /// Heals all links, cuts one, cuts a region off, or leaves them as they are.
    pub(super) fn change_cuts(&mut self) {
        let count = self.sites.len();
        let one = self.random.index(count);
        let (fault, others) = match self.random.below(5) {
            0 => return,
            1 => return self.heal(),
            2 => (FaultKind::LinkCut, vec![(one + 1) % count]),
            _ => (FaultKind::RegionCutOff, (0..count).collect()),
        };
        if count == 1 || !self.plan.allows(fault) {
            return;
        }
        self.coverage.fault(fault);
        self.is_disturbed = true;
        for other in others.into_iter().filter(|other| *other != one) {
            let names = [one, other].map(|at| self.sites[at].name);
            self.log(|| format!("the link between {} and {} is cut", names[0], names[1]));
            self.handles.wire.with(|state| {
                state.network.cut(one, other);
                state.network.cut(other, one);
            });
        }
    }

    /// Sets one clock far ahead, if the plan says so.
    pub(super) fn set_a_clock(&mut self) {
        if self.plan.sets_clocks_beside_faults {
            let site = &self.sites[self.random.index(self.sites.len())];
            site.hardware.clock.set(SimulatedClock::far_ahead(&mut self.random));
            self.coverage.fault(FaultKind::ClockFarAhead);
            let name = site.name;
            self.log(|| format!("the clock of {name} is days ahead"));
        }
    }

    pub(super) fn correct_clocks(&self) {
        self.sites.iter().for_each(|site| site.hardware.clock.set(SimulatedClock::default()));
    }

    pub(super) async fn inject_fault(&mut self) -> Result<(), Violation> {
        let allowed: Vec<_> = FAULTS.into_iter().filter(|it| self.plan.allows(*it)).collect();
        if allowed.is_empty() {
            return Ok(());
        }
        self.await_transfers().await?;
        let fault = self.random.pick(allowed);
        self.coverage.fault(fault);
        let at = self.random.index(self.sites.len());
        let ending = match fault {
            FaultKind::ImageRestored => return self.put_some_back().await,
            FaultKind::DirectoryCloned => return self.move_and_return(at).await,
            FaultKind::DirectoryLost => return self.lose_volume(at).await,
            FaultKind::ProcessKilled => Ending::Kill,
            FaultKind::PowerCut => Ending::PowerCut,
            _ => Ending::Stop,
        };
        self.end_region(at, ending).await?;
        // Writes that only the stopped disk holds are not lost.
        self.make_calls(3).await?;
        self.start_all().await
    }

    /// Heals all links, and waits until all regions serve the same changes.
    pub(super) async fn settle(&mut self) -> Result<(), Violation> {
        self.heal();
        self.start_all().await?;
        let mut trouble = None;
        for _ in 0..ATTEMPTS_MAX {
            self.pause(RETRY).await?;
            let vectors: Vec<_> = self.sites.iter().map(|site| site.holdings.vector()).collect();
            let differ = vectors.windows(2).any(|pair| pair[0] != pair[1]);
            trouble = self.sites.iter().find_map(Site::trouble);
            trouble = trouble.or_else(|| differ.then(|| format!("the regions hold {vectors:?}")));
            if trouble.is_none() {
                self.is_disturbed = false;
                break;
            }
        }
        trouble.map_or(Ok(()), |trouble| Err(Invariant::I2.violated(trouble)))
    }

    /// Puts one, some or all regions back, each to one of its images.
    async fn put_some_back(&mut self) -> Result<(), Violation> {
        let regions = self.some_regions();
        for at in &regions {
            let ending = self.random.pick([Ending::Stop, Ending::Kill, Ending::PowerCut]);
            self.end_region(*at, ending).await?;
        }
        // After the longer time, peers have dropped the frames that wait at a cut.
        let down_ms = self.random.pick([0, 2 * self.plan.tuning.silence_ms_max]);
        self.pause(Duration::from_millis(down_ms)).await?;
        if let Some(images) = self.draw_images(&regions) {
            if regions.len() > 1 && regions.len() == self.sites.len() {
                self.coverage.path(PathKind::AllPutBack);
            }
            for (at, image) in regions.iter().zip(images) {
                if self.random.one_in(3) {
                    // The replaced volume may return later, with its writes.
                    self.take_image(*at);
                }
                self.put_back(*at, image);
            }
        }
        // A region keeps its incarnation, and so uses its sequences again, only if all peers answer.
        if !self.random.one_in(3) {
            self.heal();
        }
        self.start_all().await?;
        self.make_calls(3).await?;
        for at in regions {
            self.write_locally(at).await?;
        }
        Ok(())
    }

    /// Draws an image for each of `regions`, such that no dot names two changes.
    fn draw_images(&mut self, regions: &[RegionIndex]) -> Option<Vec<usize>> {
        for _ in 0..DRAWS_MAX {
            let counts = regions.iter().map(|at| self.sites[*at].images.len());
            let is_latest = self.random.one_in(2);
            let draw = |count: usize| if is_latest { count - 1 } else { self.random.index(count) };
            let images: Vec<_> = counts.map(draw).collect();
            let drawn = regions.iter().zip(&images);
            let mut all: Vec<_> =
                drawn.map(|(at, image)| &self.sites[*at].images[*image].holdings).collect();
            if regions.len() < self.sites.len() {
                // A running region may still get changes of the replaced volumes.
                all.extend(self.sites.iter().map(|site| &site.holdings));
            }
            if all.iter().all(|one| all.iter().all(|other| one.forks_with(other).is_empty())) {
                return Some(images);
            }
        }
        None
    }

    /// Moves a region to a copy, back to the original, and sometimes to the copy again. No stream may fork.
    async fn move_and_return(&mut self, at: RegionIndex) -> Result<(), Violation> {
        self.settle().await?;
        let mut other = None;
        for _ in 0..2 + self.random.below(2) {
            self.end_region(at, Ending::Stop).await?;
            self.take_image(at);
            let left = self.sites[at].images.len() - 1;
            self.put_back(at, other.replace(left).unwrap_or(left));
            self.check_forks()?;
            self.start_all().await?;
            self.write_locally(at).await?;
            self.make_calls(4).await?;
        }
        Ok(())
    }

    /// Erases a region's volume while it has peers. Its unshipped writes are lost.
    async fn lose_volume(&mut self, at: RegionIndex) -> Result<(), Violation> {
        self.end_region(at, Ending::PowerCut).await?;
        self.sites[at].erase(self.random.next_u64());
        let name = self.sites[at].name;
        self.log(|| format!("the volume of {name} is lost"));
        self.settle().await
    }

    fn put_back(&mut self, at: RegionIndex, image: usize) {
        let site = &mut self.sites[at];
        site.put_back(image);
        let is_hot = site.images[image].is_hot;
        self.coverage.path(if is_hot { PathKind::HotImageBack } else { PathKind::ColdImageBack });
        if site.has_database() {
            self.coverage.fault(FaultKind::DatabaseRolledBack);
        }
        let name = site.name;
        let vector = site.holdings.vector();
        self.log(|| format!("{name} is put back to image {image} at {vector:?}"));
    }

    async fn end_region(&mut self, at: RegionIndex, ending: Ending) -> Result<(), Violation> {
        self.drain_events()?;
        self.is_disturbed = true;
        if ending == Ending::Stop {
            // A stop also signals a failure.
            self.sites[at].generation += 1;
            self.run_in(at, async |region| region.stop().await).await?;
        }
        self.end_process(at, ending);
        let name = self.sites[at].name;
        self.log(|| format!("{name} is down: {ending:?}"));
        self.drain_events()
    }

    /// Lets state transfers end. Their recipients hold items whose changes the oracle does not know there.
    async fn await_transfers(&mut self) -> Result<(), Violation> {
        self.drain_events()?;
        let mut regions = self.sites.iter().filter_map(Site::region);
        if regions.any(|region| region.health().is_catching_up()) {
            self.settle().await?;
        }
        Ok(())
    }

    fn heal(&mut self) {
        self.log(|| "all links are healed".to_owned());
        for from in 0..self.sites.len() {
            (0..self.sites.len()).for_each(|to| self.handles.wire.repair(from, to));
        }
    }

    /// Picks one region, all but one, or all.
    fn some_regions(&mut self) -> Vec<RegionIndex> {
        let count = self.sites.len();
        let first = self.random.index(count);
        let picked = self.random.pick([1, 1, count - 1, count, count]).max(1);
        (0..picked).map(|nth| (first + nth) % count).collect()
    }
}
