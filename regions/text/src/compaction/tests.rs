//! These tests check compactions, and updates without their deleted content, against exact bytes.

use tombolo_resolvers::DeletedContent::{Discarded, Kept};

use super::*;
use crate::{Reduced, without_deleted_content};

/// Client 1 types "abc" into the root `t`.
const ABC: &[u8] = b"\x01\x01\x01\x00\x04\x01\x01t\x03abc\x00";
const DELETE_SECOND: &[u8] = &[0, 1, 1, 1, 1, 1];
/// The same with both in one update.
const ABC_WITH_HISTORY: &[u8] =
    b"\x01\x03\x01\x00\x04\x01\x01t\x01a\x84\x01\x00\x01b\x84\x01\x01\x01c\x01\x01\x01\x01\x01";
/// The same without the deleted "b".
const AC: &[u8] =
    b"\x01\x03\x01\x00\x04\x01\x01t\x01a\x81\x01\x00\x01\x84\x01\x01\x01c\x01\x01\x01\x01\x01";

#[test]
fn keystrokes_join_into_one_block() {
    let a = b"\x01\x01\x01\x00\x04\x01\x01t\x01a\x00";
    let b = b"\x01\x01\x01\x01\x84\x01\x00\x01b\x00";
    let c = b"\x01\x01\x01\x02\x84\x01\x01\x01c\x00";
    assert_eq!(compact(&[c, a, b], Discarded).unwrap(), ABC);
}

#[test]
fn a_block_is_stored_split_around_a_later_insertion() {
    let x: &[u8] = b"\x01\x02\x00\xc4\x01\x00\x01\x01\x01x";
    let a_and_bc = b"\x02\x01\x00\x04\x01\x01t\x01a\x84\x01\x00\x02bc";
    let compacted = compact(&[ABC, &[&[1], x, &[0]].concat()], Discarded).unwrap();
    assert_eq!(compacted, [&[2], x, a_and_bc, &[0]].concat());
}

#[test]
fn values_keep_their_bytes_when_their_block_is_split() {
    let big_integer: &[u8] = b"\x7a\0\0\0\0\0\0\x04\xe2";
    let object = b"\x76\x02\x01z\x7f\x01a\x7d\x40";
    let values = [b"\x01\x01\x01\x00\x08\x01\x01t\x03", big_integer, b"\x7e", object, b"\0"];
    let expected = [
        b"\x01\x03\x01\x00\x08\x01\x01t\x01",
        big_integer,
        b"\x81\x01\x00\x01\x88\x01\x01\x01",
        object,
        &DELETE_SECOND[1..],
    ];
    assert_eq!(compact(&[&values.concat(), DELETE_SECOND], Discarded).unwrap(), expected.concat());
}

#[test]
fn history_outlives_a_copy_that_lacks_it() {
    assert_eq!(compact(&[ABC, DELETE_SECOND], Discarded).unwrap(), AC);
    assert_eq!(compact(&[AC, ABC], Kept).unwrap(), ABC_WITH_HISTORY);
    let all_collected = [1, 1, 1, 0, 0, 3, 0];
    assert_eq!(compact(&[&all_collected, AC], Kept).unwrap(), AC);
}

#[test]
fn the_children_of_a_deleted_type_become_one_range() {
    // Client 1 makes a text, types "ab" and "c" into it, and deletes it.
    let nested =
        b"\x01\x03\x01\x00\x07\x01\x01t\x02\x04\x00\x01\x00\x02ab\x44\x01\x01\x01c\x01\x01\x01\x00\x04";
    let expected = b"\x01\x02\x01\x00\x01\x01\x01t\x01\x00\x03\x01\x01\x01\x00\x04";
    assert_eq!(compact(&[nested], Discarded).unwrap(), expected);
    assert_eq!(without_deleted_content(nested, 100), Ok(Reduced::To(expected.into())));
    assert_eq!(compact(&[nested], Kept).unwrap(), nested);
}

#[test]
fn content_that_an_update_deletes_counts_against_no_limit() {
    let deep = [b"\x01\x01\x01\x00\x08\x01\x01t\x01", &*b"\x75\x01".repeat(500), b"\x7e"].concat();
    let live = [&deep[..], &[0]].concat();
    assert_eq!(without_deleted_content(&live, 100), Ok(Reduced::TooLarge));
    assert_eq!(without_deleted_content(&live, 2_000), Ok(Reduced::Unchanged));
    let deleted = [&deep[..], &[1, 1, 1, 0, 1]].concat();
    let expected = b"\x01\x01\x01\x00\x01\x01\x01t\x01\x01\x01\x01\x00\x01";
    assert_eq!(without_deleted_content(&deleted, 100), Ok(Reduced::To(expected.into())));
    assert_eq!(without_deleted_content(ABC_WITH_HISTORY, 100), Ok(Reduced::To(AC.into())));
}
