//! The oracle tracks forged changes. Each region must store them, apply nothing of them, and report them.

use std::collections::BTreeSet;

use tombolo_causality::{Dot, VersionVector};

use super::Oracle;

impl Oracle {
    pub(crate) fn record_forged(&mut self, dot: Dot) {
        self.forged.insert(dot);
    }

    pub(crate) fn forged(&self) -> usize {
        self.forged.len()
    }

    /// Returns the changes that a region with the vector `seen` must have quarantined.
    pub(crate) fn quarantined_at(&self, seen: &VersionVector) -> BTreeSet<Dot> {
        self.forged.iter().filter(|dot| seen.contains(dot)).copied().collect()
    }
}
