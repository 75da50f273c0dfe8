//! One history writes small layers as sorted runs, and crashes at each of their disk calls in turn.

use tombolo_simulation::disk::DiskFault;

use super::{StoreHistory, failure::Failure, life::StoreProcess};

/// These calls write several layers and their merges.
const CALLS: u64 = 200;

/// Returns the number of runs after the recovery.
fn recover_from_crash_at(call: u64, large_file_caches: u64) -> Result<usize, Failure> {
    let mut history = StoreHistory::new(1, None);
    (history.options.overlay.seal_bytes, history.options.overlay.sealed_layers_max) = (1, 2);
    (history.options.cache_bytes, history.options.runs_max) = (1 << 16, 4);
    history.options.large_file_caches = large_file_caches;
    history.peer.record_protocol(5)?;
    history.tolerate_crash(|history| {
        let (store, identity) = history.open()?;
        history.identity.write(&identity, &history.disk)?;
        let world = (&mut history.model, &mut history.peer, &mut history.random);
        let mut process = StoreProcess::new(store, identity.replica, world);
        process.recover()?;
        process.write_layer(100)?;
        history.disk.inject(DiskFault::CrashAtCall(call));
        (0..CALLS).try_for_each(|_| process.write_layer(2))
    })?;
    Failure::unless(history.disk.has_crashed(), || "the disk did not crash".to_owned())?;
    history.crash()?;
    let (store, identity) = history.open()?;
    let world = (&mut history.model, &mut history.peer, &mut history.random);
    let mut process = StoreProcess::new(store, identity.replica, world);
    let runs = process.view().state_runs();
    process.recover()?;
    process.finish_builds()?;
    Ok(runs)
}

/// Returns the numbers of runs that the crashes have left, in their order and without repetitions.
fn recover_from_each_crash(large_file_caches: u64) -> Vec<usize> {
    let mut runs: Vec<usize> = (1..=CALLS)
        .map(|call| {
            let runs = recover_from_crash_at(call, large_file_caches);
            runs.map_err(|it| format!("call {call}: {it}")).unwrap()
        })
        .collect();
    runs.dedup();
    runs
}

#[test]
fn a_crash_at_any_step_of_writing_or_merging_runs_loses_nothing() {
    let runs = recover_from_each_crash(u64::MAX);
    assert!(!runs.is_sorted(), "no run was merged: {runs:?}");
    assert!(runs.contains(&2), "no runs have gathered: {runs:?}");
}

/// A crash never leaves a layer's run without its merge, so the number of runs rises to its steady level and stays.
#[test]
fn a_crash_within_the_single_commit_of_a_large_file_loses_nothing() {
    let runs = recover_from_each_crash(0);
    assert!(runs.is_sorted() && runs.contains(&2), "{runs:?}");
}
