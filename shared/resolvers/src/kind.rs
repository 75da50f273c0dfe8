//! This registry lists the resolvers, their names and their data types.

use core::fmt;
use core::str::FromStr;

use tombolo_datatypes::{DataType, Presence};

use crate::Resolver;
use crate::extreme::Extreme;
use crate::first_write_wins::FirstWriteWins;
use crate::last_write_wins::LastWriteWins;
use crate::merge::Merge;
use crate::siblings::KeepSiblings;

/// A resolver, as named in a table's definition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ResolverKind {
    /// The largest (stamp, replica) wins.
    LastWriteWins,
    /// The smallest (stamp, replica) wins forever.
    FirstWriteWins,
    /// All concurrent values are visible.
    Siblings,
    /// The largest value wins.
    Max,
    /// The smallest value wins.
    Min,
    /// All concurrent writes are kept, and the table's function combines them for readers.
    Custom,
    /// All updates are combined.
    Merge,
    /// An element that is added and removed concurrently is present.
    AddWins,
    /// An element that is added and removed concurrently is absent.
    RemoveWins,
    /// A flag that is enabled and disabled concurrently is on.
    EnableWins,
    /// A flag that is enabled and disabled concurrently is off.
    DisableWins,
}

/// An unknown resolver name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown resolver {name:?}")]
pub struct ResolverKindError {
    /// The name.
    pub name: String,
}

impl ResolverKind {
    /// All resolvers.
    pub const ALL: [Self; 11] = [
        Self::LastWriteWins,
        Self::FirstWriteWins,
        Self::Siblings,
        Self::Max,
        Self::Min,
        Self::Custom,
        Self::Merge,
        Self::AddWins,
        Self::RemoveWins,
        Self::EnableWins,
        Self::DisableWins,
    ];

    /// Returns the name used in table definitions.
    pub fn name(self) -> &'static str {
        match self {
            Self::LastWriteWins => "last_write_wins",
            Self::FirstWriteWins => "first_write_wins",
            Self::Siblings => "siblings",
            Self::Max => "max",
            Self::Min => "min",
            Self::Custom => "custom",
            Self::Merge => "merge",
            Self::AddWins => "add_wins",
            Self::RemoveWins => "remove_wins",
            Self::EnableWins => "enable_wins",
            Self::DisableWins => "disable_wins",
        }
    }

    /// Returns the rule in words, for users.
    pub fn rule(self) -> &'static str {
        match self {
            Self::LastWriteWins => {
                "The latest of concurrent writes wins. A write left unreplicated by a failover loses."
            }
            Self::FirstWriteWins => "The first write wins, and cannot be changed or deleted.",
            Self::Siblings => "All concurrent values are kept until a write replaces them.",
            Self::Max => "The largest value since the last deletion wins.",
            Self::Min => "The smallest value since the last deletion wins.",
            Self::Custom => "The table's function combines concurrent writes into one value.",
            Self::Merge => "The changes of all regions are merged, and none is lost.",
            Self::AddWins => "An element that is added and removed concurrently stays.",
            Self::RemoveWins => "An element that is added and removed concurrently is removed.",
            Self::EnableWins => "A flag that is enabled and disabled concurrently is enabled.",
            Self::DisableWins => "A flag that is enabled and disabled concurrently is disabled.",
        }
    }

    /// True if values are ranked, so that a put can lose without any concurrent write.
    pub fn ranks_values(self) -> bool {
        matches!(self, Self::Max | Self::Min)
    }

    /// True if all concurrent writes stay. A version in a condition then names the writes to replace.
    pub fn keeps_siblings(self) -> bool {
        matches!(self, Self::Siblings | Self::Custom)
    }

    /// True if a losing global claim merges into the value of a `data_type`, instead of losing whole.
    ///
    /// No region can tell that such a claim was never granted. These tables still allow claims, with a warning,
    /// because the grant itself stays unique.
    pub fn merges_claims(self, data_type: DataType) -> bool {
        match data_type {
            DataType::Register => !matches!(self, Self::LastWriteWins | Self::FirstWriteWins),
            DataType::Counter | DataType::Set | DataType::Flag => true,
            DataType::Document
            | DataType::BoundedCounter
            | DataType::Revisions
            | DataType::Redis
            | DataType::Text => false,
        }
    }

    /// True if a table in use can take a function. These resolvers all keep the same state for the same changes.
    pub fn takes_function(self) -> bool {
        matches!(self, Self::LastWriteWins | Self::Siblings | Self::Custom)
    }

    /// Returns the resolvers of a data type, default first.
    pub fn for_type(data_type: DataType) -> &'static [Self] {
        match data_type {
            DataType::Register => &[
                Self::LastWriteWins,
                Self::FirstWriteWins,
                Self::Siblings,
                Self::Max,
                Self::Min,
                Self::Custom,
            ],
            DataType::Counter
            | DataType::Document
            | DataType::Revisions
            | DataType::Redis
            | DataType::Text
            | DataType::BoundedCounter => &[Self::Merge],
            DataType::Set => &[Self::AddWins, Self::RemoveWins],
            DataType::Flag => &[Self::EnableWins, Self::DisableWins],
        }
    }

    /// Returns the implementation.
    pub fn resolver(self) -> &'static dyn Resolver {
        match self {
            Self::LastWriteWins => &LastWriteWins,
            Self::FirstWriteWins => &FirstWriteWins,
            Self::Siblings | Self::Custom => &KeepSiblings,
            Self::Max => &Extreme::Max,
            Self::Min => &Extreme::Min,
            Self::Merge | Self::AddWins | Self::EnableWins => &Merge { wins: Presence::Added },
            Self::RemoveWins | Self::DisableWins => &Merge { wins: Presence::Removed },
        }
    }
}

impl fmt::Display for ResolverKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name())
    }
}

impl FromStr for ResolverKind {
    type Err = ResolverKindError;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        let kind = Self::ALL.into_iter().find(|kind| kind.name() == name);
        kind.ok_or_else(|| ResolverKindError { name: name.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_data_type_has_a_default_and_every_resolver_a_data_type() {
        for data_type in DataType::ALL {
            assert!(!ResolverKind::for_type(data_type).is_empty(), "{data_type}");
        }
        for kind in ResolverKind::ALL {
            assert!(
                DataType::ALL.iter().any(|t| ResolverKind::for_type(*t).contains(&kind)),
                "{kind}"
            );
            assert_eq!(kind.name().parse(), Ok(kind));
        }
    }
}
