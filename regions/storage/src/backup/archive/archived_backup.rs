//! The headers of an archive's pieces tell what a backup holds, without a replay.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::sync::Arc;

use tombolo_causality::{RegionId, ReplicaId, VersionVector};

use super::piece::{FileCursor, PieceReader};
use super::{ArchivePoint, PieceName, ReplayError};
use crate::backup::BackupManifest;
use crate::disk::Disk;

/// The content of one piece.
pub type PieceFile = Box<dyn Read + Send>;

/// The results of opening some pieces, in their order.
pub type PieceFiles<'a> = Box<dyn Iterator<Item = io::Result<PieceFile>> + 'a>;

/// The pieces in the folder of one backup. All calls block.
///
/// A running region replaces an empty last piece, so a source for its folder must have read that one already.
pub trait PieceSource {
    /// Opens one. Fails with `NotFound` if it is missing.
    fn open_piece(&self, name: PieceName) -> io::Result<PieceFile>;

    /// Opens each of `names` for a replay. They all have frames. A slow source may fetch several at a time.
    fn open_pieces<'a>(&'a self, names: &'a [PieceName]) -> PieceFiles<'a> {
        Box::new(names.iter().map(|name| self.open_piece(*name)))
    }
}

impl PieceSource for Arc<dyn Disk> {
    fn open_piece(&self, name: PieceName) -> io::Result<PieceFile> {
        Ok(Box::new(FileCursor::new(self.open(&name.to_string())?)))
    }
}

/// A backup with its archive.
pub struct ArchivedBackup<'a> {
    /// Its manifest.
    pub manifest: BackupManifest,
    /// The [chain](PieceName::chain) of its pieces.
    pub pieces: Vec<PieceName>,
    /// Its folder.
    pub source: &'a dyn PieceSource,
}

impl core::fmt::Debug for ArchivedBackup<'_> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("ArchivedBackup").field("manifest", &self.manifest).finish_non_exhaustive()
    }
}

/// The state of a region at its backup, or at the end of a piece.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ArchivedState {
    /// The region and its incarnation.
    pub author: ReplicaId,
    /// Its changes.
    pub vector: VersionVector,
    /// The other members that the archive has known, each with a time before which it has all their writes.
    pub heard_ms: BTreeMap<RegionId, u64>,
}

impl BackupManifest {
    /// Returns the latest time that this backup restores with the [chain](PieceName::chain) `pieces`, in ms since 1970.
    pub fn until_ms(&self, pieces: &[PieceName]) -> u64 {
        pieces.last().map_or(0, |last| last.closed_ms).max(self.taken_at_ms)
    }

    /// Returns the state of the backup without its archive.
    pub fn state(&self) -> ArchivedState {
        ArchivedState {
            author: self.author,
            vector: self.vector.clone(),
            heard_ms: BTreeMap::new(),
        }
    }
}

impl ArchivedBackup<'_> {
    /// Returns the state at the end of the archive.
    pub fn last_state(&self) -> Result<ArchivedState, ReplayError> {
        self.pieces.last().map_or_else(|| Ok(self.manifest.state()), |last| self.state_after(*last))
    }

    /// Returns the state at the end of the piece `name`.
    pub fn state_after(&self, name: PieceName) -> Result<ArchivedState, ReplayError> {
        let reader = self.source.open_piece(name).and_then(|file| PieceReader::open(file, name));
        let reader = reader.map_err(|source| ReplayError::Piece { name, source })?;
        let ArchivePoint { author, position, heard, .. } = &reader.header().end;
        Ok(ArchivedState {
            author: *author,
            vector: position.streams.vector(),
            heard_ms: heard.clone(),
        })
    }
}
