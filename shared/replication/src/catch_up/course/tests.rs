//! These tests check when a transfer starts, which donor it uses and how it retries.

use tombolo_causality::{Incarnation, ReplicaId};

use super::super::{EndOfLog, Head, NotAdopted, Pull, Seen, Wanted};
use super::*;
use crate::reconciler::Misfit;
use crate::{RunningHash, StreamPosition, Streams};

const SECOND: u64 = 1_000;

fn region(name: &str) -> RegionId {
    RegionId::new(name).unwrap()
}

fn replica(name: &str) -> ReplicaId {
    ReplicaId::new(region(name), Incarnation(1))
}

fn vector(entries: &[(&str, u64)]) -> VersionVector {
    entries.iter().map(|(name, seq)| (replica(name), *seq)).collect()
}

/// The coordinator of region `c` and its context.
struct World {
    course: Course,
    now_ms: u64,
    starts: u64,
    shown: VersionVector,
    peers: Vec<Peer>,
    adoptable: Result<(), NotAdopted>,
}

impl World {
    fn new(begun: Option<(RegionId, Goal)>) -> Self {
        let peers = ["a", "b"].map(|name| {
            let has = vector(&[(name, 9)]);
            Peer { region: region(name), is_usable: true, has }
        });
        Self {
            course: Course::resume(9, begun),
            now_ms: 0,
            starts: 0,
            shown: vector(&[("a", 1), ("c", 1)]),
            peers: peers.into(),
            adoptable: Ok(()),
        }
    }

    fn handle(&mut self, event: Event) -> Vec<Action> {
        let (now_ms, starts) = (self.now_ms, self.starts);
        let (shown, peers) = (&self.shown, &*self.peers);
        let here = Here { now_ms, starts, shown, peers, adoptable: &|_| self.adoptable };
        let mut actions = self.course.handle(&here, event);
        // These tests have no connection to close.
        actions.retain(|action| *action != Action::HangUp(None));
        actions
    }

    fn later(&mut self, by_ms: u64) -> Vec<Action> {
        self.now_ms += by_ms;
        self.handle(Event::Looked)
    }

    fn told(&mut self, peer: &str, origin: &str, after: u64) -> Vec<Action> {
        let (peer, origin) = (region(peer), replica(origin));
        self.handle(Event::OutOfLog(EndOfLog { peer, origin, after }))
    }
}

fn ask(from: &str, request: u64, what: Wanted) -> Action {
    Action::Ask { from: region(from), pull: Pull { request, what } }
}

fn head(entries: &[(&str, u64)]) -> Head {
    let at = |seq| StreamPosition { seq, hash: RunningHash([1; 16]) };
    let streams: Streams = entries.iter().map(|(name, seq)| (replica(name), at(*seq))).collect();
    Head { streams, ..Head::default() }
}

fn seen(entries: &[(&str, u64)]) -> Seen {
    Seen { streams: head(entries).streams, ..Seen::default() }
}

fn pulled(request: u64, entries: &[(&str, u64)], content: Content) -> Event {
    Event::Pulled(Pulled { request, until: seen(entries), content, is_last: true })
}

fn requests() -> Content {
    Content::Requests(Vec::new())
}

/// Starts a transfer from `from` and lets the wait for the log expire.
fn begun(world: &mut World, from: &str) -> Vec<Action> {
    assert_eq!(world.told(from, from, 1), [ask(from, 1, Wanted::Head)]);
    let theirs = [(from, 9)];
    assert_eq!(world.handle(pulled(1, &theirs, Content::Head(head(&theirs)))), []);
    assert!(!world.course.is_silent() && world.course.looks_out());
    world.later(2 * SECOND)
}

#[test]
fn from_the_first_part_until_all_is_shown_the_region_is_silent() {
    let mut world = World::new(None);
    let theirs = [("a", 9)];
    let (from, vector) = (region("a"), vector(&theirs));
    let remember = |is_adopted| {
        let goal = Goal { seen: seen(&theirs), is_adopted };
        Action::Remember { from, goal }
    };
    let giver = Giver { shows: vector.clone(), ..Giver::new(from) };
    let take = |content| Action::Take { content, giver: giver.clone() };
    let wanted = Wanted::Requests { after: None };
    let first = take(Content::Head(head(&theirs)));
    let expected = [remember(false), Action::FallSilent, first, ask("a", 2, wanted)];
    assert_eq!(begun(&mut world, "a"), expected);
    assert!(world.course.is_silent());
    assert_eq!(world.handle(Event::Taken), []);
    assert_eq!(world.handle(pulled(2, &theirs, requests())), [take(requests())]);
    assert_eq!(world.handle(Event::Taken), [Action::Adopt(head(&theirs))]);
    world.shown = self::vector(&[("a", 8)]);
    assert_eq!(world.handle(Event::Adopted), [remember(true)]);
    assert!(world.course.is_silent() && world.course.looks_out());
    assert_eq!(world.handle(Event::Looked), []);
    world.shown.join(&vector);
    assert_eq!(world.handle(Event::Looked), [Action::End]);
    assert!(!world.course.is_silent());
}

/// Its state could include a change that no other region can get.
#[test]
fn nothing_is_taken_of_a_region_that_was_removed_since_it_was_asked() {
    let mut world = World::new(None);
    world.told("a", "a", 1);
    let theirs = [("a", 9)];
    world.handle(pulled(1, &theirs, Content::Head(head(&theirs))));
    world.peers.remove(0);
    assert_eq!(world.later(2 * SECOND), []);
    assert!(!world.course.is_silent() && !world.course.looks_out());
}

/// Otherwise a donor restored from an old copy could keep its incarnation and reuse the dots that it
/// reported.
#[test]
fn what_a_peer_has_told_counts_at_once_and_what_was_asked_before_a_start_is_asked_again() {
    let mut world = World::new(None);
    assert_eq!(world.course.told(), Seen::default());
    world.told("a", "a", 1);
    let told = |request, entries| pulled(request, entries, Content::Head(head(entries)));
    world.starts += 1;
    assert_eq!(world.handle(told(1, &[("a", 9)])), []);
    assert_eq!(world.course.told(), Seen::default());
    assert_eq!(world.later(250), [ask("b", 1, Wanted::Head)]);
    world.handle(told(1, &[("a", 9)]));
    assert_eq!(world.course.told(), seen(&[("a", 9)]));

    // A part counts even before it is merged.
    let mut world = World::new(None);
    begun(&mut world, "a");
    assert_eq!(world.handle(pulled(2, &[("a", 10)], requests())), []);
    assert_eq!(world.course.told(), seen(&[("a", 10)]));
}

#[test]
fn where_the_log_brings_it_after_all_nothing_is_taken() {
    let mut world = World::new(None);
    world.told("a", "a", 1);
    let theirs = [("a", 9)];
    world.handle(pulled(1, &theirs, Content::Head(head(&theirs))));
    world.shown.join(&vector(&theirs));
    assert_eq!(world.handle(Event::Looked), []);
    assert!(!world.course.is_silent() && world.course.due_ms().is_none());
    // The earlier report is discarded.
    assert_eq!(world.later(60 * SECOND), []);
}

#[test]
fn of_a_third_regions_changes_all_who_can_be_asked_must_lack_them() {
    let mut world = World::new(None);
    assert_eq!(world.told("b", "a", 1), []);
    // A report about changes that are not missing is ignored.
    assert_eq!(world.told("a", "c", 0), []);
    assert_eq!(world.told("a", "a", 1), [ask("a", 1, Wanted::Head)]);
    let mut world = World::new(None);
    world.peers.iter_mut().for_each(|peer| peer.has = vector(&[("d", 9)]));
    assert_eq!(world.told("a", "d", 3), []);
    assert_eq!(world.told("b", "d", 5), [], "a may have what follows 5");
    world.peers[0].is_usable = false;
    assert_eq!(world.handle(Event::Looked), [ask("b", 1, Wanted::Head)]);
    // A peer that is not ahead in the stream cannot help.
    let mut world = World::new(None);
    world.peers[0].has = vector(&[("d", 9)]);
    assert_eq!(world.told("a", "d", 3), [ask("a", 1, Wanted::Head)]);
}

/// The peer reports a truncated log and then loses its directory.
#[test]
fn whoever_has_lost_what_its_log_lacked_is_asked_for_nothing() {
    let mut world = World::new(None);
    world.peers[0].has = vector(&[]);
    assert_eq!(world.told("a", "a", 1), []);
    // The peer may have just received the changes. Its next heartbeat reports them.
    assert_eq!(world.course.due_ms(), Some(SECOND));
    world.peers[0].has = vector(&[("a", 2)]);
    assert_eq!(world.later(SECOND), [ask("a", 1, Wanted::Head)]);
}

/// The donor's disk fails before any log has delivered its changes.
#[test]
fn what_everybody_has_lost_ends_with_what_was_taken_of_it() {
    let goal = Goal { seen: seen(&[("a", 9), ("b", 5)]), is_adopted: true };
    let mut world = World::new(Some((region("a"), goal)));
    world.peers[0].has = vector(&[("b", 3)]);
    world.peers[1].has = vector(&[("b", 9)]);
    world.peers[1].is_usable = false;
    assert_eq!(world.handle(Event::Looked), []);
    assert_eq!(world.later(60 * SECOND), [], "nobody knows what b has");
    world.peers[1].is_usable = true;
    assert_eq!(world.handle(Event::Looked), []);
    assert_eq!(world.later(9 * SECOND), []);
    // Each peer may hold other parts of the lost changes, even if it was a donor before.
    assert_eq!(world.later(SECOND), [ask("a", 1, Wanted::Head)]);
    let mut next = Vec::new();
    for _ in ["a", "b"] {
        world.handle(pulled(1, &[("b", 2)], Content::Head(head(&[("b", 2)]))));
        world.handle(Event::Taken);
        world.handle(pulled(2, &[("b", 2)], requests()));
        world.handle(Event::Taken);
        next.extend(world.handle(Event::Adopted).pop());
    }
    assert_eq!(next, [ask("b", 1, Wanted::Head), Action::GiveUp(seen(&[("a", 9)]))]);
    assert_eq!(world.later(60 * SECOND), [], "the leader has not answered yet");
    world.shown = vector(&[("a", 9)]);
    assert_eq!(world.handle(Event::GivenUp), []);
    assert!(world.course.is_silent());
    world.shown = vector(&[("a", 9), ("b", 5)]);
    assert_eq!(world.handle(Event::Looked), [Action::End]);
}

/// `b` replaces the unreachable `a` as the donor, but has nothing new.
#[test]
fn what_one_peer_does_not_have_is_not_denied_of_another() {
    let mut world = World::new(None);
    world.told("a", "a", 1);
    world.handle(Event::Lost);
    assert_eq!(world.later(250), [ask("b", 1, Wanted::Head)]);
    world.handle(pulled(1, &[("a", 1)], Content::Head(head(&[("a", 1)]))));
    assert_eq!(world.later(SECOND), [ask("a", 1, Wanted::Head)]);
}

#[test]
fn a_lost_connection_is_made_again_ever_later_and_what_was_taken_stays() {
    let mut world = World::new(None);
    begun(&mut world, "a");
    world.handle(Event::Taken);
    let again = |request| ask("a", request, Wanted::Requests { after: None });
    assert_eq!(world.handle(Event::Lost), []);
    assert_eq!(world.course.due_ms(), Some(world.now_ms + 250));
    assert_eq!(world.later(249), []);
    assert_eq!(world.later(1), [again(3)]);
    world.handle(Event::Lost);
    assert_eq!(world.later(250), []);
    assert_eq!(world.later(250), [again(4)]);

    // Another peer replaces a donor that stays unreachable.
    world.peers[0].is_usable = false;
    let mut asked = (0..9).map(|_| {
        world.handle(Event::Lost);
        world.later(15 * SECOND)
    });
    assert!(asked.any(|actions| actions == [ask("b", 1, Wanted::Head)]));
    drop(asked);
    assert!(world.course.is_silent());
}

/// The donor may have lost its directory, or may be catching up itself after a restore from a backup.
#[test]
fn who_shows_less_than_its_first_part_told_of_is_given_up_for_another() {
    let mut world = World::new(None);
    begun(&mut world, "a");
    world.handle(Event::Taken);
    world.handle(Event::Lost);
    let again = ask("a", 3, Wanted::Requests { after: None });
    assert_eq!(world.later(250), [again]);
    assert_eq!(world.handle(Event::Welcomed(vector(&[("a", 9), ("b", 1)]))), []);
    let less = Event::Welcomed(vector(&[("a", 8), ("b", 1)]));
    assert_eq!(world.handle(less), [Action::HangUp(Some(BrokenOff::ShowsLess))]);
    assert_eq!(world.later(SECOND), [ask("b", 1, Wanted::Head)]);
}

/// It could send a tombstone that the first donor has collected, which would become a conflict.
#[test]
fn who_is_behind_what_was_taken_of_another_is_not_asked_for_the_rest() {
    let misfit = || pulled(2, &[("a", 9)], Content::NoSuchTable);
    let shows_less = [Action::HangUp(Some(BrokenOff::ShowsLess))];
    let mut world = World::new(None);
    begun(&mut world, "a");
    world.handle(Event::Taken);
    world.handle(misfit());
    assert_eq!(world.later(SECOND), [ask("b", 1, Wanted::Head)]);
    let behind = || Event::Welcomed(vector(&[("a", 8), ("b", 9)]));
    assert_eq!(world.handle(behind()), shows_less);
    assert_eq!(world.later(SECOND), [ask("a", 1, Wanted::Head)]);
    assert_eq!(world.handle(Event::Welcomed(vector(&[("a", 9)]))), []);

    // Once no peer has those changes, any peer qualifies.
    world.handle(misfit());
    world.peers[0].has = vector(&[]);
    assert_eq!(world.later(SECOND), [ask("b", 1, Wanted::Head)]);
    assert_eq!(world.handle(behind()), shows_less);
    assert_eq!(world.later(10 * SECOND), [ask("a", 1, Wanted::Head)]);
    assert_eq!(world.handle(behind()), []);
}

/// After an earlier adoption, a lagging donor could still send a tombstone that the last donor has collected.
#[test]
fn what_is_taken_after_streams_were_adopted_is_whole_before_the_log_goes_on() {
    let goal = Goal { seen: seen(&[("a", 9)]), is_adopted: true };
    let mut world = World::new(Some((region("a"), goal)));
    world.handle(Event::Looked);
    assert_eq!(world.told("b", "b", 0), [ask("b", 1, Wanted::Head)]);
    let theirs = [("a", 9), ("b", 9)];
    let actions = world.handle(pulled(1, &theirs, Content::Head(head(&theirs))));
    let goal = Goal { seen: seen(&theirs), is_adopted: false };
    let begins = [Action::Remember { from: region("b"), goal }, Action::FallSilent];
    assert_eq!(actions[..2], begins);
    world.handle(Event::Taken);
    let because = BrokenOff::Misfit(Misfit { what: "a part" });
    let misfit = pulled(2, &theirs, Content::NoSuchTable);
    assert_eq!(world.handle(misfit), [Action::HangUp(Some(because))]);
    assert_eq!(world.later(SECOND), [ask("a", 1, Wanted::Head)]);
    let behind = Event::Welcomed(vector(&[("a", 9), ("b", 8)]));
    assert_eq!(world.handle(behind), [Action::HangUp(Some(BrokenOff::ShowsLess))]);
}

#[test]
fn as_long_as_nothing_was_taken_any_peer_will_do() {
    let mut world = World::new(Some((region("a"), Goal::default())));
    assert!(world.course.is_silent());
    assert_eq!(world.handle(Event::Looked), [ask("a", 1, Wanted::Head)]);
    world.handle(Event::Lost);
    assert_eq!(world.later(250), [ask("b", 1, Wanted::Head)]);
}

#[test]
fn what_cannot_be_taken_is_taken_of_another_once_the_leader_has_answered() {
    let mut world = World::new(None);
    begun(&mut world, "a");
    let because = BrokenOff::Misfit(Misfit { what: "a part" });
    let misfit = pulled(2, &[("a", 9)], Content::NoSuchTable);
    assert_eq!(world.handle(misfit), [Action::HangUp(Some(because))]);
    assert_eq!(world.later(SECOND), [], "the leader still takes the first part");
    assert_eq!(world.handle(Event::Taken), [ask("b", 1, Wanted::Head)]);

    let mut world = World::new(None);
    world.adoptable = Err(NotAdopted::Forked { origin: replica("a") });
    let because = BrokenOff::NotAdopted(NotAdopted::Forked { origin: replica("a") });
    assert_eq!(begun(&mut world, "a"), [Action::HangUp(Some(because))]);
    assert!(!world.course.is_silent());
    assert_eq!(world.later(SECOND), [ask("b", 1, Wanted::Head)]);
}

#[test]
fn after_a_restart_it_goes_on_and_where_the_log_ends_again_it_begins_anew() {
    let goal = Goal { seen: seen(&[("a", 9)]), is_adopted: true };
    let mut world = World::new(Some((region("a"), goal)));
    assert_eq!(world.handle(Event::Looked), []);
    assert!(world.course.is_silent() && world.course.looks_out());
    assert_eq!(world.told("b", "b", 0), [ask("b", 1, Wanted::Head)]);
    // The earlier goal still applies.
    world.handle(pulled(1, &[("b", 2)], Content::Head(head(&[("b", 2)]))));
    world.handle(Event::Taken);
    world.handle(pulled(2, &[("b", 2)], requests()));
    world.handle(Event::Taken);
    world.shown = vector(&[("b", 2)]);
    let goal = Goal { seen: seen(&[("a", 9), ("b", 2)]), is_adopted: true };
    assert_eq!(world.handle(Event::Adopted), [Action::Remember { from: region("b"), goal }]);
    world.shown = vector(&[("a", 9), ("b", 2)]);
    assert_eq!(world.handle(Event::Looked), [Action::End]);
}
