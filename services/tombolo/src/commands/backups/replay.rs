//! This module runs the replay in temporary directories, and shows its progress.

use std::io::{self, Read};
use std::sync::Arc;

use anyhow::anyhow;
use indicatif::ProgressBar;
use tempfile::TempDir;
use tombolo_server::backups::{BackupFault, FolderPieces};
use tombolo_settings::Settings;
use tombolo_storage::backup::RestoreError;
use tombolo_storage::backup::archive::{
    ArchivedBackup, PieceName, PieceSource, ReplayError, Replayed, TimeRestore,
};
use tombolo_storage::disk::{CopyOnWriteDisk, Disk, RealDisk};
use tombolo_storage::with_causes;

use super::AttemptError;
use super::search::{FoundBackup, Search};
use crate::commands::backups::{latest, source};
use crate::failure::CliError;
use crate::output::progress;

/// Returns a directory with the backup of the wanted time. All other temporary copies are gone by then.
pub(super) fn run(
    search: &Search<'_>,
    base: &FoundBackup<'_>,
) -> Result<(TempDir, Replayed), AttemptError> {
    let settings = search.wanted.settings;
    let download =
        source::download(&base.location, settings).map_err(
            |error| match latest::unreadable_because(&error) {
                Some(cause) => AttemptError::Unreadable { cause, piece: None },
                None => error.into(),
            },
        )?;
    let from = CopyOnWriteDisk::unlocked(download.as_ref().map_or(&*base.location, TempDir::path));
    let scratch = source::scratch()?;
    let result = source::scratch()?;
    let by_default = Settings::for_region(base.manifest.author.region, scratch.path());
    let options = tombolo_region::store_options(settings.unwrap_or(&by_default)).map_err(fatal)?;
    let scratch_disk: Arc<dyn Disk> = Arc::new(RealDisk::open(scratch.path()).map_err(fatal)?);
    let to = RealDisk::open(result.path()).map_err(fatal)?;

    let bar = progress(Some(0)).with_message("copying the backup");
    let series: Vec<_> = search.series(base).collect();
    let sources: Vec<_> =
        series.iter().map(|backup| ShownPieces { pieces: &backup.pieces, bar: &bar }).collect();
    let later =
        series.iter().zip(&sources).skip(1).map(|(backup, source)| archived(backup, source));
    let restore = TimeRestore {
        base: archived(base, &sources[0]),
        later: later.collect(),
        until_ms: search.until_ms,
    };
    bar.set_length(restore.pieces().map(|(index, name)| series[index].pieces.bytes(name)).sum());
    let replayed = restore.run(&from, &scratch_disk, &to, &options);
    bar.finish_and_clear();
    Ok((result, replayed?))
}

pub(super) fn archived<'a>(
    backup: &FoundBackup<'_>,
    source: &'a dyn PieceSource,
) -> ArchivedBackup<'a> {
    let pieces = backup.pieces.chain().to_vec();
    ArchivedBackup { manifest: backup.manifest.clone(), pieces, source }
}

fn fatal(error: impl Into<anyhow::Error>) -> AttemptError {
    CliError::Repository(error.into().context("cannot begin the replay")).into()
}

impl From<ReplayError> for AttemptError {
    fn from(error: ReplayError) -> Self {
        use io::ErrorKind::{InvalidData, NotFound, PermissionDenied};
        let cause = with_causes(&error);
        match error {
            ReplayError::Piece { name, source }
                if matches!(source.kind(), InvalidData | NotFound | PermissionDenied) =>
            {
                Self::Unreadable { cause, piece: Some(name) }
            }
            ReplayError::Backup(RestoreError::Unreadable(source))
                if !BackupFault::is_outage(&source) =>
            {
                Self::Unreadable { cause, piece: None }
            }
            ReplayError::Backup(RestoreError::Damaged | RestoreError::ContentMismatch) => {
                Self::Unreadable { cause, piece: None }
            }
            _ => {
                let folder = std::env::temp_dir();
                let failure = anyhow!("the replay in {} has failed: {cause}", folder.display());
                CliError::Repository(failure).into()
            }
        }
    }
}

/// Pieces that advance a progress bar while they are read.
struct ShownPieces<'a> {
    pieces: &'a FolderPieces<'a>,
    bar: &'a ProgressBar,
}

impl PieceSource for ShownPieces<'_> {
    fn open_piece(&self, name: PieceName) -> io::Result<Box<dyn Read + Send>> {
        self.bar.set_message("replaying");
        Ok(Box::new(ShownPiece { file: self.pieces.open_piece(name)?, bar: self.bar.clone() }))
    }

    fn open_header(&self, name: PieceName) -> io::Result<Box<dyn Read + Send>> {
        self.pieces.open_header(name)
    }
}

struct ShownPiece {
    file: Box<dyn Read + Send>,
    bar: ProgressBar,
}

impl Read for ShownPiece {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.file.read(buffer)?;
        self.bar.inc(length as u64);
        if Some(self.bar.position()) == self.bar.length() {
            self.bar.set_message("writing the result");
        }
        Ok(length)
    }
}
