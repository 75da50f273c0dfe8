//! A grant names its spaces, not their ids. So it also covers a space that is created later, or again.

use core::fmt;
use core::str::FromStr;

use crate::space::{SpaceName, SpaceNameError};

/// A space's name, or `*`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SpacePattern {
    /// Every space.
    All,
    /// One space, which may be `default`.
    Named(SpaceName),
}

impl SpacePattern {
    /// Returns the pattern as it was given.
    pub fn as_str(&self) -> &str {
        match self {
            Self::All => "*",
            Self::Named(name) => name.as_str(),
        }
    }

    /// Returns the pattern of the spaces that match both, if there are any.
    pub fn meet(self, other: Self) -> Option<Self> {
        if self.includes(other) { Some(other) } else { other.includes(self).then_some(self) }
    }

    pub(super) fn includes(self, other: Self) -> bool {
        self == Self::All || self == other
    }
}

impl FromStr for SpacePattern {
    type Err = SpaceNameError;

    fn from_str(text: &str) -> Result<Self, SpaceNameError> {
        if text == "*" { Ok(Self::All) } else { text.parse().map(Self::Named) }
    }
}

impl fmt::Display for SpacePattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}
