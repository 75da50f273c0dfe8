//! These tests check the exact outputs of the intake.

mod requests;
mod stalls;

use std::sync::Arc;

use tombolo_causality::{Dot, HybridTimestamp};

use super::stream::weight;
use super::*;
use crate::fixtures::{region, replica};
use crate::{Body, Change, StreamPosition};

const LIMITS: Limits = Limits {
    held_back_bytes_max: 100_000,
    silence_ms_max: 1_000,
    retry_ms: 1_000,
    refused_ms: 1_000,
    streams_max: 3,
};

pub(super) fn change(name: &str, seq: u64, deps: &[(&str, u64)]) -> SealedChange {
    let change = Change {
        dot: Dot::new(replica(name), seq),
        stamp: HybridTimestamp::new(1_000 + seq, 0),
        deps: Arc::new(deps.iter().map(|(n, s)| (replica(n), *s)).collect()),
        horizon: Arc::default(),
        body: Body::Stub(Vec::new()),
        idempotency: None,
        span: None,
        tentative: None,
    };
    let bytes = format!("{name}{seq}").into_bytes().into();
    SealedChange { change, bytes }
}

fn hash_before(first: &SealedChange) -> RunningHash {
    let dot = first.change.dot;
    (1..dot.seq).fold(RunningHash::default(), |hash, seq| {
        hash.after(format!("{}{seq}", dot.replica.region).as_bytes())
    })
}

fn received(peer: &str, changes: &[SealedChange]) -> Input {
    let batch = Batch {
        origin: changes[0].change.dot.replica,
        hash_before: hash_before(&changes[0]),
        changes: changes.to_vec(),
    };
    Input::Received { peer: region(peer), batch }
}

fn request(peer: &str, origin: &str, after: u64, up_to: u64) -> Output {
    Output::Request { peer: region(peer), origin: replica(origin), after, up_to }
}

fn intake(own: &str) -> Intake {
    Intake::new(replica(own), &Streams::default(), LIMITS)
}

fn at(name: &str, seq: u64) -> StreamPosition {
    let bytes = |seq| format!("{name}{seq}").into_bytes();
    (1..=seq).fold(StreamPosition::default(), |at, seq| at.after(&bytes(seq)))
}

fn delivered(sender: &str, changes: &[SealedChange]) -> Vec<DeliveredChange> {
    let delivered = |sealed: &SealedChange| {
        let before = hash_before(sealed);
        let step = HashStep { before, after: before.after(&sealed.bytes) };
        DeliveredChange { sender: region(sender), sealed: sealed.clone(), step }
    };
    changes.iter().map(delivered).collect()
}

fn apply(sender: &str, changes: &[SealedChange]) -> Output {
    Output::Apply(delivered(sender, changes))
}

fn apply_all(changes: &[Vec<DeliveredChange>; 2]) -> Output {
    Output::Apply(changes.concat())
}

fn handle(intake: &mut Intake, input: Input) -> Vec<Output> {
    let outputs = intake.handle(10, input);
    intake.check_invariants();
    outputs
}

#[test]
#[should_panic(expected = "a change is held back only for a missing dependency")]
fn a_change_that_is_held_back_without_cause_is_a_panic() {
    let mut c = intake("c");
    c.streams.entry(replica("b")).or_default().push(region("b"), change("b", 1, &[]));
    c.check_invariants();
}

#[test]
fn an_early_change_is_held_back_and_its_dependency_requested() {
    let mut c = intake("c");
    let question = change("a", 1, &[]);
    let answer = change("b", 1, &[("a", 1)]);

    let outputs = handle(&mut c, received("b", std::slice::from_ref(&answer)));
    assert_eq!(outputs, [request("b", "a", 0, 1)]);
    assert_eq!(c.held_bytes(), weight(&answer));

    // `b` relays the dependency, so a cut between `a` and `c` does not matter.
    let outputs = handle(&mut c, received("b", std::slice::from_ref(&question)));
    assert_eq!(outputs, [apply("b", &[question, answer])]);
    assert_eq!(c.held_bytes(), 0);
}

/// The encoding alone is about a seventh of the memory.
#[test]
fn held_back_changes_count_by_memory_use() {
    let mut c = intake("c");
    let one = change("b", 1, &[("a", 1)]);
    handle(&mut c, received("b", std::slice::from_ref(&one)));
    let decoded = size_of::<SealedChange>() + size_of::<Dot>();
    assert!(c.held_bytes() > decoded + one.bytes.len());
    handle(&mut c, received("b", &[change("b", 2, &[("a", 1)])]));
    assert_eq!(c.held_bytes(), 2 * weight(&one));
}

/// Otherwise a restarted region could reuse their dots.
#[test]
fn the_position_includes_held_back_changes_after_a_disconnection() {
    let mut c = intake("c");
    handle(&mut c, received("b", &[change("b", 1, &[("a", 1)])]));
    handle(&mut c, Input::Disconnected { peer: region("b") });
    assert_eq!(c.stream_position(&replica("b")), at("b", 1));
}

#[test]
fn a_change_with_met_deps_is_delivered_at_once() {
    let mut c = intake("c");
    let changes = [change("a", 1, &[]), change("a", 2, &[("c", 5)])];
    let outputs = handle(&mut c, received("a", &changes));
    assert_eq!(outputs, [apply("a", &changes)]);
}

#[test]
fn duplicates_are_ignored() {
    let mut c = intake("c");
    let [one, two, three] = [1, 2, 3].map(|seq| change("a", seq, &[]));
    handle(&mut c, received("a", &[one.clone(), two.clone()]));
    assert_eq!(handle(&mut c, received("a", &[one, two.clone()])), []);
    let outputs = handle(&mut c, received("b", &[two, three.clone()]));
    assert_eq!(outputs, [apply("b", &[three])]);
    assert_eq!(c.duplicates(), 3);
}

#[test]
fn a_gap_is_asked_for_and_nothing_beyond_it_is_kept() {
    let mut c = intake("c");
    let outputs = handle(&mut c, received("a", &[change("a", 3, &[])]));
    assert_eq!(outputs, [request("a", "a", 0, 3)]);
    assert_eq!(c.held_bytes(), 0);
    // The earlier changes may have been in flight. The dropped one is still requested.
    handle(&mut c, received("a", &[change("a", 1, &[]), change("a", 2, &[])]));
    let vector: VersionVector = [(replica("a"), 3)].into_iter().collect();
    let outputs = c.handle(2_000, Input::Heartbeat { peer: region("a"), vector });
    assert_eq!(outputs, [request("a", "a", 2, 3)]);
}

#[test]
fn forks_are_refused_in_adjacent_and_overlapping_batches() {
    let mut c = intake("c");
    let [one, two] = [1, 2].map(|seq| change("a", seq, &[]));
    handle(&mut c, received("a", std::slice::from_ref(&one)));
    let origin = replica("a");
    let forked =
        Output::Refuse { peer: region("a"), reason: BatchRefusal::Forked { origin, seq: 1 } };

    let batch = Batch { origin, hash_before: RunningHash([9; 16]), changes: vec![two] };
    let input = Input::Received { peer: region("a"), batch };
    assert_eq!(handle(&mut c, input), std::slice::from_ref(&forked));

    let mut other_one = one;
    other_one.bytes = Arc::from(*b"other");
    assert_eq!(handle(&mut c, received("a", &[other_one])), [forked]);
}

#[test]
fn batches_with_gaps_are_refused() {
    let mut c = intake("c");
    let origin = replica("a");
    let refuse = |reason| [Output::Refuse { peer: region("a"), reason }];

    let gap = [change("a", 1, &[]), change("a", 3, &[])];
    assert_eq!(handle(&mut c, received("a", &gap)), refuse(BatchRefusal::Malformed { origin }));
    let mixed = [change("a", 1, &[]), change("b", 2, &[])];
    assert_eq!(handle(&mut c, received("a", &mixed)), refuse(BatchRefusal::Malformed { origin }));
}

#[test]
fn the_own_stream_is_never_taken_from_others() {
    let own = replica("c");
    let streams = [(own, StreamPosition::default().after(b"c1"))].into_iter().collect();
    let mut c = Intake::new(own, &streams, LIMITS);
    assert_eq!(handle(&mut c, received("a", &[change("c", 1, &[])])), []);
    let reason = BatchRefusal::OwnFuture { origin: own, seq: 2 };
    let refused = [Output::Refuse { peer: region("a"), reason }];
    assert_eq!(handle(&mut c, received("a", &[change("c", 2, &[])])), refused);
}

#[test]
fn past_the_bound_the_furthest_is_dropped_and_asked_for_again() {
    let waiting: Vec<_> = (1..=3).map(|seq| change("b", seq, &[("a", 1)])).collect();
    let limits = Limits { held_back_bytes_max: 2 * weight(&waiting[0]), ..LIMITS };
    let mut c = Intake::new(replica("c"), &Streams::default(), limits);
    assert_eq!(handle(&mut c, received("b", &waiting)), [request("b", "a", 0, 1)]);
    assert_eq!(c.held_bytes(), limits.held_back_bytes_max);

    let question = change("a", 1, &[]);
    let outputs = handle(&mut c, received("a", std::slice::from_ref(&question)));
    let all = apply_all(&[delivered("a", &[question]), delivered("b", &waiting[..2])]);
    assert_eq!(outputs, [all, request("b", "b", 2, 3)]);
}

#[test]
fn dependants_are_dropped_before_their_dependencies() {
    let first = change("d", 1, &[]);
    let next = change("b", 1, &[("d", 1)]);
    let limits = Limits { held_back_bytes_max: weight(&next), ..LIMITS };
    let streams = [(replica("a"), at("a", 4))].into_iter().collect();
    let mut c = Intake::new(replica("c"), &streams, limits);
    handle(&mut c, received("a", &[change("a", 5, &[("b", 1)])]));
    // Only one of the two fits, and the other depends on this one.
    handle(&mut c, received("b", std::slice::from_ref(&next)));
    let outputs = handle(&mut c, received("d", std::slice::from_ref(&first)));
    assert_eq!(
        outputs,
        [apply_all(&[delivered("d", &[first]), delivered("b", &[next])]), request("a", "a", 4, 5)]
    );
}

#[test]
fn dropped_changes_are_requested_on_an_idle_stream() {
    let waiting: Vec<_> = (1..=3).map(|seq| change("b", seq, &[("a", 1)])).collect();
    let limits = Limits { held_back_bytes_max: 2 * weight(&waiting[0]), ..LIMITS };
    let mut c = Intake::new(replica("c"), &Streams::default(), limits);
    handle(&mut c, received("b", &waiting));
    // Delivery frees space.
    let outputs = handle(&mut c, received("a", &[change("a", 1, &[])]));
    assert_eq!(outputs[1..], [request("b", "b", 2, 3)]);
    let vector: VersionVector = [(replica("b"), 3)].into_iter().collect();
    let heartbeat = || Input::Heartbeat { peer: region("b"), vector: vector.clone() };
    assert_eq!(c.handle(900, heartbeat()), []);
    assert_eq!(c.handle(1_010, heartbeat()), [request("b", "b", 2, 3)]);
    let outputs = handle(&mut c, received("b", &waiting[2..]));
    assert_eq!(outputs, [apply("b", &waiting[2..])]);
    assert_eq!(c.handle(9_000, heartbeat()), []);
}

#[test]
fn only_the_stream_beyond_the_limit_is_refused() {
    let mut d = intake("d");
    for known in ["a", "b", "c"] {
        let first = change(known, 1, &[]);
        let outputs = handle(&mut d, received("a", std::slice::from_ref(&first)));
        assert_eq!(outputs, [apply("a", &[first])]);
    }
    let reason = BatchRefusal::TooManyStreams { origin: replica("e"), max: 3 };
    let refused = [Output::Refuse { peer: region("a"), reason }];
    assert_eq!(handle(&mut d, received("a", &[change("e", 1, &[])])), refused);
    let second = change("a", 2, &[]);
    let outputs = handle(&mut d, received("a", std::slice::from_ref(&second)));
    assert_eq!(outputs, [apply("a", &[second])]);
}

/// The leader refuses the second change of `a`. Two changes of `b` depend on it.
#[test]
fn a_refused_change_and_its_dependants_are_requested_again() {
    let mut intake = intake("c");
    let [one, two, three] = [1, 2, 3].map(|seq| change("a", seq, &[]));
    let of_b = [change("b", 1, &[("a", 2)]), change("b", 2, &[("a", 9)])];
    let outputs = intake.handle(0, received("a", &[one.clone(), two.clone()]));
    assert_eq!(outputs, [apply("a", &[one.clone(), two.clone()])]);
    intake.handle(0, received("b", &of_b));
    assert!(intake.held_bytes() > 0);

    let mut streams = Streams::default();
    streams.advance(replica("a"), &one.bytes);
    let requested = intake.rewind(10, (two.change.dot, region("a")), &streams);
    assert_eq!((requested, intake.held_bytes()), (vec![request("b", "b", 0, 2)], 0));

    // Dependants do not request the refused stream repeatedly.
    assert_eq!(intake.handle(20, received("b", &of_b)), []);
    assert_eq!(intake.handle(900, received("b", &of_b)), []);
    let again = intake.handle(1_010, received("b", &of_b));
    assert_eq!(again, [request("b", "a", 1, 2)]);
    // The stream resumes from the leader's position.
    let again = intake.handle(1_020, received("a", &[two.clone(), three.clone()]));
    assert_eq!(again[0], apply_all(&[delivered("a", &[two, three]), delivered("b", &of_b[..1])]));
}

#[test]
fn a_stream_resumes_from_its_adopted_position() {
    let mut intake = intake("a");
    // Two changes of `b` wait for a change of `c` that no log holds.
    let held = [change("b", 1, &[("c", 5)]), change("b", 2, &[("c", 5)])];
    handle(&mut intake, received("b", &held));
    assert!(intake.held_bytes() > 0);
    let at = |last: &SealedChange| StreamPosition {
        seq: last.change.dot.seq,
        hash: hash_before(last).after(&last.bytes),
    };
    let of_c = StreamPosition { seq: 5, hash: RunningHash([5; 16]) };
    let streams: Streams =
        [(replica("b"), at(&held[0])), (replica("c"), of_c)].into_iter().collect();
    let outputs = handle(&mut intake, Input::Adopted { streams });
    assert_eq!(outputs, [apply("b", &held[1..])]);
    assert_eq!(intake.held_bytes(), 0);
    // The next batch is checked against the new position.
    let next = change("b", 3, &[]);
    let outputs = handle(&mut intake, received("b", core::slice::from_ref(&next)));
    assert_eq!(outputs, [apply("b", &[next])]);
}

/// The log would resurrect deleted data whose tombstones the transferred states lack.
#[test]
fn an_awaited_transfer_defers_the_log_until_adoption() {
    let mut intake = intake("c").awaiting_transfer();
    let changes: Vec<_> = (1..=4).map(|seq| change("a", seq, &[])).collect();
    assert_eq!(handle(&mut intake, received("a", &changes)), []);
    let vector = [(replica("a"), 4), (replica("b"), 1)].into_iter().collect();
    assert_eq!(handle(&mut intake, Input::Heartbeat { peer: region("a"), vector }), []);
    assert_eq!(intake.held_bytes(), 0);
    let streams = [(replica("a"), at("a", 3))].into_iter().collect();
    assert_eq!(handle(&mut intake, Input::Adopted { streams }), [request("a", "a", 3, 4)]);
    assert_eq!(handle(&mut intake, received("a", &changes[3..])), [apply("a", &changes[3..])]);
}

/// A region that lost its directory while isolated reads the log from the start until it meets a truncation.
#[test]
fn starting_a_transfer_pauses_the_log_until_adoption() {
    let mut intake = intake("c");
    let changes: Vec<_> = (1..=4).map(|seq| change("a", seq, &[])).collect();
    assert_eq!(handle(&mut intake, received("a", &changes[..1])), [apply("a", &changes[..1])]);
    // An earlier request is still in flight.
    assert_eq!(handle(&mut intake, received("a", &changes[3..])), [request("a", "a", 1, 4)]);
    assert_eq!(handle(&mut intake, Input::TransferStarted), []);
    assert_eq!(handle(&mut intake, received("a", &changes[1..])), []);
    let streams = [(replica("a"), at("a", 3))].into_iter().collect();
    assert_eq!(handle(&mut intake, Input::Adopted { streams }), [request("a", "a", 3, 4)]);
    assert_eq!(handle(&mut intake, received("a", &changes[3..])), [apply("a", &changes[3..])]);
}

#[test]
fn a_batch_whose_sequences_overflow_is_refused() {
    let mut last = change("b", 1, &[]);
    last.change.dot.seq = u64::MAX;
    let origin = replica("b");
    let batch = Batch { origin, hash_before: RunningHash::default(), changes: vec![last] };
    assert_eq!(
        handle(&mut intake("c"), Input::Received { peer: region("b"), batch }),
        [Output::Refuse { peer: region("b"), reason: BatchRefusal::Malformed { origin } }]
    );
}
