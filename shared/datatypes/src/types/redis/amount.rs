//! Regions add the same increments in different orders, and `0.1 + 0.2 + 0.3` depends on the order in doubles. An
//! amount is a number that every region sums alike.
//!
//! For strings and fields it has 17 decimal places, so sums are exact in any order. For scores it is the sum of two
//! doubles (Dekker, 1971), so that a base and its increments give the double that Redis would have.

use super::{Bytes, Kind};

const PLACES: usize = 17;
const ONE: i128 = 100_000_000_000_000_000;

/// Beyond these magnitudes the sum of all regions could overflow, so an increment sets its result instead.
const DECIMAL_RANGE: i128 = 10_000_000_000_000_000_000 * ONE;
const SCORE_RANGE: f64 = 1e300;

/// A longer text is no number.
const NUMBER_BYTES: usize = 5 << 10;

/// The bits of an amount. The kind of its key says how to read them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Amount(pub i128);

/// Returns the value that stores `score`.
pub fn score_bytes(score: f64) -> Bytes {
    // The sum turns -0 into 0.
    (score + 0.0).to_be_bytes().into()
}

/// The inverse of [`score_bytes`].
pub fn score_of(value: &[u8]) -> f64 {
    value.try_into().map_or(0.0, f64::from_be_bytes)
}

/// True if `value` is the [`score_bytes`] of a number.
pub fn is_score(value: &[u8]) -> bool {
    let score = score_of(value);
    !score.is_nan() && (score + 0.0).to_be_bytes() == value
}

/// Adds two numbers to 17 decimal places. Returns `None` unless both are below 10^19.
pub fn add_decimals(one: &[u8], other: &[u8]) -> Option<Bytes> {
    Some(Kind::String.value_of(Amount(decimal(one)? + decimal(other)?)))
}

impl Kind {
    pub(super) fn amount_of(self, value: &[u8]) -> Option<Amount> {
        if self != Self::SortedSet {
            return decimal(value).map(Amount);
        }
        let score = score_of(value);
        (score.abs() < SCORE_RANGE).then(|| Amount::of_doubles((score, 0.0)))
    }

    pub(super) fn value_of(self, amount: Amount) -> Bytes {
        if self == Self::SortedSet {
            let (score, _) = amount.doubles();
            return score_bytes(if score.is_nan() { 0.0 } else { score });
        }
        let whole = amount.0 / ONE;
        let fraction = (amount.0 - whole * ONE).abs();
        if fraction == 0 {
            // An i64 prints faster.
            let text = match i64::try_from(whole) {
                Ok(small) => small.to_string(),
                Err(_) => whole.to_string(),
            };
            return text.as_bytes().into();
        }
        let sign = if amount.0 < 0 { "-" } else { "" };
        format!("{sign}{}.{fraction:0PLACES$}", whole.abs()).trim_end_matches('0').as_bytes().into()
    }

    pub(super) fn sum(self, one: Amount, other: Amount) -> Amount {
        if self != Self::SortedSet {
            // A running total may wrap. The sum of all is still right.
            return Amount(one.0.wrapping_add(other.0));
        }
        let (one_high, one_low) = one.doubles();
        let (other_high, other_low) = other.doubles();
        let (high, error) = two_sum(one_high, other_high);
        Amount::of_doubles(two_sum(high, error + one_low + other_low))
    }

    pub(super) fn difference(self, one: Amount, other: Amount) -> Amount {
        let negated = if self == Self::SortedSet {
            let (high, low) = other.doubles();
            Amount::of_doubles((-high, -low))
        } else {
            Amount(other.0.wrapping_neg())
        };
        self.sum(one, negated)
    }
}

impl Amount {
    /// True if it is within the range of the increments to a string or a field.
    pub(super) fn is_decimal(self) -> bool {
        self.0.unsigned_abs() < DECIMAL_RANGE.unsigned_abs()
    }

    /// Returns the amount of a string or a field, if it is an integer of 64 bits.
    pub(super) fn to_integer(self) -> Option<i64> {
        let whole = self.0 / ONE;
        i64::try_from(whole).ok().filter(|_| whole * ONE == self.0)
    }

    /// Returns the lesser double of a score.
    pub(super) fn low(self) -> Self {
        Self::of_doubles((self.doubles().1, 0.0))
    }

    fn of_doubles((high, low): (f64, f64)) -> Self {
        Self(i128::from(low.to_bits()) << 64 | i128::from(high.to_bits()))
    }

    #[expect(clippy::cast_possible_truncation, reason = "each half holds one double")]
    fn doubles(self) -> (f64, f64) {
        let bits = self.0.cast_unsigned();
        (f64::from_bits(bits as u64), f64::from_bits((bits >> 64) as u64))
    }
}

/// Returns the rounded sum and its error.
fn two_sum(one: f64, other: f64) -> (f64, f64) {
    let sum = one + other;
    let part = sum - one;
    (sum, (one - (sum - part)) + (other - part))
}

fn decimal(value: &[u8]) -> Option<i128> {
    if value.len() > NUMBER_BYTES {
        return None;
    }
    let text = str::from_utf8(value).ok()?;
    if let Ok(integer) = text.parse::<i64>() {
        return Some(i128::from(integer) * ONE);
    }
    // A double prints without an exponent.
    let number = text.parse::<f64>().ok()?;
    plain_decimal(text).or_else(|| plain_decimal(&number.to_string()))
}

fn plain_decimal(text: &str) -> Option<i128> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    if !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    // One more place decides the rounding.
    let tenths: i128 = format!("{whole}{fraction:0<18.18}").parse().ok()?;
    let rounded = tenths / 10 + tenths % 10 / 5;
    Amount(rounded).is_decimal().then_some(rounded)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decimals_add_exactly() {
        let sum = |one: &str, other: &str| add_decimals(one.as_bytes(), other.as_bytes());
        for (one, other, expected) in [
            ("0.1", "0.2", "0.3"),
            ("5.0e3", "200", "5200"),
            (".25", "-1", "-0.75"),
            ("0", "-0.000000000000000015", "-0.00000000000000002"),
            ("9223372036854775807", "1", "9223372036854775808"),
        ] {
            assert_eq!(sum(one, other).as_deref(), Some(expected.as_bytes()));
        }
        for text in ["", ".", "-", " 1", "inf", "nan", "1e19", "1.5x"] {
            assert_eq!(sum(text, "0"), None, "{text}");
        }
    }

    #[test]
    fn a_base_and_its_increments_give_the_double_of_adding_in_turn() {
        let kind = Kind::SortedSet;
        let amount = |score| kind.amount_of(&score_bytes(score)).unwrap();
        let mut score = 0.1;
        let mut total = Amount::default();
        for by in [0.2, 1e-9, 1e15, 0.3, -1e15, 1e200, -1e200, 0.7] {
            let step = kind.difference(amount(score + by), amount(score));
            total = kind.sum(total, kind.difference(step, kind.sum(amount(0.1), total).low()));
            score += by;
            assert_eq!(kind.value_of(kind.sum(amount(0.1), total)), score_bytes(score));
        }
    }
}
