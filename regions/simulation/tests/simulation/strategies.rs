//! Worlds with homes, quorums and claims keep their promises, and their checks notice a weaker store.

use tombolo_simulation::{
    FaultKind, Invariant, PathKind, Scenario, Weakening, Workload, WorldPlan, run,
};

use crate::coverage::plan_of;

const CUTS: &str = "each region cut off in turn";

/// Asserts that the first world of `scenario` which breaks under `weakening` breaks `invariant`.
fn assert_noticed(weakening: Weakening, scenario: &str, invariant: Invariant) {
    let scenario = Scenario::named(scenario).unwrap();
    let violation = (1..50).find_map(|seed| {
        let mut plan = scenario.plan(seed);
        plan.weakening = Some(weakening);
        run(&plan).violation
    });
    assert_eq!(violation.as_ref().map(|found| found.invariant), Some(invariant), "{violation:?}");
}

#[test]
fn one_seed_gives_one_world_of_strategies() {
    let mut plan = plan_of(&[Workload::Strategies], 1);
    (plan.regions, plan.run_ms) = (3, 20_000);
    let first = run(&plan);
    let second = run(&plan);
    assert_eq!(first.violation, None);
    assert_eq!(first.trace, second.trace);
    assert!(first.answered > 50, "{} requests", first.answered);
}

#[test]
fn the_tables_of_a_home_that_is_heard_but_cannot_write_serve_elsewhere() {
    for fault in WorldPlan::OUTAGES {
        let mut plan = plan_of(&[Workload::Outage], 2);
        plan.has_databases = false;
        plan.set_outage(fault, 0);
        plan.regions = 3;
        let outcome = run(&plan);
        assert_eq!(outcome.violation, None, "{fault}");
        let mut paths = outcome.coverage.paths();
        assert!(paths.any(|(path, count)| path == PathKind::FailoverSeen && count > 0), "{fault}");
    }
}

#[test]
fn eventual_reads_are_not_linearizable() {
    assert_noticed(Weakening::EventualReads, CUTS, Invariant::Linearizable);
}

#[test]
fn an_async_table_is_not_linearizable_through_a_failover() {
    assert_noticed(Weakening::AsyncFailover, "a home that is cut off", Invariant::Linearizable);
}

#[test]
fn quorums_that_do_not_overlap_miss_an_acknowledged_write() {
    assert_noticed(Weakening::SmallQuorums, CUTS, Invariant::Overlap);
}

#[test]
fn an_unordered_quorum_write_can_lose_to_an_earlier_one() {
    assert_noticed(
        Weakening::UnorderedWrites,
        "a clock ahead behind slow links",
        Invariant::Overlap,
    );
}

#[test]
fn claims_without_global_scope_are_granted_twice() {
    assert_noticed(Weakening::LocalClaims, CUTS, Invariant::ClaimedOnce);
}

#[test]
fn tables_serve_beside_an_added_region_that_never_starts() {
    let mut plans = (0..).map(|seed| plan_of(&[Workload::Strategies], seed));
    let mut plan = plans.find(|plan| plan.absent_region.is_some()).unwrap();
    (plan.regions, plan.run_ms, plan.faults) = (3, 15_000, vec![FaultKind::ProcessKilled]);
    assert_eq!(run(&plan).violation, None);
}
