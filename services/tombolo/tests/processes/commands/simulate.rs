//! `tombolo simulate` is deterministic, and refuses seeds that are out of range.

use crate::support::CliRun;

#[test]
fn the_same_seed_gives_the_same_trace() {
    let trace = |seed: &str| {
        let shown = CliRun::standalone(&["simulate", "--seed", seed, "--minutes", "1"]).expect(0);
        shown.out.lines().find_map(|line| line.strip_prefix("trace ")).unwrap().to_owned()
    };
    assert_eq!(trace("7"), trace("7"));
    assert_ne!(trace("7"), trace("8"));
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
