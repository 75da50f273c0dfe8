//! The journal has separate errors for opening, appending and reading.

use std::io;

use thiserror::Error;
use tombolo_protocol::DecodeError;

use super::frame::PAYLOAD_BYTES_MAX;
use super::{JournalPosition, SEGMENT_BYTES_MIN};
use crate::Exhausted;
use crate::database::DatabaseError;

/// A failure to open a journal. Durable data is unchanged.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum OpenError {
    /// The segment numbers have a gap, or only spares remain.
    #[error("journal segment {segment} is missing: durable data is lost")]
    SegmentMissing {
        /// The segment number.
        segment: u64,
    },
    /// A started segment has no intact head frame.
    #[error("the header of journal segment {segment} is damaged: durable data is lost")]
    HeadDamaged {
        /// The segment number.
        segment: u64,
    },
    /// A frame is damaged, and a later frame proves that it was durable. A power cut alone cannot cause this.
    #[error(
        "journal frame {number} at {position} is corrupt, and the later frame {later_frame} shows that it \
         was durable"
    )]
    FrameDamaged {
        /// The start of the damaged frame.
        position: JournalPosition,
        /// The number of the damaged frame.
        number: u64,
        /// The number of the later frame.
        later_frame: u64,
    },
    /// A later release wrote this journal.
    #[error("journal segment {segment} has format {version}, which needs a newer release")]
    VersionUnknown {
        /// The segment number.
        segment: u64,
        /// The segment's format version.
        version: u8,
    },
    /// The configured segment size is invalid.
    #[error(
        "segment_bytes is {segment_bytes}, but must be a multiple of 8 and at least {SEGMENT_BYTES_MIN}"
    )]
    SegmentBytes {
        /// The configured size.
        segment_bytes: u64,
    },
    /// The head for the first segment is larger than a segment.
    #[error("the segment header of {head_bytes} bytes does not fit in a journal segment")]
    HeadTooLarge {
        /// The size of the head.
        head_bytes: usize,
    },
    /// The disk failed.
    #[error("cannot open journal file {name}")]
    Io {
        /// The file or folder.
        name: String,
        /// The underlying error.
        source: io::Error,
    },
}

/// A failure to append, sync or prepare.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum AppendError {
    /// The disk has no space for the next segment or for this write. Nothing was appended, and existing
    /// frames stay readable. Retry once space is available.
    #[error("the disk is full: no space for journal segment {segment}")]
    DiskFull {
        /// The segment number.
        segment: u64,
    },
    /// No file descriptor is free for the next segment. Nothing was appended. Retry once one is available.
    #[error("out of file descriptors for journal segment {segment}")]
    OutOfDescriptors {
        /// The number of the next segment.
        segment: u64,
    },
    /// The payload, or a segment's head, is too large for any frame. Nothing was appended.
    #[error("a journal payload of {payload_bytes} bytes exceeds the limit of {PAYLOAD_BYTES_MAX}")]
    PayloadTooLarge {
        /// The size of the payload.
        payload_bytes: usize,
    },
    /// Preparing the next segment failed for a reason other than exhaustion. Nothing was appended.
    #[error("cannot create journal file {name}")]
    Prepare {
        /// The file or folder.
        name: String,
        /// The underlying error.
        source: io::Error,
    },
    /// A write or a sync failed and poisoned the journal. Only reopening reveals which unsynced frames
    /// survived.
    #[error("cannot write or sync journal file {name}; the latest writes may not be durable")]
    Failed {
        /// The file or folder.
        name: String,
        /// The underlying error.
        source: io::Error,
    },
    /// A write or a sync failed earlier. Nothing was done.
    #[error("the journal refuses writes after an earlier disk error; restart the region")]
    Poisoned,
    /// The database failed, and the lease has ended. The frame may be durable.
    #[error(transparent)]
    Database(DatabaseError),
}

impl AppendError {
    /// Classifies an error in preparing `segment` that left durable data intact.
    pub(super) fn recoverable(name: &str, segment: u64, source: io::Error) -> Self {
        match Exhausted::from_error(&source) {
            Some(Exhausted::Space) => Self::DiskFull { segment },
            Some(Exhausted::Descriptors) => Self::OutOfDescriptors { segment },
            None => Self::Prepare { name: name.to_owned(), source },
        }
    }

    /// Returns the exhausted resource if a retry may succeed.
    pub fn exhausted(&self) -> Option<Exhausted> {
        match self {
            Self::DiskFull { .. } => Some(Exhausted::Space),
            Self::OutOfDescriptors { .. } => Some(Exhausted::Descriptors),
            _ => None,
        }
    }
}

/// A failure to read a frame.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ReadError {
    /// The segment was released. A peer that needs its changes must use a state transfer.
    #[error("journal position {position} was already deleted; the journal starts at {first}")]
    Released {
        /// The requested position.
        position: JournalPosition,
        /// The oldest retained position.
        first: JournalPosition,
    },
    /// The position lies past the durable end. If an earlier run stored it, the journal has lost durable
    /// data.
    #[error("journal position {position} is past the durable end {end}")]
    PastEnd {
        /// The requested position.
        position: JournalPosition,
        /// The durable end.
        end: JournalPosition,
    },
    /// No intact frame starts here. Either the disk lost it or the position is not a frame boundary.
    #[error("corrupt or incomplete journal frame at {position}")]
    FrameDamaged {
        /// The requested position.
        position: JournalPosition,
    },
    /// The frame is intact, but its relative changes cannot be expanded.
    #[error("cannot expand the journal frame at {position}")]
    Undecodable {
        /// The start of the frame.
        position: JournalPosition,
        /// The underlying error.
        source: DecodeError,
    },
    /// The disk failed.
    #[error("cannot read journal segment {segment}")]
    Io {
        /// The segment number.
        segment: u64,
        /// The underlying error.
        source: io::Error,
    },
}
