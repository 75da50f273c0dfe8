//! Numbers travel as text, and clients see their spelling. It is that of Redis 7.0: `01` is no integer, and 0.1
//! is written as `0.10000000000000001`.

use crate::Bytes;

/// The length of the longest integer.
const INTEGER_BYTES: usize = "-9223372036854775808".len();

/// The digits that tell any two doubles apart.
const DOUBLE_DIGITS: usize = 17;

/// Below this, Rust and C spell a whole number alike.
const SHORT_WHOLE_NUMBERS: f64 = 1e15;

/// Parses an integer in its only spelling: no plus sign, no leading zero, no space.
pub fn parse_integer(text: &[u8]) -> Option<i64> {
    match text {
        [digit @ b'0'..=b'9'] => Some((digit - b'0').into()),
        [b'1'..=b'9', ..] => parse_digits(text)?.try_into().ok(),
        [b'-', b'1'..=b'9', ..] => 0_i64.checked_sub_unsigned(parse_digits(&text[1..])?),
        _ => None,
    }
}

fn parse_digits(digits: &[u8]) -> Option<u64> {
    digits.iter().try_fold(0_u64, |number, digit| {
        number.checked_mul(10)?.checked_add(char::from(*digit).to_digit(10)?.into())
    })
}

/// The inverse of [`parse_integer`].
pub fn format_integer(number: i64) -> Bytes {
    let mut text = [b'-'; INTEGER_BYTES];
    let mut start = INTEGER_BYTES;
    let mut rest = number.unsigned_abs();
    loop {
        start -= 1;
        text[start] = b'0' + (rest % 10) as u8;
        rest /= 10;
        if rest == 0 {
            return text[start - usize::from(number < 0)..].into();
        }
    }
}

/// Parses a decimal number or an infinity. It refuses NaN, and a number that overflows.
pub fn parse_double(text: &[u8]) -> Option<f64> {
    let number: f64 = str::from_utf8(text).ok()?.parse().ok()?;
    let overflows = number.is_infinite() && text.iter().any(u8::is_ascii_digit);
    if number.is_nan() || overflows {
        return None;
    }
    Some(number)
}

/// Formats a number as C's `%.17g` does.
pub fn format_double(number: f64) -> String {
    format_with_digits(number, DOUBLE_DIGITS)
}

/// Formats a number as C's `%g` does with this precision.
pub fn format_with_digits(number: f64, digits: usize) -> String {
    if number.fract() == 0.0 && number.abs() < SHORT_WHOLE_NUMBERS {
        let whole = number.to_string();
        if whole.len() <= digits {
            return whole;
        }
    }
    let places = digits.saturating_sub(1);
    let scientific = format!("{number:.places$e}");
    let Some((mantissa, exponent)) = scientific.split_once('e') else {
        // Only an infinity and NaN have no exponent.
        return scientific.to_lowercase();
    };
    let exponent: isize = exponent.parse().unwrap_or_default();
    let trimmed = |text: &str| text.trim_end_matches('0').trim_end_matches('.').to_owned();
    match places.checked_add_signed(-exponent) {
        Some(0) => format!("{number:.0}"),
        Some(places) if exponent >= -4 => trimmed(&format!("{number:.places$}")),
        _ => format!("{}e{exponent:+03}", trimmed(mantissa)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_double_has_seventeen_digits() {
        for text in [
            "0",
            "-3",
            "1.5",
            "0.10000000000000001",
            "1000000000000000",
            "10000000000000000",
            "1e+17",
            "1.0000000000000001e-05",
            "-inf",
        ] {
            assert_eq!(format_double(parse_double(text.as_bytes()).unwrap()), text);
        }
    }

    #[test]
    fn integers_reach_both_ends_of_their_range() {
        for number in [i64::MIN, -10, -1, 0, 9, 10, i64::MAX] {
            let text = format_integer(number);
            assert_eq!(*text, *number.to_string().as_bytes());
            assert_eq!(parse_integer(&text), Some(number));
        }
        for text in ["-9223372036854775809", "18446744073709551617"] {
            assert_eq!(parse_integer(text.as_bytes()), None, "{text}");
        }
    }

    #[test]
    fn other_spellings_are_refused() {
        for text in ["", "+1", "01", "-0", " 1", "1 ", "1.0", "9223372036854775808"] {
            assert_eq!(parse_integer(text.as_bytes()), None, "{text}");
        }
        for text in ["", "nan", " 1", "1e999"] {
            assert_eq!(parse_double(text.as_bytes()), None, "{text}");
        }
    }
}
