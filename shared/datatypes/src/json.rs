//! A JSON value keeps the text in which it was sent.
//!
//! Only white space between tokens is dropped, so numbers keep their digits and members their order.
//! Validation is stricter than RFC 8259 on points where parsers disagree: member names are unique within an
//! object, surrogates come in pairs (RFC 7493, I-JSON), and depth is bounded.

mod escapes;
mod lookup;
mod members;
mod number;
mod order;
mod scan;
mod sort_key;
mod tree;

use core::cmp::Ordering;
use core::fmt;
use std::sync::Arc;

pub(crate) use self::escapes::{escaped, push_escaped};
pub(crate) use self::members::{members, object, parts, string};
pub(crate) use self::number::compare as compare_numbers;
pub(crate) use self::order::{compare, kind};

/// A validated, compact JSON text. Clones share the text.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct JsonText(Arc<str>);

/// A JSON syntax error and its position.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{fault} at byte {offset}")]
pub struct JsonError {
    /// The byte offset of the error.
    pub offset: usize,
    /// The kind of error.
    pub fault: JsonFault,
}

/// A kind of JSON syntax error.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum JsonFault {
    /// Bytes that are not UTF-8.
    #[error("the text is not UTF-8")]
    NotUtf8,
    /// The text ends within a value.
    #[error("unexpected end of input")]
    EndsEarly,
    /// A character that is not allowed at this position.
    #[error("unexpected character")]
    Unexpected,
    /// Something follows the value.
    #[error("trailing characters")]
    Trailing,
    /// A number outside the grammar.
    #[error("malformed number")]
    Number,
    /// A string with a bad escape, a control character or half a surrogate pair.
    #[error("malformed string")]
    Text,
    /// Arrays and objects nested deeper than [`JsonText::DEPTH_MAX`].
    #[error("nested deeper than {max} levels", max = JsonText::DEPTH_MAX)]
    TooDeep,
    /// A member name that appears twice in one object.
    #[error("duplicate field {:?}", name.chars().take(80).collect::<String>())]
    DuplicateName {
        /// The name, unescaped.
        name: String,
    },
}

impl JsonText {
    /// The deepest nesting of arrays and objects. A scalar has depth 0.
    pub const DEPTH_MAX: usize = 64;

    /// Validates `bytes` and drops the white space between tokens.
    ///
    /// Takes one copy and linear time, or n log n in the number of members of one object.
    pub fn parse(bytes: &[u8]) -> Result<Self, JsonError> {
        let text = core::str::from_utf8(bytes).map_err(|error| JsonError {
            offset: error.valid_up_to(),
            fault: JsonFault::NotUtf8,
        })?;
        Self::parse_str(text)
    }

    /// Works like [`Self::parse`], for bytes that are known to be UTF-8.
    pub fn parse_str(text: &str) -> Result<Self, JsonError> {
        let spaces = scan::check(text)?;
        if spaces == 0 { Ok(Self(text.into())) } else { Ok(Self(scan::compact(text).into())) }
    }

    /// Wraps a text that was validated before it was stored: the inverse of [`Self::as_str`].
    ///
    /// The caller must have verified a checksum or running hash.
    pub fn from_checked(text: &str) -> Self {
        Self(text.into())
    }

    /// Returns the JSON string with these characters.
    pub fn string(characters: &str) -> Self {
        Self(escaped(characters).into())
    }

    /// Returns the text.
    #[inline]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the memory of the text's allocation.
    pub(crate) fn memory_bytes(&self) -> usize {
        crate::memory::shared(self.0.len())
    }

    /// Compares by kind (null < boolean < number < string < array < object), then by value: a total order.
    ///
    /// Equivalent texts such as 1 and 1.0 are ordered by their bytes, so only identical texts are equal.
    /// Takes n log n time in the text, however large its exponents.
    pub fn cmp_value(&self, other: &Self) -> Ordering {
        compare(&self.0, &other.0)
    }

    /// True if both texts denote the same value. Numbers compare exactly, strings by their characters, and
    /// objects regardless of member order.
    pub fn is_equivalent(&self, other: &Self) -> bool {
        order::compare_values(&self.0, &other.0).is_eq()
    }

    /// True if the value is a number.
    pub fn is_number(&self) -> bool {
        order::is_number(&self.0)
    }

    /// Returns an array's elements, or `None` for other values.
    pub fn elements(&self) -> Option<Vec<Self>> {
        Some(tree::elements(&self.0)?.into_iter().map(|text| Self(text.into())).collect())
    }

    /// True if the value is neither an array nor an object.
    pub fn is_scalar(&self) -> bool {
        !self.0.starts_with(['[', '{'])
    }

    /// Returns a scalar's canonical text: a string with minimal escapes, or any other scalar unchanged.
    pub fn canonical_scalar(&self) -> Option<Self> {
        match self.0.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
            Some(raw) if raw.contains('\\') => Some(Self(escaped(&escapes::unescaped(raw)).into())),
            _ => self.is_scalar().then(|| self.clone()),
        }
    }
}

impl fmt::Debug for JsonText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl From<bool> for JsonText {
    fn from(value: bool) -> Self {
        Self(if value { "true" } else { "false" }.into())
    }
}

impl From<i64> for JsonText {
    fn from(number: i64) -> Self {
        Self(number.to_string().into())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn fault(text: &str) -> JsonFault {
        JsonText::parse(text.as_bytes()).unwrap_err().fault
    }

    fn parsed(text: &str) -> String {
        JsonText::parse(text.as_bytes()).unwrap().as_str().to_owned()
    }

    #[test]
    fn numbers_keep_their_digits() {
        for number in ["0", "-0", "1.0", "1e5", "1E+05", "123456789012345678901234567890", "1e400"]
        {
            assert_eq!(parsed(number), number);
        }
        for number in ["01", "1.", ".5", "+1", "1e", "-", "0x1", "NaN", "1.e5", "--1"] {
            assert!(JsonText::parse(number.as_bytes()).is_err(), "{number}");
        }
    }

    #[test]
    fn space_between_tokens_is_dropped_and_within_strings_kept() {
        assert_eq!(parsed(" { \"a b\" : [ 1 ,\t2 ] }\r\n"), r#"{"a b":[1,2]}"#);
        assert_eq!(parsed(r#" "\" x " "#), r#""\" x ""#);
    }

    #[test]
    fn duplicate_member_names_are_refused_however_escaped() {
        let twice = JsonFault::DuplicateName { name: "a".into() };
        assert_eq!(fault(r#"{"a":1,"b":2,"a":3}"#), twice);
        assert_eq!(fault(r#"{"a":1,"\u0061":2}"#), twice);
        assert_eq!(fault(r#"{"\u0061":1,"a":2}"#), twice);
        assert_eq!(parsed(r#"{"a":{"a":1},"b":[{"a":2}]}"#), r#"{"a":{"a":1},"b":[{"a":2}]}"#);
        let many: Vec<_> = (0..100).map(|n| format!("\"{n}\":0")).collect();
        assert!(JsonText::parse(format!("{{{}}}", many.join(",")).as_bytes()).is_ok());
        for name in [7, 77] {
            let text = format!("{{{},\"{name}\":1}}", many.join(","));
            assert_eq!(fault(&text), JsonFault::DuplicateName { name: name.to_string() });
        }
    }

    #[test]
    fn depth_64_is_accepted_and_65_refused() {
        let nested = |depth: usize| "[".repeat(depth) + &"]".repeat(depth);
        assert_eq!(parsed(&nested(64)), nested(64));
        assert_eq!(fault(&nested(65)), JsonFault::TooDeep);
        assert_eq!(fault(&"[".repeat(1_000_000)), JsonFault::TooDeep);
    }

    #[test]
    fn strings_are_checked() {
        for text in [r#""\ud83d\ude00""#, r#""😀 \" \\ \/ \b\f\n\r\t \u00e9""#, "\"\u{7f}\""] {
            assert_eq!(parsed(text), text);
        }
        for text in
            [r#""\ud83d""#, r#""\ude00""#, r#""\ud83dx""#, r#""\x""#, "\"\n\"", r#""\u12g4""#]
        {
            assert_eq!(fault(text), JsonFault::Text, "{text}");
        }
        assert_eq!(fault("\"abc"), JsonFault::EndsEarly);
        assert_eq!(JsonText::parse(b"\"\xff\"").unwrap_err().fault, JsonFault::NotUtf8);
    }

    #[test]
    fn trailing_truncated_and_unexpected_input_is_refused() {
        assert_eq!(fault("1 2"), JsonFault::Trailing);
        assert_eq!(fault("{}]"), JsonFault::Trailing);
        for text in ["", " ", "[1,", "{\"a\":", "tru"] {
            assert_eq!(fault(text), JsonFault::EndsEarly, "{text:?}");
        }
        for text in ["[1,]", "{,}", "{\"a\"}", "{1:2}", "nulL", "'a'"] {
            assert_eq!(fault(text), JsonFault::Unexpected, "{text:?}");
        }
    }

    proptest! {
        /// `serde_json` is the oracle for both validity and meaning.
        #[test]
        fn validation_agrees_with_serde_json(
            text in r#"[\[\]{},:"0-9eE+\-. a\\un]{0,12}"#
        ) {
            let ours = JsonText::parse(text.as_bytes());
            let oracle = serde_json::from_str::<serde_json::Value>(&text);
            match (&ours, &oracle) {
                (Ok(ours), Ok(oracle)) => {
                    let again: serde_json::Value = serde_json::from_str(ours.as_str()).unwrap();
                    prop_assert_eq!(&again, oracle);
                }
                (Err(error), Ok(_)) => {
                    let stricter = matches!(error.fault, JsonFault::DuplicateName { .. });
                    prop_assert!(stricter, "{:?}", error);
                }
                // The oracle rejects numbers that do not fit a double.
                (Ok(_), Err(error)) => {
                    prop_assert!(error.to_string().contains("number out of range"), "{}", error);
                }
                (Err(_), Err(_)) => {}
            }
        }

        #[test]
        fn compacting_twice_changes_nothing(text in r#"[\[\]{},:"0-9 a\n]{0,16}"#) {
            if let Ok(once) = JsonText::parse(text.as_bytes()) {
                prop_assert_eq!(JsonText::parse(once.as_str().as_bytes()), Ok(once));
            }
        }
    }
}
