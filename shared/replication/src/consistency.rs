//! A consistency level states the guarantee of a read.

use core::str::FromStr;

use crate::Strategy;

/// The changes that a region must have applied before it answers a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Consistency {
    /// No requirement.
    #[default]
    Eventual,
    /// The session's writes.
    ReadYourWrites,
    /// The changes that the session has read.
    MonotonicReads,
    /// The session's writes and reads. Its writes also follow its reads.
    Session,
    /// The changes that any region had a given time ago.
    Bounded,
    /// The changes that R regions have now.
    Quorum,
    /// The changes that the confirmed home has now: linearizable.
    Strong,
}

/// The error for an unknown level name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("unknown consistency level")]
pub struct UnknownConsistency;

impl Consistency {
    /// All levels.
    pub const ALL: [Self; 7] = [
        Self::Eventual,
        Self::ReadYourWrites,
        Self::MonotonicReads,
        Self::Session,
        Self::Bounded,
        Self::Quorum,
        Self::Strong,
    ];

    /// The default of a table that names none.
    pub fn default_of(strategy: Strategy) -> Self {
        if matches!(strategy, Strategy::Quorum(_)) { Self::Quorum } else { Self::Eventual }
    }

    /// Returns true if a table with `strategy` supports this level.
    pub fn fits(self, strategy: Strategy) -> bool {
        self != Self::Strong || strategy.home().is_some()
    }

    /// Its name in requests and definitions.
    pub fn name(self) -> &'static str {
        match self {
            Self::Eventual => "eventual",
            Self::ReadYourWrites => "read_your_writes",
            Self::MonotonicReads => "monotonic_reads",
            Self::Session => "session",
            Self::Bounded => "bounded",
            Self::Quorum => "quorum",
            Self::Strong => "strong",
        }
    }
}

impl FromStr for Consistency {
    type Err = UnknownConsistency;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        Self::ALL.into_iter().find(|known| known.name() == name).ok_or(UnknownConsistency)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_name_is_read_back() {
        for consistency in Consistency::ALL {
            assert_eq!(consistency.name().parse(), Ok(consistency));
        }
        assert_eq!("strict".parse::<Consistency>(), Err(UnknownConsistency));
    }
}
