//! JSON texts by their meaning. Escapes, the order of members and the notation of numbers do not count; every digit does.

use serde_json::Value;

use super::letters;

/// Returns true if two texts without whitespace decode to the same value.
pub(in crate::data) fn equal(left: &str, right: &str) -> bool {
    left == right || exact(left).is_some_and(|left| Some(left) == exact(right))
}

/// The text without needless escapes.
pub(in crate::data) fn unescaped(text: &str) -> String {
    map_scalars(text, |scalar| {
        let string = scalar.contains('\\').then(|| serde_json::from_str::<Value>(scalar));
        string.and_then(Result::ok).map_or_else(|| scalar.to_owned(), |it| it.to_string())
    })
}

/// Decodes `text` with each scalar as a tagged string, because [`Value`] would round numbers.
fn exact(text: &str) -> Option<Value> {
    let tagged = map_scalars(text, |scalar| match scalar.strip_prefix('"') {
        Some(rest) => format!("\"s{rest}"),
        None => format!("\"n{}\"", normalized(scalar).as_deref().unwrap_or(scalar)),
    });
    serde_json::from_str(&tagged).ok()
}

/// A number as its significant digits and an exponent.
fn normalized(number: &str) -> Option<String> {
    let (sign, number) = number.split_at(number.find(|it: char| it.is_ascii_digit())?);
    let (mantissa, exponent) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = format!("{whole}{fraction}");
    let digits = digits.trim_end_matches('0');
    let exponent = exponent.parse::<isize>().ok()?.checked_add_unsigned(whole.len())?;
    let exponent = exponent.checked_sub_unsigned(digits.len())?;
    Some(match digits.trim_start_matches('0') {
        "" => "0".to_owned(),
        digits => format!("{sign}{digits}e{exponent}"),
    })
}

/// Rewrites each scalar and each member's name.
fn map_scalars(text: &str, rewrite: impl Fn(&str) -> String) -> String {
    let mut out = String::new();
    let mut scalar = String::new();
    // A final comma ends the last scalar.
    for (letter, is_quoted) in letters(text).chain([(',', false)]) {
        if is_quoted || !matches!(letter, '{' | '}' | '[' | ']' | ':' | ',') {
            scalar.push(letter);
            continue;
        }
        if !scalar.is_empty() {
            out += &rewrite(&scalar);
            scalar.clear();
        }
        out.push(letter);
    }
    out.pop();
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_order_and_notation_do_not_count() {
        for (left, right) in [
            (r#""José/😀""#, r#""Jos\u00e9\/\ud83d\ude00""#),
            (r#"[{"é":"\",","b":null}]"#, r#"[{"b":null,"\u00E9":"\u0022,"}]"#),
            ("[100,0.05,0,1e999]", "[1.0E+2,5e-2,-0.0,10e998]"),
        ] {
            assert!(equal(left, right), "{left} {right}");
        }
    }

    #[test]
    fn digits_types_and_the_order_of_elements_count() {
        for (left, right) in [
            ("123456789012345678901234567890", "123456789012345678901234567891"),
            ("1e99999999999999999999", "1e99999999999999999998"),
            ("1", "-1"),
            ("10", "1"),
            ("true", r#""true""#),
            ("[1,2]", "[2,1]"),
            (r#""\ud800""#, r#""\ud801""#),
        ] {
            assert!(!equal(left, right), "{left} {right}");
        }
    }

    #[test]
    fn only_needless_escapes_are_removed() {
        assert_eq!(
            unescaped(r#"{"\u00e9":["\n\"","\ud800",1.10]}"#),
            r#"{"é":["\n\"","\ud800",1.10]}"#
        );
    }
}
