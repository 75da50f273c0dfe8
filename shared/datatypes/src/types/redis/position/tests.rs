//! Positions keep their order, and stay short under regular patterns.

use super::*;

const INSERTIONS: usize = 5_000;

fn tag(nth: usize) -> u64 {
    (nth as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

fn position_at(list: &[Bytes], at: usize, tag: u64) -> Bytes {
    let before = list[..at].last().map(|position| &**position);
    let after = list.get(at).map(|position| &**position);
    position_between(before, after, tag)
}

/// Lets each of `regions` insert concurrently where `place` says for the list's length. Returns the longest position.
fn longest(regions: usize, place: fn(usize) -> usize) -> usize {
    let mut list = Vec::new();
    for at in 0..3 {
        list.push(position_at(&list, at, tag(at)));
    }
    while list.len() < INSERTIONS {
        let at = place(list.len());
        let tags = (list.len()..).take(regions).map(tag);
        let mut new: Vec<_> = tags.map(|tag| position_at(&list, at, tag)).collect();
        new.sort();
        list.splice(at..at, new);
    }
    assert!(list.is_sorted_by(|one, next| one < next));
    list.iter().map(|position| position.len()).max().unwrap()
}

#[test]
fn a_position_lies_between_its_neighbours() {
    let mut list: Vec<Bytes> = Vec::new();
    for nth in 0..3_000_usize {
        let at = [0, nth, 1, nth / 2, nth * 7 / 9][nth / 50 % 5];
        let position = position_at(&list, at, [0, u64::MAX, tag(nth)][nth % 3]);
        assert!(position.len() == 16 || at > 0 && at < nth);
        list.insert(at, position);
    }
    assert!(list.is_sorted_by(|one, next| one < next));
}

#[test]
fn regular_insertions_keep_positions_short() {
    let lengths = [
        longest(1, |len| len - 1),
        longest(1, |_| 1),
        longest(1, |len| len / 2),
        longest(1, |len| len * 7 / 9),
        longest(1, |len| 1 + len / 50),
        longest(1, |len| [1, len - 1][len % 2]),
        longest(1, |len| len - 1 - len % 2),
        longest(2, |len| len - 1),
        longest(3, |_| 1),
    ];
    assert!(lengths.iter().all(|length| *length <= 56), "{lengths:?}");
}

#[test]
fn a_list_recovers_from_long_positions_without_a_history() {
    let before = format!("V-------{}0", "z".repeat(2_000));
    let after = b"V------0abcdefg0";
    let position = position_between(Some(before.as_bytes()), Some(after), 7);
    assert!(*before.as_bytes() < *position && *position < after[..]);
    assert_eq!(position.len(), 42);
}

#[test]
fn neighbours_without_a_gap_still_yield_a_position() {
    for (before, after) in [("a", "a-"), ("", "!"), ("~1", "\x7f0")] {
        let position = position_between(Some(before.as_bytes()), Some(after.as_bytes()), 7);
        assert!(position.starts_with(before.as_bytes()));
    }
}
