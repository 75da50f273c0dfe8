//! Fork recovery repairs an old copy of a directory that took writes before it reached its peers. It rewrites
//! those writes under a new incarnation, and the peers supply the rest.
//!
//! ```text
//! stopped:  find the fork point ─▶ rewrite later changes into a new directory ─▶ swap the directories
//! started:  state transfer from a peer ─▶ replay the rewritten changes ─▶ ship them
//! ```
//!
//! The old directory is kept whole. Recovery needs an answer from every peer that the operator has not
//! excluded.

mod history_client;
mod history_server;
mod recovery;
mod replay;
mod rewrite;
mod search;

use std::path::PathBuf;

use tombolo_causality::{Dot, RegionId, ReplicaId};
use tombolo_replication::fork::LeftOver;
use tombolo_storage::StorageError;
use tombolo_storage::disk::DiskOpenError;

pub(crate) use self::history_client::{HistoryClient, StreamPositions, first_forked, incarnations};
pub(crate) use self::history_server::serve_history;
pub use self::recovery::recover_fork;
pub(crate) use self::replay::ForkReplay;
pub use self::rewrite::{ForkedDisk, Rewritten};
use crate::error::StartError;

/// The result of a fork recovery.
#[derive(Clone, Debug)]
pub struct ForkRecovery {
    /// The incarnation whose history forked, or one of them if several did.
    pub from: ReplicaId,
    /// The last sequence that both histories share.
    pub common: u64,
    /// The new author of the changes after the fork.
    pub successor: ReplicaId,
    /// The number of rewritten changes, including those of later incarnations, which depend on them.
    pub reauthored: u64,
    /// The number of other regions' changes that are carried over because no peer has them.
    pub carried: u64,
    /// The parts of changes that cannot be rewritten.
    pub left_over: Vec<LeftOver>,
    /// The new path of the old directory.
    pub old_directory: PathBuf,
}

/// The reason why fork recovery failed. The old directory's data is unchanged.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ForkRecoveryError {
    /// The directory could not be opened: a region may still run on it.
    #[error(transparent)]
    Directory(#[from] DiskOpenError),
    /// The directory's content could not be read.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// A prerequisite of startup is missing, or the directory belongs to another region.
    #[error(transparent)]
    Start(#[from] StartError),
    /// The directory is empty.
    #[error("there is no region in the data directory")]
    EmptyDirectory,
    /// No peer knows another history.
    #[error("no peer knows another history of {own}: start the region as ever")]
    NotForked {
        /// The directory's replica.
        own: ReplicaId,
    },
    /// The region has no peers, or all were excluded.
    #[error("nobody was asked, so nobody can say whether the history of {own} has forked")]
    NoPeers {
        /// The directory's replica.
        own: ReplicaId,
    },
    /// An excluded region is not a peer.
    #[error("{region} is no other member of the cluster: there is nothing to do without")]
    NoSuchMember {
        /// Its name.
        region: RegionId,
    },
    /// A peer did not answer.
    #[error("{peer} does not say what it knows of this region: {because}")]
    Unanswered {
        /// The peer.
        peer: RegionId,
        /// The cause.
        because: String,
    },
    /// Some peers have applied one history, and some the other.
    #[error(
        "{peer} has taken in changes of this history up to {seq}, other peers of the other one: \
         they disagree among themselves, and no region can settle that for them"
    )]
    Split {
        /// A peer that has this directory's history.
        peer: RegionId,
        /// The last sequence of that history that it has.
        seq: u64,
    },
    /// The logs no longer reach back to the fork point.
    #[error(
        "the histories part somewhere between {from} and {to}, and the log of {peer} or of this \
         region no longer tells where; keep the data directory, which may hold writes that no other \
         region has, and let the region begin anew beside it as docs/disks.md says"
    )]
    LogTooShort {
        /// The peer with the other history.
        peer: RegionId,
        /// The lower bound of the fork point.
        from: u64,
        /// The upper bound of the fork point.
        to: u64,
    },
    /// A change exists only here, and is no longer in the log.
    #[error(
        "no peer that has answered has {dot}, and it is no longer in the log here: bring up the \
         region that has it"
    )]
    OnlyHere {
        /// The first such change of its stream.
        dot: Dot,
    },
    /// A file system operation failed.
    #[error("{} cannot be made or exchanged: {source}", path.display())]
    Io {
        /// The affected path.
        path: PathBuf,
        /// The cause.
        source: std::io::Error,
    },
    /// The data directory is a mount point, so it cannot be swapped.
    #[error(
        "{} is a file system of its own, and cannot be exchanged for a new directory: move what it holds \
         into a folder in it, and name that as `region.data_dir`",
        path.display()
    )]
    MountPoint {
        /// The data directory.
        path: PathBuf,
    },
    /// An earlier attempt was interrupted.
    #[error(
        "{} is there already: an attempt was broken off. Without a file `identity` in it, it can be \
         removed; with one, it is the old directory, and the region can be started",
        path.display()
    )]
    LeftoverDirectory {
        /// The directory that it left behind.
        path: PathBuf,
    },
}
