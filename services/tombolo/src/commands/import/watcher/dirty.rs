//! The dirty keys wait to be copied. A key that changes a thousand times meanwhile is copied once.

use std::collections::BTreeSet;

use super::SourceKey;

/// The memory of the dirty keys.
const DIRTY_BYTES_MAX: usize = 32 << 20;
/// The memory of a key beside its name.
const DIRTY_KEY_BYTES: usize = 64;

#[derive(Default)]
pub(super) struct DirtyKeys {
    keys: BTreeSet<SourceKey>,
    bytes: usize,
}

impl DirtyKeys {
    /// Returns false if the key does not fit. All keys are then forgotten.
    pub(super) fn insert(&mut self, key: SourceKey) -> bool {
        let bytes = DIRTY_KEY_BYTES + key.1.len();
        if self.keys.insert(key) {
            self.bytes += bytes;
        }
        let fits = self.bytes <= DIRTY_BYTES_MAX;
        if !fits {
            *self = Self::default();
        }
        fits
    }

    pub(super) fn contains(&self, key: &SourceKey) -> bool {
        self.keys.contains(key)
    }

    pub(super) fn take(&mut self) -> Vec<SourceKey> {
        core::mem::take(self).keys.into_iter().collect()
    }
}
