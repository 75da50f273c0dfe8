//! These are the contents of a Redis key's cells.

use std::sync::Arc;

use tombolo_causality::HybridTimestamp;

use super::{Block, Bytes, Increments, Value};
use crate::{Content, Effect, Operation, Path, Presence, VisibleValue, memory};

/// The largest encoded size of a write to the root cell, without its value.
pub(super) const KEY_BYTES: usize = 56;

/// The largest encoded size of a share, or of a reset.
const SHARE_BYTES: usize = 48;

/// The largest encoded size of a block, without its planes.
const BLOCK_BYTES: usize = 24;

/// The memory of the value that the index computes from increments.
const SUM_BYTES: usize = 32;

/// The type of a key, as `TYPE` reports it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// A string or a counter. It is one element with an empty name.
    String,
    /// Fields and their values.
    Hash,
    /// Members with empty values.
    Set,
    /// Members, whose values are [scores](super::score_bytes).
    SortedSet,
    /// Values, whose names are [positions](super::position_between).
    List,
    /// Entries and their [bookkeeping](super::stream).
    Stream,
}

/// One change's write to the root cell.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyWrite {
    /// The effect on the key as a whole.
    pub action: Action,
    /// The key's kind after the change, unless the key is gone.
    pub kind: Option<Kind>,
    /// The key's deadline after the change, in ms since 1970.
    pub deadline: Option<u64>,
    /// The stamp of the latest deletion that the author had seen. Earlier values have lost.
    ///
    /// Each write passes this stamp on, because it replaces the deletion's tombstone, which other regions may have
    /// collected already. An earlier `SET` that arrives late must still lose.
    pub deleted: HybridTimestamp,
}

/// The effect of a change on a key as a whole.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// It sets the string.
    Set(Bytes),
    /// It deletes the key, and may begin it again.
    Delete,
    /// It sets or removes the deadline. A string's value had this stamp.
    Expire(HybridTimestamp),
    /// It changes only elements.
    Update,
    /// It removes what its author has seen, to make room. It beats no other write.
    Evict,
    /// It evicts the key by its deadline, so that a concurrent write can still keep the data. The stamp is as in
    /// [`Self::Expire`].
    ExpireEarly(HybridTimestamp),
}

/// One change's write to a leaf.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ElementWrite {
    /// The element takes this value.
    Value(Bytes),
    /// The element's increments change.
    Increments(Arc<Increments>),
    /// Bits or registers of a string change.
    Block(Arc<Block>),
}

impl Kind {
    /// All kinds, in order.
    pub const ALL: [Self; 6] =
        [Self::String, Self::Hash, Self::Set, Self::SortedSet, Self::List, Self::Stream];

    /// Returns the name that Redis uses.
    pub fn name(self) -> &'static str {
        ["string", "hash", "set", "zset", "list", "stream"][self as usize]
    }
}

impl KeyWrite {
    pub(super) fn value(&self) -> Option<&Bytes> {
        if let Action::Set(value) = &self.action { Some(value) } else { None }
    }
}

impl ElementWrite {
    pub(super) fn value(&self) -> Option<&Bytes> {
        if let Self::Value(value) = self { Some(value) } else { None }
    }

    pub(super) fn block(&self) -> Option<&Block> {
        if let Self::Block(block) = self { Some(block) } else { None }
    }

    pub(super) fn increments(&self) -> Option<&Increments> {
        if let Self::Increments(increments) = self { Some(increments) } else { None }
    }
}

/// Only a value keeps a key without leaves, so all other writes count as tombstones.
impl Content for KeyWrite {
    const CAN_LOSE: bool = true;
    const CAN_REMOVE: bool = true;

    fn effect<'a>(&'a self, _: Option<&'a Path>) -> Effect<'a> {
        match (self.value(), self.kind) {
            (Some(value), _) => {
                Effect::Value(VisibleValue::Redis(Value::Element(Kind::String, value)))
            }
            (None, Some(_)) => Effect::Part,
            (None, None) => Effect::Removal,
        }
    }

    fn side(&self) -> Presence {
        if self.value().is_some() { Presence::Added } else { Presence::Removed }
    }

    /// A key restores a write by its dot.
    fn operation(&self, _: Option<&Path>) -> Option<Operation> {
        None
    }

    fn heap_bytes(&self) -> usize {
        self.value().map_or(0, |value| memory::shared(value.len()))
    }

    fn json_bytes(&self) -> usize {
        self.value().map_or(0, |value| value.len())
    }

    /// Whether a write has lost depends on the whole key.
    fn agrees_with(&self, _: &Self) -> bool {
        true
    }

    fn is_restored_as(&self, other: &Self) -> bool {
        (self.kind, self.value()) == (other.kind, other.value())
    }
}

impl Content for ElementWrite {
    const CAN_LOSE: bool = true;
    const CAN_REMOVE: bool = true;

    fn effect<'a>(&'a self, path: Option<&'a Path>) -> Effect<'a> {
        let kind = path.map_or(Kind::String, Path::kind);
        let value = match self {
            Self::Value(value) => Some(Value::Element(kind, value)),
            Self::Increments(increments) => {
                increments.share.as_ref().map(|share| Value::Increments(kind, share, None))
            }
            Self::Block(block) => {
                path.and_then(Path::block).map(|id| Value::Block(id, &block.levels))
            }
        };
        value.map_or(Effect::Removal, |value| Effect::Value(VisibleValue::Redis(value)))
    }

    fn side(&self) -> Presence {
        if self.increments().is_some_and(|increments| increments.share.is_none()) {
            Presence::Removed
        } else {
            Presence::Added
        }
    }

    fn operation(&self, _: Option<&Path>) -> Option<Operation> {
        None
    }

    fn heap_bytes(&self) -> usize {
        match self {
            Self::Value(value) => memory::shared(value.len()),
            Self::Increments(increments) => {
                let sum = if increments.share.is_some() { SUM_BYTES } else { 0 };
                memory::shared(size_of::<Increments>())
                    + memory::allocated(size_of_val(&*increments.resets))
                    + sum
            }
            Self::Block(block) => {
                memory::shared(size_of::<Block>()) + memory::allocated(block.levels.planes().len())
            }
        }
    }

    fn json_bytes(&self) -> usize {
        match self {
            Self::Value(value) => value.len(),
            Self::Increments(increments) => {
                SHARE_BYTES * (increments.resets.len() + usize::from(increments.share.is_some()))
            }
            Self::Block(block) => BLOCK_BYTES + block.levels.planes().len(),
        }
    }

    fn agrees_with(&self, other: &Self) -> bool {
        self.value() == other.value()
    }
}
