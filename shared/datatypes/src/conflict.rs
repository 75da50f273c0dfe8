//! A conflict record says why its write lost.

use crate::{CellWrite, Outcome};

/// A write that loses now, or had lost when it was settled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CellConflict<'a> {
    /// The losing write.
    pub lost: CellWrite<'a>,
    /// The write that wins, or else the deletion that hides it.
    pub kept: CellWrite<'a>,
    /// The reason why it lost.
    pub reason: ConflictReason,
    /// The outcome, which is never `Covered`.
    pub outcome: Outcome,
}

/// The reason why a write lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConflictReason {
    /// The write was concurrent with the winner.
    Concurrent,
    /// The value is below the winner, and the table keeps the maximum.
    LowerThanWinner,
    /// The value is above the winner, and the table keeps the minimum.
    HigherThanWinner,
    /// The author had not seen the deletion that opened the current generation.
    EarlierGeneration,
}

impl ConflictReason {
    /// All reasons.
    pub const ALL: [Self; 4] =
        [Self::Concurrent, Self::LowerThanWinner, Self::HigherThanWinner, Self::EarlierGeneration];

    /// Returns the name used in conflict records.
    pub fn name(self) -> &'static str {
        match self {
            Self::Concurrent => "concurrent",
            Self::LowerThanWinner => "lower_than_standing",
            Self::HigherThanWinner => "higher_than_standing",
            Self::EarlierGeneration => "earlier_generation",
        }
    }
}
