//! A dot identifies one change forever.

use core::fmt;

use serde::{Deserialize, Serialize};

use crate::ReplicaId;

/// A replica and a sequence number. Sequences start at 1 and have no gaps.
///
/// "Dotted Version Vectors: Logical Clocks for Optimistic Replication", Preguiça et al., 2010.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Dot {
    /// The change's author.
    pub replica: ReplicaId,
    /// The change's position in the author's stream.
    pub seq: u64,
}

impl Dot {
    /// Identifies change number `seq` of `replica`.
    pub fn new(replica: ReplicaId, seq: u64) -> Self {
        Self { replica, seq }
    }
}

impl fmt::Display for Dot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.replica, self.seq)
    }
}

impl fmt::Debug for Dot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}
