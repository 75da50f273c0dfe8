//! This module defines, classifies and formats storage errors.

use std::error::Error;
use std::io;

use tombolo_protocol::{DecodeError, EncodeError, Protocols};

use crate::Exhausted;
use crate::database::DatabaseError;
use crate::journal::{self, OpenError, ReadError};

/// A failure to open, read or write the store.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StorageError {
    /// The state database failed.
    #[error("state file error")]
    State(#[source] Box<redb::Error>),
    /// The journal could not be opened.
    #[error("cannot open the journal")]
    JournalOpen(#[from] OpenError),
    /// The state database has damage that its own checks missed.
    #[error("the state file is corrupt")]
    StateDamaged,
    /// The journal could not be read.
    #[error("cannot read the journal")]
    JournalRead(#[from] ReadError),
    /// The journal could not be written.
    #[error("cannot write the journal")]
    JournalAppend(#[from] journal::AppendError),
    /// Stored data cannot be decoded.
    #[error("cannot decode the stored {what}")]
    Decode {
        /// The kind of data.
        what: &'static str,
        /// The underlying error.
        source: DecodeError,
    },
    /// A value cannot be encoded and was not written.
    #[error("cannot encode data for storage")]
    Encode(#[from] EncodeError),
    /// Stored data is inconsistent, for example because the journal and the state date from different times.
    #[error("inconsistent data directory: {detail}")]
    Mismatched {
        /// A description of the inconsistency.
        detail: String,
    },
    /// The remaining files prove that a part is missing. An identity implies a state and a journal; changes
    /// imply an identity.
    #[error("the data directory is missing its {what}")]
    Lost {
        /// The missing part.
        what: &'static str,
    },
    /// A restore into this directory did not finish.
    #[error("the data directory holds an unfinished restore; run `tombolo restore` again")]
    HalfRestored,
    /// The directory belongs to another region or another cluster.
    #[error("the data directory belongs to {found}, not to {expected}")]
    Foreign {
        /// The directory's owner.
        found: String,
        /// The expected owner.
        expected: String,
    },
    /// The identity file could not be read or written.
    #[error("cannot access the identity file")]
    Identity(#[source] io::Error),
    /// The identity file is malformed.
    #[error("the identity file is malformed: {detail}")]
    IdentityMalformed {
        /// A description of the defect.
        detail: String,
    },
    /// The identity file has a format of a newer release.
    #[error("the identity file has format {format}, which needs a newer release")]
    IdentityNewer {
        /// The format found.
        format: u32,
    },
    /// The catalog records a protocol of a newer release, so the data may hold formats that this one misreads.
    #[error(
        "the catalog records protocol {protocol}, but this release reads at most protocol {}",
        Protocols::SUPPORTED.max
    )]
    ProtocolNewer {
        /// The recorded protocol.
        protocol: u8,
    },
    /// The directory was used with the other kind of storage.
    #[error(
        "the data directory {found}; a backup moves a region (see docs/operating/postgres.md#move-a-region)"
    )]
    OtherEngine {
        /// The conflict with the settings.
        found: &'static str,
    },
    /// The region's database failed.
    #[error(transparent)]
    Database(#[from] DatabaseError),
    /// Another disk operation failed.
    #[error("disk error")]
    Disk(#[source] io::Error),
}

impl StorageError {
    /// Returns the exhausted resource if nothing is damaged and a retry may succeed.
    pub fn exhausted(&self) -> Option<Exhausted> {
        match self {
            Self::Disk(error)
            | Self::Identity(error)
            | Self::JournalOpen(OpenError::Io { source: error, .. })
            | Self::JournalRead(ReadError::Io { source: error, .. }) => {
                Exhausted::from_error(error)
            }
            Self::State(error) => match &**error {
                redb::Error::Io(error) => Exhausted::from_error(error),
                _ => None,
            },
            Self::JournalAppend(error) => error.exhausted(),
            Self::Database(DatabaseError::Full(_)) => Some(Exhausted::Space),
            _ => None,
        }
    }

    /// Returns the failure of the region's database that has caused this error, if any.
    pub fn database(&self) -> Option<&DatabaseError> {
        match self {
            Self::Database(error) | Self::JournalAppend(journal::AppendError::Database(error)) => {
                Some(error)
            }
            Self::Disk(error)
            | Self::Identity(error)
            | Self::JournalRead(ReadError::Io { source: error, .. }) => {
                error.get_ref()?.downcast_ref()
            }
            _ => None,
        }
    }

    /// Returns the file or folder of the data directory that the error concerns, if its kind tells that.
    pub fn file_name(&self) -> Option<&'static str> {
        match self {
            Self::State(_) | Self::StateDamaged => Some(crate::state::FILE),
            Self::JournalOpen(_) | Self::JournalRead(_) | Self::JournalAppend(_) => {
                Some(journal::segment::FOLDER)
            }
            Self::IdentityMalformed { .. } | Self::IdentityNewer { .. } | Self::Foreign { .. } => {
                Some(crate::metadata::identity::FILE)
            }
            _ => None,
        }
    }

    /// Returns true if the disk is full.
    pub fn is_full_disk(&self) -> bool {
        self.exhausted() == Some(Exhausted::Space)
    }

    /// Returns true if the data is intact but uses the unknown format of a newer release.
    pub fn is_newer_release(&self) -> bool {
        match self {
            Self::IdentityNewer { .. } | Self::ProtocolNewer { .. } => true,
            Self::Decode { source, .. } => matches!(
                source,
                DecodeError::UnknownVersion { .. }
                    | DecodeError::UnknownKind { .. }
                    | DecodeError::UnknownName { .. }
            ),
            _ => false,
        }
    }

    /// Returns true if stored data is known to be damaged or incomplete. I/O errors and newer formats do not
    /// count.
    pub fn is_damage(&self) -> bool {
        match self {
            _ if self.is_newer_release() => false,
            Self::JournalOpen(error) => matches!(
                error,
                OpenError::SegmentMissing { .. }
                    | OpenError::HeadDamaged { .. }
                    | OpenError::FrameDamaged { .. }
            ),
            Self::JournalRead(error) => !matches!(error, ReadError::Io { .. }),
            Self::Mismatched { .. } | Self::Lost { .. } | Self::IdentityMalformed { .. } => true,
            _ => self.is_damaged_state(),
        }
    }

    /// Returns true for an I/O error in the state database, after which it refuses all writes.
    pub(crate) fn is_state_io_error(&self) -> bool {
        let Self::State(error) = self else { return false };
        matches!(**error, redb::Error::Io(_) | redb::Error::PreviousIo)
    }

    /// Returns true if the state database appears damaged. I/O errors do not count.
    pub(crate) fn is_damaged_state(&self) -> bool {
        match self {
            Self::State(_) => !self.is_state_io_error(),
            Self::StateDamaged | Self::Decode { .. } => true,
            _ => false,
        }
    }
}

macro_rules! from_redb {
    ($($error:ty),*) => {$(
        impl From<$error> for StorageError {
            fn from(error: $error) -> Self {
                Self::State(Box::new(error.into()))
            }
        }
    )*};
}

from_redb!(
    redb::DatabaseError,
    redb::TransactionError,
    redb::TableError,
    redb::StorageError,
    redb::CommitError,
    redb::CursorError,
    redb::SetDurabilityError
);

/// Formats an error and its chain of causes, skipping any cause that the message already ends with.
pub fn with_causes(error: &(dyn Error + 'static)) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        let message = cause.to_string();
        if !text.ends_with(&message) {
            text.extend([": ", &message]);
        }
        source = cause.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::RestoreError;

    #[test]
    fn a_newer_format_is_not_damage() {
        let found = |source| {
            let error = StorageError::Decode { what: "catalog", source };
            (error.is_newer_release(), error.is_damage())
        };
        for unknown in [
            DecodeError::UnknownVersion { what: "catalog", version: 9 },
            DecodeError::UnknownKind { what: "frames", kind: 9 },
            DecodeError::UnknownName { what: "data type" },
        ] {
            assert_eq!(found(unknown), (true, false));
        }
        assert_eq!(found(DecodeError::EndsEarly), (false, true));
    }

    #[test]
    fn every_cause_is_printed_once() {
        let full = StorageError::Disk(io::Error::other("no space left on device"));
        assert_eq!(
            with_causes(&RestoreError::from(full)),
            "cannot write the data directory: disk error: no space left on device"
        );
    }
}
