//! Each guarantee to clients has a name under which its violations are reported.

use core::fmt;

use super::Operation;
use crate::invariant::{Invariant, Violation};

/// A guarantee that a history can disprove.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Promise {
    /// A read includes the session's earlier writes.
    ReadYourWrites,
    /// A read includes everything that the session read earlier.
    MonotonicReads,
    /// All clients see a write after its session's earlier writes.
    MonotonicWrites,
    /// All clients see a write after everything that its session had read.
    WritesFollowReads,
    /// A write is visible only with everything that was visible in its origin before it. A region never
    /// regresses.
    Causality,
    /// Visible values derive from actual writes.
    NothingInvented,
    /// A refused write is never visible.
    NothingRefused,
    /// A superseded write is not visible.
    NothingReplaced,
    /// A deleted value does not come back.
    NothingDeleted,
    /// An acknowledged write is visible, superseded, or an open conflict.
    NothingLost,
    /// An idempotent request applies once.
    Once,
    /// A condition held where the write was decided.
    Condition,
    /// Converged regions return the same values.
    Alike,
}

/// A violation of a guarantee.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryViolation {
    /// The violated guarantee.
    pub promise: Promise,
    /// The operation that proves the violation.
    pub operation: Operation,
    /// A description of the violation.
    pub detail: String,
}

impl Promise {
    /// Returns the invariant that covers this guarantee.
    pub fn invariant(self) -> Invariant {
        match self {
            Self::ReadYourWrites
            | Self::MonotonicReads
            | Self::MonotonicWrites
            | Self::WritesFollowReads => Invariant::I7,
            Self::Causality => Invariant::I12,
            Self::NothingInvented | Self::Once | Self::Condition => Invariant::I3,
            Self::NothingRefused => Invariant::I10,
            Self::NothingReplaced | Self::NothingLost => Invariant::I1,
            Self::NothingDeleted => Invariant::I4,
            Self::Alike => Invariant::I2,
        }
    }

    pub(super) fn violated(
        self,
        operation: &Operation,
        detail: impl Into<String>,
    ) -> HistoryViolation {
        HistoryViolation { promise: self, operation: operation.clone(), detail: detail.into() }
    }
}

impl fmt::Display for HistoryViolation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {}; {:?}", self.promise, self.detail, self.operation)
    }
}

impl From<HistoryViolation> for Violation {
    fn from(broken: HistoryViolation) -> Self {
        broken.promise.invariant().violated(broken.to_string())
    }
}
