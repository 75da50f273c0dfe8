//! A revision tree equals the union of the paths that clients have written, and keeps every leaf's attachments.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use tombolo_datatypes::{
    Attachment, Blob, Crdt, DataType, DraftAttachment, JsonText, Operation, Revise, RevisionDraft,
    RevisionId, RevisionWrite, RevisionsState,
};
use tombolo_resolvers::ResolverKind;

use crate::history::{Change, all_changes, run_with_gc, steps_with_gc};
use crate::{forgetting, picks};

const PAIR: (DataType, ResolverKind) = (DataType::Revisions, ResolverKind::Merge);

/// Chooses among few operations, so that regions often make the same revision.
pub(crate) fn operation(tree: &RevisionsState, choice: u8) -> Operation {
    let kind = choice % 8;
    let rest = choice / 8;
    let mut draft = RevisionDraft::new(JsonText::from_checked(&format!(r#"{{"n":{}}}"#, rest % 2)));
    match kind {
        1 | 2 => Revise::Compact.into(),
        3 => Operation::Put(draft.json),
        4 => {
            // The ids form a binary tree, and a path may lack its start.
            let hash = format!("{:b}", rest % 15 + 1);
            let path =
                (1..=hash.len()).rev().map(|at| RevisionId::new(at as u64, &hash[..at]).unwrap());
            let path = path.take(if rest < 20 { 4 } else { 2 }).collect();
            draft.is_deleted = hash.ends_with("00");
            Revise::Merge(vec![tree.replicated(path, draft).unwrap()]).into()
        }
        _ => {
            if kind > 5 {
                // No replaced body keeps the longer one.
                let data = Blob::new(vec![kind; if kind == 6 { 1 } else { 17 << 10 }]);
                let (content_type, digest) = Default::default();
                let file = Attachment { content_type, digest, revpos: 0, data };
                draft.attachments.insert("file".into(), DraftAttachment::Inline(file));
            }
            let parent = tree.leaves().nth(usize::from(rest % 3)).or(tree.winner());
            tree.edit(parent.map(|leaf| &leaf.id), draft).unwrap().1.into()
        }
    }
}

/// Returns the leaves of all that `changes` have added, by rank. It ignores what they remove.
fn union(changes: &[Change]) -> Vec<RevisionId> {
    let mut is_live = BTreeMap::new();
    let mut parents = BTreeSet::new();
    for change in changes {
        let tombolo_datatypes::DeltaBody::Revisions(delta) = &change.delta.body else { continue };
        for write in delta.touched.values().filter_map(|touch| touch.content.as_ref()) {
            match write {
                RevisionWrite::Body(id, body) => is_live.extend([(id, !body.is_deleted)]),
                RevisionWrite::Link(_, parent) => parents.extend([parent]),
                RevisionWrite::Released(_) => {}
            }
        }
    }
    let mut leaves: Vec<_> = is_live.into_iter().filter(|(id, _)| !parents.contains(id)).collect();
    leaves.sort_by_key(|(id, is_live)| (*is_live, id.generation(), id.hash()));
    leaves.into_iter().rev().map(|(id, _)| id.clone()).collect()
}

proptest! {
    #[test]
    fn a_tree_is_the_union_of_its_paths_with_all_bytes(steps in steps_with_gc(), picks in picks()) {
        let (regions, horizons) = run_with_gc(PAIR.0, PAIR.1, &steps);
        let changes = all_changes(&regions);
        let all = forgetting::deliver(PAIR, &changes, &horizons, &picks);
        for (state, log) in regions.iter().map(|it| (&it.state, &it.log)).chain([(&all, &changes)]) {
            let tree = state.revisions().unwrap();
            prop_assert_eq!(tree.leaves().map(|leaf| leaf.id.clone()).collect::<Vec<_>>(), union(log));
            let writes = tree.cells().1.unwrap().iter().flat_map(|(_, cell)| cell.all());
            prop_assert!(writes.flat_map(|it| it.value.blobs()).all(|blob| blob.bytes().is_some()));

            let mut rebuilt = tree.clone();
            rebuilt.reindex(None);
            prop_assert!(rebuilt.leaves().eq(tree.leaves()) && rebuilt.conflicts().eq(tree.conflicts()));
            prop_assert_eq!(rebuilt.footprint(), tree.footprint());
        }
    }
}
