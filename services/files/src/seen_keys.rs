//! Finds keys that appear twice in a file, by a hash of each key.

use std::collections::HashMap;
use std::hash::{BuildHasher as _, RandomState};

use crate::fault::{FileFault, LocatedFault};
use crate::position::TextPosition;

/// The most remembered keys, at 16 bytes each. Later keys are compared only with these.
const KEYS_MAX: usize = 1 << 21;

/// A bounded map from key hashes to their first lines.
#[derive(Debug)]
pub struct SeenKeys {
    seed: RandomState,
    lines: HashMap<u64, u64>,
    keys_max: usize,
    /// True if a key did not fit.
    is_full: bool,
}

impl Default for SeenKeys {
    fn default() -> Self {
        Self { seed: RandomState::new(), lines: HashMap::new(), keys_max: KEYS_MAX, is_full: false }
    }
}

impl SeenKeys {
    /// Remembers `key`, or refuses it if an earlier line has it.
    pub fn insert(&mut self, key: &str, at: TextPosition) -> Result<(), LocatedFault> {
        let hash = self.seed.hash_one(key);
        if let Some(first) = self.lines.get(&hash) {
            return Err(FileFault::KeyTwice { key: key.to_owned(), first: *first }.at(at));
        }
        if self.lines.len() < self.keys_max {
            self.lines.insert(hash, at.line);
        } else {
            self.is_full = true;
        }
        Ok(())
    }

    /// A note for the user if some keys were not remembered.
    pub fn note(&self) -> Option<String> {
        let keys_max = self.keys_max;
        self.is_full.then(|| format!("duplicates are detected only for the first {keys_max} keys"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_duplicate_key_is_reported_with_both_positions() {
        let mut keys = SeenKeys::default();
        let at = |line| TextPosition { line, column: 1 };
        keys.insert("a", at(2)).unwrap();
        keys.insert("b", at(3)).unwrap();
        let twice = keys.insert("a", at(4)).unwrap_err().to_string();
        assert_eq!(twice, "line 4, column 1: the key \"a\" appears twice, first on line 2");
    }

    #[test]
    fn the_number_of_remembered_keys_is_bounded() {
        let mut keys = SeenKeys { keys_max: 2, ..SeenKeys::default() };
        for key in ["a", "b"] {
            keys.insert(key, TextPosition::START).unwrap();
        }
        assert_eq!(keys.note(), None);
        for key in ["c", "c"] {
            keys.insert(key, TextPosition::START).unwrap();
        }
        let note = "duplicates are detected only for the first 2 keys";
        assert_eq!(keys.note().as_deref(), Some(note));
        assert!(keys.insert("b", TextPosition::START).is_err());
    }
}
