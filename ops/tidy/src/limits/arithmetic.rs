//! Evaluates the expression of a constant from its text, because most limits are private to their crates.
//!
//! It knows integers, `+ - * / <<`, brackets, other constants, `Duration::from_*` and `NonZeroUsize::new`.
//! Anything else has no value, which the check reports.

/// The operators of each precedence, from the lowest.
const OPERATORS: [&[&str]; 3] = [&["<<"], &["+", "-"], &["*", "/"]];
const DURATIONS: [(&str, i128); 4] =
    [("millis", 1), ("secs", 1_000), ("mins", 60_000), ("hours", 3_600_000)];

/// Returns the value of `text`. A duration is in milliseconds. `named` gives the values of other constants.
pub(super) fn evaluate(text: &str, named: &dyn Fn(&str) -> Option<i128>) -> Option<i128> {
    let text = text.trim().trim_end_matches(".unwrap()");
    if let Some((left, operator, right)) = OPERATORS.iter().find_map(|level| split(text, level)) {
        let (left, right) = (evaluate(left, named)?, evaluate(right, named)?);
        return match operator {
            "<<" => left.checked_shl(right.try_into().ok()?),
            "+" => left.checked_add(right),
            "-" => left.checked_sub(right),
            "*" => left.checked_mul(right),
            _ => left.checked_div(right),
        };
    }
    let Some((function, argument)) = text.strip_suffix(')').and_then(|call| call.split_once('('))
    else {
        return text.replace('_', "").parse().ok().or_else(|| named(text));
    };
    let factor = match function.strip_prefix("Duration::from_") {
        Some(unit) => DURATIONS.iter().find(|(known, _)| *known == unit)?.1,
        None => matches!(function, "" | "NonZeroUsize::new").then_some(1)?,
    };
    evaluate(argument, named)?.checked_mul(factor)
}

/// Splits `text` at the last of `operators` outside brackets.
fn split<'a>(text: &'a str, operators: &[&'a str]) -> Option<(&'a str, &'a str, &'a str)> {
    let mut depth = 0;
    text.char_indices().rev().find_map(|(at, c)| {
        depth += i32::from(c == ')') - i32::from(c == '(');
        let operator = operators.iter().find(|one| depth == 0 && text[at..].starts_with(**one))?;
        Some((&text[..at], *operator, &text[at + operator.len()..]))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(text: &str) -> Option<i128> {
        evaluate(text, &|name| (name == "Key::BYTES_MAX").then_some(512))
    }

    #[test]
    fn operators_have_their_precedence_in_rust() {
        assert_eq!(value("1_000"), Some(1_000));
        assert_eq!(value("1 << 2 + 1"), Some(8));
        assert_eq!(value("(1 << 4) - 1 - 2 * 3"), Some(9));
        assert_eq!(value("Key::BYTES_MAX / 4 * 3"), Some(384));
        assert_eq!(value("Duration::from_mins(1 + 1)"), Some(120_000));
        assert_eq!(value("NonZeroUsize::new(1 << 3).unwrap()"), Some(8));
    }

    #[test]
    fn anything_else_has_no_value() {
        for text in ["", "OTHER", "1 / 0", "size(1)", "(7).div_ceil(3)", "1 >> 1", "1 as u64"] {
            assert_eq!(value(text), None, "{text}");
        }
    }
}
