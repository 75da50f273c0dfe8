//! These tests check how a transfer spools and replays the donor's log.

use super::*;
use crate::state_transfer::TransferPhase;

const HEAD: &[(&str, u64)] = &[("a", 9)];

fn follow(entries: &[(&str, u64)]) -> TransferAction {
    TransferAction::Follow { from: region("a"), after: vector(entries) }
}

fn logged(origin: &str, after: u64, seq: u64) -> TransferEvent {
    let end = StreamPosition { seq, hash: RunningHash([1; 16]) };
    TransferEvent::Logged { origin: replica(origin), after, end }
}

/// Returns a world that has the first part of `a`, and waits for the log.
fn with_head() -> World {
    let mut world = World { shows_spool: true, ..World::new(None) };
    world.report("a", "a", 1);
    world.handle(TransferEvent::Welcomed(vector(HEAD)));
    let actions = world.handle(pulled(1, HEAD, PartContent::StateHead(head(HEAD))));
    assert_eq!(actions, [follow(&[("a", 9), ("c", 1)])]);
    world
}

fn copying() -> World {
    let mut world = with_head();
    assert_eq!(world.later(2 * SECOND).last(), Some(&pull_records(2)));
    world.handle(TransferEvent::Merged);
    world
}

/// Returns a world that has adopted change 9 of `a`, needs change 20, and has spooled up to change 30.
fn replaying() -> World {
    let mut world = copying();
    assert_eq!(world.handle(logged("a", 9, 30)), [TransferAction::Spool]);
    world.handle(pulled(2, &[("a", 20)], requests()));
    world.handle(TransferEvent::Merged);
    world.visible.join(&vector(HEAD));
    let replay = TransferAction::Replay { from: region("a") };
    assert_eq!(world.handle(TransferEvent::Adopted).last(), Some(&replay));
    world.peers[0].has = vector(&[("a", 40)]);
    world
}

#[test]
fn a_transfer_that_outlasts_the_journal_ends_by_one_copy() {
    let mut world = replaying();
    assert_eq!(world.report("a", "a", 9), []);
    // The goal is not enough, because the journal may not reach back to it either.
    world.visible.join(&vector(&[("a", 20)]));
    assert_eq!(world.report("a", "a", 20), []);
    assert_eq!(world.handle(logged("a", 30, 40)), [TransferAction::Spool]);
    world.visible.join(&vector(&[("a", 40)]));
    let ended = [TransferAction::DiscardSpool, TransferAction::End];
    assert_eq!(world.handle(TransferEvent::Replayed), ended);
    assert_eq!(world.later(60 * SECOND), []);
}

#[test]
fn a_spool_that_does_not_reach_the_journal_leads_to_another_copy() {
    let mut world = replaying();
    world.visible.join(&vector(&[("a", 15)]));
    assert_eq!(world.report("a", "a", 15), []);
    let again = [TransferAction::DiscardSpool, pull_from("a", 1, PartSelector::StateHead)];
    assert_eq!(world.handle(TransferEvent::Replayed), again);
}

#[test]
fn a_new_connection_continues_every_spooled_stream() {
    let mut world = copying();
    assert_eq!(world.handle(logged("a", 9, 12)), [TransferAction::Spool]);
    assert_eq!(world.handle(logged("b", 0, 4)), [TransferAction::Spool]);
    // A gap ends the connection.
    assert_eq!(world.handle(logged("b", 5, 6)), []);
    assert_eq!(world.later(250), [follow(&[("a", 12), ("b", 4), ("c", 1)]), pull_records(3)]);
}

#[test]
fn a_replay_keeps_its_donor_and_its_spool_while_the_donor_is_away() {
    let mut world = replaying();
    world.peers[0].is_usable = false;
    for _ in 0..9 {
        assert_eq!(world.handle(TransferEvent::Disconnected), []);
        assert_eq!(world.later(15 * SECOND), [follow(&[("a", 30), ("c", 1)])]);
    }
    assert_eq!(world.handle(TransferEvent::Welcomed(vector(&[]))), []);

    // The donor's return ends the backoff.
    world.handle(TransferEvent::Disconnected);
    assert_eq!(world.later(SECOND), []);
    world.peers[0].is_usable = true;
    assert_eq!(world.later(1), [follow(&[("a", 30), ("c", 1)])]);
}

/// Otherwise `b` could restart from an old copy and reuse dots that the replay then brings in.
#[test]
fn spooled_changes_are_reported_and_those_sent_before_a_start_are_dropped() {
    let mut world = copying();
    world.handle(logged("b", 0, 4));
    assert_eq!(world.coordinator.reported(), seen(&[("a", 9), ("b", 4)]));
    world.starts += 1;
    assert_eq!(world.handle(logged("b", 4, 5)), []);
    assert_eq!(world.coordinator.reported(), seen(&[("a", 9), ("b", 4)]));
}

#[test]
fn the_copy_goes_on_without_a_closed_spool() {
    let mut world = copying();
    assert_eq!(world.handle(TransferEvent::SpoolClosed), []);
    assert_eq!(world.later(250), [pull_records(3)]);

    // A spool that fails at once must not keep the copy from starting.
    let mut world = with_head();
    world.handle(TransferEvent::SpoolClosed);
    let actions = world.later(2 * SECOND);
    assert_eq!(actions[1], TransferAction::Suspend);
    assert_eq!(actions[3..], [pull_records(2)]);
}

#[test]
fn a_cancelled_or_aborted_transfer_deletes_its_spool() {
    let mut world = with_head();
    world.visible.join(&vector(HEAD));
    assert_eq!(world.handle(TransferEvent::Poll), [TransferAction::DiscardSpool]);

    let mut world = copying();
    let actions = world.handle(pulled(2, HEAD, PartContent::NoSuchTable));
    assert_eq!(actions[0], TransferAction::DiscardSpool);
}

#[test]
fn the_progress_counts_items_and_then_changes() {
    let shown =
        |world: &World| world.coordinator.progress().map(|at| (at.phase, at.done, at.total));
    assert_eq!(shown(&with_head()), None);
    let mut world = copying();
    world.handle(TransferEvent::Counted(70));
    world.later(SECOND);
    assert_eq!(shown(&world), Some((TransferPhase::Copying, 0, Some(70))));

    let mut world = replaying();
    world.visible.join(&vector(&[("a", 16)]));
    world.later(SECOND);
    assert_eq!(shown(&world), Some((TransferPhase::Replaying, 7, Some(21))));
    assert_eq!(world.coordinator.progress().unwrap().left_ms, Some(2 * SECOND));
}
