//! These tests check when a stream counts as stalled. The region is `c`, and it lacks the changes of `a`.

use super::*;
use crate::fixtures::vector;
use crate::state_transfer::coordinator::StallCause;

struct World {
    intake: Intake,
    now_ms: u64,
    applied: VersionVector,
}

impl World {
    /// Returns a world in which each of `peers` has just reported that it is ahead.
    fn new(peers: &[&str]) -> Self {
        let mut world = Self { intake: intake("c"), now_ms: 0, applied: VersionVector::new() };
        assert_eq!(world.beat(1, peers), []);
        world
    }

    /// Lets `peers` send a heartbeat each second. Returns the outputs of the checks.
    fn beat(&mut self, seconds: u64, peers: &[&str]) -> Vec<Output> {
        let mut out = Vec::new();
        for _ in 0..seconds {
            self.now_ms += 1_000;
            for peer in peers.iter().map(|name| region(name)) {
                self.handle(Input::Heartbeat { peer, vector: vector(&[("a", 3)]) });
                out.extend(self.intake.check_stalls(self.now_ms, peer, &self.applied));
            }
        }
        out
    }

    fn handle(&mut self, input: Input) -> Vec<Output> {
        self.intake.handle(self.now_ms, input)
    }

    fn refuse(&mut self, peer: &str, cause: RefusalCause) {
        let peer = region(peer);
        self.intake.record_refused_change(self.now_ms, peer, Dot::new(replica("a"), 1), cause);
        self.handle(Input::Disconnected { peer });
    }
}

fn ask(peer: &str) -> Output {
    request(peer, "a", 0, 3)
}

fn stands_still(peer: &str) -> Output {
    Output::StandsStill { peer: region(peer), origin: replica("a"), after: 0 }
}

fn stalled(cause: StallCause) -> Output {
    Output::Stalled(Stall { origin: replica("a"), after: 0, cause })
}

fn unanswered(peers: &[&str]) -> Output {
    stalled(StallCause::Unanswered(peers.iter().map(|name| region(name)).collect()))
}

#[test]
fn each_peer_that_is_ahead_is_asked_after_a_minute_and_fails_after_another() {
    let peers = ["a", "b"];
    let mut world = World::new(&peers);
    assert_eq!(world.beat(59, &peers), []);
    assert_eq!(world.beat(1, &peers), [stands_still("a"), ask("a"), stands_still("b"), ask("b")]);
    assert_eq!(world.beat(59, &peers), []);
    assert_eq!(world.beat(1, &peers), [ask("a"), unanswered(&["a"]), ask("b"), unanswered(&peers)]);
    assert_eq!(world.beat(60, &["b"]), [ask("b"), unanswered(&["b"])], "`a` may be sending");
}

#[test]
fn the_first_peer_to_answer_is_asked_for_the_rest() {
    let peers = ["a", "b"];
    let mut world = World::new(&peers);
    world.beat(60, &peers);
    let first = [change("a", 1, &[])];
    let expected = [Output::Apply(delivered("b", &first)), request("b", "a", 1, 3)];
    assert_eq!(world.handle(received("b", &first)), expected);
    assert_eq!(world.handle(received("a", &first)), []);
    world.applied = vector(&[("a", 1)]);
    assert_eq!(world.beat(60, &peers), [], "the stream has moved");
}

#[test]
fn a_peer_does_not_fail_while_its_link_is_busy() {
    let mut world = World::new(&["b"]);
    world.beat(60, &["b"]);
    // The answer may be queued behind another stream.
    world.beat(1, &["b"]);
    world.handle(received("b", &[change("b", 1, &[])]));
    assert_eq!(world.beat(59, &["b"]), [ask("b")]);
    // A large frame holds the heartbeats up.
    world.beat(600, &[]);
    assert_eq!(world.beat(60, &["b"]), [ask("b")]);
    assert_eq!(world.beat(1, &["b"]), [ask("b"), unanswered(&["b"])]);
}

#[test]
fn a_busy_peer_fails_if_it_reports_a_truncated_log() {
    let mut world = World::new(&["b"]);
    world.beat(61, &["b"]);
    world.handle(Input::OutOfLog(EndOfLog { peer: region("b"), origin: replica("a"), after: 0 }));
    world.handle(received("b", &[change("b", 1, &[])]));
    assert_eq!(world.beat(59, &["b"]), [ask("b"), unanswered(&["b"])]);
}

#[test]
fn a_pause_starts_the_wait_again() {
    let mut world = World::new(&["a"]);
    world.beat(119, &["a"]);
    world.handle(Input::Disconnected { peer: region("a") });
    assert_eq!(world.beat(60, &["a"]), []);
    assert_eq!(world.beat(1, &["a"]), [stands_still("a"), ask("a")]);
}

#[test]
fn a_change_that_waits_for_the_disk_or_for_another_stream_is_no_stall() {
    for deps in [&[][..], &[("b", 1)]] {
        let mut world = World::new(&["a"]);
        world.handle(received("a", &[change("a", 1, deps)]));
        assert_eq!(world.beat(600, &["a"]), []);
    }
}

#[test]
fn a_fork_or_a_full_quarantine_is_no_stall() {
    let mut world = World::new(&["b"]);
    let changes = vec![change("a", 1, &[])];
    let batch = Batch { origin: replica("a"), hash_before: RunningHash([1; 16]), changes };
    let refused = world.handle(Input::Received { peer: region("b"), batch });
    assert!(matches!(refused[..], [Output::Refuse { reason: BatchRefusal::Forked { .. }, .. }]));
    assert_eq!(world.beat(600, &["b"]), []);

    let mut world = World::new(&["b"]);
    for cause in [RefusalCause::BehindHorizon, RefusalCause::NeedsOperator].repeat(2) {
        world.refuse("b", cause);
        assert_eq!(world.beat(100, &["b"]), []);
    }
}

#[test]
fn a_change_behind_the_horizon_is_reported_after_two_minutes_of_refusals() {
    let mut world = World::new(&["b"]);
    for _ in 0..7 {
        world.refuse("b", RefusalCause::BehindHorizon);
        assert_eq!(world.beat(17, &["b"]), []);
    }
    assert_eq!(world.beat(1, &["b"]), [stalled(StallCause::BehindHorizon(region("b")))]);
    world.applied = vector(&[("a", 3)]);
    assert_eq!(world.beat(600, &["b"]), []);
}
