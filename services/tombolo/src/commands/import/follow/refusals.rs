//! A key that the target refuses is named once, and counts until it is written or the source deletes it.

use std::collections::BTreeSet;

use crate::commands::import::watcher::SourceKey;

/// The memory of the names of refused keys.
const REFUSED_BYTES_MAX: usize = 8 << 20;
/// The memory of a key beside its name.
const REFUSED_KEY_BYTES: usize = 64;

#[derive(Default)]
pub(super) struct RefusedKeys {
    keys: BTreeSet<SourceKey>,
    bytes: usize,
    /// The refusals whose names did not fit. They count until all keys are copied again.
    unnamed: usize,
}

impl RefusedKeys {
    /// Returns false if the key is known as refused.
    pub(super) fn insert(&mut self, key: SourceKey) -> bool {
        if self.keys.contains(&key) {
            return false;
        }
        let bytes = self.bytes + REFUSED_KEY_BYTES + key.1.len();
        if bytes <= REFUSED_BYTES_MAX {
            self.bytes = bytes;
            self.keys.insert(key);
        } else {
            self.unnamed += 1;
        }
        true
    }

    pub(super) fn remove(&mut self, key: &SourceKey) {
        if self.keys.remove(key) {
            self.bytes -= REFUSED_KEY_BYTES + key.1.len();
        }
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &SourceKey> {
        self.keys.iter()
    }

    pub(super) fn forget_unnamed(&mut self) {
        self.unnamed = 0;
    }

    pub(super) fn count(&self) -> usize {
        self.keys.len() + self.unnamed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refused_keys_beyond_their_memory_are_still_counted() {
        let key = |database| (database, vec![0; REFUSED_BYTES_MAX / 2].into());
        let mut refused = RefusedKeys::default();
        assert_eq!([0, 0, 1].map(|database| refused.insert(key(database))), [true, false, true]);
        assert_eq!((refused.keys().count(), refused.count()), (1, 2));
        refused.remove(&key(0));
        refused.forget_unnamed();
        assert_eq!((refused.bytes, refused.count()), (0, 0));
    }
}
