//! What a read may count on.

use core::str::FromStr;

use crate::Strategy;

/// How far a region must have come before it answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Consistency {
    /// As far as it happens to be.
    #[default]
    Eventual,
    /// As far as this session's writes.
    ReadYourWrites,
    /// As far as what this session has read.
    MonotonicReads,
    /// Both, and this session's writes come after what it has read.
    Session,
    /// As far as every region was a given time ago.
    Bounded,
    /// As far as R regions are now.
    Quorum,
    /// As far as the confirmed home is now: linearizable.
    Strong,
}

/// No consistency of that name is known here.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("no such consistency is known here")]
pub struct UnknownConsistency;

impl Consistency {
    /// All of them.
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

    /// Whether a table of `strategy` can promise it.
    pub fn fits(self, strategy: Strategy) -> bool {
        self != Self::Strong || strategy.home().is_some()
    }

    /// Whether regions that speak protocol 2 or less cannot read it as a table's default.
    pub fn needs_upgrade(self) -> bool {
        matches!(self, Self::Bounded | Self::Quorum | Self::Strong)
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
