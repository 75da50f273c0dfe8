//! A region that cannot start says why with this error.

use std::io;
use std::net::SocketAddr;

use tombolo_causality::RegionId;
use tombolo_storage::database::DatabaseError;
use tombolo_storage::disk::DiskOpenError;
use tombolo_storage::{Exhausted, StorageError};
use tombolo_tls::TlsError;

/// The reason why a region did not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The certificates cannot be used.
    #[error(transparent)]
    Tls(Box<TlsError>),
    /// The data directory could not be opened, or another process has locked it.
    #[error(transparent)]
    Directory(#[from] DiskOpenError),
    /// The directory's content could not be opened.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The replication listener could not be bound.
    #[error(
        "cannot listen for other regions on {address}; check whether another process uses the port"
    )]
    Listen {
        /// The configured address.
        address: SocketAddr,
        /// The cause.
        source: io::Error,
    },
    /// Another process of this region is running, on another copy of the directory.
    #[error(
        "another process of this region is already connected to {peer}; stop that process before you \
         start this one"
    )]
    Running {
        /// The peer that is connected to that process.
        peer: RegionId,
    },
    /// A peer knows a different history of this region.
    #[error(
        "{peer} has a different history of this region: the data directory is a copy that was written to; \
         run `tombolo recover-fork --config FILE` (for a space, with --space), which keeps the writes of both, \
         then start the region"
    )]
    Forked {
        /// The peer.
        peer: RegionId,
    },
    /// A founded space has no data here, and no other region has a copy.
    #[error(
        "the data of space {space} is missing, and no other region has a copy; bring its directory or database \
         back, restore it with `tombolo restore --space {space}`, or run `tombolo spaces drop {space}`"
    )]
    OnlyCopyMissing {
        /// The space.
        space: tombolo_replication::space::SpaceName,
    },
    /// A member of a space has no data, and no other member has shown any.
    #[error(
        "the data of space {space} is missing here, and no member that answers has it; start one that does, or \
         stop this region, delete {} and any schema of the space, and run `tombolo restore --space {space}`",
        directory.display()
    )]
    NoDonor {
        /// The space.
        space: tombolo_replication::space::SpaceName,
        /// The directory of its empty copy.
        directory: std::path::PathBuf,
    },
    /// The voter's state cannot be used.
    #[error(transparent)]
    Agreement(#[from] tombolo_agreement::AgreementError),
    /// A thread could not be started or has ended.
    #[error("a thread stopped while the region was starting")]
    Thread,
    /// The operating system gave no random numbers.
    #[error("cannot get random numbers from the operating system")]
    Random(#[source] io::Error),
}

impl StartError {
    /// Returns true if the region's database has failed in a way that may pass, so that the node should try again.
    pub fn is_transient(&self) -> bool {
        let Self::Storage(error) = self else { return false };
        error.database().is_some_and(|cause| !matches!(cause, DatabaseError::Refused(_)))
    }

    /// Returns the exhausted resource, if a retry may succeed.
    pub(crate) fn exhausted(&self) -> Option<Exhausted> {
        match self {
            Self::Directory(error) => error.exhausted(),
            Self::Storage(error) => error.exhausted(),
            _ => None,
        }
    }
}

impl From<TlsError> for StartError {
    fn from(error: TlsError) -> Self {
        Self::Tls(Box::new(error))
    }
}
