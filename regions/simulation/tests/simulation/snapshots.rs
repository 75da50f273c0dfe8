//! Worlds whose regions are put back to images refuse exactly the tokens that saw a lost write.

use tombolo_simulation::{PathKind, Workload, run};

use crate::coverage::{assert_worlds_hold, plan_of};

#[test]
fn only_tokens_that_saw_a_lost_write_are_refused() {
    let goals = [
        PathKind::HotImageBack,
        PathKind::ColdImageBack,
        PathKind::AllPutBack,
        PathKind::ReusedVersionRefused,
        PathKind::LostPositionExpired,
        PathKind::LostSessionTold,
        PathKind::SurvivingVersionPassed,
        PathKind::SurvivingPositionPassed,
    ];
    assert_worlds_hold(0..16, |seed| plan_of(&[Workload::Snapshots], seed), &goals);
}

#[test]
fn one_seed_gives_one_world_with_or_without_its_log() {
    let mut plan = plan_of(&[Workload::Snapshots], 1);
    let unlogged = run(&plan);
    plan.logs_events = true;
    assert_eq!(run(&plan).trace, unlogged.trace);
    assert!(unlogged.answered > 0);
}
