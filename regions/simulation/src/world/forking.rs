//! The world forks histories and recovers them with the code of `tombolo recover-fork`.
//!
//! ```text
//!  cut off, a region writes alone ─▶ copied ─▶ set back to before that ─▶ gives the same names again
//!                                       └──────────── put back ──▶ refused ─▶ written anew ─▶ starts
//! ```
//!
//! If a region starts on such a copy while its peers are away, the world stops it before it writes.

use tombolo_actors::{ForkedDisk, NotRecovered, Rewritten};
use tombolo_storage::{Begun, Retained, StorageError, Store};

use super::accidents::Mend;
use super::{Event, World};
use crate::coverage::{FaultKind, PathKind};
use crate::disk::SimulatedDisk;
use crate::events::Happened;
use crate::invariant::Invariant;
use crate::machine::Machine;
use crate::network::RegionIndex;
use crate::region::{Running, settings, store_options};
use crate::truth::Ends;

impl World {
    /// Copies and isolates `region`, so that no peer sees its next writes. Always returns false.
    pub(super) fn writes_alone(&mut self, region: RegionIndex) -> bool {
        if self.images[region].is_none() && !self.may_lose_the_list(region) {
            self.copy_directory(region);
            for other in (0..self.regions.len()).filter(|other| *other != region) {
                self.cut_both_ways(region, other);
            }
            self.later(1_000, 10_000, Mend::Before { region });
        }
        // The fault counts when the other history is restored.
        false
    }

    /// Rolls the region back to that copy, and saves its isolated writes to restore later.
    pub(super) fn goes_back(&mut self, region: RegionIndex) {
        for other in (0..self.regions.len()).filter(|other| *other != region) {
            self.mend(Mend::Link { from: region, to: other });
            self.mend(Mend::Link { from: other, to: region });
        }
        let Some(before) = self.images[region].take() else { return };
        let is_up = self.regions[region].open().is_some();
        if is_up && !self.may_lose_the_list(region) {
            let Some((image, ends)) = self.usable(region, before) else { return };
            self.copy_directory(region);
            self.puts_back(region, &image);
            self.may_have_forked(region, ends);
            self.later(5_000, 30_000, Mend::Image { region });
        }
    }

    /// Records a fork at `ends`, if there are any, after the directory of `region` was replaced.
    pub(super) fn may_have_forked(&mut self, region: RegionIndex, ends: Ends) {
        self.forks.remove(&region);
        if !ends.is_empty() {
            let name = self.regions[region].name;
            self.around
                .tell(|| format!("{name} has another history than it had, from {ends:?} on"));
            self.around.coverage.fault(FaultKind::HistoryForked);
            let checked = self.around.truth.parts(region, &ends);
            self.around.check(checked);
            self.forks.insert(region, ends);
        }
    }

    /// Returns true if another region holds the other history.
    pub(super) fn has_forked(&self, region: RegionIndex) -> bool {
        self.forks.get(&region).is_some_and(|ends| self.around.truth.goes_beyond(ends))
    }

    /// Starts rewriting the changes that only this history has, as an operator would.
    pub(super) fn recover_fork(&mut self, region: RegionIndex) {
        self.end_process(region, false);
        let Self { regions, around, with, .. } = self;
        let recovering = &mut regions[region];
        recovering.disk_is_excused = true;
        let (process, seed) = (recovering.process(), around.random.next_u64());
        with.wire.begins(region, recovering.protocols);
        let on = (&recovering.hardware, &with.wire);
        let machine = Machine::new(process, on, &with.tasks, &around.plan, seed);
        let (old, settings) = (recovering.disk(), settings(around, recovering.name));
        let (events, new) = (with.events.clone(), SimulatedDisk::new(0));
        machine.run(async move {
            let result = match ForkedDisk::find(&old, &settings, &[]).await {
                Ok(forked) => forked.rewrite(&new),
                Err(error) => Err(error),
            };
            events.push(Happened::Rewritten(process, result, new));
        });
        recovering.running = Running::Starting(machine);
    }

    /// Handles the result of a fork recovery.
    pub(super) fn rewritten(
        &mut self,
        region: RegionIndex,
        result: Result<Rewritten, NotRecovered>,
        new: &SimulatedDisk,
    ) {
        self.end_process(region, false);
        let name = self.regions[region].name;
        self.around.tell(|| format!("the fork of {name} is recovered: {result:?}"));
        match result {
            Ok(rewritten) => {
                let learned = self.learn_renamed(region, &rewritten);
                if learned.as_ref().ok() != Some(&rewritten.reauthored) {
                    let count = rewritten.reauthored;
                    let detail =
                        format!("{name} has {learned:?} changes of its own, {count} are kept");
                    self.around.violations.push(Invariant::I1.broken(detail));
                }
                self.around.path(PathKind::ForkRewritten);
                self.forks.remove(&region);
                self.regions[region].disk.restore(new);
                self.regions[region].disk_is_excused = true;
                self.restart_later(region);
            }
            Err(NotRecovered::LogTooShort { .. } | NotRecovered::OnlyHere { .. }) => {
                self.around.path(PathKind::ForkGivenUp);
                self.loses_directory(region, true);
            }
            // A peer is away, or no region has the other history any more.
            Err(NotRecovered::Unanswered { .. } | NotRecovered::NotForked { .. }) => {
                let again = Event::Restart(self.regions[region].process());
                self.around.queue.plan(self.around.now_us + 1_000_000, again);
            }
            Err(error) => {
                let detail = format!("the fork of {name} cannot be recovered: {error}");
                self.around.violations.push(Invariant::Alive.broken(detail));
            }
        }
    }

    /// Reports the rewritten changes to the oracle and returns their count.
    fn learn_renamed(
        &mut self,
        region: RegionIndex,
        rewritten: &Rewritten,
    ) -> Result<u64, StorageError> {
        let (old, options) = (self.regions[region].disk(), store_options(&mut self.around));
        let store = Store::open(&old, Begun::Before, &options)?;
        let truth = &mut self.around.truth;
        let mut count = 0;
        truth.owes_nothing(region);
        store.reader.each_change(|Retained { sealed, .. }| {
            count += u64::from(truth.renames(region, &sealed.change, &rewritten.lives));
            Ok(())
        })?;
        Ok(count)
    }
}
