//! A strategy says which regions accept a table's writes, and how many must hold one.
//!
//! All strategies share one log. They differ only in where a request is decided and in what its answer
//! waits for.

mod acks;
mod quorum;
mod transition;

use core::fmt;

use tombolo_causality::RegionId;

pub use self::acks::{AckPolicy, Acks, SemiSync};
pub use self::quorum::{Preset, Quorum, majority};
use crate::TableName;

/// The replication strategy of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Strategy {
    /// Any region accepts a write and acknowledges it when it is durable there.
    #[default]
    MultiLeader,
    /// One region accepts writes; the others forward to it.
    LeaderFollower(LeaderFollower),
    /// Any region coordinates: a write waits for W regions, and a read asks R.
    Quorum(Quorum),
}

/// The settings of a table with a home.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaderFollower {
    /// The region that accepts writes.
    pub home: RegionId,
    /// The followers that a write waits for.
    pub acks: Acks,
    /// The silence of the home after which another region takes over. `None` leaves that to operators.
    pub failover_after_ms: Option<u64>,
    /// The group whose tables share these settings and one reign.
    pub group: Option<TableGroupName>,
}

impl LeaderFollower {
    /// The default for tables that lose no acknowledged write in a failover.
    pub const FAILOVER_AFTER_MS_DEFAULT: u64 = 1_500;
}

impl Strategy {
    /// Its `mode` in a table's definition.
    pub fn mode(self) -> &'static str {
        match self {
            Self::MultiLeader => "multi_leader",
            Self::LeaderFollower(_) => "leader_follower",
            Self::Quorum(_) => "quorum",
        }
    }

    /// Its settings, if it has a home.
    pub fn leader_follower(self) -> Option<LeaderFollower> {
        match self {
            Self::LeaderFollower(settings) => Some(settings),
            Self::MultiLeader | Self::Quorum(_) => None,
        }
    }

    /// Its quorums, if it is leaderless.
    pub fn quorum(self) -> Option<Quorum> {
        match self {
            Self::Quorum(quorum) => Some(quorum),
            Self::MultiLeader | Self::LeaderFollower(_) => None,
        }
    }

    /// Returns this strategy with fixed quorum numbers in place of a preset, and without the mark of a change.
    #[must_use]
    pub fn without_preset(self) -> Self {
        match self {
            Self::Quorum(quorum) => {
                Self::Quorum(Quorum { preset: None, is_changing: false, ..quorum })
            }
            Self::MultiLeader | Self::LeaderFollower(_) => self,
        }
    }

    /// Its home, if it has one.
    pub fn home(self) -> Option<RegionId> {
        self.leader_follower().map(|settings| settings.home)
    }

    /// Returns this strategy with `home` as its home. It stays unchanged if `home` is `None` or it has no home.
    pub(crate) fn with_home(self, home: Option<RegionId>) -> Self {
        let both = self.leader_follower().zip(home);
        both.map_or(self, |(it, home)| Self::LeaderFollower(LeaderFollower { home, ..it }))
    }
}

/// The name of a group of tables. It follows the rules of a table's name.
///
/// It is stored inline, so that a strategy stays cheap to copy.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct TableGroupName([u8; TableName::BYTES_MAX]);

impl TableGroupName {
    /// Validates `text` as a group's name.
    pub fn new(text: &str) -> Option<Self> {
        TableName::new(text).ok()?;
        let mut padded = [0; TableName::BYTES_MAX];
        padded[..text.len()].copy_from_slice(text.as_bytes());
        Some(Self(padded))
    }

    /// The name.
    pub fn as_str(&self) -> &str {
        // The name is ASCII by construction, so the fallback is unreachable.
        core::str::from_utf8(&self.0).unwrap_or_default().trim_end_matches('\0')
    }
}

impl fmt::Display for TableGroupName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl fmt::Debug for TableGroupName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.as_str())
    }
}
