//! `tombolo simulate` is deterministic, passes its scenarios, finds planted bugs, and refuses seeds that are out of range.

use tombolo_simulation::{Bug, Scenario};

use crate::support::CliRun;

/// Runs a world that must keep all guarantees, and returns its report.
fn simulate(seed: u64, options: &[&str]) -> String {
    let seed = seed.to_string();
    CliRun::standalone(&[&["simulate", "--seed", &seed], options].concat()).expect(0).out
}

fn trace(seed: u64, options: &[&str]) -> String {
    simulate(seed, options).lines().find_map(|line| line.strip_prefix("trace ")).unwrap().to_owned()
}

#[test]
fn the_same_seed_gives_the_same_trace() {
    let options = ["--minutes", "1"];
    let first = trace(7, &options);
    assert_eq!(first, trace(7, &options));
    assert_ne!(first, trace(8, &options));
}

#[test]
fn one_seed_gives_one_world_of_each_workload() {
    for (workload, run_ms) in [
        ("--application", "10000"),
        ("--devices", "12000"),
        ("--stock", "15000"),
        ("--snapshots", "10000"),
        ("--retries", "10000"),
        ("--failovers", "10000"),
        ("--archives", "10000"),
    ] {
        let options = [workload, "--run-ms", run_ms];
        assert_eq!(trace(4, &options), trace(4, &options), "{workload}");
    }
}

#[test]
fn every_scenario_reaches_its_goal_and_breaks_nothing() {
    for scenario in Scenario::all() {
        let mut reports = (1..=30).map(|seed| simulate(seed, &["--scenario", scenario.name]));
        let is_reached = reports.any(|report| !report.contains("missed the scenario's goal"));
        assert!(is_reached, "{}", scenario.name);
    }
}

#[test]
fn every_bug_outside_the_region_is_found() {
    let report = simulate(1, &["--mutants"]);
    for bug in Bug::ALL {
        let is_listed = report.lines().any(|line| line.starts_with(bug.name()));
        assert_eq!(is_listed, bug.is_outside_region(), "{bug:?}: {report}");
    }
    assert!(report.contains("all injected bugs were detected"), "{report}");
}

#[test]
fn a_seed_range_that_overflows_is_refused() {
    let last = u64::MAX.to_string();
    let run =
        CliRun::standalone(&["simulate", "--swarm", "--seed", &last, "--seeds", "3"]).expect(2);
    assert!(run.errors.contains("3 seeds starting at"), "{run:?}");
}

#[test]
fn a_scenario_runs_by_its_name_and_an_unknown_one_is_refused() {
    let shown = CliRun::standalone(&["simulate", "--scenario", "a fork", "--tell"]).expect(0);
    assert!(shown.out.contains("step done: Ready") && shown.out.contains("all guarantees held"));
    let run = CliRun::standalone(&["simulate", "--scenario", "a spoon"]).expect(2);
    assert!(run.errors.contains("\"a spoon\"") && run.errors.contains("a fork"), "{run:?}");
}
