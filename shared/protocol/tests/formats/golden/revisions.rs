//! These fixtures cover every write to a revision tree, a checkpoint, and the hash of a local edit.

use tombolo_causality::Dot;
use tombolo_datatypes::{
    Attachment, Blob, DataType, Delta, DraftAttachment, ItemLimits, ItemState, Operation, Revise,
    RevisionDraft, RevisionsState,
};
use tombolo_protocol::{decode_change, decode_row, encode_row, seal};
use tombolo_replication::{Body, ItemDelta, Key, TableId};
use tombolo_resolvers::ResolverKind;

use super::changes::{change, eu, json, stamp, us};
use super::golden;

pub(crate) const NAMES: [&str; 3] = ["change-revisions", "row-revisions", "row-checkpoint"];

fn write(state: &mut ItemState, operation: Operation) -> Delta {
    let resolver = ResolverKind::Merge.resolver();
    let delta = resolver.operate(state, us(), operation, None, &ItemLimits::default()).unwrap();
    state.apply(Dot::new(us(), state.context().get(&us()) + 1), stamp(1), &delta);
    delta
}

#[test]
fn changes_and_rows() {
    let (content_type, digest) = ("text/plain".into(), "md5-x".into());
    let file = Attachment { content_type, digest, revpos: 0, data: Blob::new(*b"hello") };
    let mut draft = RevisionDraft::new(json(r#"{"n":1}"#));
    draft.attachments.insert("a.txt".into(), DraftAttachment::Inline(file));
    let (_, creation) = RevisionsState::default().edit(None, draft).unwrap();
    let [mut tree, mut checkpoint] = [DataType::Revisions; 2].map(ItemState::new);
    let deltas = [
        write(&mut tree, creation.into()),
        write(&mut tree, Operation::Put(json(r#"{"n":2}"#))),
        write(&mut tree, Revise::Compact.into()),
        write(&mut tree, Operation::Delete),
        write(
            &mut checkpoint,
            Revise::Checkpoint { replaces: None, json: Some(json("{}")) }.into(),
        ),
    ];

    let table = TableId(Dot::new(eu(), 1));
    let keys = ["a", "b", "c", "d", "e"].map(|key| Key::new(key).unwrap());
    let items = keys.into_iter().zip(deltas).map(|(key, delta)| ItemDelta { table, key, delta });
    let change = change(8, Body::Items(items.collect()));
    let mut bytes = golden(NAMES[0], &seal(change.clone()).unwrap().bytes);
    assert_eq!(decode_change(&bytes), Ok(change));

    let at = bytes.windows(5).position(|it| it == b"hello").unwrap();
    bytes[at] = b'j';
    assert!(decode_change(&bytes).is_err(), "a peer's attachment must match its hash");

    for (name, state) in [(NAMES[1], tree), (NAMES[2], checkpoint)] {
        assert_eq!(decode_row(&golden(name, &encode_row(&state).unwrap())), Ok(state));
    }
}
