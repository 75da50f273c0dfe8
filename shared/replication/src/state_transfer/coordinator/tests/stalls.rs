//! These tests check which stalls start a transfer.

use tombolo_causality::{Dot, ReplicaId};

use super::*;
use crate::fixtures::replica_id;
use crate::{Loss, LossCause, LossRecord};

const MINUTE: u64 = 60 * SECOND;

/// Returns a world in which both peers are ahead in the stream of `a`.
fn world() -> World {
    let mut world = World::new(None);
    world.peers[1].has = vector(&[("a", 9)]);
    world
}

fn stall(world: &mut World, cause: StallCause) -> Vec<TransferAction> {
    let origin = replica("a");
    let after = world.visible.get(&origin);
    world.handle(TransferEvent::Stalled(Stall { origin, after, cause }))
}

fn unanswered(peers: &[&str]) -> StallCause {
    StallCause::Unanswered(peers.iter().map(|name| region(name)).collect())
}

fn held_by(name: &str) -> StallCause {
    StallCause::BehindHorizon(region(name))
}

/// Applies the record that the replica `by` has written about the region `of`.
fn record(world: &mut World, of: &str, cause: LossCause, by: ReplicaId) {
    let loss = Loss { at_ms: 1, region: region(of), cause };
    world.losses.add(LossRecord::new(loss, Dot::new(by, 1), &world.visible));
    world.visible.raise(by, 1);
}

/// Lets `a` come back as its `nth` incarnation, and record that.
fn come_back(world: &mut World, nth: u64, cause: LossCause) {
    world.peers[0].replica = Some(replica_id("a", nth));
    record(world, "a", cause, replica_id("a", nth));
}

fn transfer_from(from: &str) -> [TransferAction; 2] {
    let report = TransferAction::ReportStall { from: region(from), origin: replica("a") };
    [report, pull_from(from, 1, PartSelector::StateHead)]
}

/// Copies the state of a donor that is at `seq`, and adopts it. Its last part has seen the changes through `seen`.
fn copy(world: &mut World, seq: u64, seen: u64) {
    let theirs = [("a", seq)];
    world.handle(pulled(1, &theirs, PartContent::StateHead(head(&theirs))));
    world.later(2 * SECOND);
    world.handle(TransferEvent::Merged);
    world.handle(pulled(2, &[("a", seen)], requests()));
    world.handle(TransferEvent::Merged);
    world.visible.raise(replica("a"), seq);
    world.handle(TransferEvent::Adopted);
    world.handle(TransferEvent::Poll);
}

#[test]
fn a_stall_starts_a_transfer_once_no_other_peer_may_ship() {
    let mut world = world();
    assert_eq!(stall(&mut world, unanswered(&["b"])), [], "the link of `a` may be slow or paused");
    world.peers[0].may_ship = false;
    assert_eq!(stall(&mut world, unanswered(&["b"])), transfer_from("b"));
    assert_eq!(stall(&mut world, unanswered(&["b"])), [], "the transfer is running");
}

#[test]
fn a_stall_starts_no_transfer_on_a_full_disk_or_without_a_donor() {
    let mut world = world();
    world.is_impaired = true;
    assert_eq!(stall(&mut world, unanswered(&["a", "b"])), []);
    world.is_impaired = false;
    world.peers[0].is_usable = false;
    world.peers[1].is_usable = false;
    assert_eq!(stall(&mut world, unanswered(&["a", "b"])), []);
    world.peers[1].is_usable = true;
    assert_eq!(world.later(SECOND), [], "the log may deliver now");
    assert_eq!(stall(&mut world, unanswered(&["a", "b"])), transfer_from("b"));
}

#[test]
fn a_stream_that_has_moved_since_its_stall_starts_no_transfer() {
    let late = Stall { origin: replica("a"), after: 0, cause: unanswered(&["a", "b"]) };
    assert_eq!(world().handle(TransferEvent::Stalled(late)), []);
}

#[test]
fn a_change_behind_the_horizon_starts_a_transfer_only_if_its_author_cannot_recover_it() {
    let mut world = world();
    assert_eq!(stall(&mut world, held_by("b")), [], "its incarnation still runs");
    world.peers[0].replica = Some(replica_id("a", 2));
    assert_eq!(stall(&mut world, held_by("b")), [], "no record rules a recovery out");
    come_back(&mut world, 2, LossCause::Empty);
    assert_eq!(stall(&mut world, held_by("a")), [], "the author has the change");
    world.peers[0].is_usable = false;
    assert_eq!(stall(&mut world, held_by("b")), [], "the author may be recovering it");
    world.peers[0].is_usable = true;
    assert_eq!(stall(&mut world, held_by("b")), transfer_from("b"));
}

#[test]
fn a_recovered_stream_starts_no_transfer_before_or_after_its_record() {
    let mut world = world();
    come_back(&mut world, 2, LossCause::Empty);
    world.peers[0].replica = Some(replica_id("a", 3));
    assert_eq!(stall(&mut world, held_by("b")), [], "the record is of an earlier directory");
    come_back(&mut world, 3, LossCause::Recovered);
    assert_eq!(stall(&mut world, held_by("b")), []);
    come_back(&mut world, 4, LossCause::Empty);
    assert_eq!(stall(&mut world, held_by("b")), [], "the members keep the rewritten changes");
    world.peers.remove(0);
    record(&mut world, "a", LossCause::Removed, replica("c"));
    assert_eq!(stall(&mut world, held_by("b")), []);
}

#[test]
fn a_region_takes_its_own_ended_stream_only_if_it_has_not_recovered_it() {
    for (cause, begins) in [(LossCause::Empty, true), (LossCause::Recovered, false)] {
        let mut world = World::new(None);
        let origin = replica_id("c", 7);
        world.peers[1].has.raise(origin, 3);
        let stalled = || TransferEvent::Stalled(Stall { origin, after: 0, cause: held_by("b") });
        assert_eq!(world.handle(stalled()), []);
        record(&mut world, "c", cause, replica("c"));
        assert_eq!(!world.handle(stalled()).is_empty(), begins, "{cause:?}");
    }
}

#[test]
fn an_orphaned_stream_starts_no_transfer_that_would_bring_a_recovered_one() {
    let mut world = world();
    world.peers.remove(0);
    record(&mut world, "a", LossCause::Removed, replica("c"));
    record(&mut world, "c", LossCause::Recovered, replica("c"));
    world.peers[0].has.raise(replica_id("c", 7), 3);
    assert_eq!(stall(&mut world, held_by("b")), []);
    world.peers[0].has = vector(&[("a", 9), ("b", 9)]);
    assert_eq!(stall(&mut world, held_by("b")), transfer_from("b"));
}

#[test]
fn the_pause_after_a_transfer_doubles_while_the_stream_stalls_again() {
    let mut world = world();
    world.peers[0].has = vector(&[("a", 99)]);
    let mut stall_after = |wait_ms| {
        world.now_ms += wait_ms;
        let begins = stall(&mut world, unanswered(&["a", "b"])) == transfer_from("a");
        if begins {
            let next = world.visible.get(&replica("a")) + 1;
            // The pause counts from the end of a long transfer.
            world.now_ms += 30 * MINUTE;
            copy(&mut world, next, next);
            assert!(!world.coordinator.is_suspended());
        }
        begins
    };
    assert!(stall_after(0));
    for minutes in [4, 8, 16, 32, 64, 128, 240, 240] {
        assert_eq!([stall_after(minutes * MINUTE - 1), stall_after(1)], [false, true], "{minutes}");
    }
    assert!(stall_after(480 * MINUTE));
    assert!(stall_after(4 * MINUTE), "the earlier transfers are forgotten");
}

#[test]
fn a_stall_at_the_end_of_a_transfer_starts_another_at_once() {
    let mut world = world();
    assert_eq!(stall(&mut world, unanswered(&["a", "b"])), transfer_from("a"));
    copy(&mut world, 5, 9);
    assert!(world.coordinator.is_suspended());
    assert_eq!(stall(&mut world, unanswered(&["a", "b"])), transfer_from("a"));
}
