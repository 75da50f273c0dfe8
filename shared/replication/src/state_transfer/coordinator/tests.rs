//! These tests check when a transfer starts, which donor it uses and how it retries.

mod spooling;
mod stalls;

use super::super::{AdoptionError, CausalBound, EndOfLog, PartSelector, Pull, PullAll, StateHead};
use super::*;
use crate::fixtures::{region, replica, vector};
use crate::reconciler::UnexpectedResponse;
use crate::state_transfer::Donor;
use crate::{LossRecords, RunningHash, StreamPosition, Streams};

const SECOND: u64 = 1_000;

/// The coordinator of region `c` and its context.
struct World {
    coordinator: TransferCoordinator,
    now_ms: u64,
    starts: u64,
    visible: VersionVector,
    losses: LossRecords,
    is_impaired: bool,
    peers: Vec<DonorCandidate>,
    adoptable: Result<(), AdoptionError>,
    /// False if the spool's actions are hidden, and each replay ends at once.
    shows_spool: bool,
}

impl World {
    fn new(persisted: Option<(RegionId, TransferGoal)>) -> Self {
        let peers = ["a", "b"].map(|name| {
            let has = vector(&[(name, 9)]);
            let replica = Some(replica(name));
            DonorCandidate { region: region(name), replica, is_usable: true, may_ship: true, has }
        });
        Self {
            coordinator: TransferCoordinator::resume(9, persisted),
            now_ms: 0,
            starts: 0,
            visible: vector(&[("a", 1), ("c", 1)]),
            losses: LossRecords::default(),
            is_impaired: false,
            peers: peers.into(),
            adoptable: Ok(()),
            shows_spool: false,
        }
    }

    fn handle(&mut self, event: TransferEvent) -> Vec<TransferAction> {
        let now_ms = self.now_ms;
        let starts = self.starts;
        let visible = &self.visible;
        let peers = &*self.peers;
        let context = TransferContext {
            now_ms,
            starts,
            own: replica("c"),
            visible,
            losses: &self.losses,
            is_impaired: self.is_impaired,
            peers,
            adoptable: &|_| self.adoptable,
        };
        let mut actions = self.coordinator.handle(&context, event);
        // These tests have no connection to close.
        actions.retain(|action| *action != TransferAction::Disconnect(None));
        if !self.shows_spool {
            if actions.pop_if(|it| matches!(it, TransferAction::Replay { .. })).is_some() {
                actions.extend(self.handle(TransferEvent::Replayed));
            }
            actions.retain(|action| {
                !matches!(action, TransferAction::Follow { .. } | TransferAction::DiscardSpool)
            });
        }
        actions
    }

    fn later(&mut self, by_ms: u64) -> Vec<TransferAction> {
        self.now_ms += by_ms;
        self.handle(TransferEvent::Poll)
    }

    fn report(&mut self, peer: &str, origin: &str, after: u64) -> Vec<TransferAction> {
        let peer = region(peer);
        let origin = replica(origin);
        self.handle(TransferEvent::OutOfLog(EndOfLog { peer, origin, after }))
    }
}

fn pull_from(from: &str, request: u64, part: PartSelector) -> TransferAction {
    TransferAction::Request { from: region(from), pull: Pull { request, part } }
}

fn pull_records(request: u64) -> TransferAction {
    let pulls = PullAll { request, parts: vec![PartSelector::Requests { after: None }] };
    TransferAction::RequestAll { from: region("a"), pulls }
}

fn head(entries: &[(&str, u64)]) -> StateHead {
    let at = |seq| StreamPosition { seq, hash: RunningHash([1; 16]) };
    let streams: Streams = entries.iter().map(|(name, seq)| (replica(name), at(*seq))).collect();
    StateHead { streams, ..StateHead::default() }
}

fn seen(entries: &[(&str, u64)]) -> CausalBound {
    CausalBound { streams: head(entries).streams, ..CausalBound::default() }
}

fn pulled(request: u64, entries: &[(&str, u64)], content: PartContent) -> TransferEvent {
    TransferEvent::Pulled(Pulled { request, until: seen(entries), content, is_last: true })
}

fn requests() -> PartContent {
    PartContent::Requests(Vec::new())
}

/// Starts a transfer from `from` and lets the wait for the log expire.
fn start_transfer(world: &mut World, from: &str) -> Vec<TransferAction> {
    assert_eq!(world.report(from, from, 1), [pull_from(from, 1, PartSelector::StateHead)]);
    let theirs = [(from, 9)];
    assert_eq!(world.handle(pulled(1, &theirs, PartContent::StateHead(head(&theirs)))), []);
    assert!(!world.coordinator.is_suspended() && world.coordinator.watches_visibility());
    world.later(2 * SECOND)
}

#[test]
fn the_region_is_suspended_from_the_first_part_until_the_goal() {
    let mut world = World::new(None);
    let theirs = [("a", 9)];
    let from = region("a");
    let vector = vector(&theirs);
    let persist = |is_adopted| {
        let goal = TransferGoal { seen: seen(&theirs), is_adopted };
        TransferAction::Persist { from, goal }
    };
    let donor = Donor { visible: vector.clone(), ..Donor::new(from) };
    let merge = |content| TransferAction::Merge { content, donor: donor.clone() };
    let first = merge(PartContent::StateHead(head(&theirs)));
    let expected = [persist(false), TransferAction::Suspend, first, pull_records(2)];
    assert_eq!(start_transfer(&mut world, "a"), expected);
    assert!(world.coordinator.is_suspended());
    assert_eq!(world.handle(TransferEvent::Merged), []);
    assert_eq!(world.handle(pulled(2, &theirs, requests())), [merge(requests())]);
    assert_eq!(world.handle(TransferEvent::Merged), [TransferAction::Adopt(head(&theirs))]);
    world.visible = self::vector(&[("a", 8)]);
    assert_eq!(world.handle(TransferEvent::Adopted), [persist(true)]);
    assert!(world.coordinator.is_suspended() && world.coordinator.watches_visibility());
    assert_eq!(world.handle(TransferEvent::Poll), []);
    world.visible.join(&vector);
    assert_eq!(world.handle(TransferEvent::Poll), [TransferAction::End]);
    assert!(!world.coordinator.is_suspended());
}

/// Its state could include a change that no other region can get.
#[test]
fn the_state_of_a_removed_donor_is_not_merged() {
    let mut world = World::new(None);
    world.report("a", "a", 1);
    let theirs = [("a", 9)];
    world.handle(pulled(1, &theirs, PartContent::StateHead(head(&theirs))));
    world.peers.remove(0);
    assert_eq!(world.later(2 * SECOND), []);
    assert!(!world.coordinator.is_suspended() && !world.coordinator.watches_visibility());
}

/// Otherwise a donor restored from an old copy could keep its incarnation and reuse the dots that it
/// reported.
#[test]
fn reports_count_at_once_and_pulls_sent_before_a_start_are_repeated() {
    let mut world = World::new(None);
    assert_eq!(world.coordinator.reported(), CausalBound::default());
    world.report("a", "a", 1);
    let report = |request, entries| pulled(request, entries, PartContent::StateHead(head(entries)));
    world.starts += 1;
    assert_eq!(world.handle(report(1, &[("a", 9)])), []);
    assert_eq!(world.coordinator.reported(), CausalBound::default());
    assert_eq!(world.later(250), [pull_from("b", 1, PartSelector::StateHead)]);
    world.handle(report(1, &[("a", 9)]));
    assert_eq!(world.coordinator.reported(), seen(&[("a", 9)]));

    // A part counts even before it is merged.
    let mut world = World::new(None);
    start_transfer(&mut world, "a");
    assert_eq!(world.handle(pulled(2, &[("a", 10)], requests())), []);
    assert_eq!(world.coordinator.reported(), seen(&[("a", 10)]));
}

#[test]
fn the_transfer_is_cancelled_if_the_log_delivers() {
    let mut world = World::new(None);
    world.report("a", "a", 1);
    let theirs = [("a", 9)];
    world.handle(pulled(1, &theirs, PartContent::StateHead(head(&theirs))));
    world.visible.join(&vector(&theirs));
    assert_eq!(world.handle(TransferEvent::Poll), []);
    assert!(!world.coordinator.is_suspended() && world.coordinator.due_ms().is_none());
    // The earlier report is discarded.
    assert_eq!(world.later(60 * SECOND), []);
}

#[test]
fn a_relayed_stream_needs_a_transfer_only_if_no_reachable_log_has_it() {
    let mut world = World::new(None);
    assert_eq!(world.report("b", "a", 1), []);
    // A report about changes that are not missing is ignored.
    assert_eq!(world.report("a", "c", 0), []);
    assert_eq!(world.report("a", "a", 1), [pull_from("a", 1, PartSelector::StateHead)]);
    let mut world = World::new(None);
    world.peers.iter_mut().for_each(|peer| peer.has = vector(&[("d", 9)]));
    assert_eq!(world.report("a", "d", 3), []);
    assert_eq!(world.report("b", "d", 5), [], "a may have what follows 5");
    world.peers[0].is_usable = false;
    assert_eq!(world.handle(TransferEvent::Poll), [pull_from("b", 1, PartSelector::StateHead)]);
    // A peer that is not ahead in the stream cannot help.
    let mut world = World::new(None);
    world.peers[0].has = vector(&[("d", 9)]);
    assert_eq!(world.report("a", "d", 3), [pull_from("a", 1, PartSelector::StateHead)]);
}

/// The peer reports a truncated log and then loses its directory.
#[test]
fn a_peer_that_lost_the_changes_is_no_donor() {
    let mut world = World::new(None);
    world.peers[0].has = vector(&[]);
    assert_eq!(world.report("a", "a", 1), []);
    // The peer may have just received the changes. Its next heartbeat reports them.
    assert_eq!(world.coordinator.due_ms(), Some(SECOND));
    world.peers[0].has = vector(&[("a", 2)]);
    assert_eq!(world.later(SECOND), [pull_from("a", 1, PartSelector::StateHead)]);
}

/// The donor's disk fails before any log has delivered its changes.
#[test]
fn lost_changes_are_given_up_after_merging_every_peer() {
    let goal = TransferGoal { seen: seen(&[("a", 9), ("b", 5)]), is_adopted: true };
    let mut world = World::new(Some((region("a"), goal)));
    world.peers[0].has = vector(&[("b", 3)]);
    world.peers[1].has = vector(&[("b", 9)]);
    world.peers[1].is_usable = false;
    assert_eq!(world.handle(TransferEvent::Poll), []);
    assert_eq!(world.later(60 * SECOND), [], "nobody knows what b has");
    world.peers[1].is_usable = true;
    assert_eq!(world.handle(TransferEvent::Poll), []);
    assert_eq!(world.later(9 * SECOND), []);
    // Each peer may hold other parts of the lost changes, even if it was a donor before.
    assert_eq!(world.later(SECOND), [pull_from("a", 1, PartSelector::StateHead)]);
    let mut next = Vec::new();
    for _ in ["a", "b"] {
        world.handle(pulled(1, &[("b", 2)], PartContent::StateHead(head(&[("b", 2)]))));
        world.handle(TransferEvent::Merged);
        world.handle(pulled(2, &[("b", 2)], requests()));
        world.handle(TransferEvent::Merged);
        next.extend(world.handle(TransferEvent::Adopted).pop());
    }
    assert_eq!(
        next,
        [pull_from("b", 1, PartSelector::StateHead), TransferAction::GiveUp(seen(&[("a", 9)]))]
    );
    assert_eq!(world.later(60 * SECOND), [], "the leader has not answered yet");
    world.visible = vector(&[("a", 9)]);
    assert_eq!(world.handle(TransferEvent::GivenUp), []);
    assert!(world.coordinator.is_suspended());
    world.visible = vector(&[("a", 9), ("b", 5)]);
    assert_eq!(world.handle(TransferEvent::Poll), [TransferAction::End]);
}

/// `b` replaces the unreachable `a` as the donor, but has nothing new.
#[test]
fn a_cancelled_transfer_keeps_the_reports_of_other_peers() {
    let mut world = World::new(None);
    world.report("a", "a", 1);
    world.handle(TransferEvent::Disconnected);
    assert_eq!(world.later(250), [pull_from("b", 1, PartSelector::StateHead)]);
    world.handle(pulled(1, &[("a", 1)], PartContent::StateHead(head(&[("a", 1)]))));
    assert_eq!(world.later(SECOND), [pull_from("a", 1, PartSelector::StateHead)]);
}

#[test]
fn reconnection_backs_off_and_keeps_merged_parts() {
    let mut world = World::new(None);
    start_transfer(&mut world, "a");
    world.handle(TransferEvent::Merged);
    assert_eq!(world.handle(TransferEvent::Disconnected), []);
    assert_eq!(world.coordinator.due_ms(), Some(world.now_ms + 250));
    assert_eq!(world.later(249), []);
    assert_eq!(world.later(1), [pull_records(3)]);
    world.handle(TransferEvent::Disconnected);
    assert_eq!(world.later(250), []);
    assert_eq!(world.later(250), [pull_records(4)]);

    // Another peer replaces a donor that stays unreachable.
    world.peers[0].is_usable = false;
    let mut retries = (0..9).map(|_| {
        world.handle(TransferEvent::Disconnected);
        world.later(15 * SECOND)
    });
    assert!(retries.any(|actions| actions == [pull_from("b", 1, PartSelector::StateHead)]));
    drop(retries);
    assert!(world.coordinator.is_suspended());
}

#[test]
fn a_long_copy_waits_a_quarter_of_its_time_for_an_absent_donor() {
    let mut world = World::new(None);
    start_transfer(&mut world, "a");
    world.handle(TransferEvent::Merged);
    world.now_ms += 4_000 * SECOND;
    world.coordinator.attempt.as_mut().unwrap().hear(world.now_ms);
    world.peers[0].is_usable = false;
    let retries = (0..100).position(|_| {
        world.handle(TransferEvent::Disconnected);
        world.later(15 * SECOND) == [pull_from("b", 1, PartSelector::StateHead)]
    });
    assert_eq!(retries, Some(1_000 / 15));
}

#[test]
fn the_donor_of_a_starting_region_gets_time_to_start_too() {
    let mut world = World::new(Some((region("a"), TransferGoal::default())));
    world.handle(TransferEvent::Poll);
    let asked = [(); 4].map(|()| {
        world.handle(TransferEvent::Disconnected);
        world.later(2 * SECOND).contains(&pull_from("b", 1, PartSelector::StateHead))
    });
    assert_eq!(asked, [false, false, false, true]);
}

/// The donor may have lost its directory, or may be catching up itself after a restore from a backup.
#[test]
fn a_donor_behind_its_first_part_is_replaced() {
    let mut world = World::new(None);
    start_transfer(&mut world, "a");
    world.handle(TransferEvent::Merged);
    world.handle(TransferEvent::Disconnected);
    assert_eq!(world.later(250), [pull_records(3)]);
    assert_eq!(world.handle(TransferEvent::Welcomed(vector(&[("a", 9), ("b", 1)]))), []);
    let less = TransferEvent::Welcomed(vector(&[("a", 8), ("b", 1)]));
    assert_eq!(world.handle(less), [TransferAction::Disconnect(Some(AbortReason::DonorBehind))]);
    assert_eq!(world.later(SECOND), [pull_from("b", 1, PartSelector::StateHead)]);
}

/// It could send a tombstone that the first donor has collected, which would become a conflict.
#[test]
fn a_peer_behind_the_merged_parts_cannot_replace_the_donor() {
    let unexpected = || pulled(2, &[("a", 9)], PartContent::NoSuchTable);
    let donor_behind = [TransferAction::Disconnect(Some(AbortReason::DonorBehind))];
    let mut world = World::new(None);
    start_transfer(&mut world, "a");
    world.handle(TransferEvent::Merged);
    world.handle(unexpected());
    assert_eq!(world.later(SECOND), [pull_from("b", 1, PartSelector::StateHead)]);
    let behind = || TransferEvent::Welcomed(vector(&[("a", 8), ("b", 9)]));
    assert_eq!(world.handle(behind()), donor_behind);
    assert_eq!(world.later(SECOND), [pull_from("a", 1, PartSelector::StateHead)]);
    assert_eq!(world.handle(TransferEvent::Welcomed(vector(&[("a", 9)]))), []);

    // Once no peer has those changes, any peer qualifies.
    world.handle(unexpected());
    world.peers[0].has = vector(&[]);
    assert_eq!(world.later(SECOND), [pull_from("b", 1, PartSelector::StateHead)]);
    assert_eq!(world.handle(behind()), donor_behind);
    assert_eq!(world.later(10 * SECOND), [pull_from("a", 1, PartSelector::StateHead)]);
    assert_eq!(world.handle(behind()), []);
}

/// After an earlier adoption, a lagging donor could still send a tombstone that the last donor has collected.
#[test]
fn a_second_transfer_completes_before_the_log_resumes() {
    let goal = TransferGoal { seen: seen(&[("a", 9)]), is_adopted: true };
    let mut world = World::new(Some((region("a"), goal)));
    world.handle(TransferEvent::Poll);
    assert_eq!(world.report("b", "b", 0), [pull_from("b", 1, PartSelector::StateHead)]);
    let theirs = [("a", 9), ("b", 9)];
    let actions = world.handle(pulled(1, &theirs, PartContent::StateHead(head(&theirs))));
    let goal = TransferGoal { seen: seen(&theirs), is_adopted: false };
    let begins = [TransferAction::Persist { from: region("b"), goal }, TransferAction::Suspend];
    assert_eq!(actions[..2], begins);
    world.handle(TransferEvent::Merged);
    let reason = AbortReason::UnexpectedResponse(UnexpectedResponse { what: "a snapshot part" });
    let unexpected = pulled(2, &theirs, PartContent::NoSuchTable);
    assert_eq!(world.handle(unexpected), [TransferAction::Disconnect(Some(reason))]);
    assert_eq!(world.later(SECOND), [pull_from("a", 1, PartSelector::StateHead)]);
    let behind = TransferEvent::Welcomed(vector(&[("a", 9), ("b", 8)]));
    assert_eq!(world.handle(behind), [TransferAction::Disconnect(Some(AbortReason::DonorBehind))]);
}

#[test]
fn any_peer_qualifies_before_the_first_merge() {
    let mut world = World::new(Some((region("a"), TransferGoal::default())));
    assert!(world.coordinator.is_suspended());
    assert_eq!(world.handle(TransferEvent::Poll), [pull_from("a", 1, PartSelector::StateHead)]);
    for _ in 0..3 {
        world.handle(TransferEvent::Disconnected);
        world.later(2 * SECOND);
    }
    world.handle(TransferEvent::Disconnected);
    assert_eq!(world.later(2 * SECOND), [pull_from("b", 1, PartSelector::StateHead)]);
}

#[test]
fn an_aborted_transfer_switches_donors_after_the_leader_responds() {
    let mut world = World::new(None);
    start_transfer(&mut world, "a");
    let reason = AbortReason::UnexpectedResponse(UnexpectedResponse { what: "a snapshot part" });
    let unexpected = pulled(2, &[("a", 9)], PartContent::NoSuchTable);
    assert_eq!(world.handle(unexpected), [TransferAction::Disconnect(Some(reason))]);
    assert_eq!(world.later(SECOND), [], "the leader still takes the first part");
    assert_eq!(world.handle(TransferEvent::Merged), [pull_from("b", 1, PartSelector::StateHead)]);

    let mut world = World::new(None);
    world.adoptable = Err(AdoptionError::Forked { origin: replica("a") });
    let reason = AbortReason::NotAdopted(AdoptionError::Forked { origin: replica("a") });
    assert_eq!(start_transfer(&mut world, "a"), [TransferAction::Disconnect(Some(reason))]);
    assert!(!world.coordinator.is_suspended());
    assert_eq!(world.later(SECOND), [pull_from("b", 1, PartSelector::StateHead)]);
}

#[test]
fn a_resumed_transfer_restarts_if_the_log_is_truncated_again() {
    let goal = TransferGoal { seen: seen(&[("a", 9)]), is_adopted: true };
    let mut world = World::new(Some((region("a"), goal)));
    assert_eq!(world.handle(TransferEvent::Poll), []);
    assert!(world.coordinator.is_suspended() && world.coordinator.watches_visibility());
    assert_eq!(world.report("b", "b", 0), [pull_from("b", 1, PartSelector::StateHead)]);
    // The earlier goal still applies.
    world.handle(pulled(1, &[("b", 2)], PartContent::StateHead(head(&[("b", 2)]))));
    world.handle(TransferEvent::Merged);
    world.handle(pulled(2, &[("b", 2)], requests()));
    world.handle(TransferEvent::Merged);
    world.visible = vector(&[("b", 2)]);
    let goal = TransferGoal { seen: seen(&[("a", 9), ("b", 2)]), is_adopted: true };
    assert_eq!(
        world.handle(TransferEvent::Adopted),
        [TransferAction::Persist { from: region("b"), goal }]
    );
    world.visible = vector(&[("a", 9), ("b", 2)]);
    assert_eq!(world.handle(TransferEvent::Poll), [TransferAction::End]);
}
