//! Each check accepts a good timeline and rejects its bad neighbours.

use super::KeyAction::{Increment, Mismatch, Read, Swap, Write};
use super::*;
use crate::Random;

const A: Value = Some(1);
const B: Value = Some(2);
const C: Value = Some(3);
/// The end of a call without an answer.
const NEVER: u64 = u64::MAX;

fn timeline(calls: &[(KeyAction, u64, u64)]) -> KeyTimeline {
    let call = |&(action, began_us, end)| TimedCall {
        action,
        began_us,
        ended_us: (end != NEVER).then_some(end),
    };
    KeyTimeline(calls.iter().map(call).collect())
}

fn is_linearizable(calls: &[(KeyAction, u64, u64)]) -> bool {
    let checked = timeline(calls).check_linearizable();
    assert_ne!(checked, Err(Anomaly::Undecided));
    checked.is_ok()
}

#[test]
fn a_stale_read_is_rejected_and_named() {
    assert!(is_linearizable(&[(Write(A), 0, 1), (Write(B), 2, 4), (Read(A), 3, 5)]));
    let stale = timeline(&[(Write(A), 0, 1), (Write(B), 2, 3), (Read(A), 4, 5), (Read(B), 6, 7)]);
    assert_eq!(stale.check_linearizable(), Err(Anomaly::Unexplained(stale.0[2])));
    assert_eq!(stale.check_regular(), Err(Anomaly::Unexplained(stale.0[2])));
}

#[test]
fn lost_invented_and_resurrected_values_are_rejected() {
    for calls in [
        &[(Write(A), 0, 1), (Read(None), 2, 3)][..],
        &[(Read(A), 0, 1), (Write(A), 2, NEVER)],
        &[(Write(A), 0, 1), (Write(None), 2, 3), (Read(A), 4, 5)],
    ] {
        assert!(!is_linearizable(calls) && timeline(calls).check_regular().is_err(), "{calls:?}");
    }
}

#[test]
fn reads_that_go_back_during_a_write_are_regular_and_not_linearizable() {
    let calls = [(Write(A), 0, 9), (Read(A), 1, 2), (Read(None), 3, 4)];
    assert!(!is_linearizable(&calls));
    assert_eq!(timeline(&calls).check_regular(), Ok(()));
}

#[test]
fn only_one_of_two_swaps_from_one_value_succeeds() {
    assert!(is_linearizable(&[(Swap(None, A), 0, 3), (Mismatch(None), 1, 2)]));
    assert!(!is_linearizable(&[(Swap(None, A), 0, 3), (Swap(None, B), 1, 2)]));
    assert!(!is_linearizable(&[(Write(A), 0, 1), (Swap(A, B), 2, 3), (Swap(A, C), 2, 3)]));
}

#[test]
fn an_unanswered_write_takes_effect_late_or_never_but_not_twice() {
    let calls = [
        (Write(A), 0, NEVER),
        (Write(B), 1, 2),
        (Read(A), 3, 4),
        (Write(C), 5, 6),
        (Read(A), 7, 8),
    ];
    assert!((0..5).all(|len| is_linearizable(&calls[..len])));
    assert!(!is_linearizable(&calls));
    assert!(!is_linearizable(&[(Swap(None, A), 0, NEVER), (Write(B), 1, 2), (Read(A), 3, 4)]));
}

#[test]
fn an_unanswered_write_excuses_a_mismatch_only_if_it_takes_effect() {
    let calls = [(Write(C), 0, NEVER), (Write(A), 1, 2), (Mismatch(A), 3, 4), (Swap(A, B), 5, 6)];
    assert!(is_linearizable(&calls[..3]));
    assert!(!is_linearizable(&calls[1..3]) && !is_linearizable(&calls));
}

#[test]
fn a_counter_counts_each_increment_once_and_its_conditions_hold() {
    let counted = [(Swap(None, A), 0, 1), (Increment, 0, NEVER), (Increment, 2, 3)];
    let may_follow = |action| is_linearizable(&[&counted[..], &[(action, 4, 5)]].concat());
    assert_eq!([Read(B), Read(C), Swap(B, C)].map(may_follow), [true; 3]);
    assert_eq!([Read(A), Read(Some(4)), Swap(A, B)].map(may_follow), [false; 3]);
}

#[test]
fn a_search_beyond_its_bound_proves_nothing() {
    let writes = (10..30).map(|value| (Write(Some(value)), 0, 1));
    let calls: Vec<_> = writes.chain([(Read(A), 2, 3)]).collect();
    assert_eq!(linearizability::check(&timeline(&calls).0, 1_000), Err(Anomaly::Undecided));
}

/// Tries every order, without any shortcut.
fn has_order(value: Value, calls: &[TimedCall]) -> bool {
    let may_be_first = |(nth, call): (usize, &TimedCall)| {
        let fits = !matches!(call.action, Read(found) | Swap(found, _) if found != value);
        let rest = [&calls[..nth], &calls[nth + 1..]].concat();
        fits && !rest.iter().any(|other| other.precedes(call))
            && has_order(call.action.written().unwrap_or(value), &rest)
    };
    calls.iter().all(|call| call.ended_us.is_none()) || calls.iter().enumerate().any(may_be_first)
}

#[test]
fn the_search_agrees_with_trying_every_order() {
    let mut random = Random::new(1);
    let mut accepted = 0;
    for _ in 0..3_000 {
        let calls = [(); 6].map(|()| {
            let [one, other] = [(); 2].map(|()| random.below(4).checked_sub(1));
            let action = random.pick([Read(one), Write(one), Swap(one, other)]);
            let began = random.below(9);
            (action, began, if random.one_in(3) { NEVER } else { began + random.below(5) })
        });
        assert_eq!(is_linearizable(&calls), has_order(None, &timeline(&calls).0), "{calls:?}");
        accepted += u32::from(is_linearizable(&calls));
    }
    assert!((300..2_700).contains(&accepted), "{accepted}");
}

#[test]
fn a_count_lies_between_the_acknowledged_and_the_sent() {
    let is_counted = |value| {
        let calls =
            [(Increment, 0, 1), (Increment, 0, NEVER), (Read(value), 2, 3), (Increment, 4, 5)];
        timeline(&calls).check_counted().is_ok()
    };
    assert_eq!([None, A, B, C].map(is_counted), [false, true, true, false]);
}

#[test]
fn the_claim_that_has_refused_another_is_never_replaced() {
    let may_follow = |action| {
        let unanswered = [(Swap(None, A), 0, NEVER), (Swap(None, B), 0, NEVER)];
        let settled = [(Mismatch(None), 1, 2), (Read(A), 3, 4), (action, 5, 6)];
        timeline(&[&unanswered[..], &settled].concat()).check_claimed_once().is_ok()
    };
    assert_eq!(
        [Read(A), Read(B), Read(None), Swap(None, C)].map(may_follow),
        [true, false, false, false]
    );
}

#[test]
fn a_granted_claim_excludes_others_and_wins() {
    let may_follow = |action| {
        let calls = [(Swap(None, A), 0, 1), (Swap(None, B), 0, NEVER), (action, 2, 3)];
        timeline(&calls).check_claimed_once().is_ok()
    };
    assert_eq!([Read(A), Mismatch(None)].map(may_follow), [true; 2]);
    assert_eq!([Read(B), Read(None), Swap(None, C)].map(may_follow), [false; 3]);
    assert!(timeline(&[(Mismatch(None), 0, 1)]).check_claimed_once().is_err());
}

#[test]
fn a_bounded_read_may_be_ahead_but_not_behind() {
    let call = |action, began_us| TimedCall { action, began_us, ended_us: Some(began_us + 1) };
    let timeline = KeyTimeline(vec![call(Increment, 0), call(Increment, 20)]);
    let is_fresh = |value| timeline.check_not_behind(&call(Read(value), 10)).is_ok();
    assert_eq!([None, Some(1), Some(3)].map(is_fresh), [false, true, true]);
}

#[test]
fn an_unanswered_swap_of_a_counter_may_come_before_an_increment() {
    let reading = |value| {
        is_linearizable(&[
            (Increment, 0, 1),
            (Swap(A, B), 2, NEVER),
            (Increment, 3, 4),
            (Read(Some(value)), 5, 6),
        ])
    };
    assert_eq!([1, 2, 3, 4].map(reading), [false, true, true, false]);
}
