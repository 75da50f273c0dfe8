//! Stored values. They stay text, so numbers keep their digits and members their order.

pub(super) mod decoded;

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use crate::error::Error;

/// A list shows this many characters of a value.
const EXCERPT_CHARS: usize = 160;
/// A value that indentation would make longer than this is shown on one line.
const INDENTED_BYTES: usize = 256 << 10;

/// Valid JSON without whitespace between its tokens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Json(String);

impl Json {
    /// Reads the text of a form's field.
    pub(super) fn parse(text: &str) -> Result<Self, Error> {
        serde_json::from_str(text).map_err(|error| {
            Error::Input(format!("The value is not JSON: {error}. Put text in double quotes."))
        })
    }

    /// Removes the whitespace between the tokens of `raw`.
    pub(super) fn compact(raw: &RawValue) -> Self {
        let kept = letters(raw.get())
            .filter(|(letter, is_quoted)| *is_quoted || !letter.is_ascii_whitespace());
        Self(kept.map(|(letter, _)| letter).collect())
    }

    /// The string with this content.
    pub(super) fn text(content: &str) -> Self {
        Self(serde_json::Value::from(content).to_string())
    }

    /// Reads a field that takes JSON, or else plain text.
    pub(super) fn or_text(text: &str) -> Self {
        Self::parse(text).unwrap_or_else(|_| Self::text(text))
    }

    pub(super) fn string(&self) -> Option<String> {
        serde_json::from_str(&self.0).ok()
    }

    pub(super) fn members(&self) -> Option<BTreeMap<String, Self>> {
        self.0.starts_with('{').then(|| serde_json::from_str(&self.0).ok())?
    }

    pub(super) fn elements(&self) -> Option<Vec<Self>> {
        serde_json::from_str(&self.0).ok()
    }

    pub(super) fn as_str(&self) -> &str {
        &self.0
    }

    pub(super) fn excerpt(&self) -> String {
        excerpt(&self.0)
    }

    /// Like [`Self::pretty`], without needless escapes.
    pub(super) fn readable(&self) -> String {
        Self(decoded::unescaped(&self.0)).pretty()
    }

    /// The whole value, one member a line.
    pub(super) fn pretty(&self) -> String {
        let mut out = String::new();
        let mut depth = 0;
        let mut previous = None;
        for (letter, is_quoted) in letters(&self.0) {
            let syntax = (!is_quoted).then_some(letter);
            let opened = matches!(previous, Some('{' | '['));
            let closes = matches!(syntax, Some('}' | ']'));
            depth = depth + usize::from(opened) - usize::from(closes);
            if opened != closes || previous == Some(',') {
                out.push('\n');
                out.push_str(&"  ".repeat(depth));
            } else if previous == Some(':') {
                out.push(' ');
            }
            out.push(letter);
            previous = syntax;
            if out.len() > INDENTED_BYTES {
                return self.0.clone();
            }
        }
        out
    }
}

impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Default for Json {
    fn default() -> Self {
        Self("null".to_owned())
    }
}

impl<'de> Deserialize<'de> for Json {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Ok(Self::compact(&Box::<RawValue>::deserialize(from)?))
    }
}

/// The JSON pointer of the member `name`.
pub(super) fn child_pointer(parent: &str, name: &str) -> String {
    format!("{parent}/{}", name.replace('~', "~0").replace('/', "~1"))
}

/// The beginning of `text`, with an ellipsis if there is more.
pub(super) fn excerpt(text: &str) -> String {
    match text.char_indices().nth(EXCERPT_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}

/// The characters of valid JSON, each with whether it is inside a string.
fn letters(text: &str) -> impl Iterator<Item = (char, bool)> {
    let mut is_quoted = false;
    let mut is_escaped = false;
    text.chars().map(move |letter| {
        is_quoted ^= letter == '"' && !is_escaped;
        is_escaped = letter == '\\' && !is_escaped;
        (letter, is_quoted)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_returns_from_a_textarea_with_its_digits_order_and_escapes() {
        let text = r#"{"z":[1.10,1e999,123456789012345678901234567890],"a":"\" {, \\","é":{}}"#;
        let submitted = Json::parse(text).unwrap().pretty().replace('\n', "\r\n");
        assert_eq!(Json::parse(&submitted).unwrap().as_str(), text);
    }

    #[test]
    fn members_are_indented_and_empty_containers_stay_closed() {
        let value = Json::parse(r#"{"a":[1,[]],"b":"x:,"}"#).unwrap();
        assert_eq!(value.pretty(), "{\n  \"a\": [\n    1,\n    []\n  ],\n  \"b\": \"x:,\"\n}");
    }

    #[test]
    fn a_long_value_is_cut_only_in_its_excerpt() {
        let text = format!("[\"{}\"]", "é".repeat(INDENTED_BYTES));
        let value = Json::parse(&text).unwrap();
        assert_eq!(value.pretty(), text);
        assert_eq!(value.excerpt(), format!("[\"{}…", "é".repeat(EXCERPT_CHARS - 2)));
    }

    #[test]
    fn broken_json_is_refused() {
        for text in ["", "1 2", "tea", "{\"a\":1,}"] {
            assert!(matches!(Json::parse(text), Err(Error::Input(_))), "{text}");
        }
    }
}
