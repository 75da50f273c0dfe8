//! An item records how its conflicts were settled, so that settlements can be listed and undone.
//!
//! Replacing a settled write could not be undone: a replaced dot stays replaced in every join, and a copy under a
//! new dot would change the conflict's id. So the write stays live but out of effect, as does the winner that a
//! restore covers. An undo reinstates both, and copies no value.
//!
//! A write keeps the decision with the larger (stamp, dot), so the join is commutative, associative and idempotent.
//! Causal delivery brings a decision after its write. A replacement removes the write whether it arrives before or
//! after the decision.

use std::collections::BTreeMap;

use tombolo_causality::Dot;

use crate::{Path, WriteId};

/// The outcome of a decision about a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    /// The write is in effect, like one without a decision.
    Open,
    /// The write lost, and the deciding change wrote its value again.
    Restored,
    /// The write lost, and the loss was accepted.
    Dismissed,
    /// The write was winning until the deciding change restored another.
    Covered,
}

impl Outcome {
    /// Returns the name used in conflict records.
    pub fn name(self) -> &'static str {
        match self {
            Self::Open => "open",
            Self::Restored => "restored",
            Self::Dismissed => "dismissed",
            Self::Covered => "covered",
        }
    }
}

/// The latest decision about a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ConflictDecision {
    /// The deciding change.
    pub by: WriteId,
    /// The decided outcome.
    pub outcome: Outcome,
}

/// A write that has a decision.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DecidedWrite<'a> {
    /// The path written, or `None` for the item itself.
    pub element: Option<&'a Path>,
    /// The write.
    pub written: WriteId,
    /// The length of the JSON that the write holds.
    pub value_bytes: usize,
    /// The decision.
    pub settled: ConflictDecision,
}

/// A decision as stored, after the path and the dot of its write.
pub type StoredDecision = (Option<Path>, Dot, ConflictDecision);

/// One change's decisions about the writes of one cell.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConflictDecisions {
    /// The path written, or `None` for the item itself.
    pub element: Option<Path>,
    /// The outcome of each write, by its dot.
    pub outcomes: BTreeMap<Dot, Outcome>,
}
