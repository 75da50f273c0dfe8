//! A search knows of each backup its manifest, the names of its pieces, and the header of the last one.

use std::io;
use std::path::PathBuf;

use tombolo_causality::RegionId;
use tombolo_server::backups::{BackupFault, FolderPieces};
use tombolo_storage::backup::archive::{ArchivedBackup, ArchivedState, ReplayError};
use tombolo_storage::backup::{BackupManifest, Lineage, is_in_future};

use super::Search;

/// A backup with its archive.
pub(crate) struct FoundBackup<'a> {
    /// Its name in the repository.
    pub(crate) folder: String,
    /// Its directory or URL, as the operator knows it.
    pub(crate) location: PathBuf,
    pub(crate) manifest: BackupManifest,
    pub(crate) pieces: FolderPieces<'a>,
    /// The latest state that this restore can take from it.
    pub(crate) end: ArchivedState,
    /// The time of that state.
    pub(crate) end_ms: u64,
    pub(crate) is_in_future: bool,
    /// The lineage of the backup and its archive. A first backup alone may have no change of its own.
    pub(crate) lineage: Lineage,
    /// The number of all changes up to the end of its archive.
    pub(super) changes: u64,
    /// True if its archive lacks a piece, or its last one cannot be read. It may then hold more than `end` shows.
    pub(crate) is_damaged: bool,
    /// True once a restore has found one of its files unreadable.
    pub(crate) has_failed: bool,
}

impl<'a> FoundBackup<'a> {
    pub(super) fn read(
        search: &Search<'a>,
        folder: &str,
        location: PathBuf,
        manifest: BackupManifest,
    ) -> Result<Self, BackupFault> {
        let pieces = FolderPieces::list(search.repository, folder).map_err(|it| fault(&it))?;
        let last_state = match archived(&manifest, &pieces).last_state() {
            Err(ReplayError::Piece { source, .. }) if BackupFault::is_outage(&source) => {
                return Err(fault(&source));
            }
            // A replay names the unreadable piece.
            state => state.ok(),
        };
        let is_damaged = last_state.is_none() || pieces.missing().is_some();
        let archived = last_state.unwrap_or_else(|| manifest.state());
        let lineage = Lineage::new(archived.author, &archived.vector);
        let lineage = lineage.with_relatives([&manifest.lineage()].into_iter());
        let changes = archived.vector.iter().map(|(_, seq)| seq).fold(0, u64::saturating_add);
        let (end, end_ms) = if search.arguments.replays() {
            (archived, manifest.until_ms(pieces.chain()))
        } else {
            (manifest.state(), manifest.taken_at_ms)
        };
        Ok(Self {
            folder: folder.to_owned(),
            location,
            manifest,
            pieces,
            end,
            end_ms,
            is_in_future: is_in_future(end_ms, search.now_ms),
            lineage,
            changes,
            is_damaged,
            has_failed: false,
        })
    }

    pub(crate) fn region(&self) -> RegionId {
        self.manifest.author.region
    }

    /// Returns true if neither it nor its archive has any change.
    pub(super) fn is_empty(&self) -> bool {
        self.changes == 0 && !self.is_damaged
    }

    /// Returns true if its range has the time.
    pub(crate) fn covers(&self, time_ms: u64) -> bool {
        (self.manifest.taken_at_ms..=self.end_ms).contains(&time_ms)
    }

    pub(crate) fn archived(&self) -> ArchivedBackup<'_> {
        archived(&self.manifest, &self.pieces)
    }
}

fn archived<'a>(manifest: &BackupManifest, pieces: &'a FolderPieces<'_>) -> ArchivedBackup<'a> {
    ArchivedBackup { manifest: manifest.clone(), pieces: pieces.chain().to_vec(), source: pieces }
}

fn fault(error: &io::Error) -> BackupFault {
    let cause = format!("cannot read its archive: {error}");
    if BackupFault::is_outage(error) {
        BackupFault::Unavailable { cause }
    } else {
        BackupFault::Unreadable { cause }
    }
}
