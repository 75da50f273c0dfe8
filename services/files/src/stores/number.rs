//! Other stores put numbers into strings, and allow spellings that JSON forbids, such as `+1`, `.5` and `007`.

use tombolo_datatypes::JsonText;

/// Returns the JSON number with the digits of `text`, if that is a decimal number.
pub(super) fn exact(text: &str) -> Option<JsonText> {
    let sign = if text.starts_with('-') { "-" } else { "" };
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    let (digits, exponent) = unsigned.split_at(unsigned.find(['e', 'E']).unwrap_or(unsigned.len()));
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let are_digits = whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit());
    if !are_digits || whole.is_empty() && fraction.is_empty() {
        return None;
    }
    let whole = whole.trim_start_matches('0');
    let point = if fraction.is_empty() { "" } else { "." };
    JsonText::parse(format!("{sign}{whole:0>1}{point}{fraction}{exponent}").as_bytes()).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_spelling_of_a_number_changes() {
        for (text, json) in [
            ("+1", "1"),
            ("-.50", "-0.50"),
            ("007", "7"),
            ("1.", "1"),
            ("-0", "-0"),
            ("0E-9", "0E-9"),
        ] {
            assert_eq!(exact(text).unwrap().as_str(), json);
        }
        for text in ["", "-", ".", "e1", "1e", "+-1", "1.2.3", "0x1", "1,2", "1e1,2", "NaN"] {
            assert_eq!(exact(text), None, "{text}");
        }
    }
}
