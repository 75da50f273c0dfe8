//! This module defines the operations on an item, their limits and their errors.

mod deletion;
mod estimate;
mod written;

use std::sync::Arc;

use tombolo_causality::Dot;

pub use self::written::WrittenValue;
use crate::{DataType, Element, JsonText, Outcome, PatchError, Path};

/// One operation on one item.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Replace the whole value.
    Put(JsonText),
    /// Replace a document by an exported one. A value that does not fit its declaration stays a plain value.
    Load(JsonText),
    /// Add to a counter. A negative amount subtracts.
    Increment(i64),
    /// Add elements to a set and remove others.
    Elements {
        /// The elements to add.
        added: Vec<Element>,
        /// The elements to remove.
        removed: Vec<Element>,
    },
    /// Set a flag to this value.
    Switch(bool),
    /// Delete the visible value.
    Delete,
    /// Settle a conflict, or undo a settlement.
    Settle(Settlement),
    /// Apply this object of operations to a document.
    Patch(JsonText),
    /// Write to a revision tree. No region forwards it.
    Revise(Box<crate::Revise>),
    /// Write to a text.
    Text(crate::TextOperation),
    /// Write to a Redis key. No region forwards it.
    Redis(Arc<crate::redis::Edit>),
    /// Change nothing, and only check the write's condition. No data type receives it.
    Check,
    /// Move shares of a bounded counter. No client can ask for it.
    Transfer(Box<crate::Transfer>),
}

/// A request to settle a lost write, or to undo its settlement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settlement {
    /// The path written, or `None` for the item itself.
    pub element: Option<Path>,
    /// The change that lost.
    pub dot: Dot,
    /// The action to take.
    pub action: SettleAction,
}

/// An action on a lost write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SettleAction {
    /// Write it again, on top of the winning write.
    Restore,
    /// Accept the loss.
    Dismiss,
    /// Reopen the conflict. The previous winner returns, unless the item was written since.
    Undo,
}

/// The size limits of one item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ItemLimits {
    /// The longest value that one request sends.
    pub value_bytes_max: usize,
    /// The largest item that grows by small writes. Each element or field counts its path and value plus 24 bytes.
    pub item_bytes_max: usize,
    /// The largest change to an item that grows by small writes. A change lists every element that it removes, and a
    /// set must stay deletable and replaceable after concurrent adds have oversized it.
    pub change_bytes_max: usize,
    /// The room that earlier items have left in the change. A delta that passes it is not built to its end.
    pub room_bytes: usize,
    /// The memory up to which an item grows; see [`ItemState::limit_growth`](crate::ItemState::limit_growth).
    pub memory_bytes_max: usize,
    /// The largest Redis collection.
    pub redis_bytes_max: usize,
    /// The size beyond which a removal from a Redis key becomes a [clearing](crate::redis::Clearing).
    pub removal_bytes_max: usize,
    /// The most siblings.
    pub siblings_max: usize,
    /// The most lost writes per item. The next write drops the oldest excess, settled ones before open ones.
    pub conflicts_max: usize,
    /// The most bytes of lost values, though one of any size is kept. Also limits the total size of siblings.
    pub conflict_bytes_max: usize,
}

impl ItemLimits {
    /// Every region accepts a change of this many of the longest values.
    pub const CHANGE_VALUES_MAX: usize = 8;

    /// The default of [`Self::item_bytes_max`]. It holds 135,000 ids of 36 characters.
    pub const ITEM_BYTES_DEFAULT: usize = 8 << 20;

    /// The default of [`Self::redis_bytes_max`]. It holds a million fields whose names and values have 100 bytes each.
    pub const REDIS_BYTES_DEFAULT: usize = 256 << 20;

    /// The default of [`Self::removal_bytes_max`]. It lists about 700 elements of a list.
    pub const REMOVAL_BYTES_DEFAULT: usize = 32 << 10;

    /// The first protocol in which a Redis string, element or bitmap exceeds [`Self::value_bytes_max`].
    pub const LONG_STRINGS_PROTOCOL_MIN: u8 = 6;

    /// Refuses a delta that has reached `bytes`, if it cannot fit its change.
    pub(crate) fn check_delta(&self, bytes: usize) -> Result<(), OperationError> {
        let bytes_max = self.change_bytes_max.min(self.room_bytes);
        if bytes > bytes_max { Err(OperationError::TooLarge { bytes_max }) } else { Ok(()) }
    }

    /// Returns the limits under which removals from Redis keys take the least room.
    ///
    /// A key with increments still lists its removals, up to a quarter of the usual size. Two such lists and a copy
    /// then fit one change. The leader tries full lists first, because an export of unshipped writes can show their
    /// elements.
    #[must_use]
    pub fn with_short_removals(self) -> Self {
        Self { removal_bytes_max: 0, item_bytes_max: self.item_bytes_max / 4, ..self }
    }
}

impl Default for ItemLimits {
    fn default() -> Self {
        Self {
            value_bytes_max: 1 << 20,
            item_bytes_max: Self::ITEM_BYTES_DEFAULT,
            change_bytes_max: 2 * Self::ITEM_BYTES_DEFAULT,
            room_bytes: usize::MAX,
            memory_bytes_max: usize::MAX,
            redis_bytes_max: Self::REDIS_BYTES_DEFAULT,
            removal_bytes_max: Self::REMOVAL_BYTES_DEFAULT,
            siblings_max: 100,
            conflicts_max: 100,
            conflict_bytes_max: 4 << 20,
        }
    }
}

impl Operation {
    /// Returns the name used in messages.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Put(_) | Self::Load(_) => "put",
            Self::Increment(_) => "increment",
            Self::Elements { .. } => "add or remove",
            Self::Switch(_) => "enable or disable",
            Self::Delete => "delete",
            Self::Settle(_) => "conflict resolution",
            Self::Patch(_) => "operations on fields",
            Self::Revise(_) => "revisions",
            Self::Text(_) => "insert or delete",
            Self::Redis(_) => "Redis commands",
            Self::Check => "check",
            Self::Transfer(_) => "transfer",
        }
    }

    pub(crate) fn unsupported_by(&self, data_type: DataType) -> OperationError {
        OperationError::Unsupported { data_type, operation: self.name() }
    }
}

/// The reason why an operation was refused. The item is unchanged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OperationError {
    /// The data type has no such operation.
    #[error("a {} does not support {operation}", data_type.noun())]
    Unsupported {
        /// The table's data type.
        data_type: DataType,
        /// The operation's name.
        operation: &'static str,
    },
    /// The value is valid JSON of the wrong kind for the data type.
    #[error("the value of a {} must be {}", data_type.noun(), data_type.accepted_values())]
    WrongValue {
        /// The table's data type.
        data_type: DataType,
    },
    /// A document's patch is invalid.
    #[error(transparent)]
    Patch(#[from] PatchError),
    /// A revision is invalid, or does not fit its tree.
    #[error(transparent)]
    Revision(#[from] crate::RevisionError),
    /// A document's field has no such operation.
    #[error("field {pointer:?} {cause}")]
    WrongField {
        /// The start of the field's pointer.
        pointer: String,
        /// The rest of the message.
        cause: &'static str,
    },
    /// The value does not fit the declared type of a document's field.
    #[error("field {pointer:?} must be {expected}")]
    WrongFieldValue {
        /// The start of the field's pointer.
        pointer: String,
        /// The accepted values, in words.
        expected: &'static str,
    },
    /// A document's counter would leave ± (2⁵³ − 1).
    #[error("field {pointer:?} would exceed a counter's range of ±(2^53 - 1)")]
    FieldOverflow {
        /// The start of the field's pointer.
        pointer: String,
    },
    /// The item would exceed its size limit.
    #[error(
        "the item would exceed {bytes_max} bytes; remove elements, or raise items.item_bytes_max"
    )]
    ItemTooLarge {
        /// The limit.
        bytes_max: usize,
    },
    /// The item would outgrow the memory that the region has for it.
    #[error(
        "the item would take {bytes} bytes of memory, and overlay.collections_bytes_max is {bytes_max}; {}",
        crate::growth::remedy(*removed_bytes)
    )]
    OutOfRoom {
        /// Its memory after the write.
        bytes: usize,
        /// The part of its tombstones, which wait for the collection horizon.
        removed_bytes: usize,
        /// The limit.
        bytes_max: usize,
    },
    /// A Redis collection would exceed a size limit of its own.
    #[error(
        "the collection would exceed {bytes_max} bytes (items.redis_bytes_max); remove elements, or use several keys"
    )]
    CollectionTooLarge {
        /// The limit.
        bytes_max: usize,
    },
    /// A part of the item would exceed its size limit.
    #[error("{part} would exceed {bytes_max} bytes; the limit follows {setting}")]
    PartTooLarge {
        /// The part, in words.
        part: &'static str,
        /// The limit.
        bytes_max: usize,
        /// The setting behind the limit.
        setting: &'static str,
    },
    /// A text's updates would exceed the size limit of an item.
    #[error(
        "the text would exceed {bytes_max} stored bytes; shorten it, or raise items.item_bytes_max"
    )]
    TextTooLarge {
        /// The limit.
        bytes_max: usize,
    },
    /// An edit does not fit its text.
    #[error(transparent)]
    Edit(#[from] crate::EditError),
    /// The change would exceed its size limit.
    #[error("the write would exceed {bytes_max} bytes; split it into smaller writes")]
    TooLarge {
        /// The limit.
        bytes_max: usize,
    },
    /// The deletion of an expired item would exceed the size limit of a change.
    #[error("the expired item is too large to delete in one write; retry after it is collected")]
    ExpiredTooLarge,
    /// The counter would leave ± (2⁵³ − 1). The message omits the value, which a writer may not be allowed to read.
    #[error("adding {by} would exceed the counter's range of ±(2^53 - 1)")]
    CounterOverflow {
        /// The requested increment.
        by: i64,
    },
    /// The region's share of a bounded counter does not cover the decrement.
    #[error("the decrement exceeds this region's share")]
    ShareTooSmall,
    /// The claim that created a bounded counter may still lose.
    #[error("the creation of the bounded counter is not confirmed yet")]
    NotActive,
    /// The creation of a bounded counter is no global claim.
    #[error("a bounded counter cannot be created together with other writes")]
    CreationNotAlone,
    /// A bounded counter would begin below its floor.
    #[error("value {value} is below the floor {floor}")]
    CreatedBelowFloor {
        /// The floor.
        floor: i64,
        /// The value.
        value: i64,
    },
    /// The item does not exist.
    #[error("item not found")]
    NoSuchItem,
    /// The table's writes are permanent.
    #[error("items of a `first_write_wins` table cannot be deleted")]
    Immutable,
    /// The item already has a first write, which wins forever.
    #[error("the item already exists, and a `first_write_wins` table keeps the first value")]
    AlreadyWritten,
    /// The item already has the most siblings allowed.
    #[error("the item would have more than {max} siblings; replace some by writing with If-Match")]
    TooManySiblings {
        /// The limit on siblings.
        max: usize,
    },
    /// The operation would replace more writes than one delta may list.
    #[error(
        "the write would replace more than {max} concurrent writes; replace some first, with an earlier \
         version in If-Match"
    )]
    TooManyReplaced {
        /// The limit on replaced writes.
        max: usize,
    },
    /// The siblings together would exceed their size limit.
    #[error(
        "the item's siblings would exceed {bytes_max} bytes; replace some by writing with If-Match"
    )]
    SiblingsTooLong {
        /// The limit on their total size.
        bytes_max: usize,
    },
    /// The lost write was dropped or never existed.
    #[error("conflict not found")]
    NoSuchConflict,
    /// The conflict is already settled.
    #[error("the conflict is already {}; undo that first", outcome.name())]
    AlreadySettled {
        /// The earlier outcome.
        outcome: Outcome,
    },
    /// There is nothing to undo.
    #[error("the conflict is open, so there is nothing to undo")]
    NotSettled,
    /// The restored value wins until it is outranked or deleted, so an undo would have no effect.
    #[error("the restore cannot be undone, because the table's resolver keeps the winning value")]
    NotUndoable,
    /// The item already has the most restorations that can be undone. None of them may be pruned.
    #[error(
        "the item has {max} restored conflicts that can still be undone; write the value instead of restoring it"
    )]
    TooManyRestores {
        /// The limit on conflicts.
        max: usize,
    },
    /// The restored write would lose again.
    #[error("the restored value would lose to the current value again ({reason})")]
    WouldLoseAgain {
        /// The reason why it would lose.
        reason: &'static str,
    },
}
