//! A Redis key holds a string, a hash, a set, a sorted set, a list or a stream.
//!
//! Every change writes the root cell, which decides the kind, the deadline and a string's value. So a plain string has
//! no leaves. Each element has a leaf for its values and one for its increments. The two are separate, so that pruning
//! a lost value drops no increment.
//!
//! A removal replaces the writes that it has seen, so a concurrent write survives it. A removed element leaves no
//! tombstone, because a queue would otherwise have to skip all its popped elements.

mod amount;
mod block;
mod clearing;
mod conflicts;
mod draft;
mod effect;
mod elements;
mod eviction;
mod expiry;
mod hyperloglog;
mod increments;
mod key;
mod levels;
mod operate;
mod path;
mod position;
mod restart;
pub mod stream;
mod string;
mod text;
mod value;
mod write;

use std::sync::Arc;

use tombolo_causality::{Dot, ReplicaId};

pub use self::amount::{Amount, add_decimals, is_score, score_bytes, score_of};
pub use self::block::{Block, BlockId, BlockKind};
pub use self::clearing::{Clearing, Spared};
pub use self::draft::{Draft, Edit};
pub use self::effect::{KeyEffect, KeyFacts};
use self::elements::BoxedElements;
pub use self::elements::Element;
pub use self::eviction::KeySize;
pub use self::hyperloglog::{HyperLogLog, HyperLogLogError, Register};
pub use self::increments::{Increments, Reset, Share};
pub use self::levels::Levels;
pub use self::path::LeafRole;
pub use self::position::position_between;
pub use self::string::StringParts;
pub use self::text::{key_bytes, key_prefix, key_text};
pub use self::value::Value;
pub use self::write::{Action, ElementWrite, KeyWrite, Kind};
use crate::{
    Basis, CellConflict, CellDeltas, CellMap, Crdt, DataType, Delta, DeltaHeader, Footprint,
    ItemLimits, ItemState, JsonText, Live, Operation, OperationError, Patch, PatchError, Path,
    Presence, Renaming, TableFeature, Tally, VisibleValue, WriteId,
};

type Bytes = Arc<[u8]>;

/// The live writes of a Redis key.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RedisState {
    root: Live<KeyWrite>,
    elements: BoxedElements,
}

/// One change's effect on a Redis key.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct RedisDelta {
    /// The write to the root cell. A settlement may have none.
    pub key: Option<Box<KeyWrite>>,
    /// The removal of leaves that are too many to name. It takes effect first.
    pub clears: Option<Box<Clearing>>,
    /// The effect on each touched leaf.
    pub touched: CellDeltas<ElementWrite>,
}

impl RedisState {
    /// Rebuilds a key from its stored parts.
    pub fn from_parts(root: Live<KeyWrite>, cells: CellMap<ElementWrite>) -> Self {
        Self { root, elements: BoxedElements::new(cells) }
    }
}

impl ItemState {
    /// Returns the state of a Redis key.
    pub fn redis(&self) -> Option<&RedisState> {
        self.value.of()
    }
}

impl DataType {
    /// True if its items are Redis keys.
    pub fn is_redis(self) -> bool {
        self == Self::Redis
    }
}

impl Crdt for RedisState {
    type Delta = RedisDelta;
    type Root = KeyWrite;
    type Leaf = ElementWrite;

    const NAME: &'static str = "redis";
    const NOUN: &'static str = "Redis key";
    const PROTOCOL_MIN: u8 = 4;
    const VALUES: &'static str = "a string";
    const OPERATIONS: &'static [&'static str] = &[];
    const HAS_LONG_KEYS: bool = true;
    const RECORDS_EVERY_EDIT: bool = true;
    const UNSUPPORTED: &'static [TableFeature] = &[TableFeature::Quorum];

    fn cells(&self) -> (&Live<KeyWrite>, Option<&CellMap<ElementWrite>>) {
        (&self.root, Some(&self.elements.cells))
    }

    fn built_json_bytes(&self, content_bytes: usize, _: &ItemState) -> usize {
        /// The longest escape of one byte in JSON.
        const ESCAPED_BYTES: usize = 6;
        // A bitmap stores no zeros between its blocks.
        let is_composed = self.elements.has_blocks() && !self.shows_only_length();
        let composed_bytes = if is_composed { self.string_parts().estimated_bytes() } else { 0 };
        ESCAPED_BYTES * content_bytes.max(composed_bytes)
    }

    fn cells_mut(&mut self) -> (&mut Live<KeyWrite>, Option<&mut CellMap<ElementWrite>>) {
        (&mut self.root, Some(&mut self.elements.cells))
    }

    fn delta_writes(delta: &RedisDelta) -> (Option<&KeyWrite>, Option<&CellDeltas<ElementWrite>>) {
        (delta.key.as_deref(), Some(&delta.touched))
    }

    fn leaves_mut(delta: &mut RedisDelta) -> Option<&mut CellDeltas<ElementWrite>> {
        Some(&mut delta.touched)
    }

    fn empty_delta() -> Option<RedisDelta> {
        Some(RedisDelta::default())
    }

    fn parse_patch(_: &Patch<'_>) -> Result<Operation, PatchError> {
        Err(PatchError::Unsupported { data_type: DataType::Redis })
    }

    fn operate(
        &self,
        author: ReplicaId,
        operation: Operation,
        basis: Basis,
        limits: &ItemLimits,
    ) -> Result<Delta, OperationError> {
        if basis.is_claim {
            return Err(OperationError::Unsupported {
                data_type: DataType::Redis,
                operation: "global claims",
            });
        }
        if let Operation::Settle(settlement) = &operation {
            // Increments, and the elements of a hidden kind, cannot be restored.
            return self
                .restore(settlement)
                .ok_or(OperationError::WouldLoseAgain { reason: "it has another type" });
        }
        let mut delta = self.delta_of(author, &*Edit::of(operation, &basis)?, limits)?;
        if basis.version.is_some() {
            basis.ctx.into_iter().for_each(|dot| delta.supersede(None, dot));
        }
        Ok(delta)
    }

    /// REST can repeat only a `DEL`, and a `SET` of a text without a deadline.
    fn operation(delta: &RedisDelta, _: Option<i64>, _: bool) -> Option<Operation> {
        let write = delta.key.as_deref()?;
        if write.kind.is_none() {
            return Some(Operation::Delete);
        }
        if write.deadline.is_some() || delta.clears.is_some() || !delta.touched.is_empty() {
            return None;
        }
        let value = write.value()?;
        Some(Operation::Put(JsonText::string(str::from_utf8(value).ok()?)))
    }

    /// Returns `None`, because only a global claim needs a neutral operation.
    fn neutral_operation(&self) -> Option<Operation> {
        None
    }

    fn apply(&mut self, header: &DeltaHeader<'_>, delta: &RedisDelta) {
        self.root.write(header, delta.key.as_deref().cloned());
        if !delta.touched.is_empty() {
            self.elements.apply(header, &delta.touched);
        }
    }

    fn value(&self, _: Presence) -> Option<(VisibleValue<'_>, WriteId)> {
        let latest = self.root.latest().or_else(|| self.root.all().next_back())?;
        Some((VisibleValue::Redis(Value::Key(self.kind()?, self)), latest.written()))
    }

    fn digest(&self, part: &mut dyn FnMut(&[u8])) {
        for entry in self.root.iter() {
            if let Some(value) = entry.value.value() {
                entry.written().digest(part);
                part(value);
            }
        }
        if let Some(kind) = self.kind() {
            part(kind.name().as_bytes());
        }
        for element in self.elements.all() {
            part(&element.name);
            part(&element.value);
        }
        if self.is_counter()
            && let Some(string) = self.plain_string()
        {
            part(&string);
        }
        self.digest_blocks(part);
    }

    fn check_key(key: &str, _: &Operation) -> Result<(), OperationError> {
        if text::is_key(key) {
            return Ok(());
        }
        Err(OperationError::Unsupported {
            data_type: DataType::Redis,
            operation: "U+FFFD outside an escape",
        })
    }

    fn own_conflicts(&self, leaves_max: usize) -> Option<Vec<CellConflict<'_>>> {
        Some(self.conflicts(leaves_max))
    }

    fn footprint(&self) -> Footprint {
        self.elements.added_to(Footprint { bytes: self.root.memory_bytes(), shared_bytes: 0 })
    }

    fn open_conflict_count(&self, _: Presence) -> usize {
        self.conflict_count()
    }

    fn hides_writes(&self) -> bool {
        self.may_have_lost()
    }

    fn reindex(&mut self, changed: Option<(&Path, &CellMap<ElementWrite>)>) {
        match changed {
            Some((path, before)) => self.elements.update(path, before),
            None => self.elements = BoxedElements::new(core::mem::take(&mut self.elements.cells)),
        }
    }

    /// A new index would share no memory with that of the earlier state.
    fn reindex_since(&mut self, before: &CellMap<ElementWrite>) {
        if before.is_empty() || self.elements.cells.is_empty() {
            return self.reindex(None);
        }
        let mut changed = Vec::new();
        before.diff(&self.elements.cells, &mut |path| changed.push(path.clone()));
        changed.sort();
        self.elements.update_all(changed.iter(), before);
    }

    fn extra_delta_bytes(delta: &RedisDelta) -> usize {
        write::KEY_BYTES + delta.clears.as_deref().map_or(0, Clearing::bytes)
    }

    fn references_only(delta: &RedisDelta, has_seen: &dyn Fn(&Dot) -> bool) -> bool {
        let all = delta.touched.values().filter_map(|touch| touch.content.as_ref()?.increments());
        let mut cleared = delta.clears.iter().flat_map(|clearing| clearing.seen.iter());
        all.flat_map(|increments| &increments.resets).all(|reset| has_seen(&reset.share))
            && cleared.all(|(replica, seq)| has_seen(&Dot::new(replica, seq)))
    }

    fn rename(delta: &mut RedisDelta, author: ReplicaId, to: &dyn Renaming) -> Result<(), Tally> {
        if let Some(clearing) = &mut delta.clears {
            clearing.seen = to.vector(&clearing.seen);
        }
        let mut touched = delta.touched.iter_mut();
        touched
            .try_for_each(|(path, touch)| increments::rename(path, touch, author, to))
            .ok_or_else(Tally::default)
    }
}
