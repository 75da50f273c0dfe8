//! These tests check outlines against exact bytes, and against yrs.

use yrs::updates::decoder::Decode;
use yrs::{Doc, GetString, ReadTxn, StateVector, Text, Transact, Update};

use super::*;

/// Client 1 types "ab" into the root `t`.
const AB: &[u8] = b"\x01\x01\x01\x00\x04\x01\x01t\x02ab\x00";
/// Client 1 appends "c".
const C: &[u8] = b"\x01\x01\x01\x02\x84\x01\x01\x01c\x00";
/// Client 2 appends "d" to that.
const D: &[u8] = b"\x01\x01\x02\x00\x84\x01\x02\x01d\x00";
const DELETE_C: &[u8] = &[0, 1, 1, 1, 2, 1];

fn outline_of(updates: &[&[u8]]) -> Outline {
    let mut outline = Outline::default();
    outline.apply(outline.difference(updates));
    outline
}

fn apply(doc: &Doc, update: &[u8]) -> String {
    doc.transact_mut().apply_update(Update::decode_v1(update).unwrap()).unwrap();
    doc.get_or_insert_text("t").get_string(&doc.transact())
}

#[test]
fn updates_merge_in_any_order() {
    assert_eq!(merge(&[DELETE_C, D, C, AB, C]), merge(&[AB, C, D, DELETE_C]));
    assert_eq!(apply(&Doc::new(), &merge(&[DELETE_C, D, C, AB])), "abd");
}

#[test]
fn only_the_new_part_of_a_block_is_taken() {
    let abc = b"\x01\x01\x01\x00\x04\x01\x01t\x03abc\x00";
    assert_eq!(outline_of(&[AB]).difference(&[abc]).update, C);
    let editor = Outline::from_state_vector(&outline_of(&[AB]).state_vector()).unwrap();
    // Client 1 inserts 7, null and 9. The editor lacks only the 9.
    let values = [1, 1, 1, 0, 8, 1, 1, b't', 3, 125, 7, 126, 125, 9, 0];
    assert_eq!(editor.difference(&[&values]).update, [1, 1, 1, 2, 0x88, 1, 1, 1, 125, 9, 0]);
    let pair = "\x01\x01\x01\x00\x04\x01\x01t\x05a😀\x00".as_bytes();
    assert!(editor.difference(&[pair]).update.ends_with("\x03\u{fffd}\x00".as_bytes()));
}

#[test]
fn what_lacks_a_dependency_is_left_out() {
    let difference = Outline::default().difference(&[AB, D, DELETE_C]);
    assert_eq!(difference.update, AB);
    assert_eq!(difference.incomplete, [1, 2].into());
    // Clients 1 and 2 each name the other as their left neighbour.
    let cycle = b"\x02\x01\x02\x00\x84\x01\x00\x01a\x01\x01\x00\x84\x02\x00\x01b\x00";
    assert!(Outline::default().difference(&[cycle]).is_empty());
}

#[test]
fn a_block_with_an_invalid_parent_counts_as_collected() {
    let known = outline_of(&[AB, b"\x01\x01\x02\x00\x04\x01\x01u\x01x\x00"]);
    let inside_a_string: &[u8] = b"\x01\x01\x03\x00\x04\x00\x01\x00\x01y\x00";
    let between_roots = b"\x01\x01\x03\x00\xc4\x01\x00\x02\x00\x01y\x00";
    for update in [inside_a_string, between_roots] {
        let difference = known.difference(&[update]);
        assert_eq!(difference.invalid, [(0, InvalidUpdate::Parent)].into());
        assert_eq!(difference.update, [1, 1, 3, 0, 0, 1, 0]);
    }
}

#[test]
fn all_but_the_last_value_of_a_key_are_deleted() {
    // Client 1 sets the key `k` of the map `m` to true, false and null.
    let block = [1, 1, 1, 0, 0x28, 1, 1, b'm', 1, b'k', 3, 120, 121, 126];
    let deleting_none = [&block[..], &[0]].concat();
    let deleting_two = [&block[..], &[1, 1, 1, 0, 2]].concat();
    assert_eq!(merge(&[&deleting_none]), deleting_two);
}

#[test]
fn shared_types_nest_a_hundred_levels_across_updates() {
    // Each update inserts an array into the array of the update before.
    let mut outline = outline_of(&[&[1, 1, 1, 0, 7, 1, 1, b't', 0, 0]]);
    for clock in 1..=101 {
        let difference = outline.difference(&[&[1, 1, 1, clock, 7, 0, 1, clock - 1, 0, 0]]);
        assert_eq!(
            difference.invalid.get(&0),
            (clock > 100).then_some(&InvalidUpdate::TooDeep(100))
        );
        outline.apply(difference);
    }
}

#[test]
fn differences_carry_concurrent_edits_and_a_compaction_adds_nothing() {
    let mut outline = Outline::default();
    let watcher = Doc::new();
    let editors = [1, 2, 3].map(Doc::with_client_id);
    let whole = |doc: &Doc| doc.transact().encode_state_as_update_v1(&StateVector::default());
    let reference = Doc::new();
    let mut random = 1_u32;
    let mut below = |end: u32| {
        random = random.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        (random >> 8) % end
    };
    for step in 0..600 {
        let editor = &editors[below(3) as usize];
        let text = editor.get_or_insert_text("t");
        let length = text.len(&editor.transact());
        let at = below(length + 1);
        match below(5) {
            0 => drop(apply(editor, &whole(&watcher))),
            1 => text.remove_range(&mut editor.transact_mut(), at, (length - at).min(4)),
            2 => {
                let update = outline.apply(outline.difference(&[&whole(editor)]));
                assert_eq!(apply(&watcher, &update), apply(&reference, &whole(editor)));
                assert!(outline.difference(&[&whole(&reference)]).is_empty());
            }
            _ => text.insert(&mut editor.transact_mut(), at, &step.to_string()),
        }
    }
    let vector = StateVector::decode_v1(&outline.state_vector()).unwrap();
    assert_eq!(vector, reference.transact().state_vector());
}

#[test]
fn a_difference_stops_at_its_limit_of_memory() {
    // Each of a hundred clients has one collected block.
    let clients = (1..=100).flat_map(|client| [1, client, 0, 0, 1]);
    let update: Vec<u8> = [100].into_iter().chain(clients).chain([0]).collect();
    let empty = Outline::default();
    let bytes = empty.difference(&[&update]).outline_bytes();
    assert!(empty.difference_within(&[&update], bytes).is_some());
    assert!(empty.difference_within(&[&update], bytes / 2).is_none());
}
