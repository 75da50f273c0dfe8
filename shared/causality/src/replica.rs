//! A replica is one incarnation of one partition of a region's data.

use core::fmt;
use core::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::{RegionId, RegionIdError};

/// The random nonce that identifies an incarnation of a region's data directory.
///
/// A new one is minted whenever the directory may have lost changes that peers have seen, so that one dot
/// never names two payloads.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Incarnation(pub u64);

/// A share of a region's keys with its own leader; 0 in an unpartitioned region.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
pub struct Partition(pub u16);

impl Partition {
    /// Marks the stream of catalog changes on which a majority has agreed. No region writes it alone.
    pub const AGREED: Self = Self(u16::MAX);
}

/// A writer in a version vector: (region, incarnation, partition).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ReplicaId {
    /// The writer's region.
    pub region: RegionId,
    /// The incarnation of the region's data.
    pub incarnation: Incarnation,
    /// The partition within the region.
    pub partition: Partition,
}

/// An invalid replica id.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ParseReplicaError {
    /// The text does not have the form `region:incarnation:partition`.
    #[error(
        "a replica id must be region:incarnation:partition, with 16 hex digits as the incarnation"
    )]
    Form,
    /// The region name is invalid.
    #[error(transparent)]
    Region(#[from] RegionIdError),
}

impl ReplicaId {
    /// Returns the replica of partition 0.
    pub fn new(region: RegionId, incarnation: Incarnation) -> Self {
        Self { region, incarnation, partition: Partition::default() }
    }

    /// True if this is a stream of agreed catalog changes.
    pub fn is_agreed(&self) -> bool {
        self.partition == Partition::AGREED
    }
}

impl fmt::Display for Incarnation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

impl fmt::Debug for Incarnation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// Formats as `us-east:0123456789abcdef:0`.
impl fmt::Display for ReplicaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.region, self.incarnation, self.partition.0)
    }
}

impl fmt::Debug for ReplicaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for ReplicaId {
    type Err = ParseReplicaError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut parts = text.split(':');
        let (Some(region), Some(nonce), Some(partition), None) =
            (parts.next(), parts.next(), parts.next(), parts.next())
        else {
            return Err(ParseReplicaError::Form);
        };
        if nonce.len() != 16 {
            return Err(ParseReplicaError::Form);
        }
        let nonce = u64::from_str_radix(nonce, 16).map_err(|_| ParseReplicaError::Form)?;
        let partition = partition.parse().map_err(|_| ParseReplicaError::Form)?;
        Ok(Self {
            region: RegionId::new(region)?,
            incarnation: Incarnation(nonce),
            partition: Partition(partition),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_round_trips_through_text() {
        let replica = ReplicaId::new(RegionId::new("eu-west").unwrap(), Incarnation(0xa1));
        assert_eq!(replica.to_string(), "eu-west:00000000000000a1:0");
        assert_eq!(replica.to_string().parse(), Ok(replica));
        for text in ["", "eu-west", "eu-west:a1:0", "eu-west:00000000000000a1:0:0"] {
            assert_eq!(text.parse::<ReplicaId>(), Err(ParseReplicaError::Form), "{text}");
        }
    }
}
