//! A restore begins by choosing the backup of one space, bringing it to this machine and verifying it.
//!
//! Nothing here writes to the restore's target.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use serde_json::{Map, Value};
use tempfile::TempDir;
use tombolo_api::rfc3339;
use tombolo_causality::RegionId;
use tombolo_region::RegionRestoreError;
use tombolo_replication::Catalog;
use tombolo_replication::space::SpaceName;
use tombolo_server::backups::{BackupFault, DownloadError, RetryTime};
use tombolo_settings::Settings;
use tombolo_storage::backup::archive::PieceName;
use tombolo_storage::backup::{self, BackupManifest, RestoreError};
use tombolo_storage::with_causes;

use super::search::{self, RunningCluster, Search};
use super::{copy, latest, placement, source, until};
use crate::cli::Restore;
use crate::failure::CliError;
use crate::output::{plain, print_note, with_spinner};

/// The backup that a restore looks for.
#[derive(Clone, Copy)]
pub(super) struct Wanted<'a> {
    /// The backup, or the folder to search.
    pub(super) from: &'a Path,
    /// The settings of the space, which also give access to its bucket.
    pub(super) settings: Option<&'a Settings>,
    /// `None` for `default`.
    pub(super) space: Option<SpaceName>,
    /// The `CLUSTER+ID` of the space's backups, if the backup of `default` has told it.
    pub(super) cluster: Option<&'a str>,
    pub(super) running: &'a RunningCluster,
}

/// A verified backup on this machine.
pub(super) struct ChosenBackup {
    /// Its directory or URL, as the operator knows it.
    pub(super) location: PathBuf,
    /// Its temporary copy, unless it is read at `location`.
    copy: Option<TempDir>,
    pub(super) manifest: BackupManifest,
    pub(super) catalog: Catalog,
    /// The reasons why it may lack wanted writes. The command fails with them after the restore.
    pub(super) shortfalls: Vec<String>,
    /// The members whose last writes a replay may lack.
    pub(super) unheard: BTreeSet<RegionId>,
    /// The fields that a replay adds to the output in JSON.
    pub(super) replay_fields: Map<String, Value>,
}

/// The reason why one backup of a search has given no result.
pub(super) enum AttemptError {
    /// One of its files is corrupt, missing or forbidden, so another backup may succeed.
    Unreadable {
        cause: String,
        piece: Option<PieceName>,
    },
    Fatal(CliError),
}

impl From<CliError> for AttemptError {
    fn from(error: CliError) -> Self {
        match unreadable_because(&error) {
            Some(cause) => Self::Unreadable { cause, piece: None },
            None => Self::Fatal(error),
        }
    }
}

/// Returns the cause of a failed restore, if it lies in the backup. A restore finds those before its first write.
fn unreadable_because(error: &CliError) -> Option<String> {
    match error {
        CliError::NoManifest { .. } => Some(BackupFault::Unfinished.to_string()),
        CliError::Repository(error) => match error.downcast_ref()? {
            DownloadError::Backup(BackupFault::Unreadable { cause }) => Some(cause.clone()),
            _ => None,
        },
        CliError::Restore { source, .. } => {
            let RegionRestoreError::Restore(error) = &**source else { return None };
            let is_unreadable = match error {
                RestoreError::Unreadable(cause) => !BackupFault::is_outage(cause),
                other => matches!(other, RestoreError::Damaged | RestoreError::Tokens(_)),
            };
            is_unreadable.then(|| with_causes(error))
        }
        _ => None,
    }
}

/// Chooses a backup in the way that `arguments` say. Fails with exit code 3 if there is none.
pub(super) fn choose(arguments: &Restore, wanted: Wanted<'_>) -> Result<ChosenBackup, CliError> {
    if !arguments.searches() {
        return take_named(arguments, wanted);
    }
    let (root, named) = search::locate(arguments, wanted)?;
    let repository = source::repository(&root, wanted.settings)?;
    let mut search = Search::new(arguments, wanted, &*repository, named)?;
    match arguments.until {
        Some(until_ms) => until::choose(&mut search, until_ms),
        None => latest::choose(&mut search),
    }
}

/// Takes the backup that --from names, without its archive.
fn take_named(arguments: &Restore, wanted: Wanted<'_>) -> Result<ChosenBackup, CliError> {
    let Wanted { from, settings, .. } = wanted;
    let copy = source::download(from, settings)?;
    let to = copy::destination(arguments, settings);
    let manifest = BackupManifest::read(copy.as_ref().map_or(from, TempDir::path));
    let manifest = manifest.map_err(|error| copy::failure(from, &to, error))?;
    copy::check_target(from, &manifest, arguments, settings)?;
    let backup = ChosenBackup::verify(from, copy, &to)?;
    placement::check(&backup, arguments, settings)?;
    match source::repository(from, settings)?.pieces("", RetryTime::Brief) {
        Ok(pieces) => backup.note_archive(arguments, &PieceName::chain(pieces.into_keys())),
        Err(fault) => print_note(&plain(&format!(
            "warning: cannot tell whether the backup has an archive with later changes: {fault}"
        ))),
    }
    Ok(backup)
}

impl ChosenBackup {
    pub(super) fn verify(
        location: &Path,
        copy: Option<TempDir>,
        to: &Path,
    ) -> Result<Self, CliError> {
        let directory = copy.as_ref().map_or(location, TempDir::path);
        let verified = with_spinner("checking the backup", || backup::verify(directory));
        let (manifest, catalog) = verified.map_err(|error| copy::failure(location, to, error))?;
        Ok(Self {
            location: location.to_owned(),
            copy,
            manifest,
            catalog,
            shortfalls: Vec::new(),
            unheard: BTreeSet::new(),
            replay_fields: Map::new(),
        })
    }

    /// Tells the operator if the restore leaves out changes that the archive `pieces` has.
    pub(super) fn note_archive(&self, arguments: &Restore, pieces: &[PieceName]) {
        if pieces.iter().all(|name| name.is_empty()) {
            return;
        }
        let options = if arguments.table.is_some() { "--until" } else { "--latest or --until" };
        print_note(&plain(&format!(
            "this leaves out the archive of {}, which has later changes up to {}; {options} replays it",
            self.location.display(),
            rfc3339(self.manifest.until_ms(pieces))
        )));
    }

    /// Returns the failure to report after the restore, if it may lack wanted writes.
    pub(super) fn shortfall(&self) -> Option<CliError> {
        (!self.shortfalls.is_empty()).then(|| CliError::IncompleteRestore {
            restored: plain(&self.location.to_string_lossy()),
            as_of: rfc3339(self.manifest.taken_at_ms),
            reasons: self.shortfalls.iter().map(|reason| plain(reason)).collect(),
        })
    }

    /// Returns the directory with its files.
    pub(super) fn directory(&self) -> &Path {
        self.copy.as_ref().map_or(&self.location, TempDir::path)
    }
}
