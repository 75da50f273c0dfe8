//! An impairment tells peers, clients and operators why a running region cannot take writes.
//!
//! If the region can still commit, it goes on applying its peers' changes. It also votes and changes members, because a
//! removal may be the remedy. It may even stay Raft's leader: a region that yields the lead cannot found a group, so a
//! cluster of two could not remove its lost member. Raft's leader writes all agreed changes to its own stream. So even
//! under `TooManyIncarnations`, a change that another region proposes may add an entry to the version vectors.

/// The reason why a region that runs and is heard cannot be a home.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Impairment {
    /// Its disk has no space.
    #[error("its disk is full")]
    DiskFull,
    /// It cannot open files.
    #[error("it has run out of file descriptors")]
    OutOfDescriptors,
    /// A commit has waited for longer than `replication.silence_ms_max`, or its lease has lapsed.
    #[error("its disk does not respond")]
    DiskStalled,
    /// It hands its duties over, and then stops.
    #[error("it is stopping")]
    Stopping,
    /// A member refuses its writes, as forked or as behind the collection horizon.
    #[error("a member refuses its writes, and it needs `tombolo recover-fork`")]
    WritesRefused,
    /// Another incarnation would lengthen the version vectors, and a member is still unreachable.
    #[error(
        "it has restarted too often during an outage, and needs the absent member back or removed"
    )]
    TooManyIncarnations,
    /// A failover has voided writes that it had committed. It serves no reads either.
    #[error("it cannot undo writes that a failover discarded, and needs an empty data directory")]
    Voided,
}

impl Impairment {
    /// Its name between regions and in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::DiskFull => "disk_full",
            Self::OutOfDescriptors => "out_of_descriptors",
            Self::DiskStalled => "disk_stalled",
            Self::Stopping => "stopping",
            Self::WritesRefused => "writes_refused",
            Self::TooManyIncarnations => "too_many_incarnations",
            Self::Voided => "voided",
        }
    }

    pub(crate) fn from_name(name: &str) -> Option<Self> {
        let all = [
            Self::DiskFull,
            Self::OutOfDescriptors,
            Self::DiskStalled,
            Self::Stopping,
            Self::WritesRefused,
            Self::TooManyIncarnations,
            Self::Voided,
        ];
        all.into_iter().find(|impairment| impairment.name() == name)
    }

    /// Returns true if the region applies no changes, and so confirms none.
    pub fn blocks_commits(self) -> bool {
        matches!(self, Self::DiskFull | Self::OutOfDescriptors | Self::DiskStalled)
    }

    /// Returns true if the region makes no changes of its own.
    pub(crate) fn blocks_writes(self) -> bool {
        self != Self::Stopping
    }
}
