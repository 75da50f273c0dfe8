//! A sort key encodes a JSON value so that byte order equals the [order of values](super::order).
//!
//! Equivalent values, such as 5 and 5.0, have equal keys. No key is a prefix of another, so keys can be
//! concatenated. No key contains the bytes 0 and 255 or starts with 1, so callers can use those as markers.
//! State files and cursors hold these bytes: the encoding must not change.

use super::JsonText;
use super::number::Parts;
use super::tree::{JsonNode, parse};

/// The end of digits, of a string, of an array or of an object. It sorts before any continuation.
const END: u8 = 1;
const NULL: u8 = 2;
const FALSE: u8 = 3;
const TRUE: u8 = 4;
const NEGATIVE: u8 = 5;
const ZERO: u8 = 6;
const POSITIVE: u8 = 7;
const STRING: u8 = 8;
const ARRAY: u8 = 9;
const OBJECT: u8 = 10;
/// The amount that is added to content bytes, so that they sort after [`END`].
const OFFSET: u8 = 2;
/// The byte of the exponent 0. An exponent of up to two digits takes one byte.
const EXPONENT_ZERO: u8 = 128;
/// The distance from [`EXPONENT_ZERO`] of the byte that starts a longer exponent.
const LONG_EXPONENT: u8 = 100;

impl JsonText {
    /// Returns bytes that sort as the values do, and are equal for [equivalent](Self::is_equivalent) values.
    pub fn sort_key(&self) -> Vec<u8> {
        let mut key = Vec::new();
        self.push_sort_key(&mut key);
        key
    }

    /// Appends the [sort key](Self::sort_key) to `out`.
    pub fn push_sort_key(&self, out: &mut Vec<u8>) {
        add_node(out, &parse(self.as_str()));
    }
}

/// Encodes a tree. The nesting limit bounds the recursion.
fn add_node(key: &mut Vec<u8>, node: &JsonNode<'_>) {
    match node {
        JsonNode::Null => key.push(NULL),
        JsonNode::Boolean(value) => key.push(if *value { TRUE } else { FALSE }),
        JsonNode::Number(text) => add_number(key, &Parts::parse(text)),
        JsonNode::Text(text) => add_string(key, text),
        JsonNode::Array(elements) => {
            key.push(ARRAY);
            for element in elements {
                add_node(key, element);
            }
            key.push(END);
        }
        JsonNode::Object(members) => {
            key.push(OBJECT);
            for (name, value) in members {
                add_string(key, name);
                add_node(key, value);
            }
            key.push(END);
        }
    }
}

fn add_string(key: &mut Vec<u8>, text: &str) {
    key.push(STRING);
    // UTF-8 has no byte above 0xf4.
    key.extend(text.bytes().map(|byte| byte + OFFSET));
    key.push(END);
}

/// Encodes 0.d₁d₂d₃… × 10^exponent as its sign, its exponent and its digits in pairs.
fn add_number(key: &mut Vec<u8>, number: &Parts<'_>) {
    let mut digits: Vec<_> = number.digits().map(|digit| digit - b'0').collect();
    while digits.pop_if(|digit| *digit == 0).is_some() {}
    if digits.is_empty() {
        return key.push(ZERO);
    }
    key.push(if number.negative { NEGATIVE } else { POSITIVE });
    let start = key.len();
    add_exponent(key, number);
    key.extend(digits.chunks(2).map(|pair| OFFSET + 10 * pair[0] + pair.get(1).unwrap_or(&0)));
    key.push(END);
    if number.negative {
        invert(&mut key[start..]);
    }
}

fn add_exponent(key: &mut Vec<u8>, number: &Parts<'_>) {
    let (is_negative, digits) = exponent(number);
    let short = digits.parse::<u8>().map_or(LONG_EXPONENT, |short| short.min(LONG_EXPONENT));
    key.push(if is_negative { EXPONENT_ZERO - short } else { EXPONENT_ZERO + short });
    if short == LONG_EXPONENT {
        // The number of digits comes first, after its own length in unary.
        let start = key.len();
        let count = digits.len().to_string();
        key.extend(count.bytes().map(|_| b':').chain(count.bytes()).chain(digits.bytes()));
        if is_negative {
            invert(&mut key[start..]);
        }
    }
}

/// Adds the shift to the written exponent, which may have any length. Returns the sign and the digits.
fn exponent(number: &Parts<'_>) -> (bool, String) {
    /// No shift changes the sign of a longer exponent.
    const SHORT_DIGITS: usize = 30;
    let sign = if number.exponent_negative { -1 } else { 1 };
    let written = number.exponent.iter().map(|digit| i128::from(digit - b'0'));
    if number.exponent.len() <= SHORT_DIGITS {
        let sum = sign * written.fold(0, |sum, digit| 10 * sum + digit) + number.shift;
        return (sum < 0, sum.unsigned_abs().to_string());
    }
    let mut digits = Vec::new();
    let mut carry = sign * number.shift;
    for digit in written.rev().chain([0]) {
        digits.push((digit + carry).rem_euclid(10));
        carry = (digit + carry).div_euclid(10);
    }
    let significant = digits.iter().rev().skip_while(|digit| **digit == 0);
    (number.exponent_negative, significant.map(i128::to_string).collect())
}

/// Reverses the order of an encoding.
fn invert(bytes: &mut [u8]) {
    for byte in bytes {
        *byte = !*byte;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::order::compare_values;
    use super::*;

    fn key(text: &str) -> Vec<u8> {
        JsonText::parse(text.as_bytes()).unwrap().sort_key()
    }

    #[test]
    fn sort_keys_are_stable() {
        for (text, expected) in [
            ("null", &[2][..]),
            ("-0.0e7", &[6]),
            ("123.0", &[7, 131, 14, 32, 1]),
            ("-0.05", &[5, !127, !52, !1]),
            ("1e99", &[7, 228, b':', b'3', b'1', b'0', b'0', 12, 1]),
            (r#"{"b":[true],"\u0061":false}"#, &[10, 8, 99, 1, 3, 8, 100, 1, 9, 4, 1, 1]),
        ] {
            assert_eq!(key(text), expected, "{text}");
        }
    }

    /// Draws from few digits, so that equal and adjacent numbers are common.
    fn number() -> impl Strategy<Value = String> {
        let exponent = "[0-2]|9[7-9]|10[0-2]|25[56]|99[89]|9{8,10}|9{28,31}[89]|10{29,32}[01]";
        let pattern = format!(r"-?(0|[19][01]{{0,2}})(\.[019]{{1,3}})?(e[-+]?0?({exponent}))?");
        prop::string::string_regex(&pattern).unwrap()
    }

    fn value() -> impl Strategy<Value = String> {
        let text = r#""(a|\\u0061|\\u0000|\\u0001|é|\\uffff|\\udbff\\udfff){0,2}""#;
        prop_oneof!["null|true|false|0|1|1\\.0", number(), text].prop_recursive(3, 8, 3, |inner| {
            let members = prop::collection::btree_map("a{0,2}", inner.clone(), 0..3);
            prop_oneof![
                prop::collection::vec(inner, 0..3).prop_map(|all| format!("[{}]", all.join(","))),
                members.prop_map(|all| {
                    let all = all.iter().rev().map(|(name, value)| format!("\"{name}\":{value}"));
                    format!("{{{}}}", all.collect::<Vec<_>>().join(","))
                }),
            ]
        })
    }

    proptest! {
        #[test]
        fn sort_keys_have_the_order_of_their_values(
            texts in prop::collection::vec(prop_oneof![number(), value()], 40)
        ) {
            let keys: Vec<_> = texts.iter().map(|text| key(text)).collect();
            for (text, key) in texts.iter().zip(&keys) {
                prop_assert!(key[0] > END && !key.contains(&0) && !key.contains(&255), "{}", text);
                for (other, other_key) in texts.iter().zip(&keys) {
                    let expected = compare_values(text, other);
                    prop_assert_eq!(key.cmp(other_key), expected, "{} {}", text, other);
                    prop_assert!(expected.is_eq() || !key.starts_with(other_key));
                }
            }
        }
    }
}
