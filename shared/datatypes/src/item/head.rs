//! A listing of keys or a sweep must not load a million elements to learn that their item exists. The head of an
//! item holds such facts, and does not grow with it.

use tombolo_causality::VersionVector;

use crate::{Crdt, DataType, Horizon, ItemState, Presence, RedisState, redis};

/// The facts about an item that storage can tell without loading it.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub struct ItemHead {
    /// The data type.
    pub data_type: DataType,
    /// See [`ItemState::context`].
    pub context: VersionVector,
    /// True if the item has a value when adds win, whatever its deadline.
    pub exists: bool,
    /// The kind of a Redis key that exists.
    pub redis_kind: Option<redis::Kind>,
    /// See [`ItemState::collectable_at`].
    pub collectable_at: Option<u64>,
    /// The deadline that readers see, unless a resolver chooses among contested writes.
    pub deadline: Option<u64>,
    /// See [`ItemState::is_contested`].
    pub is_contested: bool,
    /// True if the item has an undo log.
    pub is_tentative: bool,
    /// See [`ItemState::may_have_tombstones`].
    pub may_have_tombstones: bool,
    /// The size of the present leaves, as the limit of an item counts it.
    pub size_bytes: usize,
    /// See [`ItemState::loaded_bytes`].
    pub memory_bytes: usize,
}

impl ItemHead {
    /// True if the item [exists](Self::exists), and has not expired at `now_ms`.
    pub fn exists_at(&self, now_ms: u64) -> bool {
        self.exists && self.deadline.is_none_or(|at_ms| at_ms > now_ms)
    }

    /// True if collection within `horizon` drops the whole item for its deadline.
    pub fn has_expired(&self, horizon: Horizon<'_>) -> bool {
        self.collectable_at.is_some_and(|at_ms| at_ms <= horizon.expired_ms)
            && horizon.descends(&self.context)
            && !self.is_tentative
    }
}

impl ItemState {
    /// Returns the item's head.
    pub fn head(&self) -> ItemHead {
        ItemHead {
            data_type: self.data_type(),
            context: self.context.clone(),
            exists: self.visible(Presence::Added).is_some(),
            redis_kind: self.redis().and_then(RedisState::kind),
            collectable_at: self.collectable_at(),
            deadline: if self.deadlines.is_empty() {
                self.collectable_at()
            } else {
                self.merged_deadline()
            },
            is_contested: self.is_contested(),
            is_tentative: self.undo.is_some(),
            may_have_tombstones: self.may_have_tombstones(),
            size_bytes: dispatch!(&self.value, TypeState(state) => {
                state.cells().1.map_or(0, |leaves| leaves.present_bytes(Presence::Added))
            }),
            memory_bytes: self.loaded_bytes(),
        }
    }

    /// Returns the memory of the state, or that of its committed state if a tentative write has shrunk it.
    pub fn loaded_bytes(&self) -> usize {
        let committed_bytes = self.undo_log().map_or(0, |undo| undo.base.footprint().bytes);
        self.footprint().bytes.max(committed_bytes)
    }
}
