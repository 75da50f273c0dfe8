//! Fuzzes what Yjs editors send: updates, state vectors and awareness.

use tombolo_text::lib0::Reader;
use tombolo_text::{AwarenessState, Outline, validate};
use yrs::updates::decoder::Decode;
use yrs::{Doc, GetString, OffsetKind, Options, ReadTxn, StateVector, Transact, Update};

use crate::property::check_error;

/// Reads `bytes` as the payloads of one room's messages, each after its length.
///
/// # Panics
///
/// Panics if a property is violated.
pub fn editors(bytes: &[u8]) {
    let mut reader = Reader(bytes);
    let mut outline = Outline::default();
    let doc = document();
    while let Ok(payload) = reader.bytes() {
        if let Ok(states) = AwarenessState::decode(payload) {
            assert_eq!(AwarenessState::decode(&AwarenessState::encode(&states)), Ok(states));
        }
        if let Ok(editor) = Outline::from_state_vector(payload) {
            assert_eq!(validate(&editor.difference(&[&encode(&doc)]).update), Ok(()));
        }
        match validate(payload) {
            Ok(()) => assert!(Update::decode_v1(payload).is_ok(), "yrs refuses a valid update"),
            Err(error) => check_error(&error),
        }
        apply(&doc, &outline.apply(outline.difference(&[payload])));
    }
    let vector = StateVector::decode_v1(&outline.state_vector()).ok();
    assert_eq!(vector, Some(doc.transact().state_vector()), "yrs has other insertions");
    let compacted = Outline::default().difference(&[&encode(&doc)]);
    assert!(compacted.invalid.is_empty() && compacted.covers(&outline), "{compacted:?}");
    apply(&document(), &compacted.update);
}

fn document() -> Doc {
    Doc::with_options(Options { offset_kind: OffsetKind::Utf16, ..Options::default() })
}

fn encode(doc: &Doc) -> Vec<u8> {
    doc.transact().encode_state_as_update_v1(&StateVector::default())
}

fn apply(doc: &Doc, update: &[u8]) {
    assert_eq!(validate(update), Ok(()), "a difference is invalid");
    let text = doc.get_or_insert_text("text");
    let applied = Update::decode_v1(update).map(|update| doc.transact_mut().apply_update(update));
    assert!(matches!(applied, Ok(Ok(()))), "yrs refuses a difference: {applied:?}");
    text.get_string(&doc.transact());
}
