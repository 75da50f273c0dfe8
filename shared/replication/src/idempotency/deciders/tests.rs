//! Tests which region decides the attempts of a key.

use super::*;
use crate::fixtures::region;

const LIFE_MS: u64 = 100_000;

fn key(nth: usize) -> IdempotencyKeyHash {
    IdempotencyKeyHash((nth as u128).to_be_bytes())
}

fn begin(deciders: &mut Deciders, nth: usize, now_ms: u64) -> Attempt {
    deciders.begin([key(nth)].into_iter().collect(), LIFE_MS, now_ms)
}

/// Begins the first attempt of a key, and passes it on to `peer`.
fn pass_on(deciders: &mut Deciders, nth: usize, peer: &str) -> Attempt {
    let mut attempt = begin(deciders, nth, 0);
    assert_eq!(deciders.choose(&mut attempt, 0), Decider::Here);
    assert!(deciders.pass_on(&mut attempt, region(peer), 0));
    attempt
}

#[test]
fn a_retry_follows_the_first_attempt_until_the_life_of_its_key_ends() {
    let mut deciders = Deciders::default();
    let first = pass_on(&mut deciders, 1, "b");
    deciders.end(first);
    for (now_ms, expected) in [(LIFE_MS - 1, Decider::Peer(region("b"))), (LIFE_MS, Decider::Here)]
    {
        let mut retry = begin(&mut deciders, 1, now_ms);
        assert_eq!(deciders.choose(&mut retry, now_ms), expected);
        deciders.end(retry);
    }
    assert_eq!(deciders.take_all(LIFE_MS), []);
    assert!(
        deciders.running.is_empty() && deciders.notes.is_empty() && !deciders.names(region("b"))
    );
}

#[test]
fn a_note_ends_once_no_attempt_can_have_been_applied() {
    let mut deciders = Deciders::default();
    let first = pass_on(&mut deciders, 1, "b");
    let mut retry = begin(&mut deciders, 1, 0);
    assert_eq!(deciders.choose(&mut retry, 0), Decider::Peer(region("b")));
    deciders.withdraw(&first);
    assert_eq!(deciders.peer(&first, 0), Some(region("b")));
    deciders.withdraw(&retry);
    assert_eq!(deciders.choose(&mut retry, 0), Decider::Here);
}

#[test]
fn an_attempt_is_not_passed_on_if_another_may_have_written_here() {
    let mut deciders = Deciders::default();
    let mut lagging = begin(&mut deciders, 1, 0);
    let mut local = begin(&mut deciders, 1, 0);
    assert_eq!(deciders.choose(&mut lagging, 0), Decider::Here);
    assert_eq!(deciders.choose(&mut local, 0), Decider::Here);
    deciders.end(local);
    assert!(!deciders.pass_on(&mut lagging, region("b"), 0));
    assert_eq!(deciders.peer(&lagging, 0), None);
}

#[test]
fn an_abandoned_attempt_keeps_its_key_here_for_a_while() {
    let mut deciders = Deciders::default();
    let mut first = begin(&mut deciders, 1, 0);
    deciders.choose(&mut first, 0);
    deciders.abandon(first, 0);
    for (now_ms, is_passed) in [(ABANDONED_MS - 1, false), (ABANDONED_MS, true)] {
        let mut retry = begin(&mut deciders, 1, now_ms);
        deciders.choose(&mut retry, now_ms);
        assert_eq!(deciders.pass_on(&mut retry, region("b"), now_ms), is_passed);
        deciders.end(retry);
    }
}

#[test]
fn a_restart_keeps_the_latest_note_of_each_key_for_the_rest_of_its_life() {
    let mut deciders = Deciders::default();
    let [_, withdrawn, mut moved] = [1, 2, 3].map(|nth| pass_on(&mut deciders, nth, "b"));
    let mut stored = deciders.take_changed(40_000);
    deciders.withdraw(&withdrawn);
    deciders.note(&mut moved, region("c"), 40_000);
    stored.extend(deciders.take_changed(40_000));

    let resumed = Deciders::resume(stored, 0);
    let peers = |now_ms| [1, 2, 3].map(|nth| resumed.peer_of(key(nth), now_ms));
    assert_eq!(peers(59_999), [Some(region("b")), None, Some(region("c"))]);
    assert_eq!(peers(60_000), [None, None, Some(region("c"))]);
}

#[test]
fn a_note_beyond_the_limit_ends_the_oldest_of_the_same_peer() {
    let mut deciders = Deciders::default();
    pass_on(&mut deciders, 0, "c");
    for nth in 1..=Deciders::NOTES_MAX + 1 {
        pass_on(&mut deciders, nth, "b");
    }
    let peers = [0, 1, 2].map(|nth| deciders.peer_of(key(nth), 0));
    assert_eq!(peers, [Some(region("c")), None, Some(region("b"))]);
    assert_eq!(deciders.count(), Deciders::NOTES_MAX + 1);
    assert_eq!(deciders.dropped(), 1);

    // A note that has expired is no loss.
    let mut late = deciders.begin([key(0)].into(), 1, u64::MAX - 1);
    deciders.note(&mut late, region("b"), u64::MAX - 1);
    assert_eq!(deciders.count(), Deciders::NOTES_MAX);
    assert_eq!(deciders.dropped(), 1);
}

#[test]
fn choosing_this_region_counts_as_deciding_and_leaves_a_note_as_it_is() {
    let mut deciders = Deciders::default();
    let first = pass_on(&mut deciders, 1, "b");
    let mut retry = begin(&mut deciders, 1, 0);
    assert!(!deciders.choose_here(&mut retry, 0));
    deciders.withdraw(&first);
    assert!(deciders.choose_here(&mut retry, 0));

    let mut third = begin(&mut deciders, 1, 0);
    assert_eq!(deciders.choose(&mut third, 0), Decider::Here);
    assert!(!deciders.pass_on(&mut third, region("b"), 0));
}
