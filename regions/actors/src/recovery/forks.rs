//! Fork recovery repairs a directory whose writes the members refuse, as forked or as behind their horizon. It
//! rewrites those writes under a new incarnation, and the peers supply the rest.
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
use std::sync::Arc;

use tombolo_causality::{Dot, RegionId, ReplicaId};
use tombolo_replication::Catalog;
use tombolo_storage::StorageError;
use tombolo_storage::disk::DiskOpenError;

pub(crate) use self::history_client::{HistoryClient, incarnations, local_hashes};
pub(crate) use self::history_server::serve_history;
pub(crate) use self::recovery::finish_swap;
pub use self::recovery::recover_fork;
pub(crate) use self::replay::ForkReplay;
pub use self::rewrite::{ForkedDisk, Rewritten};
use crate::error::StartError;

/// The result of a fork recovery.
#[derive(Clone, Debug)]
pub struct ForkRecovery {
    /// The content of the new directory.
    pub rewritten: Rewritten,
    /// The old directory's catalog, which names the tables of the listed writes.
    pub catalog: Arc<Catalog>,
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
    #[error("the data directory is empty")]
    EmptyDirectory,
    /// No peer knows another history, or refuses a change.
    #[error(
        "no peer has a different history of {own} or refuses its writes, so there is no fork; start the \
         region normally"
    )]
    NotForked {
        /// The directory's replica.
        own: ReplicaId,
    },
    /// The region has no peers, or all were excluded.
    #[error("no peer is left to ask whether the history of {own} has forked")]
    NoPeers {
        /// The directory's replica.
        own: ReplicaId,
    },
    /// An excluded region is not a peer.
    #[error("cannot exclude {region}: it is not a peer of this region")]
    NoSuchMember {
        /// Its name.
        region: RegionId,
    },
    /// A peer did not answer.
    #[error(
        "cannot get this region's history from {peer}: {because}; start {peer}, or pass it to --without if \
         it was removed or is gone for good"
    )]
    Unanswered {
        /// The peer.
        peer: RegionId,
        /// The cause.
        because: String,
    },
    /// Some peers have applied one history, and some the other.
    #[error(
        "{peer} has applied this history up to change {seq}, but other peers have applied the other one; \
         the fork cannot be recovered while peers disagree"
    )]
    Split {
        /// A peer that has this directory's history.
        peer: RegionId,
        /// The last sequence of that history that it has.
        seq: u64,
    },
    /// A peer has applied a change that another refuses. It would apply the rewritten change too.
    #[error(
        "{peer} has applied change {dot}, which another member refuses; stop {peer}, pass it to --without, \
         and recover it afterwards"
    )]
    RefusedAtPeer {
        /// The peer that has the change.
        peer: RegionId,
        /// The change.
        dot: Dot,
    },
    /// The logs no longer reach back to the fork point.
    #[error(
        "the histories diverge between changes {from} and {to}, but the log of {peer} or of this region \
         no longer reaches back that far; list the directory's writes with `tombolo export-unshipped`, keep \
         it, and start the region on an empty one (see docs/operating/disks.md#replace-a-damaged-directory)"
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
        "change {dot} is no longer in the local log, and no reachable peer has it; start the region that \
         has it, or list the writes with `tombolo export-unshipped`"
    )]
    OnlyHere {
        /// The stream's first change that neither the log nor a reachable peer has.
        dot: Dot,
    },
    /// A file system operation failed.
    #[error("cannot create or swap {}: {source}", path.display())]
    Io {
        /// The affected path.
        path: PathBuf,
        /// The cause.
        source: std::io::Error,
    },
    /// The data directory is a mount point, so it cannot be swapped.
    #[error(
        "{} is a mount point, so it cannot be swapped for a new directory; move its contents into a \
         subdirectory, and set `region.data_dir` to that",
        path.display()
    )]
    MountPoint {
        /// The data directory.
        path: PathBuf,
    },
    /// A folder of the other spaces is a mount point.
    #[error(
        "{} is a mount point, so it cannot move to the new directory; unmount it for the recovery",
        path.display()
    )]
    MountedSpaces {
        /// The folder.
        path: PathBuf,
    },
    /// An earlier attempt was interrupted.
    #[error(
        "{} is left over from an interrupted recovery; if it has no `identity` file, remove it; otherwise \
         it is the old data directory: start the region, and see \
         docs/operating/disks.md#recover-a-forked-history for the \
         writes that were left out",
        path.display()
    )]
    LeftoverDirectory {
        /// The directory that it left behind.
        path: PathBuf,
    },
}
