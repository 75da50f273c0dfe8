//! A look-up finds a nested value in a validated text. It skips the other values without parsing them.

use super::JsonText;
use super::escapes::unescaped;
use super::scan::closing_quote;

impl JsonText {
    /// Returns the value that the unescaped `segments` of a JSON pointer name (RFC 6901, section 4).
    pub fn at(&self, segments: impl IntoIterator<Item = impl AsRef<str>>) -> Option<Self> {
        let mut segments = segments.into_iter();
        let found = segments.try_fold(self.as_str(), |text, name| child(text, name.as_ref()))?;
        let is_whole = found.len() == self.as_str().len();
        Some(if is_whole { self.clone() } else { Self::from_checked(split_value(found).0) })
    }
}

/// Returns the rest of `text` from the member or the element `name` of its first value.
fn child<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    if let Some(mut rest) = text.strip_prefix('{') {
        loop {
            let (quoted, after) = split_value(rest);
            let value = after.strip_prefix(':')?;
            if unescaped(quoted.strip_prefix('"')?.strip_suffix('"')?) == name {
                return Some(value);
            }
            rest = split_value(value).1.strip_prefix(',')?;
        }
    }
    let elements = text.strip_prefix('[').filter(|rest| !rest.starts_with(']'))?;
    let position = name.parse::<usize>().ok().filter(|position| position.to_string() == name)?;
    (0..position).try_fold(elements, |rest, _| split_value(rest).1.strip_prefix(','))
}

/// Splits a compact `text` after its first value.
pub(super) fn split_value(text: &str) -> (&str, &str) {
    let bytes = text.as_bytes();
    let mut depth = 0_usize;
    let mut at = 0;
    while let Some(byte) = bytes.get(at) {
        match byte {
            b'"' => at = closing_quote(bytes, at + 1),
            b',' | b':' | b']' | b'}' if depth == 0 => return text.split_at(at),
            b'[' | b'{' => depth += 1,
            b']' | b'}' => depth -= 1,
            _ => {}
        }
        at += 1;
    }
    (text, "")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pointer_finds_members_and_elements() {
        let text = r#"{"x":"\",\\","\u0061":{"":[1,{"b":"]}"},[]],"0":{}},"z":null}"#;
        let json = JsonText::parse(text.as_bytes()).unwrap();
        for (segments, expected) in [
            (&[][..], Some(text)),
            (&["x"], Some(r#""\",\\""#)),
            (&["z"], Some("null")),
            (&["a", "", "0"], Some("1")),
            (&["a", "", "1", "b"], Some(r#""]}""#)),
            (&["a", "", "2"], Some("[]")),
            (&["a", "0"], Some("{}")),
            (&["a", "", "3"], None),
            (&["a", "", "01"], None),
            (&["a", "", "-"], None),
            (&["a", "", "2", "0"], None),
            (&["a", "0", ""], None),
            (&["a", "z"], None),
            (&["x", "0"], None),
        ] {
            assert_eq!(json.at(segments).as_ref().map(JsonText::as_str), expected, "{segments:?}");
        }
    }
}
