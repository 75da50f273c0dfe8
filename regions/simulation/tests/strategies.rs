//! Worlds with homes, quorums and claims keep their promises, and their checks notice a weaker store.

use tombolo_actors::planted::{Bug, plant};
use tombolo_simulation::{FaultKind, Invariant, PathKind, Weakening, WorldPlan, run};

/// Asserts that the first world which breaks under `weakening` breaks `invariant`.
fn assert_noticed(weakening: Weakening, faults: &[FaultKind], invariant: Invariant) {
    // Start near a seed that is known to fail.
    let first = if weakening == Weakening::AsyncFailover { 9 } else { 2 };
    let violation = (first..60).find_map(|seed| {
        let mut plan = WorldPlan::strategies(seed);
        (plan.regions, plan.run_ms) = (3, 20_000);
        (plan.weakening, plan.faults) = (Some(weakening), faults.to_vec());
        run(&plan).violation
    });
    assert_eq!(violation.as_ref().map(|found| found.invariant), Some(invariant), "{violation:?}");
}

#[test]
fn one_seed_gives_one_world_of_strategies() {
    let mut plan = WorldPlan::strategies(1);
    (plan.regions, plan.run_ms) = (3, 20_000);
    let (first, second) = (run(&plan), run(&plan));
    assert_eq!(first.violation, None);
    assert_eq!(first.trace, second.trace);
    assert!(first.answered > 50, "{} requests", first.answered);
}

#[test]
fn the_tables_of_a_home_that_is_heard_but_cannot_write_serve_elsewhere() {
    for fault in WorldPlan::OUTAGES {
        for seed in [2, 3] {
            let outcome = run(&WorldPlan::outage(seed, fault));
            assert_eq!(outcome.violation, None, "{fault}, seed {seed}");
            let mut paths = outcome.coverage.paths();
            let has_moved = paths.any(|(path, count)| path == PathKind::FailoverSeen && count > 0);
            assert!(has_moved, "{fault}, seed {seed}");
        }
    }
}

#[test]
fn a_void_write_that_shows_is_found() {
    // The home takes writes that it cannot ship, and its tables fail over.
    let world = |seed| WorldPlan::outage(seed, FaultKind::DialsOutBarred);
    let found = (0..20).find(|seed| {
        let _planted = plant(Bug::VoidWriteShown);
        run(&world(*seed)).violation.is_some()
    });
    assert_eq!(run(&world(found.expect("no world finds the bug"))).violation, None);
}

#[test]
fn eventual_reads_are_not_linearizable() {
    assert_noticed(Weakening::EventualReads, &[FaultKind::RegionCutOff], Invariant::Linearizable);
}

#[test]
fn an_async_table_is_not_linearizable_through_a_failover() {
    assert_noticed(Weakening::AsyncFailover, &[FaultKind::RegionCutOff], Invariant::Linearizable);
}

#[test]
fn quorums_that_do_not_overlap_miss_an_acknowledged_write() {
    assert_noticed(Weakening::SmallQuorums, &[FaultKind::RegionCutOff], Invariant::Overlap);
}

#[test]
fn an_unordered_quorum_write_can_lose_to_an_earlier_one() {
    let faults = [FaultKind::ClockJumpedAhead, FaultKind::LinkSlow];
    assert_noticed(Weakening::UnorderedWrites, &faults, Invariant::Overlap);
}

#[test]
fn claims_without_global_scope_are_granted_twice() {
    assert_noticed(Weakening::LocalClaims, &[FaultKind::RegionCutOff], Invariant::ClaimedOnce);
}
