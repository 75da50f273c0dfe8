//! The collection horizon says which tombstones and expired items every region may drop.

use core::ops::Deref;

use tombolo_causality::VersionVector;

use crate::ItemState;

/// The guarantees about every change that has yet to arrive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Horizon<'a> {
    /// Its author had applied these changes.
    pub vector: &'a VersionVector,
    /// Its author treated the deadlines up to this time as passed, in ms since 1970.
    pub expired_ms: u64,
}

impl Horizon<'_> {
    /// Returns true if the whole item has expired for good. Any later write first deletes all of it.
    pub fn has_expired(self, state: &ItemState) -> bool {
        state.collectable_at().is_some_and(|at_ms| at_ms <= self.expired_ms)
            && self.vector.descends(state.context())
    }
}

impl<'a> From<&'a VersionVector> for Horizon<'a> {
    fn from(vector: &'a VersionVector) -> Self {
        Self { vector, expired_ms: 0 }
    }
}

impl Deref for Horizon<'_> {
    type Target = VersionVector;

    fn deref(&self) -> &VersionVector {
        self.vector
    }
}
