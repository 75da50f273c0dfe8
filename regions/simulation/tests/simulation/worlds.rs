//! These tests run a few worlds as `tombolo simulate` does. `ops/check worlds` runs many more.

use tombolo_simulation::{
    Bug, FaultKind, FixedChoices, PathKind, Scenario, Workload, WorldPlan, direct, known_seeds,
    run, shrink,
};

use crate::coverage::plan_of;

#[test]
fn one_seed_gives_one_world() {
    for seed in [1, 2, 3] {
        let mut plan = plan_of(&[Workload::Sessions], seed);
        plan.run_ms = 10_000;
        let first = run(&plan);
        let second = run(&plan);
        assert_eq!(first.trace, second.trace);
        assert_eq!((first.events, first.changes), (second.events, second.changes));
        assert_ne!(first.trace, run(&plan_of(&[Workload::Sessions], seed + 100)).trace);
    }
}

#[test]
fn the_event_log_does_not_change_the_run() {
    let mut plan = plan_of(&[Workload::Sessions], 4);
    let unlogged = run(&plan);
    plan.logs_events = true;
    let logged = run(&plan);
    assert_eq!(logged.trace, unlogged.trace);
    assert!(unlogged.history.is_empty() && !logged.history.is_empty());
}

#[test]
fn every_invariant_holds_for_regression_seeds() {
    for seed in known_seeds().into_iter().take(3) {
        let plan = WorldPlan::draw(seed, FixedChoices::NONE);
        assert_eq!(run(&plan).violation, None, "seed {seed}");
    }
}

#[test]
fn every_invariant_holds_under_all_faults() {
    let outcome = run(&WorldPlan::single(1, 5));
    assert_eq!(outcome.violation, None);
    assert!(outcome.changes > 100, "{} changes", outcome.changes);
}

#[test]
fn every_scenario_reaches_its_goal_and_breaks_nothing() {
    for scenario in Scenario::all() {
        let (summary, missed) = direct(scenario, 1);
        assert!(summary.failed.is_empty(), "{}: {:?}", scenario.name, summary.failed);
        assert_eq!(missed, None, "{}", scenario.name);
    }
}

#[test]
fn a_failing_world_is_made_smaller_and_still_fails() {
    let planted = |seed| {
        let mut plan = plan_of(&[Workload::Sessions], seed);
        plan.bug = Some(Bug::DroppedSync);
        plan.run_ms = 10_000;
        plan.fault_every_ms = 2_000;
        plan.faults = vec![FaultKind::PowerCut, FaultKind::LinkSlow];
        plan
    };
    let small = (0..400).filter(|seed| planted(*seed).regions == 2);
    let mut broken = small.map(|seed| (planted(seed), run(&planted(seed)).violation));
    let failing = broken.find_map(|(plan, violation)| Some((plan, violation?)));
    let (plan, violation) = failing.unwrap();
    let (smallest, outcome) = shrink(&plan, &violation);
    assert_eq!(outcome.violation.map(|found| found.invariant), Some(violation.invariant));
    let count = |plan: &WorldPlan| FaultKind::ALL.iter().filter(|fault| plan.has(**fault)).count();
    assert!(count(&smallest) <= count(&plan) && smallest.run_ms <= plan.run_ms);
    assert!(!outcome.history.is_empty());
}

#[test]
fn regions_of_earlier_releases_are_upgraded_one_by_one() {
    let mut plan = WorldPlan::single(1, 1);
    (plan.regions, plan.run_ms, plan.fault_every_ms) = (3, 15_000, 2_000);
    plan.faults = vec![FaultKind::ProcessUpgraded];
    let mixes: [&[u8]; 5] = [&[5], &[6], &[5, 6], &[6, 7], &[5, 6, 7]];
    for protocols in mixes {
        plan.first_protocols = protocols;
        assert_eq!(run(&plan).violation, None, "{protocols:?}");
    }
}

#[test]
fn a_simulated_transfer_outlasts_the_journals_and_takes_one_copy() {
    let scenario = Scenario::named("a transfer that outlasts the journals").unwrap();
    let outcome = run(&scenario.plan(1));
    assert_eq!(outcome.violation, None);
    let count = |wanted| outcome.coverage.paths().find(|(path, _)| *path == wanted).unwrap().1;
    for path in [PathKind::CatchUpBegun, PathKind::JournalOutlasted, PathKind::SpoolReplayed] {
        assert_eq!(count(path), 1, "{path}");
    }
}
