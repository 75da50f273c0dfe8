//! The pieces of a backup's archive are files in its folder. A restore to a time reads them one after another.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::Path;
use std::{fmt, fs, io};

use tombolo_storage::backup::archive::{PieceName, PieceSource};

use super::{BackupFault, Repository, RetryTime};

/// The pieces in one folder, each with its length in bytes. [`PieceName::chain`] picks those that form the archive.
pub type PieceSizes = BTreeMap<PieceName, u64>;

/// Lists the pieces in a directory.
pub(super) fn list_directory(folder: &Path) -> io::Result<PieceSizes> {
    let mut sizes = PieceSizes::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let Some(name) = entry.file_name().to_str().and_then(PieceName::parse) else { continue };
        let bytes = match entry.metadata() {
            Ok(metadata) => metadata.len(),
            // The region has just replaced it. Its name still shows how far the archive reaches.
            Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
            Err(error) => return Err(error),
        };
        sizes.insert(name, bytes);
    }
    Ok(sizes)
}

/// The archive of one backup, in a directory or in a bucket.
pub struct FolderPieces<'a> {
    repository: &'a dyn Repository,
    folder: &'a str,
    /// The result of the latest listing.
    sizes: RefCell<PieceSizes>,
}

impl fmt::Debug for FolderPieces<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("FolderPieces").field("folder", &self.folder).finish_non_exhaustive()
    }
}

impl<'a> FolderPieces<'a> {
    /// Takes the `sizes` that [`Repository::pieces`] has listed for `folder`.
    pub fn new(repository: &'a dyn Repository, folder: &'a str, sizes: PieceSizes) -> Self {
        Self { repository, folder, sizes: RefCell::new(sizes) }
    }
}

impl PieceSource for FolderPieces<'_> {
    fn list_pieces(&self) -> io::Result<Vec<PieceName>> {
        let sizes = self.repository.pieces(self.folder, RetryTime::Long)?;
        let names = sizes.keys().copied().collect();
        self.sizes.replace(sizes);
        Ok(names)
    }

    fn open_piece(&self, name: PieceName) -> io::Result<Box<dyn io::Read + Send>> {
        let bytes = self.sizes.borrow().get(&name).copied().ok_or(io::ErrorKind::NotFound)?;
        self.repository.open_piece(self.folder, name, bytes)
    }
}

/// [`BackupFault::is_outage`] tells an outage by the error's kind.
impl From<BackupFault> for io::Error {
    fn from(fault: BackupFault) -> Self {
        let kind = match fault {
            BackupFault::Unfinished => io::ErrorKind::NotFound,
            BackupFault::Unreadable { .. } => io::ErrorKind::PermissionDenied,
            BackupFault::Unavailable { .. } => io::ErrorKind::NotConnected,
        };
        Self::new(kind, fault)
    }
}
