//! These tests check which stalls start a transfer.

use super::*;
use crate::fixtures::replica_id;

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
    let held_by = |name| StallCause::BehindHorizon(region(name));
    let mut world = world();
    assert_eq!(stall(&mut world, held_by("b")), [], "its incarnation still runs");
    world.peers[0].replica = Some(replica_id("a", 2));
    assert_eq!(stall(&mut world, held_by("a")), [], "the author has only restarted");
    world.peers[0].is_usable = false;
    assert_eq!(stall(&mut world, held_by("b")), [], "the author may be recovering it");
    world.peers[0].is_usable = true;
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
