//! The pieces of a backup's archive are files in its folder. A restore to a time reads them one after another.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::path::Path;
use std::{fmt, fs};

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

/// The archive of one backup as of one moment, in a directory or in a bucket.
///
/// A running region replaces an empty last piece. Its successor would vouch for changes that the listing lacks, so
/// that piece is read at once.
pub struct FolderPieces<'a> {
    repository: &'a dyn Repository,
    folder: String,
    sizes: PieceSizes,
    chain: Vec<PieceName>,
    /// The content of the last piece, if that has no frames.
    empty_piece: Vec<u8>,
}

impl fmt::Debug for FolderPieces<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("FolderPieces").field("folder", &self.folder).finish_non_exhaustive()
    }
}

impl<'a> FolderPieces<'a> {
    /// Lists the archive in `folder`.
    pub fn list(repository: &'a dyn Repository, folder: &str) -> io::Result<Self> {
        let mut replaced = None;
        loop {
            let sizes = repository.pieces(folder, RetryTime::Long)?;
            let chain = PieceName::chain(sizes.keys().copied());
            let last = chain.last().copied().filter(|last| last.is_empty());
            let folder = folder.to_owned();
            let mut pieces = Self { repository, folder, sizes, chain, empty_piece: Vec::new() };
            let Some(last) = last else { return Ok(pieces) };
            match pieces.open(last).and_then(|mut file| file.read_to_end(&mut pieces.empty_piece)) {
                Err(error) if error.kind() == io::ErrorKind::NotFound && replaced != Some(last) => {
                    replaced = Some(last);
                }
                read => return read.map(|_| pieces),
            }
        }
    }

    /// Returns the pieces that form the archive, in order.
    pub fn chain(&self) -> &[PieceName] {
        &self.chain
    }

    /// Returns the length of a piece, or 0 for an unknown one.
    pub fn bytes(&self, name: PieceName) -> u64 {
        self.sizes.get(&name).copied().unwrap_or(0)
    }

    fn open(&self, name: PieceName) -> io::Result<Box<dyn Read + Send>> {
        self.repository.open_piece(&self.folder, name, self.bytes(name))
    }
}

impl PieceSource for FolderPieces<'_> {
    fn list_pieces(&self) -> io::Result<Vec<PieceName>> {
        Ok(self.chain.clone())
    }

    fn open_piece(&self, name: PieceName) -> io::Result<Box<dyn Read + Send>> {
        if name.is_empty() {
            return Ok(Box::new(io::Cursor::new(self.empty_piece.clone())));
        }
        self.open(name)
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
