//! The invariants find each known bug planted inside the region. `tombolo simulate --mutants` plants those
//! outside it.

#![expect(clippy::print_stdout, reason = "`--no-capture` shows which world found a bug")]

use tombolo_actors::planted::{Bug, plant};
use tombolo_simulation::{WorldPlan, hunt, run};

/// The most worlds allowed for finding a bug.
const WORLDS: usize = 500;

/// Returns true if the world takes seconds rather than minutes in a debug build.
fn is_small(seed: u64) -> bool {
    let plan = WorldPlan::swarm(seed);
    plan.regions <= 4 && plan.run_ms <= 120_000
}

/// Searches for a bug from the seed `first` on. Starting at a known failing seed only saves time: if worlds
/// change, the search continues.
fn assert_found(bug: Bug, first: u64) {
    let seeds = (first..).filter(|seed| is_small(*seed)).take(WORLDS);
    let caught = hunt(seeds, WorldPlan::swarm, |plan| {
        let _planted = plant(bug);
        run(plan)
    });
    println!("{}, after {} worlds: {:?}", bug.name(), caught.worlds, caught.by);
    assert!(caught.by.is_some(), "{} was not found in {WORLDS} worlds", bug.name());
}

#[test]
fn a_write_that_is_acknowledged_before_the_sync_is_found() {
    assert_found(Bug::AcknowledgedEarly, 88);
}

#[test]
fn a_tie_that_the_latecomer_wins_is_found() {
    assert_found(Bug::TieToTheLatecomer, 101);
}

#[test]
fn an_incarnation_that_is_reused_is_found() {
    assert_found(Bug::IncarnationReused, 2);
}

#[test]
fn a_change_that_is_not_held_back_is_found() {
    assert_found(Bug::NotHeldBack, 10);
}

#[test]
fn a_deletion_that_has_lost_what_it_removes_is_found() {
    assert_found(Bug::RemovalForgotten, 7);
}

#[test]
fn a_removal_that_is_collected_early_is_found() {
    assert_found(Bug::CollectedEarly, 1_557);
}

#[test]
fn a_list_of_members_whose_epoch_is_skipped_is_found() {
    assert_found(Bug::EpochSkipped, 72);
}

#[test]
fn a_difference_that_an_xor_hides_is_found() {
    assert_found(Bug::XorDigests, 71);
}

#[test]
fn a_second_process_that_is_admitted_is_found() {
    assert_found(Bug::DuplicateAdmitted, 20);
}
