//! The engine edits like a plain string, and its compaction loses nothing.

#![expect(clippy::unwrap_used, reason = "a failed unwrap fails the test, and says where")]

use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use tombolo_causality::{Dot, HybridTimestamp};
use tombolo_datatypes::{CellEntry, TextEdit, TextState, TextUpdate, UpdateKind, WriteId};
use tombolo_resolvers::{TextDocument, TextEngine, TextError};
use tombolo_text::DeletedContent::{Discarded, Kept};
use tombolo_text::Yrs;
use yrs::updates::decoder::Decode;
use yrs::{Doc, Map, Text, Transact, Update};

fn state(updates: &[&[u8]]) -> TextState {
    let entries = (1..).zip(updates).map(|(seq, bytes)| {
        let dot = Dot::new("a:0000000000000001:0".parse().unwrap(), seq);
        let update = TextUpdate { bytes: (*bytes).into(), kind: UpdateKind::Edit };
        CellEntry::new(WriteId { stamp: HybridTimestamp::new(seq, 0), dot }, update)
    });
    TextState { updates: entries.collect(), ..TextState::default() }
}

fn load(updates: &[&[u8]], client: u64) -> Box<dyn TextDocument> {
    Yrs.load(&state(updates), client << 32).unwrap()
}

fn string(updates: &[&[u8]]) -> String {
    load(updates, 0).string().unwrap()
}

/// Returns the update with which `client` replaces the string of `updates`.
fn put(updates: &[&[u8]], client: u64, text: &str) -> Vec<u8> {
    load(updates, client).edit(&[&TextEdit::Replace(text.to_owned())]).unwrap().update
}

fn edit() -> impl Strategy<Value = TextEdit> {
    let patch = (option::of((0..8_u32, 0..4_u32)), option::of((0..8_u32, "[a-cé😀]{0,3}")));
    prop_oneof![
        8 => patch.prop_map(|(delete, insert)| TextEdit::Patch { delete, insert }),
        1 => "[ab😀😁]{0,8}".prop_map(TextEdit::Replace),
    ]
}

/// Edits a plain string. Returns `None` if the edit does not fit.
fn edited(text: &str, edit: &TextEdit) -> Option<String> {
    let splice = |text: &str, (at, count): (u32, u32), new: &str| {
        let units: Vec<_> = text.encode_utf16().collect();
        let start = String::from_utf16(units.get(..at as usize)?).ok()?;
        let end = String::from_utf16(units.get((at + count) as usize..)?).ok()?;
        Some(start + new + &end)
    };
    match edit.clone() {
        TextEdit::Replace(new) => Some(new),
        TextEdit::Patch { delete, insert } => {
            let (at, new) = insert.unwrap_or_default();
            let shortened = splice(text, delete.unwrap_or_default(), "")?;
            splice(&shortened, (at, 0), &new)
        }
    }
}

/// Returns a document with "ab", an embedded object and "cd", and with a map.
fn rich() -> Vec<u8> {
    let doc = Doc::with_client_id(9);
    let text = doc.get_or_insert_text("text");
    let map = doc.get_or_insert_map("meta");
    let mut transaction = doc.transact_mut();
    text.insert(&mut transaction, 0, "abcd");
    text.insert_embed(&mut transaction, 2, true);
    map.insert(&mut transaction, "title", "Plan");
    transaction.encode_update_v1()
}

proptest! {
    #[test]
    fn edits_act_as_on_a_plain_string(batches in vec(vec(edit(), 1..12), 1..5), is_rich: bool) {
        let mut updates = vec![if is_rich { rich() } else { put(&[], 9, "abcd") }];
        let mut document = load(&[&updates[0]], 1);
        let mut expected = "abcd".to_owned();
        for edits in batches {
            let made = document.edit(&edits.iter().collect::<Vec<_>>()).unwrap();
            for (edit, result) in edits.iter().zip(made.results) {
                let after = edited(&expected, edit);
                prop_assert_eq!(result.is_ok(), after.is_some());
                expected = after.unwrap_or(expected);
            }
            prop_assert_eq!(&document.string().unwrap(), &expected);
            updates.push(made.update);
        }
        let updates: Vec<_> = updates.iter().map(Vec::as_slice).collect();
        prop_assert_eq!(string(&updates), expected);
    }

    #[test]
    fn compaction_keeps_what_waits_for_missing_updates(
        steps in vec((0..3_usize, edit(), any::<bool>(), any::<bool>()), 1..20),
    ) {
        let mut documents = [1, 2, 3].map(|client| load(&[], client));
        let mut all = Vec::new();
        let mut merged = vec![0, 0];
        let mut late = Vec::new();
        for (author, edit, pulls, is_late) in steps {
            if pulls {
                documents[author].apply(&all.iter().map(Vec::as_slice).collect::<Vec<_>>()).unwrap();
            }
            let update = documents[author].edit(&[&edit]).unwrap().update;
            if is_late {
                late.push(update.clone());
            } else {
                merged = Yrs.compact(&state(&[&merged, &update]), Discarded).unwrap();
            }
            all.push(update);
        }
        let mut document = load(&[&merged], 4);
        for update in &late {
            document.apply(&[update]).unwrap();
        }
        let all: Vec<_> = all.iter().map(Vec::as_slice).collect();
        prop_assert_eq!(document.string().unwrap(), string(&all));
    }
}

#[test]
fn compaction_keeps_other_types_and_drops_deleted_content() {
    let long = put(&[&rich()], 1, &format!("abcd{}", "x".repeat(1_000)));
    let short = put(&[&rich(), &long], 2, "abd");
    let merged = Yrs.compact(&state(&[&rich(), &long, &short]), Discarded).unwrap();
    assert!(merged.len() < 100, "{}", merged.len());
    let doc = Doc::new();
    let text = doc.get_or_insert_text("text");
    let map = doc.get_or_insert_map("meta");
    let mut transaction = doc.transact_mut();
    transaction.apply_update(Update::decode_v1(&merged).unwrap()).unwrap();
    assert_eq!(text.len(&transaction), 4);
    assert_eq!(map.get(&transaction, "title"), Some("Plan".into()));
}

#[test]
fn a_malformed_update_hides_no_other_and_is_not_compacted_away() {
    let updates: [&[u8]; 2] = [&[1, 0xff], &rich()];
    assert_eq!(string(&updates), "abcd");
    assert_eq!(Yrs.compact(&state(&updates), Discarded), Err(TextError::InvalidUpdate));
}

#[test]
fn a_replaced_document_shows_concurrent_insertions_and_no_old_content() {
    let old = put(&[], 1, "old");
    let concurrent = put(&[&old], 2, "ol!d");
    let new = Yrs.replace(&state(&[&old]), &put(&[], 3, "new"), Kept).unwrap();
    assert!(!new.windows(3).any(|bytes| bytes == b"old"));
    assert_eq!(string(&[&old, &new]), "new");
    assert_eq!(string(&[&new, &concurrent]), "!new");
    assert_eq!(string(&[&Yrs.replace(&state(&[&old]), &old, Discarded).unwrap()]), "old");
}

#[test]
fn the_insertions_of_an_update_are_found_after_later_edits() {
    let first = put(&[], 1, "😀 end");
    let second = put(&[&first], 2, "😀 abcd end");
    let third = put(&[&first, &second], 3, "😀 a--cd end");
    let mut document = load(&[&first, &second, &third], 4);
    assert_eq!(document.locate(&second).unwrap(), [3..4, 6..9]);
    assert_eq!(document.locate(&first).unwrap(), [0..3, 9..12]);
    assert_eq!(document.string().unwrap(), "😀 a--cd end");
    assert_eq!(load(&[&first], 4).locate(&second).unwrap(), []);
}
