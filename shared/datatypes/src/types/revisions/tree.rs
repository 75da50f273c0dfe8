//! These methods read a revision tree: its leaves, their ancestry and their bodies.

use core::cmp::Reverse;
use core::iter::successors;
use std::collections::BTreeSet;
use std::sync::Arc;

use super::{RevisionBody, RevisionId, RevisionWrite, RevisionsState};
use crate::{CellWrite, Path, Presence, WriteId};

/// A revision at the end of a branch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leaf {
    /// The id.
    pub id: RevisionId,
    /// The content.
    pub body: Arc<RevisionBody>,
    /// The earliest change that stored it.
    pub written: WriteId,
    pub(super) path: Path,
}

impl Leaf {
    /// Returns the leaf as conflicts and histories show it.
    pub fn as_write(&self) -> CellWrite<'_> {
        let path = Some(&self.path);
        let effect = self.body.effect();
        CellWrite { path, written: self.written, effect, side: Presence::Added }
    }
}

impl RevisionsState {
    /// The number of ids that each branch keeps: CouchDB's `_revs_limit`.
    pub const DEPTH_MAX: usize = 1_000;

    /// Returns the winning leaf, which is deleted only if all are. A checkpoint has none.
    pub fn winner(&self) -> Option<&Leaf> {
        self.leaves().next()
    }

    pub(super) fn live_winner(&self) -> Option<&Leaf> {
        self.winner().filter(|winner| !winner.body.is_deleted)
    }

    /// Returns the leaves by rank: the winner first, and the deleted ones last.
    pub fn leaves(&self) -> impl Iterator<Item = &Leaf> {
        self.index.leaves()
    }

    /// Returns the leaves that lose and are not deleted, by rank.
    pub fn conflicts(&self) -> impl Iterator<Item = &Leaf> {
        self.leaves().skip(1).take(self.conflict_count())
    }

    /// Returns the number of [`Self::conflicts`], in constant time.
    pub fn conflict_count(&self) -> usize {
        self.index.live_leaves().saturating_sub(1)
    }

    /// Returns the revision `id` if it is a leaf.
    pub fn leaf(&self, id: &RevisionId) -> Option<&Leaf> {
        self.index.leaf(id)
    }

    /// True if `id` is a leaf or has a child. Its body may be gone.
    pub fn contains(&self, id: &RevisionId) -> bool {
        self.leaf(id).is_some() || self.index.children(id).next().is_some()
    }

    /// Returns the content of a leaf, or of a recently replaced revision.
    pub fn body(&self, id: &RevisionId) -> Option<&Arc<RevisionBody>> {
        self.index.body(id).map(|revision| &revision.body)
    }

    /// True if a compaction would drop a body.
    pub fn has_replaced_bodies(&self) -> bool {
        self.index.replaced().next().is_some()
    }

    /// Returns `id` and its known ancestors, at most [`Self::DEPTH_MAX`] in all.
    pub fn ancestry(&self, id: &RevisionId) -> Vec<RevisionId> {
        successors(Some(id), |id| self.parent(id)).take(Self::DEPTH_MAX).cloned().collect()
    }

    /// Returns the leaves that are `id` or descend from it, by rank.
    pub fn leaves_from(&self, id: &RevisionId) -> Vec<&Leaf> {
        let mut leaves = Vec::new();
        let mut open = BTreeSet::from([id]);
        while let Some(id) = open.pop_first() {
            leaves.extend(self.leaf(id));
            open.extend(self.index.children(id));
        }
        leaves.sort_by_key(|leaf| (leaf.body.is_deleted, Reverse(&leaf.id)));
        leaves
    }

    /// Clients may have given one id two parents. The earliest write then decides.
    pub(super) fn parent(&self, id: &RevisionId) -> Option<&RevisionId> {
        match &self.cells.get(&id.link_path())?.all().next()?.value {
            RevisionWrite::Link(_, parent) => Some(parent),
            RevisionWrite::Body(..) | RevisionWrite::Released(_) => None,
        }
    }
}
