//! The world forks histories and recovers them with the code of `tombolo recover-fork`.
//!
//! ```text
//! an isolated region writes ─▶ copied ─▶ rolled back ─▶ reuses the same dots
//!                                └─▶ copy restored ─▶ refused ─▶ rewritten ─▶ starts
//! ```
//!
//! The first copy is taken while the region runs. One from before its last start would lack that start's record, and
//! begin a new incarnation instead.
//!
//! If a region starts on such a copy while its peers are away, the world stops it before it writes.

use tombolo_causality::RegionId;
use tombolo_region::{ForkRecoveryError, ForkedDisk, Rewritten};
use tombolo_storage::{OpenMode, ReauthoredReader, RetainedChange, StorageError, Store};

use super::World;
use crate::coverage::{FaultKind, PathKind};
use crate::disk::SimulatedDisk;
use crate::events::ObservedEvent;
use crate::invariant::Invariant;
use crate::machine::Machine;
use crate::network::RegionIndex;
use crate::oracle::ForkPoints;
use crate::region::{ProcessState, settings, store_options};
use crate::scheduled_event::{FaultFollowUp, ScheduledEvent};

impl World {
    /// Copies and isolates `region`, so that no peer sees its next writes. Always returns false.
    pub(super) fn isolate_for_fork(&mut self, region: RegionIndex) -> bool {
        if self.images[region].is_none() && !self.must_keep_disk(region) {
            self.copy_directory(region);
            for other in (0..self.regions.len()).filter(|other| *other != region) {
                self.cut_both_ways(region, other);
            }
            self.schedule_follow_up(1_000, 10_000, FaultFollowUp::Before { region });
        }
        // The fault counts when the other history is restored.
        false
    }

    /// Rolls the region back to that copy, and saves its isolated writes to restore later.
    pub(super) fn roll_back(&mut self, region: RegionIndex) {
        for other in (0..self.regions.len()).filter(|other| *other != region) {
            // The isolated writes that wait at the cut must not arrive.
            self.handles.wire.bar(region, other);
            self.follow_up(FaultFollowUp::Link { from: region, to: other });
            self.follow_up(FaultFollowUp::Link { from: other, to: region });
        }
        let Some(before) = self.images[region].take() else { return };
        let is_up = self.regions[region].open().is_some();
        if is_up && !self.must_keep_disk(region) {
            let Some((image, fork_points)) = self.usable(region, before) else { return };
            self.copy_directory(region);
            self.restore_image(region, &image);
            self.record_fork(region, fork_points);
            self.schedule_follow_up(5_000, 30_000, FaultFollowUp::Image { region });
        }
    }

    /// Records any fork after the directory of `region` was replaced.
    pub(super) fn record_fork(&mut self, region: RegionIndex, fork_points: ForkPoints) {
        self.forks.remove(&region);
        // They may be of a history that is now abandoned. No disk of another region could bring those back.
        self.saved_rows.clear();
        if !fork_points.is_empty() {
            let name = self.regions[region].name;
            self.env.log(|| format!("the history of {name} forks at {fork_points:?}"));
            self.env.coverage.fault(FaultKind::HistoryForked);
            let checked = self.env.oracle.record_fork(region, &fork_points);
            self.env.check(checked);
            self.forks.insert(region, fork_points);
        }
    }

    /// Returns true if another region holds the other history.
    pub(super) fn has_forked(&self, region: RegionIndex) -> bool {
        self.forks.get(&region).is_some_and(|fork_points| self.env.oracle.goes_beyond(fork_points))
    }

    /// Returns the other regions that have forked. They do not run, so a recovery must do without them.
    fn forked_peers(&self, region: RegionIndex) -> Vec<RegionId> {
        let peers = self.members().filter(|peer| peer.index != region);
        peers.filter(|peer| self.has_forked(peer.index)).map(|peer| peer.name).collect()
    }

    /// Starts rewriting the changes that only this history has, as an operator would.
    pub(super) fn recover_fork(&mut self, region: RegionIndex) {
        self.end_process(region, false);
        let without = self.forked_peers(region);
        let Self { regions, env, handles, .. } = self;
        let recovering = &mut regions[region];
        recovering.disk_is_excused = true;
        let process = recovering.process();
        let seed = env.random.next_u64();
        handles.wire.on_process_start(region, recovering.protocols);
        let on = (&recovering.hardware, &handles.wire);
        let machine = Machine::new(process, on, &handles.tasks, &env.plan, seed);
        let old = recovering.disk();
        let settings = settings(env, recovering.name);
        let events = handles.events.clone();
        let new = SimulatedDisk::new(0);
        machine.run(async move {
            let result = match ForkedDisk::find(&old, &settings, &without).await {
                Ok(forked) => forked.rewrite(&new),
                Err(error) => Err(error),
            };
            events.push(ObservedEvent::Rewritten(process, result, new));
        });
        recovering.state = ProcessState::Starting(machine);
    }

    pub(super) fn on_fork_rewritten(
        &mut self,
        region: RegionIndex,
        result: Result<Rewritten, ForkRecoveryError>,
        new: &SimulatedDisk,
    ) {
        self.end_process(region, false);
        let name = self.regions[region].name;
        self.env.log(|| format!("the fork of {name} is recovered: {result:?}"));
        match result {
            Ok(rewritten) => {
                let learned = self.learn_renamed(region, &rewritten, new);
                if learned.as_ref().ok() != Some(&rewritten.reauthored) {
                    let count = rewritten.reauthored;
                    let detail = format!(
                        "{name} had written {learned:?} changes, but fork recovery kept {count}"
                    );
                    self.env.violations.push(Invariant::I1.violated(detail));
                }
                self.env.record_path(PathKind::ForkRewritten);
                self.forks.remove(&region);
                self.regions[region].disk.restore(new);
                self.regions[region].disk_is_excused = true;
                self.restart_later(region);
            }
            Err(
                ForkRecoveryError::LogTooShort { .. }
                | ForkRecoveryError::OnlyHere { .. }
                | ForkRecoveryError::RefusedAtPeer { .. },
            ) => {
                self.env.record_path(PathKind::ForkGivenUp);
                self.erase_directory(region, true);
            }
            // Only a forked peer may hold the other history.
            Err(ForkRecoveryError::NoPeers { .. } | ForkRecoveryError::NotForked { .. })
                if !self.forked_peers(region).is_empty() =>
            {
                self.erase_directory(region, true);
            }
            // A peer is away, or no region has the other history any more.
            Err(ForkRecoveryError::Unanswered { .. } | ForkRecoveryError::NotForked { .. }) => {
                let again = ScheduledEvent::Restart(self.regions[region].process());
                self.env.queue.schedule(self.env.now_us + 1_000_000, again);
            }
            Err(error) => {
                let detail = format!("the fork of {name} cannot be recovered: {error}");
                self.env.violations.push(Invariant::Alive.violated(detail));
            }
        }
    }

    /// Reports the rewritten changes to the oracle and returns their count.
    fn learn_renamed(
        &mut self,
        region: RegionIndex,
        rewritten: &Rewritten,
        new: &SimulatedDisk,
    ) -> Result<u64, StorageError> {
        let old = self.regions[region].disk();
        let options = store_options(&mut self.env);
        let store = Store::open(&old, OpenMode::Existing, &options)?;
        let oracle = &mut self.env.oracle;
        let mut count = 0;
        oracle.cancel_rewrites(region);
        store.reader.each_change(|RetainedChange { sealed, .. }| {
            count += u64::from(oracle.expect_rewrite(region, &sealed.change, rewritten));
            Ok(())
        })?;
        if let Some(mut file) = ReauthoredReader::open(new)? {
            while let Some(batch) = file.read_batch()? {
                for sealed in &batch.changes {
                    oracle.expect_replay(region, &sealed.change);
                }
            }
        }
        Ok(count)
    }
}
