//! A writer adds revisions to a copy of a tree, trims it, and returns the difference as a delta.
//!
//! The delta names a blob by a stub if a body of the tree holds it. Every receiver then finds the bytes: a change that
//! removes a body passes each of its blobs to a new body or to a tombstone, and a tombstone outlives all concurrent
//! changes. The writer never names a tombstone's blob by a stub, because other regions may have collected that.

use std::collections::{BTreeMap, BTreeSet};

use tombolo_causality::{CollectFew as _, ReplicaId};

use super::operate::check_json_size;
use super::revision::ATTACHMENT_BYTES;
use super::{Blob, Revision, RevisionError, RevisionWrite, RevisionsDelta, RevisionsState};
use crate::{CellDelta, Content, DeltaHeader, ItemLimits, Live, OperationError, Path};

/// The most bodies of replaced revisions that a write keeps.
const REPLACED_BODIES_MAX: usize = 5;
/// Their largest total size, with attachments.
const REPLACED_BYTES_MAX: usize = 16 << 10;
/// The size of one revision's attachments, in item limits.
const ATTACHMENT_ITEMS_MAX: usize = 2;
/// The size of a whole tree, in item limits.
const TREE_ITEMS_MAX: usize = 16;
/// The size of a whole tree under any settings: half of the largest item that regions transfer.
const TREE_BYTES_MAX: usize = 256 << 20;
/// The size of a tree's released blobs. Regions can transfer that beside the largest tree.
///
/// If they counted against the tree's limit, replacing one attachment again and again would fill a document. Without
/// any limit, the item could outgrow a state transfer while a member is away, and that member could then never return.
const RELEASED_BYTES_MAX: usize = 128 << 20;
/// Released blobs of this size do not wait for the regular collection.
pub(super) const EARLY_COLLECTION_BYTES: usize = 32 << 20;
/// The size that a body, a link or a tombstone counts beside its content.
const CELL_BYTES: usize = 360;
/// A cut walks the tree, so a deep branch is cut only once in this many generations.
const CUT_INTERVAL: u64 = 50;

const SIZE_SETTING: &str = "items.item_bytes_max";

impl RevisionsState {
    /// Returns the largest total size of one revision's attachments.
    pub fn attachment_bytes_max(limits: &ItemLimits) -> usize {
        ATTACHMENT_ITEMS_MAX * limits.item_bytes_max
    }

    /// Returns a number of attachments beyond which no revision fits a change.
    pub fn attachments_max(limits: &ItemLimits) -> usize {
        limits.change_bytes_max.max(ItemLimits::ITEM_BYTES_DEFAULT) / ATTACHMENT_BYTES
    }

    /// Returns the size that the limit of a tree counts.
    fn counted_bytes(&self) -> usize {
        CELL_BYTES * self.cells.present_len() + self.index.text_bytes() + self.index.blob_bytes()
    }

    /// Returns the size of the released blobs, which wait for the collection horizon.
    pub(super) fn released_bytes(&self) -> usize {
        CELL_BYTES * (self.cells.len() - self.cells.present_len()) + self.cells.removed_bytes()
    }
}

impl Revision {
    /// Returns true if a document without other revisions has room for it. Any other may never be written.
    pub fn fits_alone(&self, limits: &ItemLimits) -> bool {
        let attached_bytes: usize = self.body.blobs().map(Blob::held_bytes).sum();
        let cells = 1 + self.ancestors.len().min(RevisionsState::DEPTH_MAX);
        attached_bytes <= RevisionsState::attachment_bytes_max(limits)
            && self.bytes() <= limits.change_bytes_max
            && CELL_BYTES * cells + self.body.bytes() <= tree_bytes_max(limits)
    }
}

fn tree_bytes_max(limits: &ItemLimits) -> usize {
    TREE_BYTES_MAX.min(TREE_ITEMS_MAX * limits.item_bytes_max)
}

pub(super) struct Writer<'a> {
    before: &'a RevisionsState,
    after: RevisionsState,
    /// The new content of each changed cell.
    writes: BTreeMap<Path, Option<RevisionWrite>>,
    author: ReplicaId,
    limits: &'a ItemLimits,
    needs_cut: bool,
}

impl<'a> Writer<'a> {
    pub(super) fn new(
        before: &'a RevisionsState,
        author: ReplicaId,
        limits: &'a ItemLimits,
    ) -> Self {
        let after = before.clone();
        let writes = BTreeMap::new();
        Self { before, after, writes, author, limits, needs_cut: false }
    }

    /// Adds a revision, unless the tree has it.
    pub(super) fn merge(&mut self, revision: Revision) -> Result<(), OperationError> {
        if self.after.contains(&revision.id) { Ok(()) } else { self.add(revision) }
    }

    /// Adds a revision's body, and the links that the tree lacks.
    pub(super) fn add(
        &mut self,
        Revision { id, ancestors, body }: Revision,
    ) -> Result<(), OperationError> {
        check_json_size(&body.json, self.limits)?;
        let bytes_max = RevisionsState::attachment_bytes_max(self.limits);
        if body.blobs().map(Blob::held_bytes).sum::<usize>() > bytes_max {
            let part = "the revision's attachments";
            return Err(OperationError::PartTooLarge { part, bytes_max, setting: SIZE_SETTING });
        }
        let is_deep = id.generation() > RevisionsState::DEPTH_MAX as u64;
        for (child, parent) in [&id].into_iter().chain(&ancestors).zip(&ancestors) {
            if self.after.index.has_link(child, parent) {
                continue;
            }
            if *child != id && self.after.parent(child).is_some() {
                // The path contradicts the tree from here on.
                break;
            }
            self.needs_cut |= is_deep && child.generation().is_multiple_of(CUT_INTERVAL);
            self.put(RevisionWrite::Link(child.clone(), parent.clone()));
        }
        self.put(RevisionWrite::Body(id, body));
        Ok(())
    }

    /// Drops the bodies of replaced revisions, except for the deepest `count` that fit.
    pub(super) fn keep_replaced_bodies(&mut self, mut count: usize) {
        let replaced = self
            .after
            .index
            .replaced()
            .map(|revision| (revision.path.clone(), revision.body.bytes()));
        let mut room = REPLACED_BYTES_MAX;
        for (path, bytes) in replaced.collect::<Vec<_>>().into_iter().rev() {
            if count > 0 && bytes <= room {
                count -= 1;
                room -= bytes;
            } else {
                self.set(path, None);
            }
        }
    }

    pub(super) fn finish(mut self) -> Result<RevisionsDelta, OperationError> {
        if self.writes.is_empty() {
            return Err(RevisionError::Unchanged.into());
        }
        self.keep_replaced_bodies(REPLACED_BODIES_MAX);
        if self.needs_cut {
            self.cut();
        }
        self.release_blobs();
        self.check_size()?;
        self.check_released()?;
        let before = self.before;
        let mut sent = BTreeSet::new();
        let mut stub_if_known = |blob: &Blob| {
            let is_new = before.index.blob(blob).is_none() && sent.insert(*blob.hash());
            if is_new { blob.clone() } else { Blob::stub(*blob.hash(), blob.length()) }
        };
        let touched = self.writes.into_iter().filter_map(|(path, write)| {
            let replaced =
                before.cells.get(&path).map_or_else(Vec::new, |cell| cell.dots(|_| true));
            let content = write.map(|write| write.map_blobs(&mut stub_if_known));
            let touch = CellDelta { replaced, content };
            (touch != CellDelta::default()).then_some((path, touch))
        });
        Ok(RevisionsDelta { touched: touched.collect_few(), root: Some(None) })
    }

    /// Removes the links that lie too deep below every leaf.
    fn cut(&mut self) {
        let tree = self.after.clone();
        let mut depths: BTreeMap<_, _> = tree.leaves().map(|leaf| (&leaf.id, 1)).collect_few();
        for (parent, child) in tree.index.links() {
            if let Some(&depth) = depths.get(child)
                && depth < RevisionsState::DEPTH_MAX
            {
                let least = depths.entry(parent).or_insert(usize::MAX);
                *least = (depth + 1).min(*least);
            } else {
                self.set(child.link_path(), None);
                // With a body, the parent could become a leaf again.
                self.set(parent.body_path(), None);
            }
        }
    }

    /// Writes a tombstone for each blob of a removed body that no new body holds.
    fn release_blobs(&mut self) {
        let held = self.writes.values().flatten().flat_map(RevisionWrite::blobs);
        let mut held: BTreeSet<_> = held.map(|blob| *blob.hash()).collect_few();
        let removed = self.writes.keys().filter_map(|path| self.before.cells.get(path));
        let blobs = removed.flat_map(Live::all).flat_map(|entry| entry.value.blobs());
        let released: Vec<_> = blobs.filter(|blob| held.insert(*blob.hash())).cloned().collect();
        for blob in released {
            self.put(RevisionWrite::Released(blob));
        }
    }

    /// Refuses growth beyond the limit, unless the write ends a branch. So an oversized tree can be made smaller.
    fn check_size(&self) -> Result<(), OperationError> {
        let bytes_max = tree_bytes_max(self.limits);
        let before = &self.before.index;
        let after = &self.after.index;
        let ends_branch =
            after.live_leaves() < before.live_leaves() && after.blob_bytes() <= before.blob_bytes();
        if ends_branch || self.after.counted_bytes() <= bytes_max.max(self.before.counted_bytes()) {
            return Ok(());
        }
        let part = "the document's revisions and attachments";
        Err(OperationError::PartTooLarge { part, bytes_max, setting: SIZE_SETTING })
    }

    /// Refuses new blobs while too many released ones wait. A removal only moves bytes, so it may pass the limit.
    fn check_released(&self) -> Result<(), RevisionError> {
        let tree_bytes_max = tree_bytes_max(self.limits);
        let bytes_max = RELEASED_BYTES_MAX.min(self.limits.memory_bytes_max.max(tree_bytes_max));
        let released_bytes = self.after.released_bytes();
        // If none waits, a later attempt would find no more room.
        if released_bytes <= bytes_max || self.before.released_bytes() == 0 {
            return Ok(());
        }
        let bodies = self.writes.values().flatten().filter(|write| !write.is_removal());
        let mut blobs = bodies.flat_map(RevisionWrite::blobs);
        let adds_blob = blobs.any(|blob| self.before.index.blob(blob).is_none());
        let room = (tree_bytes_max + bytes_max).saturating_sub(released_bytes);
        let exceeds_both = self.after.counted_bytes() > room.max(self.before.counted_bytes());
        if adds_blob || exceeds_both {
            return Err(RevisionError::AwaitsCollection { bytes_max });
        }
        Ok(())
    }

    fn put(&mut self, write: RevisionWrite) {
        self.set(write.path(), Some(write));
    }

    /// Replaces all writes of a cell.
    fn set(&mut self, path: Path, write: Option<RevisionWrite>) {
        self.after.update(&path, |cell| {
            *cell = Live::default();
            cell.write(&DeltaHeader::latest(self.author), write.clone());
        });
        self.writes.insert(path, write);
    }
}
