//! Finds backups in a directory or a bucket, and brings one to this machine.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use tempfile::TempDir;
use tombolo_server::backups::{
    BackupFault, Bucket, DownloadError, LocalRepository, Repository, RetryTime,
};
use tombolo_settings::S3Url;
use tombolo_settings::Settings;
use tombolo_storage::backup::BackupManifest;
use tombolo_storage::backup::archive::PieceName;

use crate::commands::export::temporary;
use crate::failure::CliError;
use crate::output::{plain, print_note, progress};

pub(super) fn is_url(location: &Path) -> bool {
    location.to_str().is_some_and(|text| text.contains("://"))
}

/// Returns true for a directory that does not exist. A bucket lists such a folder as empty.
pub(super) fn is_missing(location: &Path) -> bool {
    !is_url(location) && matches!(location.try_exists(), Ok(false))
}

/// Opens the bucket, if `location` is a URL.
fn bucket(
    location: &Path,
    settings: Option<&Settings>,
    report_wait: impl Fn(&str) + 'static,
) -> Result<Option<Bucket>, CliError> {
    let Some(url) = location.to_str().filter(|_| is_url(location)) else { return Ok(None) };
    let url = url
        .parse::<S3Url>()
        .map_err(|error| CliError::Usage { detail: format!("invalid URL: {error}") })?;
    let settings = settings.map(|settings| settings.backup.clone()).unwrap_or_default();
    Bucket::open(&url, &settings, report_wait).map(Some).map_err(CliError::Repository)
}

pub(super) fn repository<'a>(
    location: &'a Path,
    settings: Option<&Settings>,
) -> Result<Box<dyn Repository + 'a>, CliError> {
    match bucket(location, settings, print_note)? {
        Some(bucket) => Ok(Box::new(bucket)),
        None => Ok(Box::new(LocalRepository(location))),
    }
}

pub(super) fn note_skipped(folder: &str, fault: &BackupFault) {
    print_note(&plain(&format!("warning: skipping {folder}: {fault}")));
}

/// A readable backup in a listing.
pub(super) struct ListedBackup {
    pub(super) path: PathBuf,
    pub(super) manifest: BackupManifest,
    /// The latest time that it restores, if it has an archive.
    pub(super) until_ms: Option<u64>,
}

/// Lists the readable backups directly below `location`, oldest first.
pub(super) fn list(
    location: &Path,
    settings: Option<&Settings>,
) -> Result<Vec<ListedBackup>, CliError> {
    let repository = repository(location, settings)?;
    let read = |folder: &str| {
        let manifest = repository.manifest(folder, RetryTime::Brief)?;
        if let Err(fault) = repository.check_files(folder, &manifest) {
            // A backup that was pruned meanwhile has lost its manifest too, and needs no warning.
            repository.manifest(folder, RetryTime::Brief)?;
            return Err(fault);
        }
        Ok(manifest)
    };
    let mut backups = Vec::new();
    for folder in repository.folders(RetryTime::Brief).map_err(CliError::Repository)? {
        match read(&folder) {
            Ok(manifest) => {
                let chain = archive(&*repository, &folder)?;
                let until_ms = (!chain.is_empty()).then(|| manifest.until_ms(&chain));
                backups.push(ListedBackup { path: location.join(folder), manifest, until_ms });
            }
            Err(BackupFault::Unfinished) => {}
            Err(fault) => {
                repository.rule_out_outage(&fault).map_err(CliError::Repository)?;
                note_skipped(&folder, &fault);
            }
        }
    }
    backups.sort_by_key(|backup| backup.manifest.taken_at_ms);
    Ok(backups)
}

/// Returns the pieces that form a backup's archive. One that cannot be listed causes a warning.
fn archive(repository: &dyn Repository, folder: &str) -> Result<Vec<PieceName>, CliError> {
    match repository.pieces(folder, RetryTime::Brief) {
        Ok(sizes) => Ok(PieceName::chain(sizes.into_keys())),
        Err(BackupFault::Unfinished) => Ok(Vec::new()),
        Err(fault) => {
            repository.rule_out_outage(&fault).map_err(CliError::Repository)?;
            print_note(&plain(&format!("warning: the archive of {folder} is unknown: {fault}")));
            Ok(Vec::new())
        }
    }
}

/// Copies the backup at `location` to a temporary directory, unless it is on this machine.
pub(super) fn download(
    location: &Path,
    settings: Option<&Settings>,
) -> Result<Option<TempDir>, CliError> {
    let bar = progress(Some(0)).with_message("downloading");
    let shown = bar.clone();
    let report_wait = move |wait: &str| shown.suspend(|| print_note(wait));
    let Some(bucket) = bucket(location, settings, report_wait)? else { return Ok(None) };
    let copy = scratch()?;
    let downloaded = bucket.download(copy.path(), &|copied, total| {
        bar.set_length(total);
        bar.set_position(copied);
    });
    bar.finish_and_clear();
    match downloaded {
        Ok(()) => Ok(Some(copy)),
        Err(DownloadError::Backup(BackupFault::Unfinished)) => {
            Err(CliError::NoManifest { location: location.to_owned() })
        }
        Err(error) => {
            let failed =
                format!("cannot download {} to {}", location.display(), copy.path().display());
            Err(CliError::Repository(anyhow::Error::new(error).context(failed)))
        }
    }
}

/// Creates a temporary directory that other users cannot read.
pub(super) fn scratch() -> Result<TempDir, CliError> {
    let private = Permissions::from_mode(0o700);
    tempfile::Builder::new()
        .prefix("tombolo-restore-")
        .permissions(private)
        .tempdir()
        .map_err(temporary)
}
