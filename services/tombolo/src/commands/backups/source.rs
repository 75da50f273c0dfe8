//! Finds backups in a directory or a bucket, and brings one to this machine.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use tempfile::TempDir;
use tombolo_server::backups::{Bucket, LocalRepository, Repository};
use tombolo_settings::S3Url;
use tombolo_settings::Settings;
use tombolo_storage::backup::BackupManifest;

use crate::commands::export::temporary;
use crate::failure::CliError;
use crate::output::{plain, print_note, progress};

/// Opens the bucket, if `location` is a URL.
fn bucket(location: &Path, settings: Option<&Settings>) -> Result<Option<Bucket>, CliError> {
    let Some(url) = location.to_str().filter(|text| text.contains("://")) else { return Ok(None) };
    let url = url
        .parse::<S3Url>()
        .map_err(|error| CliError::Usage { detail: format!("invalid URL: {error}") })?;
    let settings = settings.map(|settings| settings.backup.clone()).unwrap_or_default();
    Bucket::open(&url, &settings).map(Some).map_err(CliError::Repository)
}

/// Lists the complete backups directly below `location`, oldest first.
pub(super) fn list(
    location: &Path,
    settings: Option<&Settings>,
) -> Result<Vec<(PathBuf, BackupManifest)>, CliError> {
    let bucket = bucket(location, settings)?;
    let directory = LocalRepository(location);
    let repository = bucket.as_ref().map_or(&directory as &dyn Repository, |bucket| bucket);
    let mut backups = Vec::new();
    for folder in repository.folders().map_err(CliError::Repository)? {
        match repository.manifest(&folder).map_err(CliError::Repository)? {
            Some(Ok(manifest)) => backups.push((location.join(folder), manifest)),
            Some(Err(error)) => {
                print_note(&plain(&format!("skipping {folder}: invalid manifest: {error}")));
            }
            None => {}
        }
    }
    backups.sort_by_key(|(_, manifest)| manifest.taken_at_ms);
    Ok(backups)
}

/// Copies the backup at `location` to a temporary directory, unless it is on this machine.
pub(super) fn download(
    location: &Path,
    settings: Option<&Settings>,
) -> Result<Option<TempDir>, CliError> {
    let Some(bucket) = bucket(location, settings)? else { return Ok(None) };
    let copy = scratch()?;
    let bar = progress(Some(0)).with_message("downloading");
    let found = bucket.download(copy.path(), &|copied, total| {
        bar.set_length(total);
        bar.set_position(copied);
    });
    bar.finish_and_clear();
    let failed = || format!("cannot download {} to {}", location.display(), copy.path().display());
    if found.with_context(failed).map_err(CliError::Repository)? {
        Ok(Some(copy))
    } else {
        Err(CliError::NoManifest { location: location.to_owned() })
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
