//! Numbers travel as text, and clients see their spelling. It is that of Redis 7.0: `01` is no integer, and 0.1
//! is written as `0.10000000000000001`.

/// The length of the longest integer.
const INTEGER_BYTES: usize = "-9223372036854775808".len();

/// The digits that tell any two doubles apart.
const DOUBLE_DIGITS: usize = 17;

/// Below this, Rust and C spell a whole number alike.
const SHORT_WHOLE_NUMBERS: f64 = 1e15;

/// Parses an integer in its only spelling: no plus sign, no leading zero, no space.
pub fn parse_integer(text: &[u8]) -> Option<i64> {
    let is_canonical = matches!(text, [b'0'] | [b'1'..=b'9', ..] | [b'-', b'1'..=b'9', ..]);
    if !is_canonical || text.len() > INTEGER_BYTES {
        return None;
    }
    str::from_utf8(text).ok()?.parse().ok()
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
    fn other_spellings_are_refused() {
        for text in ["", "+1", "01", "-0", " 1", "1 ", "1.0", "9223372036854775808"] {
            assert_eq!(parse_integer(text.as_bytes()), None, "{text}");
        }
        for text in ["", "nan", " 1", "1e999"] {
            assert_eq!(parse_double(text.as_bytes()), None, "{text}");
        }
    }
}
