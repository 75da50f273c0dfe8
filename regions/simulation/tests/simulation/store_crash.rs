//! The whole store (journal, overlay, state and identity) survives power cuts and process kills.
//!
//! Each seed runs several processes in turn on one disk. Each takes the actors' steps in random order:
//! decide, stage, close, append, sync, publish, materialize while further groups are published, install,
//! release, ship, stop. It crashes at a random disk call and loses a random part of the unsynced data. The
//! test reopens the store, crashing again half the time. The result must equal the same decisions applied in
//! memory, up to a group boundary at or after the last acknowledged group.
//!
//! The last test lets the disk lie, to prove that the comparison can fail.

use std::{env, panic, sync::Arc};

use tombolo_causality::{Incarnation, RegionId, ReplicaId};
use tombolo_region::memory::MemoryBudget;
use tombolo_simulation::{
    Random,
    disk::{DiskFault, Lie, SimulatedDisk},
};
use tombolo_storage::{
    CachePool, Identity, OpenMode, OverlayOptions, Store, StoreOptions, disk::Disk,
    journal::JournalOptions,
};

mod check;
mod failure;
mod identity;
mod indexes;
mod life;
mod model;
mod peer;
mod rebuilt;
mod reference;
mod sorted_runs;
mod workload;

use failure::Failure;
use life::StoreProcess;
use model::StoreModel;
use peer::Peer;

const SEEDS: u64 = 1_000;
const RUNS: usize = 4;

/// The runs of one seed.
struct StoreHistory {
    disk: SimulatedDisk,
    random: Random,
    /// The kind of sync that lies once the identity is written.
    lie: Option<Lie>,
    options: StoreOptions,
    identity: identity::ExpectedIdentities,
    model: StoreModel,
    peer: Peer,
    /// True if the last run stopped cleanly and the directory has not been opened since.
    was_stopped: bool,
}

impl StoreHistory {
    fn new(seed: u64, lie: Option<Lie>) -> Self {
        let mut random = Random::new(seed);
        let disk = SimulatedDisk::new(random.next_u64());
        let options = options(&mut random);
        let region = RegionId::new("eu-west").unwrap();
        let peer = Peer::new(ReplicaId::new(region, Incarnation(random.next_u64())));
        let identity = identity::ExpectedIdentities::default();
        let model = StoreModel::default();
        Self { disk, random, lie, options, identity, model, peer, was_stopped: false }
    }

    fn run(mut self) -> Result<(), Failure> {
        self.peer.record_protocol(if self.random.one_in(4) { 4 } else { 5 })?;
        for _ in 0..RUNS {
            let calls_max = [60, 200, 600][usize::try_from(self.random.below(3)).unwrap()];
            self.disk.inject(DiskFault::CrashAtCall(1 + self.random.below(calls_max)));
            self.tolerate_crash(Self::run_process)?;
            self.crash()?;
            while self.random.one_in(2) {
                self.disk.inject(DiskFault::CrashAtCall(1 + self.random.below(80)));
                self.tolerate_crash(|history| history.open().map(drop))?;
                self.crash()?;
            }
        }
        let (store, identity) = self.open()?;
        let world = (&mut self.model, &mut self.peer, &mut self.random);
        let mut process = StoreProcess::new(store, identity.replica, world);
        process.recover()?;
        process.finish_builds()?;
        let view = process.view();
        rebuilt::digests_agree(&view, &self.model)
    }

    /// Runs `step` and ignores a refusal if the disk has crashed.
    fn tolerate_crash(
        &mut self,
        step: impl FnOnce(&mut Self) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        match step(self) {
            Err(Failure::Refused(_)) if self.disk.has_crashed() => Ok(()),
            ended => ended,
        }
    }

    /// Cuts the power. One time in three it only kills the process, which keeps unsynced writes visible.
    fn crash(&mut self) -> Result<(), Failure> {
        if self.random.one_in(3) {
            self.disk.process_end();
        } else {
            self.disk.power_cut();
            self.identity.settle(&self.disk)?;
        }
        Ok(())
    }

    /// Boots like a region, but does not yet write the identity.
    fn open(&mut self) -> Result<(Store, Identity), Failure> {
        let found = self.identity.read(&self.disk)?;
        let begun = if found.is_some() { OpenMode::Existing } else { OpenMode::Create };
        let disk: Arc<dyn Disk> = Arc::new(self.disk.clone());
        let store = Store::open(&disk, begun, &self.options)?;
        if core::mem::take(&mut self.was_stopped) {
            // After a clean stop, the state file holds everything.
            let is_empty = self.model.acknowledged() == 0;
            Failure::unless(is_empty || store.materialized == Some(store.reader.end()), || {
                format!("after a clean stop replay begins at {:?}", store.materialized)
            })?;
        }
        let identity = match found {
            // All peers confirm the incarnation.
            Some(identity) if self.random.one_in(2) => identity,
            _ => self.identity.mint(),
        };
        Ok((store, identity))
    }

    /// Runs until the crash or a step limit, and then sometimes stops cleanly.
    fn run_process(&mut self) -> Result<(), Failure> {
        let (store, identity) = self.open()?;
        let steps = self.random.below(300);
        let gracefully = self.random.one_in(3);
        // Writing the identity takes few calls, so aim some crashes at them.
        let crash_at = self.random.one_in(8).then(|| 1 + self.random.below(8));
        let world = (&mut self.model, &mut self.peer, &mut self.random);
        let mut process = StoreProcess::new(store, identity.replica, world);
        process.recover()?;
        if let Some(call) = crash_at {
            self.disk.inject(DiskFault::CrashAtCall(call));
        }
        self.identity.write(&identity, &self.disk)?;
        if let Some(lie) = self.lie {
            self.disk.inject(DiskFault::Lie(lie));
        }
        for _ in 0..steps {
            process.step()?;
        }
        if gracefully {
            process.stop()?;
            // A lying disk may have lost the clean stop.
            self.was_stopped = self.lie.is_none();
        }
        Ok(())
    }
}

/// Picks small limits, so that the store reaches them often.
fn options(random: &mut Random) -> StoreOptions {
    let seal_bytes = [1, 1_500, 8_000][usize::try_from(random.below(3)).unwrap()];
    let sealed_layers_max = 1 + usize::try_from(random.below(3)).unwrap();
    StoreOptions {
        journal: JournalOptions {
            segment_bytes: 4_096,
            spares_max: 2,
            newest_bytes_max: 0,
            nonce: random.next_u64(),
        },
        overlay: OverlayOptions {
            seal_bytes,
            sealed_layers_max,
            replay_bytes: [2_000, 1 << 20][usize::try_from(random.below(2)).unwrap()],
            recent_bytes_max: [0, 2_000, 1 << 20][usize::try_from(random.below(3)).unwrap()],
            collections_bytes_max: 1 << 20,
            page_bytes: OverlayOptions::PAGE_BYTES,
        },
        // The cache also bounds a slice of an index build.
        cache_bytes: [1 << 10, 1 << 16][usize::try_from(random.below(2)).unwrap()],
        runs_max: [2, 4, 16][usize::try_from(random.below(3)).unwrap()],
        large_file_caches: [0, u64::MAX][usize::try_from(random.below(2)).unwrap()],
        memory: MemoryBudget::unlimited(),
        cache_pool: CachePool::default(),
        has_state_thread: false,
        requests: tombolo_replication::idempotency::LedgerLimits::default(),
    }
}

fn assert_seed_holds(seed: u64) {
    let command = "cargo test -p tombolo-simulation store_crash::one_seed";
    let failure = StoreHistory::new(seed, None).run().err().map(|failure| failure.to_string());
    assert_eq!(failure, None, "seed {seed}: repeat it with TOMBOLO_SEED={seed} {command}");
}

#[test]
fn acknowledged_groups_survive_whole_and_nothing_is_invented() {
    for seed in 0..SEEDS {
        assert_seed_holds(seed);
    }
}

/// Runs the seed in `TOMBOLO_SEED`, or else the first one beyond the long test.
#[test]
fn one_seed_alone_holds() {
    let seed = env::var("TOMBOLO_SEED").map_or(SEEDS, |seed| seed.parse().unwrap());
    assert_seed_holds(seed);
}

/// Regression: a file left half renamed by one crash could become the identity at the next.
#[test]
fn the_identity_is_the_last_one_written_or_the_one_being_written() {
    for seed in 0..SEEDS {
        let mut random = Random::new(seed);
        let disk = SimulatedDisk::new(random.next_u64());
        let mut expected = identity::ExpectedIdentities::default();
        for write in 0..6 {
            disk.inject(DiskFault::CrashAtCall(1 + random.below(9)));
            let identity = expected.mint();
            let written = expected.write(&identity, &disk);
            assert!(written.is_ok() || disk.has_crashed(), "seed {seed}, write {write}");
            disk.power_cut();
            let settled = expected.settle(&disk).err().map(|failure| failure.to_string());
            assert_eq!(settled, None, "seed {seed}, write {write}");
        }
    }
}

/// Refusals and redb's panics do not count: the comparison itself must find a loss.
#[test]
fn a_disk_that_lies_about_syncs_is_found_out() {
    for lie in [Lie::SyncData, Lie::SyncDir] {
        let run = |seed| panic::catch_unwind(|| StoreHistory::new(seed, Some(lie)).run());
        let is_found = |seed| matches!(run(seed), Ok(Err(Failure::Lost { .. })));
        assert!((0..400).any(is_found), "{lie:?}");
    }
}
