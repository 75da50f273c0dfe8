//! These strategies generate the cells of revision trees, in any combination.

use std::collections::BTreeMap;
use std::sync::Arc;

use proptest::collection::{btree_map, vec};
use proptest::option;
use proptest::prelude::*;
use tombolo_datatypes::{
    Attachment, Blob, CellDelta, Checkpoint, JsonText, RevisionBody, RevisionId, RevisionWrite,
    RevisionsDelta, RevisionsState,
};

use super::values::{dots, json, live};

/// Generates few different blobs, so that they repeat.
fn blob() -> impl Strategy<Value = Blob> {
    (0..3_usize, any::<bool>()).prop_map(|(length, is_stub)| {
        let blob = Blob::new(vec![0xff; length]);
        if is_stub { Blob::stub(*blob.hash(), length) } else { blob }
    })
}

fn body() -> impl Strategy<Value = RevisionBody> {
    let attachment = (any::<u64>(), blob()).prop_map(|(revpos, data)| Attachment {
        content_type: "image/png".into(),
        digest: "md5-x".into(),
        revpos,
        data,
    });
    let attachments = btree_map(any::<char>().prop_map(String::from), attachment, 0..3);
    (any::<bool>(), json(), attachments).prop_map(|(is_deleted, value, attachments)| {
        let json = JsonText::from_checked(&format!(r#"{{"v":{}}}"#, value.as_str()));
        RevisionBody { is_deleted, json, attachments }
    })
}

fn write() -> impl Strategy<Value = RevisionWrite> {
    let hash = || prop::sample::select(vec!["a", "^-é/~"]);
    let id = |generation, hash| RevisionId::new(generation, hash).unwrap();
    prop_oneof![
        (1..4_u64, hash(), body())
            .prop_map(move |(at, hash, body)| RevisionWrite::Body(id(at, hash), Arc::new(body))),
        (1..4_u64, hash(), hash()).prop_map(move |(at, child, parent)| RevisionWrite::Link(
            id(at + 1, child),
            id(at, parent)
        )),
        blob().prop_map(RevisionWrite::Released),
    ]
}

fn root() -> BoxedStrategy<Option<Checkpoint>> {
    option::of((any::<u64>(), json()).prop_map(|(number, json)| Checkpoint { number, json }))
        .boxed()
}

pub(crate) fn delta() -> BoxedStrategy<RevisionsDelta> {
    let touch = (write(), dots(), any::<bool>()).prop_map(|(write, replaced, writes)| {
        (write.path(), CellDelta { replaced, content: writes.then_some(write) })
    });
    (vec(touch, 0..4), option::of(root()))
        .prop_map(|(touched, root)| RevisionsDelta { touched: touched.into_iter().collect(), root })
        .boxed()
}

pub(crate) fn state() -> BoxedStrategy<RevisionsState> {
    let cell = write().prop_flat_map(|write| (Just(write.path()), live(Just(write))));
    let cells = vec(cell, 0..5).prop_map(BTreeMap::from_iter);
    (cells, live(root()))
        .prop_map(|(cells, live)| RevisionsState::from_parts(cells.into_iter().collect(), live))
        .boxed()
}
