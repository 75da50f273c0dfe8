//! The storm test injects overlapping faults into three regions under load, over delayed links. Afterwards
//! the regions must converge in time, with no broken guarantee and no leaked resources.
//!
//! `TOMBOLO_STORM_SECONDS` sets the duration. The default suits a full test run. A disk is filled only if the
//! test may mount one.

mod client;
mod fault;

use std::collections::BTreeMap;
use std::env;
use std::io::Write as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use serde_json::json;
use tombolo_causality::{Dot, RegionId};
use tombolo_simulation::Random;
use tombolo_simulation::history::{ClientHistory, Operation, RecordedOutcome};

use self::client::{StormClient, TABLES};
use self::fault::{ActiveFault, DELAYS_MS, ON_SMALL_DISK, StormFault, shape};
use crate::support::{
    Distance, LocalCluster, LocalRegion, NAMES, Recorder, SmallDisk, TestSeed, assert_guarantees,
    eventually,
};

const SECONDS: u64 = 25;
/// In a run this long, regions may collect tombstones.
const COLLECTION_SECONDS: u64 = 300;
const CLIENTS: usize = 6;
/// The number of operations before the first directory copy.
const OPERATIONS_BEFORE: usize = 100;
/// The most simultaneous faults.
const ACTIVE_FAULTS_MAX: usize = 4;
/// A generous memory bound for this small load.
const RESIDENT_BYTES_MAX: u64 = 256 << 20;
const DESCRIPTORS_MAX: usize = 150;

/// A rollback, in which a region lost its unshipped writes.
#[derive(Debug)]
struct Rollback {
    /// The rollback's position in the history.
    at: u64,
    region: RegionId,
    /// The highest surviving sequence of each replica.
    surviving: BTreeMap<String, u64>,
}

#[derive(Debug)]
struct Storm {
    /// Declared first, so that it is unmounted before the cluster's folder is removed.
    small_disk: SmallDisk,
    cluster: LocalCluster,
    recorder: Arc<Recorder>,
    random: Random,
    active_faults: Vec<ActiveFault>,
    rollbacks: Vec<Rollback>,
    /// An older copy of a region's directory.
    copy: Option<(&'static str, PathBuf)>,
    duplicates: usize,
}

impl Storm {
    fn new(seed: u64) -> Self {
        let (a, b, _) = DELAYS_MS[0];
        let mut cluster = LocalCluster::unstarted(Distance::Relay(shape(a, b)), &|settings| {
            settings.http.value_bytes_max = 64 << 10;
            settings.leader.group_bytes_max = 256 << 10;
            settings.journal.segment_bytes = 1 << 20;
            settings.overlay.seal_bytes = 256 << 10;
            settings.leader.clock_skew_max = Duration::from_hours(1);
        });
        for (one, other, _) in DELAYS_MS {
            cluster.wan().slow(one, other, shape(one, other)).unwrap();
        }
        let small_disk = SmallDisk::mount(&cluster.at(ON_SMALL_DISK).data_dir);
        cluster.start_together(&NAMES);
        for (table, data_type) in TABLES {
            let definition = json!({"type": data_type.name(), "resolver": table});
            let path = format!("/v1/tables/{table}");
            eventually("the table is defined", || {
                let defined = cluster.at("a").call("PUT", &path, Some(&definition));
                matches!(defined.status, 200 | 201)
            });
        }
        let recorder = Arc::new(Recorder::new(&TABLES.map(|(table, _)| (table, table))));
        Self {
            small_disk,
            cluster,
            recorder,
            random: Random::new(seed),
            active_faults: Vec::new(),
            rollbacks: Vec::new(),
            copy: None,
            duplicates: 0,
        }
    }

    fn below(&mut self, bound: usize) -> usize {
        usize::try_from(self.random.below(bound as u64)).unwrap()
    }

    fn start_clients(&mut self, is_over: &Arc<AtomicBool>) -> Vec<JoinHandle<()>> {
        let clients = (0..CLIENTS).map(|nth| {
            let random = Random::new(self.random.next_u64());
            let mut client = StormClient::new(&self.cluster, nth, random, &self.recorder);
            let is_over = Arc::clone(is_over);
            thread::spawn(move || {
                while !is_over.load(Ordering::Relaxed) {
                    client.step();
                }
            })
        });
        clients.collect()
    }

    /// Injects and heals faults at intervals counted in operations. Runs for at least `within`, and until
    /// every fault has occurred. Returns the count of each.
    fn run_faults(&mut self, within: Duration) -> BTreeMap<StormFault, usize> {
        let began = Instant::now();
        let mut injected: BTreeMap<_, _> = StormFault::ALL.map(|fault| (fault, 0)).into();
        self.recorder.wait_for(OPERATIONS_BEFORE);
        self.copy_one();
        while began.elapsed() < within || injected.values().any(|count| *count == 0) {
            let some = 5 + self.below(40);
            self.recorder.wait_for(self.recorder.len() + some);
            if self.active_faults.len() >= ACTIVE_FAULTS_MAX
                || (!self.active_faults.is_empty() && self.random.one_in(3))
            {
                let nth = self.below(self.active_faults.len());
                self.heal(nth);
                continue;
            }
            // Prefer the faults that have occurred least.
            let mut all: Vec<_> = injected.iter().map(|(fault, count)| (*count, *fault)).collect();
            all.sort_unstable();
            let nth = self.below(all.len());
            let fault = all[if self.random.one_in(2) { nth } else { nth / 3 }].1;
            if self.inject(fault) {
                *injected.entry(fault).or_default() += 1;
            }
        }
        injected
    }

    /// Records that a killed region will restart on an older directory and lose its unshipped writes.
    fn record_loss(&mut self, name: &str) {
        let region = RegionId::new(name).unwrap();
        let mut surviving = BTreeMap::new();
        for peer in self.cluster.all().into_iter().filter(|peer| peer.name != name) {
            for (replica, seq) in peer.describe()["version_vector"].as_object().unwrap() {
                let known: &mut u64 = surviving.entry(replica.clone()).or_default();
                *known = seq.as_u64().unwrap().max(*known);
            }
        }
        let at = self.recorder.record_rollback(region);
        self.rollbacks.push(Rollback { at, region, surviving });
    }

    fn is_lost(&self, operation: &Operation, dot: Dot) -> bool {
        self.rollbacks.iter().any(|rollback| {
            let surviving =
                rollback.surviving.get(&dot.replica.to_string()).copied().unwrap_or_default();
            let is_of_it = dot.replica.region == rollback.region && dot.seq > surviving;
            is_of_it && operation.began.order < rollback.at
        })
    }
}

/// Asserts that a region's memory and descriptors are within bounds.
fn assert_small(region: &LocalRegion) {
    let bytes = region.process().resident_bytes().unwrap();
    let descriptors = region.process().descriptors();
    assert!(bytes < RESIDENT_BYTES_MAX, "{}: {bytes} bytes", region.name);
    assert!(descriptors < DESCRIPTORS_MAX, "{}: {descriptors} descriptors", region.name);
}

fn count(history: &ClientHistory, is_counted: impl Fn(&RecordedOutcome) -> bool) -> usize {
    history.operations().filter(|operation| is_counted(&operation.outcome)).count()
}

#[test]
fn on_tmpfs_all_guarantees_hold_in_a_storm_of_faults() {
    let test = "on_tmpfs_all_guarantees_hold_in_a_storm_of_faults";
    let seed = TestSeed::of(test, 1);
    let seconds = env::var("TOMBOLO_STORM_SECONDS");
    let seconds = seconds.map_or(SECONDS, |seconds| seconds.parse().unwrap());
    let mut storm = Storm::new(seed.get());
    let is_over = Arc::new(AtomicBool::new(false));
    let clients = storm.start_clients(&is_over);
    let injected = storm.run_faults(Duration::from_secs(seconds));
    while !storm.active_faults.is_empty() {
        storm.heal(0);
    }
    is_over.store(true, Ordering::Relaxed);
    for client in clients {
        client.join().unwrap();
    }

    let healed = Instant::now();
    let (_, mut history) = storm.cluster.final_reads(&storm.recorder);
    let converged = healed.elapsed();
    history.mark_lost(|operation, dot| storm.is_lost(operation, dot));
    if seconds >= COLLECTION_SECONDS {
        history.without_deleted();
    }
    assert_guarantees(&history);
    storm.cluster.all().into_iter().for_each(assert_small);

    let done = count(&history, |outcome| matches!(outcome, RecordedOutcome::Done(_)));
    let unknown = count(&history, |outcome| *outcome == RecordedOutcome::Unknown);
    let report = format!(
        "{done} operations done, {unknown} not answered or lost, level and read after \
         {converged:.1?}; {injected:?}\n"
    );
    std::io::stderr().write_all(report.as_bytes()).unwrap();
}
