//! Fuzzes what Yjs editors send: updates, state vectors and awareness.

use tombolo_text::lib0::Reader;
use tombolo_text::{
    AwarenessState, DeletedContent, Outline, Reduced, compact, validate, with_placeholders,
    without_deleted_content,
};
use yrs::updates::decoder::Decode;
use yrs::{Doc, GetString, OffsetKind, Options, ReadTxn, StateVector, Transact, Update};

use crate::property::check_error;

/// Reads `bytes` as the payloads of one room's messages, each after its length.
///
/// # Panics
///
/// Panics if a property is violated.
pub fn editors(bytes: &[u8]) {
    tombolo_yjs::fuzz_provider_message(bytes);
    let mut reader = Reader(bytes);
    let mut outline = Outline::default();
    let mut stored = Vec::new();
    let doc = document();
    while let Ok(payload) = reader.bytes() {
        if let Ok(states) = AwarenessState::decode(payload) {
            assert_eq!(AwarenessState::decode(&AwarenessState::encode(&states)), Ok(states));
        }
        if let Ok(editor) = Outline::from_state_vector(payload) {
            assert_eq!(validate(&editor.difference(&slices(&stored)).update), Ok(()));
        }
        match (validate(payload), without_deleted_content(payload, usize::MAX)) {
            (Ok(()), Ok(Reduced::To(reduced))) => assert_eq!(validate(&reduced), Ok(())),
            (Ok(()), other) => assert_eq!(other, Ok(Reduced::Unchanged)),
            (Err(error), _) => check_error(&error),
        }
        let update = outline.apply(outline.difference(&[payload]));
        apply(&doc, &update);
        stored.push(update);
    }
    let vector = StateVector::decode_v1(&outline.state_vector()).ok();
    assert_eq!(vector, Some(doc.transact().state_vector()), "yrs has other insertions");
    for deleted in [DeletedContent::Discarded, DeletedContent::Kept] {
        let compacted = compact(&slices(&stored), deleted).unwrap_or_default();
        let loaded = Outline::default().difference(&[&compacted]);
        assert!(loaded.invalid.is_empty() && loaded.covers(&outline), "{loaded:?}");
        apply(&document(), &loaded.update);
    }
}

fn slices(updates: &[Vec<u8>]) -> Vec<&[u8]> {
    updates.iter().map(Vec::as_slice).collect()
}

fn document() -> Doc {
    Doc::with_options(Options { offset_kind: OffsetKind::Utf16, ..Options::default() })
}

fn apply(doc: &Doc, update: &[u8]) {
    assert_eq!(validate(update), Ok(()), "a difference is invalid");
    let text = doc.get_or_insert_text("text");
    let update = with_placeholders(update).unwrap_or_default();
    let applied = Update::decode_v1(&update).map(|update| doc.transact_mut().apply_update(update));
    assert!(matches!(applied, Ok(Ok(()))), "yrs refuses a difference: {applied:?}");
    text.get_string(&doc.transact());
}
