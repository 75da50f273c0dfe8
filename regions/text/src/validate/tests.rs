//! These tests give the validator one update for each flaw.

use super::InvalidUpdate::*;
use super::content::{DELETED, EMBED, STRING, SUBDOCUMENT, TYPE, VALUES, tag};
use super::*;

/// Returns an update with one block of client 1 in the root `t`.
fn in_root(kind: u8, content: &[u8]) -> Vec<u8> {
    [&[1, 1, 1, 0, kind, 1, 1, b't'], content, &[0]].concat()
}

#[test]
fn each_flaw_of_syntax_is_named() {
    for (update, error) in [
        (vec![], Truncated),
        (vec![255, 255, 255, 127], Truncated),
        (in_root(VALUES, &[1, tag::ARRAY, 255, 255, 255, 127]), unsupported("value", 0)),
        (vec![0, 0, 0], TrailingBytes),
        (vec![255, 255, 255, 255, 255, 255, 255, 16], OutOfRange),
        (in_root(DELETED, &[128, 128, 128, 128, 8]), OutOfRange),
        (vec![0, 1, 1, 1, 255, 255, 255, 255, 7, 1], OutOfRange),
        (in_root(STRING, &[1, 255]), Utf8),
        (in_root(EMBED, b"\x01{"), Json),
        (in_root(2, b"\x01\x011"), unsupported("content", 2)),
        (in_root(20, b"\x01a"), unsupported("content", 20)),
        (in_root(TYPE, b"\x05\x01a"), unsupported("shared type", 5)),
        (in_root(SUBDOCUMENT, &[0, tag::NULL]), unsupported("options of type", tag::NULL)),
        (in_root(STRING, &[0]), Empty),
        (vec![1, 0, 1, 0, 0], Empty),
        (vec![1, 3, 1, 0, SKIP, 1, SKIP, 1, 0, 1, 0], Empty),
        (vec![0, 1, 1, 1, 0, 0], Empty),
        (vec![2, 1, 1, 0, 0, 1, 1, 1, 0, 0, 1, 0], Unordered),
        (vec![0, 1, 1, 2, 5, 1, 0, 1], Unordered),
        (vec![1, 1, 1, 0, 0x84, 1, 0, 1, b'a', 0], SelfReference),
        (in_root(VALUES, b"\x01\x76\x01\x09__proto__\x74\x00"), Prototype),
    ] {
        assert_eq!(validate(&update), Err(error), "{update:?}");
    }
}

#[test]
fn a_value_of_an_editor_nests_a_hundred_levels() {
    let nested =
        |levels| in_root(VALUES, &[&[1], &*[tag::ARRAY, 1].repeat(levels), &[tag::NULL]].concat());
    assert_eq!(validate(&nested(100)), Ok(()));
    assert_eq!(validate(&nested(101)), Err(TooDeep));
}
