//! The invariants find each known bug in the worlds of a scenario, so that no particular seed matters.

#![expect(clippy::print_stdout, reason = "`--no-capture` shows which world found a bug")]

use tombolo_region::planted::{Bug, plant};
use tombolo_simulation::{Mutant, Scenario, hunt, hunt_mutant, run};

/// The most worlds allowed for finding a bug. Its scenario shows it in a third of them at least.
const WORLDS: u64 = 50;

fn assert_found(bug: Bug, scenario: &str) {
    let scenario = Scenario::named(scenario).unwrap();
    let caught = hunt(
        0..WORLDS,
        |seed| scenario.plan(seed),
        |plan| {
            let _planted = plant(bug);
            run(plan)
        },
    );
    println!("{}, after {} worlds: {:?}", bug.name(), caught.worlds, caught.by);
    assert!(caught.by.is_some(), "{} was not found in {WORLDS} worlds", bug.name());
}

#[test]
fn every_bug_outside_the_region_is_found() {
    for mutant in Mutant::ALL {
        assert!(hunt_mutant(*mutant, 0..WORLDS).by.is_some(), "{mutant} was not found");
    }
}

#[test]
fn a_write_that_is_acknowledged_before_the_sync_is_found() {
    assert_found(Bug::AcknowledgedEarly, "crashes under load");
}

#[test]
fn a_tie_that_the_latecomer_wins_is_found() {
    assert_found(Bug::TieToTheLatecomer, "a conflict");
}

#[test]
fn an_incarnation_that_is_reused_is_found() {
    assert_found(Bug::IncarnationReused, "an old copy");
}

#[test]
fn a_change_that_is_not_held_back_is_found() {
    assert_found(Bug::NotHeldBack, "an answer before its question");
}

#[test]
fn a_deletion_that_has_lost_what_it_removes_is_found() {
    assert_found(Bug::RemovalForgotten, "a deleted item");
}

#[test]
fn a_removal_that_is_collected_early_is_found() {
    assert_found(Bug::CollectedEarly, "a write beside a deletion");
}

#[test]
fn a_list_of_members_whose_epoch_is_skipped_is_found() {
    assert_found(Bug::EpochSkipped, "an added region");
}

#[test]
fn a_difference_that_an_xor_hides_is_found() {
    assert_found(Bug::XorDigests, "lost rows");
}

#[test]
fn a_second_process_that_is_admitted_is_found() {
    assert_found(Bug::DuplicateAdmitted, "a second process");
}

#[test]
fn a_void_write_that_shows_is_found() {
    assert_found(Bug::VoidWriteShown, "a home that is cut off");
}

#[test]
fn a_retry_that_is_decided_beside_its_forwarded_attempt_is_found() {
    assert_found(Bug::ForwardedKeyForgotten, "retries behind slow links");
}

#[test]
fn a_double_that_goes_unreported_is_found() {
    assert_found(Bug::DoubleUnreported, "retries behind slow links");
}

#[test]
fn a_share_that_is_spent_twice_is_found() {
    assert_found(Bug::ShareSpentTwice, "sales on both sides of a cut");
}

#[test]
fn a_share_that_is_inherited_without_reports_is_found() {
    assert_found(Bug::InheritedUnreported, "a share on an old copy");
}

#[test]
fn a_void_version_that_is_accepted_is_found() {
    assert_found(Bug::VoidVersionAccepted, "a void version after a collection");
}

#[test]
fn a_deadline_that_is_judged_late_is_found() {
    assert_found(Bug::DeadlineJudgedLate, "leases that are renewed late");
}

#[test]
fn a_key_that_is_forgotten_once_it_is_on_disk_is_found() {
    assert_found(Bug::StoredKeyForgotten, "keys that are only on disk");
}

#[test]
fn a_start_id_that_is_repeated_is_found() {
    assert_found(Bug::StartIdRepeated, "a move to a copy and back");
}

#[test]
fn a_region_that_serves_beyond_a_cut_is_found() {
    assert_found(Bug::LowCutIgnored, "followers put back while their home is down");
}

#[test]
fn a_clock_that_is_used_although_it_is_outvoted_is_found() {
    assert_found(Bug::OutvotedClockUsed, "retries under a clock that is outvoted");
}

#[test]
fn a_stamp_that_spreads_to_other_items_is_found() {
    assert_found(Bug::StampSpread, "a clock that is corrected");
}
