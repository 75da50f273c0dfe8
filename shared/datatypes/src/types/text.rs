//! A text holds the updates of one Yjs document. They are opaque here: only readers interpret them.
//!
//! The root cell holds the latest edits and deletions, and decides whether the item exists. A deletion only hides the
//! updates until the item is collected, because a concurrent edit names its neighbours in them. For the same reason, a
//! text that is created again before then keeps the old structure, marked as deleted. A compaction replaces updates and
//! leaves the root alone, so it neither revives an item nor outdates a version.

mod operation;
mod updates;

use std::sync::Arc;

use tombolo_causality::{Dot, ReplicaId, VersionVector};

pub use self::operation::{EditError, TextEdit, TextOperation};
pub use self::updates::{TextUpdate, TextUpdates, UpdateKind};
use crate::{
    Addition, Basis, CellDeltas, CellEntry, CellMap, Content, Crdt, DataType, Delta, DeltaHeader,
    Disputed, Effect, Footprint, ItemLimits, ItemState, JsonText, Live, Operation, OperationError,
    Patch, PatchError, Path, Presence, Renaming, Repair, TableFeature, Tally, VisibleValue,
    WriteId,
};

/// A text's updates, and the writes that decide whether it exists.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct TextState {
    /// The edits and deletions that no other has followed.
    pub live: Live<TextWrite>,
    /// The updates that no other has replaced.
    pub updates: TextUpdates,
}

/// A write to a text's root cell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TextWrite {
    /// An edit, which wins over a concurrent deletion.
    Edit,
    /// A deletion.
    Deletion,
}

/// One change's effect on a text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TextDelta {
    /// Adds an update.
    Edited(Arc<[u8]>),
    /// Begins a document, in place of the deleted updates within the vector.
    Created(Arc<[u8]>, VersionVector),
    /// Replaces the updates within the vector by their merger.
    Compacted(Arc<[u8]>, VersionVector),
    /// Hides the document.
    Deleted,
}

impl TextDelta {
    fn replaced(&self) -> Option<&VersionVector> {
        match self {
            Self::Created(_, replaced) | Self::Compacted(_, replaced) => Some(replaced),
            Self::Edited(_) | Self::Deleted => None,
        }
    }

    fn update(&self) -> Option<TextUpdate> {
        let (bytes, kind) = match self {
            Self::Edited(bytes) => (bytes, UpdateKind::Edit),
            Self::Created(bytes, _) => (bytes, UpdateKind::Creation),
            Self::Compacted(bytes, merged) => {
                (bytes, UpdateKind::Compaction(merged.clone().into()))
            }
            Self::Deleted => return None,
        };
        Some(TextUpdate { bytes: Arc::clone(bytes), kind })
    }
}

impl TextState {
    /// True unless the text is deleted or was never written.
    pub fn exists(&self) -> bool {
        self.live.is_present(Presence::Added)
    }

    /// Returns the updates that a reader of version `seen` lacks, in causal order. The cost does not grow with
    /// the others.
    pub fn updates_after(&self, seen: &VersionVector) -> Vec<&TextUpdate> {
        let is_known =
            |update: &TextUpdate| update.merged().is_some_and(|merged| seen.descends(merged));
        let mut new: Vec<_> =
            self.updates.after(seen).filter(|entry| !is_known(&entry.value)).collect();
        // Edits that were made during a compaction precede it in time, but build on its content.
        new.sort_by_key(|entry| (entry.value.merged().is_none(), entry.written()));
        new.into_iter().map(|entry| &entry.value).collect()
    }
}

impl ItemState {
    /// Returns the state of a text.
    pub fn text(&self) -> Option<&TextState> {
        self.value.of()
    }
}

impl DataType {
    /// True if its items are Yjs documents.
    pub fn is_text(self) -> bool {
        self == Self::Text
    }

    /// True if `json` stands for a text that exceeds the region's memory.
    pub fn is_unrendered(self, json: &JsonText) -> bool {
        self.is_text() && json.as_str() == "null"
    }
}

impl Content for TextWrite {
    const CAN_LOSE: bool = false;
    const CAN_REMOVE: bool = true;

    fn effect<'a>(&'a self, _: Option<&'a Path>) -> Effect<'a> {
        if self.is_removal() { Effect::Removal } else { Effect::Part }
    }

    fn side(&self) -> Presence {
        if *self == Self::Edit { Presence::Added } else { Presence::Removed }
    }

    fn operation(&self, _: Option<&Path>) -> Option<Operation> {
        None
    }

    fn agrees_with(&self, _: &Self) -> bool {
        true
    }
}

impl Crdt for TextState {
    type Delta = TextDelta;
    type Root = TextWrite;
    type Leaf = ();

    const NAME: &'static str = "text";
    const PROTOCOL_MIN: u8 = 4;
    const VALUES: &'static str = "a string";
    const OPERATIONS: &'static [&'static str] = &["insert", "delete"];
    const RECORDS_EVERY_EDIT: bool = true;
    const IS_SYNCED: bool = true;
    const UNSUPPORTED: &'static [TableFeature] =
        &[TableFeature::Home, TableFeature::Quorum, TableFeature::Expiry, TableFeature::Indexes];
    const IS_WATCHED: bool = true;

    fn cells(&self) -> (&Live<TextWrite>, Option<&CellMap<()>>) {
        (&self.live, None)
    }

    fn built_json_bytes(&self, _: usize, item: &ItemState) -> usize {
        item.footprint().bytes
    }

    fn cells_mut(&mut self) -> (&mut Live<TextWrite>, Option<&mut CellMap<()>>) {
        (&mut self.live, None)
    }

    fn delta_writes(_: &TextDelta) -> (Option<&TextWrite>, Option<&CellDeltas<()>>) {
        (None, None)
    }

    fn leaves_mut(_: &mut TextDelta) -> Option<&mut CellDeltas<()>> {
        None
    }

    fn empty_delta() -> Option<TextDelta> {
        None
    }

    fn parse_patch(patch: &Patch<'_>) -> Result<Operation, PatchError> {
        Ok(Operation::Text(TextOperation::Edit(TextEdit::parse(patch)?.into())))
    }

    #[expect(clippy::wildcard_enum_match_arm, reason = "it refuses the operations of other types")]
    fn operate(
        &self,
        _: ReplicaId,
        operation: Operation,
        _: Basis,
        limits: &ItemLimits,
    ) -> Result<Delta, OperationError> {
        let delta = match operation {
            Operation::Text(operation) => operation.delta(self, limits)?,
            Operation::Delete if self.exists() => TextDelta::Deleted,
            Operation::Delete => return Err(OperationError::NoSuchItem),
            _ => return Err(operation.unsupported_by(DataType::Text)),
        };
        let writes_root = !matches!(delta, TextDelta::Compacted(..));
        Ok(Delta::new(self.live.dots(|_| writes_root), delta.into()))
    }

    /// A text has no home, so no failover asks for its writes again.
    fn operation(_: &TextDelta, _: Option<i64>, _: bool) -> Option<Operation> {
        None
    }

    fn addition(delta: &TextDelta, _: Option<Tally>) -> Addition {
        match delta {
            TextDelta::Edited(update) | TextDelta::Created(update, _)
                if **update != TextUpdate::EMPTY =>
            {
                Addition::Update(Arc::clone(update))
            }
            TextDelta::Edited(_)
            | TextDelta::Created(..)
            | TextDelta::Compacted(..)
            | TextDelta::Deleted => Addition::Nothing,
        }
    }

    fn neutral_operation(&self) -> Option<Operation> {
        self.exists().then(|| Operation::Text(TextOperation::Append(TextUpdate::EMPTY.into())))
    }

    fn apply(&mut self, header: &DeltaHeader<'_>, delta: &TextDelta) {
        if let Some(replaced) = delta.replaced() {
            self.updates = self.updates.after(replaced).cloned().collect();
        }
        if let Some(update) = delta.update() {
            self.updates
                .insert(CellEntry::new(WriteId { stamp: header.stamp, dot: header.dot }, update));
        }
        let write = match delta {
            TextDelta::Edited(_) | TextDelta::Created(..) => Some(TextWrite::Edit),
            TextDelta::Deleted => Some(TextWrite::Deletion),
            TextDelta::Compacted(..) => None,
        };
        self.live.write(header, write);
    }

    fn value(&self, _: Presence) -> Option<(VisibleValue<'_>, WriteId)> {
        let latest = self.live.iter().rfind(|entry| entry.value == TextWrite::Edit)?;
        Some((VisibleValue::Opaque, latest.written()))
    }

    fn digest(&self, part: &mut dyn FnMut(&[u8])) {
        if !self.exists() {
            return;
        }
        for entry in self.live.iter().filter(|entry| entry.value == TextWrite::Edit) {
            entry.written().digest(part);
        }
        for entry in self.updates.iter() {
            entry.written().digest(part);
            part(&entry.value.bytes);
        }
    }

    fn footprint(&self) -> Footprint {
        Footprint::of_cells(self).with_shared(self.updates.memory_bytes())
    }

    fn join(&mut self, seen: &VersionVector, other: &Self, other_seen: &VersionVector) {
        self.live.join(seen, &other.live, other_seen);
        let stays = |dot| !other_seen.contains(dot) || other.updates.holds(dot);
        let kept = self.updates.iter().filter(|entry| stays(&entry.dot));
        self.updates = kept.chain(other.updates.after(seen)).cloned().collect();
    }

    fn repair(&mut self, other: &mut Self, rules: &Repair<'_>) -> Result<(), Disputed> {
        rules.cell(&mut self.live, &mut other.live, [None, None])?;
        // One side may have collected a deleted text.
        if self.updates == other.updates || !self.exists() && !other.exists() {
            return Ok(());
        }
        let mut ours = self.updates.to_cell();
        let mut theirs = other.updates.to_cell();
        rules.cell(&mut ours, &mut theirs, [None, None])?;
        self.updates = ours.all().cloned().collect();
        other.updates = theirs.all().cloned().collect();
        Ok(())
    }

    fn drop_removed(
        &mut self,
        theirs: Option<&Self>,
        stays: &dyn Fn(&Dot) -> bool,
        _: &dyn Fn(&ReplicaId) -> bool,
    ) {
        let stays = |dot| stays(dot) || theirs.is_some_and(|theirs| theirs.updates.holds(dot));
        self.updates = self.updates.iter().filter(|entry| stays(&entry.dot)).cloned().collect();
    }

    fn extra_delta_bytes(delta: &TextDelta) -> usize {
        let replaced = delta.replaced().map_or(0, VersionVector::len);
        delta.update().map_or(0, |update| update.bytes.len())
            + replaced * Delta::supersede_bytes(None)
    }

    fn references_only(delta: &TextDelta, has_seen: &dyn Fn(&Dot) -> bool) -> bool {
        let mut replaced = delta.replaced().into_iter().flat_map(VersionVector::iter);
        replaced.all(|(replica, seq)| has_seen(&Dot::new(replica, seq)))
    }

    fn rename(delta: &mut TextDelta, _: ReplicaId, to: &dyn Renaming) -> Result<(), Tally> {
        if let TextDelta::Created(_, replaced) | TextDelta::Compacted(_, replaced) = delta {
            *replaced = to.vector(replaced);
        }
        Ok(())
    }
}
