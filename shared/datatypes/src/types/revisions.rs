//! A revision tree keeps every branch of a document's edits, as CouchDB does.
//!
//! ```text
//! 1-a ─┬─ 2-b ── 3-d    the winner: not deleted, then deepest, then the highest hash
//!      ├─ 2-c           a conflict
//!      └─ 2-e ── 3-f    deleted, and kept for ever
//! ```
//!
//! Each link to a parent and each body is a cell, so trees merge as the union of their paths. A leaf is a body without
//! a child. The join drops nothing: the writer names the old bodies and the deep links that it removes. A join that cut
//! at a depth, or kept only the latest bodies, would not be associative.
//!
//! Attachments live in the item, so the state file rewrites them with their document. Separate items would need
//! reference counts across regions, and a repair or a backup could then have a revision without its bytes.
//!
//! An item under a [`Checkpoint`]'s key has no tree, only its root cell.

mod blob;
mod checkpoint;
mod edit;
mod id;
mod index;
mod operate;
mod revision;
mod tree;
mod write;
mod writer;

use std::collections::{BTreeMap, BTreeSet};

use tombolo_causality::{CollectFew as _, ReplicaId};

pub use self::blob::Blob;
pub use self::checkpoint::Checkpoint;
pub use self::edit::{DraftAttachment, RevisionDraft};
pub use self::id::RevisionId;
use self::index::RevisionIndex;
pub use self::operate::Revise;
pub use self::revision::{Attachment, Revision, RevisionBody, RevisionError};
pub use self::tree::Leaf;
pub use self::write::RevisionWrite;
use crate::{
    Basis, CellConflict, CellDeltas, CellEntry, CellMap, ConflictReason, Content, Crdt, DataType,
    Delta, DeltaBody, DeltaHeader, Disputed, Footprint, ItemLimits, ItemState, Live, Operation,
    OperationError, Outcome, Patch, PatchError, Path, Presence, Repair, TableFeature, VisibleValue,
    WriteId,
};

/// A document's revision tree, or a checkpoint.
#[derive(Clone, Debug, Default)]
pub struct RevisionsState {
    /// The latest changes. Those of a document hold `None`.
    live: Live<Option<Checkpoint>>,
    // The boxes keep the items of every other type small.
    cells: Box<CellMap<RevisionWrite>>,
    index: Box<RevisionIndex>,
}

/// One change's effect on a revision tree or a checkpoint.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RevisionsDelta {
    /// The effect on each touched cell. A blob is a stub if the item or an earlier cell has its bytes.
    pub touched: CellDeltas<RevisionWrite>,
    /// The write to the root cell. Only the deletion of a checkpoint has none.
    pub root: Option<Option<Checkpoint>>,
}

impl ItemState {
    /// Returns the revision tree. Other data types give `None`.
    pub fn revisions(&self) -> Option<&RevisionsState> {
        self.value.of()
    }
}

impl RevisionsState {
    /// Rebuilds a state from its stored cells.
    pub fn from_parts(cells: CellMap<RevisionWrite>, live: Live<Option<Checkpoint>>) -> Self {
        Self { live, index: Box::new(RevisionIndex::new(&cells)), cells: Box::new(cells) }
    }

    /// Changes the cell at `path`, and the index with it.
    fn update(&mut self, path: &Path, change: impl FnOnce(&mut Live<RevisionWrite>)) {
        self.cells.update(path, |cell| {
            self.index.remove(cell);
            change(cell);
            self.index.add(path, cell);
        });
    }

    /// Takes the bytes that this state has lost from `other`. They match their hash, so no authority is needed.
    fn recover_blobs(&mut self, other: &Self) {
        for (path, cell) in self.cells.clone().iter() {
            if cell.all().flat_map(|entry| entry.value.blobs()).all(|blob| blob.bytes().is_some()) {
                continue;
            }
            let entries = cell.all().map(|entry| {
                let value =
                    entry.value.map_blobs(|blob| other.find_blob(blob).unwrap_or(blob).clone());
                CellEntry { value, ..entry.clone() }
            });
            self.update(path, |cell| *cell = Live::from_entries(entries.collect()));
        }
    }

    /// Finds the bytes of `stub`, in a body or in the tombstone that a concurrent write has left.
    fn find_blob(&self, stub: &Blob) -> Option<&Blob> {
        self.index.blob(stub).or_else(|| {
            let released = self.cells.get(&stub.path())?.all();
            released.flat_map(|entry| entry.value.blobs()).find(|blob| blob.bytes().is_some())
        })
    }

    /// Replaces the stubs of those bodies in `delta` that this state still has. `admit` decides on each blob once.
    ///
    /// A change that is reauthored after a fork must carry the bytes behind its stubs. The other regions did not wait
    /// for it, so they may have removed and collected them.
    pub fn embed_blobs(&self, delta: &mut Delta, mut admit: impl FnMut(&Blob) -> bool) {
        let DeltaBody::Revisions(delta) = &mut delta.body else { return };
        let writes = delta.touched.values().filter_map(|touch| touch.content.as_ref());
        let kept = writes
            .filter(|write| matches!(write, RevisionWrite::Body(id, _) if self.body(id).is_some()));
        let mut needed: BTreeSet<_> =
            kept.flat_map(RevisionWrite::blobs).map(|blob| *blob.hash()).collect_few();
        for write in delta.touched.values_mut().filter_map(|touch| touch.content.as_mut()) {
            *write = write.map_blobs(|blob| {
                let is_missing = needed.remove(blob.hash()) && blob.bytes().is_none();
                match self.index.blob(blob) {
                    Some(whole) if is_missing && admit(whole) => whole.clone(),
                    _ => blob.clone(),
                }
            });
        }
    }
}

/// Leaves out the index, which derives from the cells.
impl PartialEq for RevisionsState {
    fn eq(&self, other: &Self) -> bool {
        self.cells() == other.cells()
    }
}

impl Eq for RevisionsState {}

impl Crdt for RevisionsState {
    type Delta = RevisionsDelta;
    type Root = Option<Checkpoint>;
    type Leaf = RevisionWrite;

    const NAME: &'static str = "revisions";
    const NOUN: &'static str = "revision tree";
    const PROTOCOL_MIN: u8 = 4;
    const VALUES: &'static str = "an object";
    const OPERATIONS: &'static [&'static str] = &[];
    const LIMITS_TOMBSTONES: bool = true;
    const IS_SYNCED: bool = true;
    const UNSUPPORTED: &'static [TableFeature] =
        &[TableFeature::Home, TableFeature::Quorum, TableFeature::Expiry];

    fn cells(&self) -> (&Live<Self::Root>, Option<&CellMap<RevisionWrite>>) {
        (&self.live, Some(&self.cells))
    }

    fn cells_mut(&mut self) -> (&mut Live<Self::Root>, Option<&mut CellMap<RevisionWrite>>) {
        (&mut self.live, Some(&mut self.cells))
    }

    fn delta_writes(
        delta: &RevisionsDelta,
    ) -> (Option<&Self::Root>, Option<&CellDeltas<RevisionWrite>>) {
        (delta.root.as_ref(), Some(&delta.touched))
    }

    fn leaves_mut(delta: &mut RevisionsDelta) -> Option<&mut CellDeltas<RevisionWrite>> {
        Some(&mut delta.touched)
    }

    fn empty_delta() -> Option<RevisionsDelta> {
        None
    }

    fn parse_patch(_: &Patch<'_>) -> Result<Operation, PatchError> {
        Err(PatchError::Unsupported { data_type: DataType::Revisions })
    }

    fn operate(
        &self,
        author: ReplicaId,
        operation: Operation,
        basis: Basis,
        limits: &ItemLimits,
    ) -> Result<Delta, OperationError> {
        let delta = self.delta_of(author, operation, &basis, limits)?;
        Ok(Delta::new(self.live.dots(|_| true), delta.into()))
    }

    /// Returns `None`, because only a failover asks for the operation, and a table of revisions has no home.
    fn operation(_: &RevisionsDelta, _: Option<i64>, _: bool) -> Option<Operation> {
        None
    }

    /// Returns `None`, because only a claim asks for a neutral operation, and a table of revisions takes no claims.
    fn neutral_operation(&self) -> Option<Operation> {
        None
    }

    fn apply(&mut self, header: &DeltaHeader<'_>, delta: &RevisionsDelta) {
        // The delta may remove the last holder of a blob, so all stubs are resolved first.
        let mut blobs = BTreeMap::new();
        let writes = delta.touched.values().filter_map(|touch| touch.content.as_ref());
        for blob in writes.flat_map(RevisionWrite::blobs) {
            blobs
                .entry(blob.hash())
                .or_insert_with(|| self.find_blob(blob).unwrap_or(blob).clone());
        }
        for (path, touch) in &delta.touched {
            let resolved = |blob: &Blob| blobs.get(blob.hash()).unwrap_or(blob).clone();
            let write = touch.content.as_ref().map(|write| write.map_blobs(resolved));
            let header = DeltaHeader { ctx: &touch.replaced, ..*header };
            self.update(path, |cell| cell.write(&header, write));
        }
        self.live.write(header, delta.root.clone());
    }

    fn value(&self, _: Presence) -> Option<(VisibleValue<'_>, WriteId)> {
        self.live_winner().map(|winner| (VisibleValue::Json(&winner.body.json), winner.written))
    }

    fn digest(&self, part: &mut dyn FnMut(&[u8])) {
        for entry in self.live.iter() {
            entry.written().digest(part);
            if let Some(Checkpoint { number, json }) = &entry.value {
                part(&number.to_be_bytes());
                part(json.as_str().as_bytes());
            }
        }
        for (path, cell) in self.cells.present() {
            for entry in cell.iter().filter(|entry| !entry.value.is_removal()) {
                part(path.text().as_str().as_bytes());
                entry.written().digest(part);
                entry.value.digest(part);
            }
        }
    }

    fn check_key(key: &str, operation: &Operation) -> Result<(), OperationError> {
        Ok(operate::check_key(key, operation)?)
    }

    fn own_conflicts(&self, leaves_max: usize) -> Option<Vec<CellConflict<'_>>> {
        let Some(winner) = self.winner() else { return Some(Vec::new()) };
        let conflicts = self.conflicts().take(leaves_max).map(|leaf| CellConflict {
            lost: leaf.as_write(),
            kept: winner.as_write(),
            reason: ConflictReason::Concurrent,
            outcome: Outcome::Open,
        });
        Some(conflicts.collect())
    }

    fn open_conflict_count(&self, _: Presence) -> usize {
        self.conflict_count()
    }

    fn needs_collection(&self) -> bool {
        self.released_bytes() >= writer::EARLY_COLLECTION_BYTES
    }

    fn hides_writes(&self) -> bool {
        self.conflict_count() > 0
    }

    fn reindex(&mut self, _: Option<(&Path, &CellMap<RevisionWrite>)>) {
        *self.index = RevisionIndex::new(&self.cells);
    }

    fn footprint(&self) -> Footprint {
        let Footprint { bytes, shared_bytes } = Footprint::of_cells(self)
            .with_shared(self.index.memory_bytes())
            .with_box(&*self.cells)
            .with_box(&*self.index);
        let blobs = self.index.blob_bytes();
        Footprint { bytes: bytes + blobs, shared_bytes: shared_bytes + blobs }
    }

    fn repair(&mut self, other: &mut Self, rules: &Repair<'_>) -> Result<(), Disputed> {
        self.recover_blobs(other);
        other.recover_blobs(self);
        rules.cells(self, other)
    }
}
