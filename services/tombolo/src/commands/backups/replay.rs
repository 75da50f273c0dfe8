//! This module replays an archive in temporary directories, and shows its progress. The result is an ordinary backup.

use std::fs;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;

use anyhow::anyhow;
use indicatif::ProgressBar;
use serde_json::{Map, Value, json};
use tempfile::TempDir;
use tombolo_api::rfc3339;
use tombolo_server::backups::{BackupFault, FolderPieces};
use tombolo_settings::Settings;
use tombolo_storage::backup::archive::{
    ArchiveReplay, ArchivedBackup, PieceFile, PieceFiles, PieceName, PieceSource, ReplayError,
    Replayed,
};
use tombolo_storage::backup::{RestoreError, TOKEN_FILE};
use tombolo_storage::disk::{CopyOnWriteDisk, Disk, RealDisk};
use tombolo_storage::with_causes;

use super::choice::{AttemptError, ChosenBackup};
use super::search::{FoundBackup, Search};
use super::{copy, source};
use crate::commands::export::temporary;
use crate::failure::CliError;
use crate::output::{print_note, progress};

/// A backup whose state file is on this machine.
pub(super) struct Replay<'a> {
    search: &'a Search<'a>,
    base: &'a FoundBackup<'a>,
    download: Option<TempDir>,
}

/// Returns true if the restore gives a whole region of the cluster of `base`.
pub(super) fn keeps_cluster(search: &Search<'_>, base: &FoundBackup<'_>) -> bool {
    let settings = search.wanted.settings;
    search.arguments.table.is_none()
        && settings.is_none_or(|settings| settings.cluster.id.as_str() == base.manifest.cluster)
}

impl<'a> Replay<'a> {
    /// Downloads `base`, if it is in a bucket.
    pub(super) fn new(search: &'a Search<'_>, base: &'a FoundBackup<'_>) -> Result<Self, CliError> {
        let download = source::download(&base.location, search.wanted.settings)?;
        Ok(Self { search, base, download })
    }

    /// Replays `pieces` whole. They must be a start of the archive.
    pub(super) fn to_end_of(&self, pieces: &[PieceName]) -> Result<ChosenBackup, AttemptError> {
        self.run(pieces, &[], None)
    }

    pub(super) fn to_time(&self, until_ms: u64) -> Result<ChosenBackup, AttemptError> {
        let later: Vec<_> = self.search.series(self.base).skip(1).collect();
        self.run(self.base.pieces.chain(), &later, Some(until_ms))
    }

    fn run(
        &self,
        pieces: &[PieceName],
        later: &[&FoundBackup<'_>],
        until_ms: Option<u64>,
    ) -> Result<ChosenBackup, AttemptError> {
        let Self { search, base, .. } = *self;
        let bar = progress(Some(0)).with_message("copying the backup");
        let series = [base].into_iter().chain(later.iter().copied());
        let sources: Vec<_> =
            series.map(|it| ShownPieces { pieces: &it.pieces, bar: &bar }).collect();
        let later = later.iter().zip(&sources[1..]);
        let replay = ArchiveReplay {
            base: ArchivedBackup {
                pieces: pieces.to_vec(),
                source: &sources[0],
                ..base.archived()
            },
            later: later.map(|(it, source)| ArchivedBackup { source, ..it.archived() }).collect(),
            until_ms,
        };
        bar.set_length(
            replay.pieces().map(|(index, name)| sources[index].pieces.bytes(name)).sum(),
        );
        let result = source::scratch()?;
        let replayed = self.write(&replay, result.path());
        bar.finish_and_clear();
        let replayed = replayed?;
        if keeps_cluster(search, base) {
            self.copy_tokens(result.path())?;
        }
        let destination = copy::destination(search.arguments, search.wanted.settings);
        let mut backup = ChosenBackup::verify(&base.location, Some(result), &destination)?;
        report(&replayed);
        backup.replay_fields = fields(&replayed);
        backup.unheard = replayed.unheard.into_keys().collect();
        Ok(backup)
    }

    /// Writes the result into `result`. The working copy of the state is gone at return.
    fn write(&self, replay: &ArchiveReplay<'_>, result: &Path) -> Result<Replayed, AttemptError> {
        let base = self.download.as_ref().map_or(&*self.base.location, TempDir::path);
        let scratch = source::scratch()?;
        let mut by_default = Settings::for_region(self.base.region(), scratch.path());
        tombolo_server::fit_command_memory(&mut by_default);
        let settings = self.search.wanted.settings.unwrap_or(&by_default);
        let options = tombolo_region::store_options(settings).map_err(fatal)?;
        let scratch_disk: Arc<dyn Disk> = Arc::new(RealDisk::open(scratch.path()).map_err(fatal)?);
        let to = RealDisk::open(result).map_err(fatal)?;
        Ok(replay.run(&CopyOnWriteDisk::unlocked(base), &scratch_disk, &to, &options)?)
    }

    /// Adds the tokens of the newest backup to the result. No archive has them, and an older backup lacks revocations.
    fn copy_tokens(&self, result: &Path) -> Result<(), AttemptError> {
        let Self { search, base, .. } = *self;
        let is_base = |backup: &FoundBackup<'_>| backup.folder == base.folder;
        let usable =
            search.beside(base).filter(|it| is_base(it) || !(it.is_in_future || it.has_failed));
        let newest = usable.last().unwrap_or(base);
        let tokens = match search.repository.tokens(&newest.folder) {
            Ok(Some(tokens)) => tokens,
            Ok(None) => return Ok(()),
            Err(BackupFault::Unreadable { cause }) if is_base(newest) => {
                return Err(AttemptError::Unreadable { cause, piece: None });
            }
            Err(fault) => return Err(CliError::Repository(fault.into()).into()),
        };
        print_note(&format!(
            "the access tokens are those of the backup of {}; repeat any later revocation",
            rfc3339(newest.manifest.taken_at_ms)
        ));
        Ok(fs::write(result.join(TOKEN_FILE), tokens).map_err(temporary)?)
    }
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
                let advice = "Mend the cause, and repeat the command. TMPDIR chooses that folder. \
                              Without --latest and --until, --from restores one backup without its archive.";
                let failure = Box::new(CliError::Repository(failure));
                Self::Fatal(CliError::Advised { failure, advice: advice.to_owned() })
            }
        }
    }
}

fn report(replayed: &Replayed) {
    print_note(&format!("archived changes replayed: {}", replayed.changes));
    if replayed.without_cause > 0 {
        print_note(&format!(
            "warning: changes left out because they depend on a later or missing one: {}",
            replayed.without_cause
        ));
    }
    if replayed.misdated_pieces > 0 {
        print_note(&format!(
            "archived files included although a wrong clock has dated them later: {}",
            replayed.misdated_pieces
        ));
    }
    for (member, heard_ms) in &replayed.unheard {
        let since = heard_at(*heard_ms).map(|time| format!(" since {time}")).unwrap_or_default();
        print_note(&format!(
            "warning: the archive has not heard from {member}{since}, so its last writes may be missing"
        ));
    }
}

fn heard_at(heard_ms: u64) -> Option<String> {
    (heard_ms > 0).then(|| rfc3339(heard_ms))
}

fn fields(replayed: &Replayed) -> Map<String, Value> {
    let unheard = replayed
        .unheard
        .iter()
        .map(|(member, heard_ms)| json!({"region": member.as_str(), "since": heard_at(*heard_ms)}));
    Map::from_iter([
        ("until".to_owned(), json!(rfc3339(replayed.manifest.taken_at_ms))),
        ("replayed".to_owned(), json!(replayed.changes)),
        ("without_cause".to_owned(), json!(replayed.without_cause)),
        ("unheard".to_owned(), unheard.collect()),
    ])
}

/// Pieces that advance a progress bar while they are replayed.
struct ShownPieces<'a> {
    pieces: &'a FolderPieces<'a>,
    bar: &'a ProgressBar,
}

impl PieceSource for ShownPieces<'_> {
    fn open_piece(&self, name: PieceName) -> io::Result<PieceFile> {
        self.pieces.open_piece(name)
    }

    fn open_pieces<'a>(&'a self, names: &'a [PieceName]) -> PieceFiles<'a> {
        Box::new(self.pieces.open_pieces(names).map(|file| -> io::Result<PieceFile> {
            self.bar.set_message("replaying");
            Ok(Box::new(ShownPiece { file: file?, bar: self.bar.clone() }))
        }))
    }
}

struct ShownPiece {
    file: PieceFile,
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
