//! Defines YCSB's core workloads A to F (Cooper, Silberstein, Tam, Ramakrishnan, Sears: "Benchmarking Cloud
//! Serving Systems with YCSB", `SoCC` 2010, table 2; files `workloads/workload[a-f]`).

use clap::ValueEnum;
use serde::Serialize;

use super::choice::Popularity;

/// One of the workloads.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum YcsbWorkload {
    /// Update heavy: sessions that record recent actions.
    A,
    /// Read mostly: tags on photographs.
    B,
    /// Read only: profiles that are made elsewhere.
    C,
    /// Read latest: recent status updates.
    D,
    /// Short ranges: threads of a conversation.
    E,
    /// Read, modify, write: records that their users change.
    F,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum YcsbOperation {
    /// Reads a record with all its fields.
    Read,
    /// Overwrites an existing record.
    Update,
    /// Writes a new one.
    Insert,
    /// Reads up to 100 records in the order of their keys.
    Scan,
    /// Reads a record, changes a field and writes it back; measured as one.
    ReadModifyWrite,
}

impl YcsbOperation {
    /// All operations, in the order of their discriminants.
    pub(super) const ALL: [Self; 5] =
        [Self::Read, Self::Update, Self::Insert, Self::Scan, Self::ReadModifyWrite];

    pub(super) fn title(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Update => "update",
            Self::Insert => "insert",
            Self::Scan => "scan",
            Self::ReadModifyWrite => "read, modify, write",
        }
    }
}

impl YcsbWorkload {
    pub(super) fn title(self) -> &'static str {
        match self {
            Self::A => "A: update heavy",
            Self::B => "B: read mostly",
            Self::C => "C: read only",
            Self::D => "D: read latest",
            Self::E => "E: short ranges",
            Self::F => "F: read, modify, write",
        }
    }

    /// Returns the operations with their percentages.
    pub(super) fn operations(self) -> &'static [(YcsbOperation, u32)] {
        match self {
            Self::A => &[(YcsbOperation::Read, 50), (YcsbOperation::Update, 50)],
            Self::B => &[(YcsbOperation::Read, 95), (YcsbOperation::Update, 5)],
            Self::C => &[(YcsbOperation::Read, 100)],
            Self::D => &[(YcsbOperation::Read, 95), (YcsbOperation::Insert, 5)],
            Self::E => &[(YcsbOperation::Scan, 95), (YcsbOperation::Insert, 5)],
            Self::F => &[(YcsbOperation::Read, 50), (YcsbOperation::ReadModifyWrite, 50)],
        }
    }

    pub(super) fn popularity(self) -> Popularity {
        if self == Self::D { Popularity::Latest } else { Popularity::Zipfian }
    }

    /// Maps `draw`, a number below 100, to an operation.
    pub(super) fn operation(self, mut draw: u32) -> YcsbOperation {
        for (operation, share) in self.operations() {
            if draw < *share {
                return *operation;
            }
            draw -= share;
        }
        YcsbOperation::Read
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_workload_has_the_proportions_of_its_definition() {
        for workload in YcsbWorkload::value_variants() {
            for (operation, share) in workload.operations() {
                let drawn = (0..100).filter(|draw| workload.operation(*draw) == *operation);
                assert_eq!(drawn.count(), *share as usize, "{workload:?} {operation:?}");
            }
            let shares = workload.operations().iter().map(|(_, share)| share);
            assert_eq!(shares.sum::<u32>(), 100, "{workload:?}");
        }
    }
}
