//! Numbers travel as text, in the spellings of Redis 7.0.

/// Parses an integer in its only spelling: no plus sign, no leading zero, no space.
pub fn parse_integer(text: &[u8]) -> Option<i64> {
    let is_canonical = matches!(text, [b'0'] | [b'1'..=b'9', ..] | [b'-', b'1'..=b'9', ..]);
    str::from_utf8(Some(text).filter(|it| is_canonical && it.len() <= 20)?).ok()?.parse().ok()
}

/// Parses a decimal number or an infinity. It refuses NaN, and a number that overflows.
pub fn parse_double(text: &[u8]) -> Option<f64> {
    let number: f64 = str::from_utf8(text).ok()?.parse().ok()?;
    let overflows = number.is_infinite() && text.iter().any(u8::is_ascii_digit);
    (!number.is_nan() && !overflows).then_some(number)
}

/// Formats a number as C's `%.17g` does.
pub fn format_double(number: f64) -> String {
    if number.fract() == 0.0 && number.abs() < 1e15 {
        return number.to_string();
    }
    let scientific = format!("{number:.16e}");
    let Some((digits, exponent)) = scientific.split_once('e') else {
        return scientific.to_lowercase();
    };
    let trimmed = |text: &str| text.trim_end_matches('0').trim_end_matches('.').to_owned();
    match exponent.parse::<isize>().unwrap_or_default() {
        16 => format!("{number:.0}"),
        exponent @ -4..16 => trimmed(&format!("{number:.*}", exponent.abs_diff(16))),
        exponent => format!("{}e{exponent:+03}", trimmed(digits)),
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
