//! A position locates a frame in the journal.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A frame boundary, in journal order. It identifies the same frame for as long as its segment is retained.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct JournalPosition {
    /// The segment number. Numbers start at 1 and are never reused.
    pub segment: u64,
    /// Bytes from the start of the segment.
    pub offset: u64,
}

impl fmt::Display for JournalPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.segment, self.offset)
    }
}
