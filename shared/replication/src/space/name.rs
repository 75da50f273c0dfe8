//! A space has a name for people, and a random id for its files and connections.

use core::fmt;
use core::str::FromStr;

use serde::{Deserialize, Serialize};
use tombolo_causality::RegionId;

/// A space's name, such as `eu`. It follows the rules of a region's name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SpaceName(RegionId);

/// An invalid name of a space.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "a space name must start with a letter and have at most {} characters of a-z, 0-9 and -",
    RegionId::BYTES_MAX
)]
pub struct SpaceNameError;

impl SpaceName {
    /// The name of the space that every region holds.
    pub const DEFAULT: &str = "default";

    /// Returns the name.
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }

    /// Returns true for `default`.
    pub fn is_default(&self) -> bool {
        self.as_str() == Self::DEFAULT
    }
}

impl Default for SpaceName {
    #[expect(clippy::expect_used, reason = "the name is a valid constant")]
    fn default() -> Self {
        Self::DEFAULT.parse().expect("`default` is a name")
    }
}

impl FromStr for SpaceName {
    type Err = SpaceNameError;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        RegionId::new(name).map(Self).map_err(|_| SpaceNameError)
    }
}

impl fmt::Display for SpaceName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The random id of a space. A space that is created again gets a new one, so it never meets old files.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SpaceId(pub u64);

impl fmt::Display for SpaceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}
