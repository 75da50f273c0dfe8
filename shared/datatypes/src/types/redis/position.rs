//! Two regions run `RPUSH` on one list at once, so an index cannot name an element.
//!
//! A list orders its elements by position: a fraction in base 64, which ends in a random tag. The tag keeps concurrent
//! writes apart, and a replica's id would not do so after a fork. Renumbering would keep positions short, but no
//! element ever moves: a move would undo a concurrent pop, and two regions that renumber would double the list.
//!
//! A push counts the first eight digits up or down. An insertion divides a gap. Halving it would cost a bit each time,
//! so an insertion leaves most of the gap on the side where its [`InsertionHistory`] expects the next one.

mod history;
#[cfg(test)]
mod tests;

use self::history::{GapSide, InsertionHistory};
use super::Bytes;

const DIGITS: &[u8; 64] = b"-0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz";
const DIGIT_BITS: usize = 6;
/// The digits of a position's head, and those of its tag.
const WIDTH: usize = 8;
/// The head of a list's first element lies in the middle, so that both ends can grow.
const FIRST_HEAD: u64 = 1 << (DIGIT_BITS * WIDTH - 1);
/// An insertion chooses among at least this many places, so that concurrent ones leave a gap between them.
const PLACES_MIN: u64 = 1 << 10;

/// Returns a new position between two adjacent ones, or at an end of the list.
pub fn position_between(before: Option<&[u8]>, after: Option<&[u8]>, random: u64) -> Bytes {
    let head = match (before, after) {
        (None, None) => FIRST_HEAD,
        (Some(last), None) => read_number(last, WIDTH) + 1,
        (None, Some(first)) => read_number(first, WIDTH).saturating_sub(1),
        (Some(before), Some(after)) => return insertion(before, after, random),
    };
    // No position ends in the least digit, so there is room before each.
    digits(head, WIDTH).chain(digits(random | 1, WIDTH)).collect()
}

fn insertion(before: &[u8], after: &[u8], random: u64) -> Bytes {
    let history = InsertionHistory::between(history_of(before), history_of(after));
    let mut position = divide(before, after, &history, random >> (DIGIT_BITS * WIDTH));
    history.write(&mut position);
    // An even tag says that a history precedes it.
    position.extend(digits(random << 2 | 2, WIDTH));
    position.into()
}

fn history_of(position: &[u8]) -> InsertionHistory {
    match position.split_last_chunk::<WIDTH>() {
        Some((rest, tag)) if read_number(tag, WIDTH).is_multiple_of(2) => {
            InsertionHistory::read(rest)
        }
        _ => InsertionHistory::default(),
    }
}

/// Returns digits whose every continuation lies between the two.
fn divide(before: &[u8], after: &[u8], history: &InsertionHistory, random: u64) -> Vec<u8> {
    let parts = history.parts();
    let mut length = 0;
    // The distance between the first `length` digits of the two.
    let mut gap = 0_u64;
    while gap < 2 * parts * PLACES_MIN {
        if gap == 0 && length >= after.len() {
            // Only a faulty peer writes positions without a gap.
            return before.to_vec();
        }
        gap = (gap << DIGIT_BITS | digit(after, length)).saturating_sub(digit(before, length));
        length += 1;
    }
    let part = gap / parts;
    let step = part - random % (part / 2);
    let mut carry = match history.expected_side() {
        GapSide::After => step,
        GapSide::Before => gap - step,
    };
    let mut sum = vec![0; length];
    for at in (0..length).rev() {
        carry += digit(before, at);
        sum[at] = DIGITS[(carry & 63) as usize];
        carry >>= DIGIT_BITS;
    }
    sum
}

fn digit(position: &[u8], at: usize) -> u64 {
    position.get(at).map_or(0, |byte| DIGITS[..63].partition_point(|digit| digit < byte) as u64)
}

/// Reads the first `width` digits.
fn read_number(position: &[u8], width: usize) -> u64 {
    (0..width).fold(0, |number, at| number << DIGIT_BITS | digit(position, at))
}

/// Returns the last `width` digits of `number`.
fn digits(number: u64, width: usize) -> impl Iterator<Item = u8> {
    (0..width).rev().map(move |place| DIGITS[(number >> (DIGIT_BITS * place) & 63) as usize])
}
