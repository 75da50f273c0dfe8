//! A read level defines which changes must be visible, and which regions must confirm a read.

mod bounded;
mod eventual;
mod monotonic_reads;
mod quorum;
mod read_your_writes;
mod session;
mod strong;

use tombolo_causality::{Session, VersionVector};

use crate::{Consistency, Strategy};

/// The strategy interface of read levels. The defaults demand nothing.
pub trait ReadLevel {
    /// Returns the changes of `session` that the serving region must have applied.
    fn required(&self, _session: &Session) -> VersionVector {
        VersionVector::new()
    }

    /// The bound on staleness of a request that names none.
    fn staleness_ms_max(&self) -> Option<u64> {
        None
    }

    /// The regions that vouch for an answer about a table of `strategy`.
    fn source(&self, _strategy: Strategy, _members: usize) -> ReadSource {
        ReadSource::Any
    }
}

/// The regions that vouch for an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadSource {
    /// Any one region that has applied the required changes.
    Any,
    /// This many regions, the coordinator included.
    Quorum(usize),
    /// The table's home, once a majority has confirmed it.
    Home,
}

impl Consistency {
    /// The level of that name.
    pub fn level(self) -> &'static dyn ReadLevel {
        match self {
            Self::Eventual => &eventual::Eventual,
            Self::ReadYourWrites => &read_your_writes::ReadYourWrites,
            Self::MonotonicReads => &monotonic_reads::MonotonicReads,
            Self::Session => &session::WholeSession,
            Self::Bounded => &bounded::Bounded,
            Self::Quorum => &quorum::QuorumRead,
            Self::Strong => &strong::Strong,
        }
    }
}
