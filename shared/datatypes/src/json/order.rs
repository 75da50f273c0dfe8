//! JSON values have one total order, the same in every region.
//!
//! Kinds sort as null < boolean < number < string < array < object, and false < true. Numbers compare by
//! exact value, and strings by unescaped characters. Arrays compare lexicographically. So do objects, as
//! (name, value) pairs sorted by name. Equivalent values are ordered by their bytes.

use core::cmp::Ordering;

use super::escapes::unescaped;
use super::number;
use super::tree::{JsonNode, parse};

/// Compares two validated, compact texts.
pub(crate) fn compare(one: &str, other: &str) -> Ordering {
    compare_strings(one.as_bytes(), other.as_bytes())
        .unwrap_or_else(|| compare_values(one, other).then_with(|| one.cmp(other)))
}

/// Compares two strings by their first differing byte, unless that may belong to an escape. Each search in a set of
/// strings makes dozens of comparisons.
fn compare_strings(one: &[u8], other: &[u8]) -> Option<Ordering> {
    let ([b'"', one @ .., b'"'], [b'"', other @ .., b'"']) = (one, other) else { return None };
    let words = one.as_chunks::<8>().0.iter().zip(other.as_chunks::<8>().0);
    let mut at = 8 * words.take_while(|(ours, theirs)| ours == theirs).count();
    while at < one.len() && at < other.len() && one[at] == other[at] {
        at += 1;
    }
    let (Some(ours), Some(theirs)) = (one.get(at), other.get(at)) else {
        return Some(one.len().cmp(&other.len()));
    };
    // The longest escape has five bytes after its backslash.
    let may_be_escaped = *theirs == b'\\' || one[at.saturating_sub(5)..=at].contains(&b'\\');
    (!may_be_escaped).then(|| ours.cmp(theirs))
}

/// Compares by value only, so that equivalent texts are equal.
pub(super) fn compare_values(one: &str, other: &str) -> Ordering {
    if one == other {
        return Ordering::Equal;
    }
    let kinds = kind(one).cmp(&kind(other));
    kinds.then_with(|| match (quoted(one), quoted(other)) {
        (Some(one), Some(other)) => unescaped(one).cmp(&unescaped(other)),
        _ if is_number(one) => number::compare(one, other),
        _ => cmp_nodes(&parse(one), &parse(other)),
    })
}

pub(super) fn is_number(text: &str) -> bool {
    kind(text) == NUMBER
}

fn quoted(text: &str) -> Option<&str> {
    text.strip_prefix('"')?.strip_suffix('"')
}

const NUMBER: u8 = 2;

/// Returns the rank of a text's kind.
pub(crate) fn kind(text: &str) -> u8 {
    match text.as_bytes().first() {
        Some(b't' | b'f') => 1,
        Some(b'-' | b'0'..=b'9') => NUMBER,
        Some(b'"') => 3,
        Some(b'[') => 4,
        Some(b'{') => 5,
        _ => 0,
    }
}

/// Compares two trees. The nesting limit bounds the recursion.
fn cmp_nodes(one: &JsonNode<'_>, other: &JsonNode<'_>) -> Ordering {
    match (one, other) {
        (JsonNode::Boolean(one), JsonNode::Boolean(other)) => one.cmp(other),
        (JsonNode::Number(one), JsonNode::Number(other)) => number::compare(one, other),
        (JsonNode::Text(one), JsonNode::Text(other)) => one.cmp(other),
        (JsonNode::Array(ones), JsonNode::Array(others)) => {
            first_unequal(ones.iter().zip(others).map(|(one, other)| cmp_nodes(one, other)))
                .then_with(|| ones.len().cmp(&others.len()))
        }
        (JsonNode::Object(ones), JsonNode::Object(others)) => {
            let members = ones.iter().zip(others);
            first_unequal(members.map(|((name, value), (other_name, other_value))| {
                name.cmp(other_name).then_with(|| cmp_nodes(value, other_value))
            }))
            .then_with(|| ones.len().cmp(&others.len()))
        }
        _ => rank(one).cmp(&rank(other)),
    }
}

fn rank(node: &JsonNode<'_>) -> u8 {
    match node {
        JsonNode::Null => 0,
        JsonNode::Boolean(_) => 1,
        JsonNode::Number(_) => 2,
        JsonNode::Text(_) => 3,
        JsonNode::Array(_) => 4,
        JsonNode::Object(_) => 5,
    }
}

fn first_unequal(mut orders: impl Iterator<Item = Ordering>) -> Ordering {
    orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn values_sort_by_kind_then_content() {
        let ascending = [
            "null",
            "false",
            "true",
            "-1e400",
            "-0",
            "0",
            "0.0",
            "1",
            "1.0",
            "1e400",
            r#""""#,
            r#""Z""#,
            r#""\u0061""#,
            r#""a""#,
            r#""ab""#,
            r#""é""#,
            r#""😀""#,
            "[]",
            "[null]",
            "[1]",
            "[1,0]",
            "[1,[]]",
            "[2]",
            "{}",
            r#"{"a":1}"#,
            r#"{"a":1,"b":0}"#,
            r#"{"b":0,"a":1.0}"#,
            r#"{"a":2}"#,
            r#"{"b":null}"#,
        ];
        for (at, one) in ascending.iter().enumerate() {
            for (other_at, other) in ascending.iter().enumerate() {
                assert_eq!(compare(one, other), at.cmp(&other_at), "{one} {other}");
            }
        }
    }

    #[test]
    fn reordered_members_are_equivalent_and_sort_by_bytes() {
        let one = r#"{"a":1,"b":2}"#;
        let other = r#"{"b":2,"a":1}"#;
        assert!(cmp_nodes(&parse(one), &parse(other)).is_eq());
        assert_eq!(compare(one, other), Ordering::Less);
    }

    #[test]
    fn strings_sort_by_their_characters_wherever_they_differ() {
        let letters = [
            "",
            " ",
            "J",
            "K",
            "a",
            "é",
            "😁",
            r"\n",
            r"\\",
            r#"\""#,
            r"\u004a",
            r"\u004B",
            r"\ud83d\ude00",
        ];
        for prefix in ["", "1234567", r"\t12345678"] {
            let texts =
                letters.map(|first| letters.map(|next| format!("\"{prefix}{first}{next}\"")));
            for one in texts.as_flattened() {
                for other in texts.as_flattened() {
                    let expected = compare_values(one, other).then(one.cmp(other));
                    assert_eq!(compare(one, other), expected, "{one} {other}");
                }
            }
        }
    }

    fn value() -> impl Strategy<Value = String> {
        let leaf = prop_oneof![
            Just("null".to_owned()),
            any::<bool>().prop_map(|value| value.to_string()),
            r"-?(0|[1-9][0-9]{0,2})(\.[0-9]{1,2})?(e-?[0-9]{1,2})?",
            prop::sample::select(vec![r#""""#, r#""a""#, r#""\u0061""#, r#""b\n""#, r#""é""#])
                .prop_map(str::to_owned),
        ];
        leaf.prop_recursive(3, 12, 3, |inner| {
            let member = (prop::sample::select(vec!["a", "b", "c"]), inner.clone());
            prop_oneof![
                prop::collection::vec(inner, 0..3).prop_map(|all| format!("[{}]", all.join(","))),
                prop::collection::vec(member, 0..3).prop_map(|mut all| {
                    all.sort_by_key(|(name, _)| *name);
                    all.dedup_by_key(|(name, _)| *name);
                    let all: Vec<_> = all
                        .iter()
                        .rev()
                        .map(|(name, value)| format!("\"{name}\":{value}"))
                        .collect();
                    format!("{{{}}}", all.join(","))
                }),
            ]
        })
    }

    proptest! {
        #[test]
        fn the_order_is_total(a in value(), b in value(), c in value()) {
            prop_assert_eq!(compare(&a, &b), compare(&b, &a).reverse());
            prop_assert_eq!(compare(&a, &b).is_eq(), a == b);
            if compare(&a, &b).is_le() && compare(&b, &c).is_le() {
                prop_assert!(compare(&a, &c).is_le(), "{} {} {}", a, b, c);
            }
        }
    }
}
