//! The pieces of a backup's archive are files in its folder. A replay reads them in order.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::path::Path;
use std::{fmt, fs, iter};

use tombolo_storage::backup::archive::{PieceFile, PieceFiles, PieceName, PieceSource};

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
    /// The content of the last piece, if that has no frames and can be read.
    empty_piece: Option<Vec<u8>>,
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
        let mut is_first = true;
        loop {
            let sizes = repository.pieces(folder, RetryTime::Long)?;
            let chain = PieceName::chain(sizes.keys().copied());
            let last = chain.last().copied().filter(|last| last.is_empty());
            let folder = folder.to_owned();
            let pieces = Self { repository, folder, sizes, chain, empty_piece: None };
            // A long listing can miss a piece that is added meanwhile, and still show the next.
            if std::mem::take(&mut is_first) && pieces.missing().is_some() {
                continue;
            }
            let Some(last) = last else { return Ok(pieces) };
            let mut content = Vec::new();
            match pieces.open(last).and_then(|mut file| file.read_to_end(&mut content)) {
                Err(error) if error.kind() == io::ErrorKind::NotFound && replaced != Some(last) => {
                    replaced = Some(last);
                }
                Err(outage) if BackupFault::is_outage(&outage) => return Err(outage),
                // The pieces before an unreadable one still count. Its reader meets the failure again.
                read => return Ok(Self { empty_piece: read.is_ok().then_some(content), ..pieces }),
            }
        }
    }

    /// Returns the pieces that form the archive, in order.
    pub fn chain(&self) -> &[PieceName] {
        &self.chain
    }

    /// Returns the number of the piece whose absence cuts the archive short, if later ones exist.
    pub fn missing(&self) -> Option<u64> {
        let next = self.chain.iter().filter(|name| !name.is_empty()).count() as u64;
        self.sizes.keys().any(|name| name.number > next).then_some(next)
    }

    /// Returns all pieces, also those after a missing one.
    pub fn listed(&self) -> impl Iterator<Item = PieceName> {
        self.sizes.keys().copied()
    }

    /// Returns the length of a piece, or 0 for an unknown one.
    pub fn bytes(&self, name: PieceName) -> u64 {
        self.sizes.get(&name).copied().unwrap_or(0)
    }

    fn open(&self, name: PieceName) -> io::Result<PieceFile> {
        self.repository.open_piece(&self.folder, name, self.bytes(name))
    }
}

impl PieceSource for FolderPieces<'_> {
    fn open_piece(&self, name: PieceName) -> io::Result<PieceFile> {
        match &self.empty_piece {
            Some(content) if name.is_empty() => Ok(Box::new(io::Cursor::new(content.clone()))),
            _ => self.open(name),
        }
    }

    fn open_pieces<'a>(&'a self, names: &'a [PieceName]) -> PieceFiles<'a> {
        let pieces: Vec<_> = names.iter().map(|name| (*name, self.bytes(*name))).collect();
        let mut opened = 0;
        let batches = iter::from_fn(move || {
            let batch = self.repository.open_batch(&self.folder, &pieces[opened..]);
            opened += batch.len();
            (!batch.is_empty()).then_some(batch)
        });
        Box::new(batches.flatten())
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backups::LocalRepository;

    #[test]
    fn a_restore_bears_that_the_last_piece_is_replaced() {
        let directory = tempfile::tempdir().unwrap();
        let name = PieceName { number: 0, closed_ms: 110, earliest_ms: None };
        let path = directory.path().join(name.to_string());
        fs::write(&path, "listed").unwrap();
        let repository = LocalRepository(directory.path());
        let pieces = FolderPieces::list(&repository, "").unwrap();
        fs::remove_file(path).unwrap();
        assert_eq!(io::read_to_string(pieces.open_piece(name).unwrap()).unwrap(), "listed");
    }
}
