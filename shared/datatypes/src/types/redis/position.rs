//! Two regions run `RPUSH` on one list at once, so an index cannot name an element.
//!
//! A list orders its elements by position: a fraction in base 64, which ends in a random tag.
//!
//! A push counts the first eight digits up or down, so only insertions lengthen positions. The tag keeps concurrent
//! pushes apart.

use super::Bytes;

const DIGITS: &[u8; 64] = b"-0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz";
const DIGIT_BITS: usize = 6;
/// The digits of a position's head, and those of its tag.
const WIDTH: usize = 8;
/// The head of a list's first element lies in the middle, so that both ends can grow.
const FIRST_HEAD: u64 = 1 << (DIGIT_BITS * WIDTH - 1);

/// Returns a new position between two adjacent ones, or at an end of the list.
pub fn position_between(before: Option<&[u8]>, after: Option<&[u8]>, random: u64) -> Bytes {
    let head =
        |position| (0..WIDTH).fold(0, |head, at| head << DIGIT_BITS | digit(position, at) as u64);
    let start = match (before, after) {
        (None, None) => digits(FIRST_HEAD).to_vec(),
        (Some(last), None) => digits(head(last) + 1).to_vec(),
        (None, Some(first)) => digits(head(first).saturating_sub(1)).to_vec(),
        (Some(before), Some(after)) => midpoint(before, after),
    };
    // No position ends in the least digit, so there is room before each.
    [&start[..], &digits(random | 1)].concat().into()
}

fn digit(position: &[u8], at: usize) -> usize {
    position.get(at).map_or(0, |byte| DIGITS[..63].partition_point(|digit| digit < byte))
}

fn digits(number: u64) -> [u8; WIDTH] {
    core::array::from_fn(|at| DIGITS[(number >> (DIGIT_BITS * (WIDTH - 1 - at)) & 63) as usize])
}

/// Returns digits whose every continuation lies between the two.
fn midpoint(before: &[u8], mut after: &[u8]) -> Vec<u8> {
    let mut start = Vec::new();
    loop {
        let at = start.len();
        let low = digit(before, at);
        let high = if at < after.len() { digit(after, at) } else { DIGITS.len() };
        start.push(DIGITS[low.midpoint(high)]);
        if high > low + 1 {
            return start;
        } else if high > low {
            after = &[];
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_lies_between_its_neighbours() {
        let mut list: Vec<Bytes> = Vec::new();
        for nth in 0..3_000_usize {
            let at = [0, nth, 1, nth / 2, nth * 7 / 9][nth / 50 % 5];
            let tag = [0, u64::MAX, (nth as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15)][nth % 3];
            let position = position_between(
                list[..at].last().map(|position| &**position),
                list.get(at).map(|position| &**position),
                tag,
            );
            assert!(position.len() == 16 || at > 0 && at < nth);
            list.insert(at, position);
        }
        assert!(list.is_sorted_by(|one, next| one < next));
    }
}
