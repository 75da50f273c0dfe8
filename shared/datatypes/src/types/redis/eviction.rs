//! A cache gives up keys to stay within its size. A `DEL` would beat an earlier `SET` that it has not seen, and make
//! that a conflict.
//!
//! So an *eviction* only removes the writes that its author has seen, lost ones too. It leaves no stamp of a deletion.
//! A concurrent `HSET` therefore leaves a partial hash, as it does in Redis just after an eviction.
//!
//! A concurrent `PERSIST` carries no data, and so could not keep a key that was removed. Where it must, the eviction is
//! an *early expiry*: it only moves the deadline, and the sweep removes the data later. The key stays on disk until
//! then. A `PERSIST` that wrote the whole key again would beat a concurrent `SET`, and fail on a large collection.

use std::sync::Arc;

use super::{Action, Draft, Edit, Kind, LeafRole, RedisState};
use crate::{
    Content as _, DataType, Delta, DeltaBody, ItemHead, ItemState, Operation, Path, Presence,
};

/// The size that counts for a key beside its name and its data.
const KEY_OVERHEAD_BYTES: usize = 64;

/// The part of a table's size that one key has. A tombstone has none. Collection does not change it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct KeySize {
    /// False for a deleted key, which may still hold lost values.
    pub exists: bool,
    /// The name, the values and the elements, with their overhead.
    pub bytes: u64,
    /// The time at which the key stops counting, in ms since 1970.
    pub deadline: Option<u64>,
}

impl KeySize {
    /// Returns the size of a key with this much in its name and its data.
    pub fn bytes_with(content_bytes: usize) -> u64 {
        (KEY_OVERHEAD_BYTES + content_bytes) as u64
    }

    /// Returns the size, or 0 if the key has expired at `now_ms`.
    pub fn bytes_at(self, now_ms: u64) -> u64 {
        if self.deadline.is_some_and(|at_ms| at_ms <= now_ms) { 0 } else { self.bytes }
    }
}

impl Operation {
    /// Returns the eviction of a Redis key. It is valid on any state.
    pub fn eviction() -> Self {
        Self::Redis(Arc::new(Edit { has_expired: true, evicts: true, ..Edit::default() }))
    }

    /// Returns the eviction that lets a Redis key expire at `at_ms`. It is valid on any state in which the key exists.
    pub fn early_expiry(at_ms: u64) -> Self {
        let deadline = Some(at_ms);
        Self::Redis(Arc::new(Edit {
            sets_deadline: true,
            deadline,
            evicts: true,
            ..Edit::default()
        }))
    }
}

impl Delta {
    /// The first protocol that reads an early expiry.
    pub const EARLY_EXPIRY_PROTOCOL_MIN: u8 = 6;

    /// True if it evicts a Redis key, in either way.
    pub fn is_eviction(&self) -> bool {
        matches!(self.key_action(), Some(Action::Evict | Action::ExpireEarly(_)))
    }

    /// True if it evicts a Redis key by its deadline.
    pub fn is_early_expiry(&self) -> bool {
        matches!(self.key_action(), Some(Action::ExpireEarly(_)))
    }

    fn key_action(&self) -> Option<&Action> {
        let DeltaBody::Redis(delta) = &self.body else { return None };
        delta.key.as_ref().map(|write| &write.action)
    }
}

impl ItemState {
    /// True if a Redis key is gone and its latest write is an eviction, or if it has expired early.
    pub fn is_evicted(&self) -> bool {
        let latest =
            self.redis().filter(|key| key.kind().is_none()).and_then(|key| key.root.latest());
        latest.is_some_and(|entry| entry.value.action == Action::Evict)
            || self.redis().is_some_and(RedisState::expires_early)
    }

    /// Measures a Redis key whose name has `name_bytes`. One that has expired early has no size, whatever the time.
    pub fn key_size(&self, name_bytes: usize) -> KeySize {
        let Some(key) = self.redis().filter(|key| !key.expires_early()) else {
            return KeySize::default();
        };
        let values: usize = key.root.iter().map(|entry| entry.value.json_bytes()).sum();
        let data_bytes = values + key.elements.cells.present_bytes(Presence::Added);
        let exists = key.kind().is_some();
        if !exists && data_bytes == 0 {
            return KeySize::default();
        }
        let bytes = KeySize::bytes_with(name_bytes + data_bytes);
        KeySize { exists, bytes, deadline: key.deadline() }
    }

    /// Returns the time of the last write to a Redis key that has a size, in ms since 1970.
    pub fn last_write_ms(&self) -> Option<u64> {
        let stamps = self.redis()?.root.all().map(|entry| entry.stamp.millis());
        (self.key_size(0).bytes > 0).then(|| stamps.max().unwrap_or(0))
    }
}

impl ItemHead {
    /// Works like [`ItemState::key_size`]. Returns `None` if the key may hold strings, which a head does not measure.
    /// A key that has expired early counts until its deadline.
    pub fn key_size(&self, name_bytes: usize) -> Option<KeySize> {
        if self.redis_kind? == Kind::String || self.is_contested {
            return None;
        }
        let bytes = KeySize::bytes_with(name_bytes + self.size_bytes);
        Some(KeySize { exists: true, bytes, deadline: self.deadline })
    }
}

impl Draft {
    /// Returns the size of a key that exists. After a write it visits all elements, and counts only what shows.
    pub fn key_bytes(&mut self, name_bytes: usize) -> Option<u64> {
        let kind = self.kind()?;
        if let Some(state) = self.state.as_ref().filter(|_| !self.is_changed()) {
            return Some(state.key_size(name_bytes).bytes);
        }
        let data_bytes = if kind == Kind::String {
            self.string_parts().estimated_bytes()
        } else {
            let sizes = self.range(0..usize::MAX).map(|element| {
                Path::redis(kind, &element.name, LeafRole::Values).bytes() + element.value.len()
            });
            sizes.sum()
        };
        Some(KeySize::bytes_with(name_bytes + data_bytes))
    }
}

impl DataType {
    /// True if its tables take `bytes_max`.
    pub fn can_evict(self) -> bool {
        self.is_redis()
    }
}
