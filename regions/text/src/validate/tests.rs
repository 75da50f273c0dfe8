//! These tests give the validator one update for each flaw, and for each oddity that Yjs takes.

use yrs::Update;
use yrs::updates::decoder::Decode;

use super::InvalidUpdate::*;
use super::content::{
    DELETED, EMBED, FORMAT, JSON_VALUES, SKIP, STRING, SUBDOCUMENT, TYPE, VALUES,
};
use super::value::tag;
use super::*;
use crate::lib0::write_bytes;
use crate::{merge, with_placeholders};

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
        (in_root(20, b"\x01a"), unsupported("content", 20)),
        (in_root(TYPE, b"\x07"), unsupported("shared type", 7)),
        (in_root(SUBDOCUMENT, &[0, tag::NULL]), unsupported("options of type", tag::NULL)),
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
    assert_eq!(validate(&nested(101)), Err(TooDeep(100)));
}

#[test]
fn the_json_of_an_editor_nests_127_levels() {
    let nested = |levels| {
        let mut content = Vec::new();
        let json = format!(r#"{}"\"[{{"{}"#, "[".repeat(levels), "]".repeat(levels));
        write_bytes(&mut content, json.as_bytes());
        in_root(EMBED, &content)
    };
    assert_eq!(validate(&nested(127)), Ok(()));
    assert_eq!(validate(&nested(128)), Err(TooDeep(127)));
}

#[test]
fn all_content_of_yjs_is_valid_and_reaches_yrs_as_a_placeholder() {
    for update in [
        in_root(FORMAT, b"\x01k\x08\"\\ud83c\""),
        in_root(EMBED, b"\x0c{\"\\udf89\":0}"),
        in_root(EMBED, b"\x051e999"),
        in_root(JSON_VALUES, b"\x02\x011\x09undefined"),
        in_root(TYPE, b"\x05\x01a"),
        in_root(VALUES, b"\x01\x76\x01\x09__proto__\x76\x00"),
        in_root(VALUES, b"\x01\x7d\xbf\xff\xff\xff\xff\xff\xff\x1f"),
    ] {
        assert_eq!(validate(&update), Ok(()), "{update:?}");
        assert_eq!(merge(&[&update]), update);
        assert!(Update::decode_v1(&with_placeholders(&update).unwrap()).is_ok(), "{update:?}");
    }
}

#[test]
fn empty_and_unordered_parts_are_valid_and_never_stored() {
    let six_collected = [1, 1, 1, 0, 0, 6];
    for (update, stored) in [
        (in_root(STRING, &[0]), vec![0, 0]),
        (vec![1, 0, 1, 0, 0], vec![0, 0]),
        (vec![0, 1, 1, 1, 0, 0], vec![0, 0]),
        (vec![1, 3, 1, 0, 0, 1, SKIP, 1, SKIP, 1, 0], vec![1, 1, 1, 0, 0, 1, 0]),
        (vec![2, 1, 1, 0, 0, 1, 1, 1, 1, 0, 1, 0], vec![1, 2, 1, 0, 0, 1, 0, 1, 0]),
        (
            [&six_collected[..], &[1, 1, 2, 5, 1, 0, 1]].concat(),
            [&six_collected[..], &[1, 1, 2, 0, 1, 5, 1]].concat(),
        ),
    ] {
        assert_eq!(validate(&update), Ok(()), "{update:?}");
        assert_eq!(merge(&[&update]), stored);
    }
}
