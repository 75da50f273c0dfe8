//! This module restores a region's copy of one space, into a directory or into a database.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::{Map, Value, json};
use tempfile::TempDir;
use tombolo_postgres::Postgres;
use tombolo_region::{ForeignBackup, RegionRestoreError, StartError, restore_to_database};
use tombolo_replication::space::SpaceId;
use tombolo_settings::Settings;
use tombolo_storage::backup::{BackupManifest, RestoreError, check_vacant};
use tombolo_storage::{Identity, StorageError};

use super::choice::ChosenBackup;
use crate::cli::{OutputFormat, Restore};
use crate::commands::CommandContext;
use crate::failure::CliError;
use crate::output::{Grid, plain, with_spinner};

/// A copy that holds a backup.
pub(super) struct RestoredCopy<'a> {
    pub(super) backup: &'a ChosenBackup,
    pub(super) identity: Identity,
    /// The data directory, or the URL of the database.
    pub(super) destination: PathBuf,
}

/// Returns the target of a restore: the name of a table, a directory, or the URL of a database.
pub(super) fn destination(arguments: &Restore, settings: Option<&Settings>) -> PathBuf {
    let configured = |settings: &Settings| match &settings.storage.url {
        Some(url) => url.to_string().into(),
        None => settings.region.data_dir.clone(),
    };
    let given = arguments.new_name.as_ref().map(PathBuf::from).or_else(|| arguments.to.clone());
    given.or_else(|| settings.map(configured)).unwrap_or_default()
}

pub(super) fn failure(from: &Path, to: &Path, cause: impl Into<RegionRestoreError>) -> CliError {
    CliError::Restore { from: from.to_owned(), to: to.to_owned(), source: Box::new(cause.into()) }
}

/// Returns true if the restore writes to the database of `settings`.
fn is_to_database(arguments: &Restore, settings: &Settings) -> bool {
    arguments.to.is_none() && settings.storage.url.is_some()
}

/// Refuses a foreign backup and a directory in use, before the long work on the backup at `from`.
pub(super) fn check_target(
    from: &Path,
    manifest: &BackupManifest,
    arguments: &Restore,
    settings: Option<&Settings>,
) -> Result<(), CliError> {
    // A table has its own checks, and so has --all, which accepts a target that it has restored before.
    if arguments.table.is_some() || arguments.all {
        return Ok(());
    }
    check_owner(from, manifest, arguments, settings)?;
    if settings.is_some_and(|settings| is_to_database(arguments, settings)) {
        return Ok(());
    }
    let to = destination(arguments, settings);
    check_vacant(&to).map_err(|error| failure(from, &to, error))
}

/// Refuses the backup of another region or cluster, unless it is wanted.
pub(super) fn check_owner(
    from: &Path,
    manifest: &BackupManifest,
    arguments: &Restore,
    settings: Option<&Settings>,
) -> Result<(), CliError> {
    let Some(own) = settings.filter(|_| !arguments.foreign) else { return Ok(()) };
    let checked = manifest.check_owner(own.cluster.id.as_str(), own.region.name);
    checked.map_err(|error| failure(from, &destination(arguments, settings), error))
}

/// Restores `backup`. In another cluster, the list of spaces keeps only `spaces`.
pub(super) fn restore<'a>(
    backup: &'a ChosenBackup,
    arguments: &Restore,
    settings: Option<&Settings>,
    spaces: &[SpaceId],
) -> Result<RestoredCopy<'a>, CliError> {
    let foreign =
        if arguments.foreign { ForeignBackup::Accept { spaces } } else { ForeignBackup::Refuse };
    let from = backup.directory();
    let destination = destination(arguments, settings);
    let restored = with_spinner("restoring", || match settings {
        Some(settings) if is_to_database(arguments, settings) => {
            restore_database(from, settings, foreign)
        }
        _ => tombolo_region::restore(from, &destination, settings, foreign),
    });
    let (_, identity) = restored.map_err(|error| failure(&backup.location, &destination, error))?;
    Ok(RestoredCopy { backup, identity, destination })
}

/// Restores a region into the database of its settings. The backup is unpacked below the data directory.
fn restore_database(
    from: &Path,
    settings: &Settings,
    foreign: ForeignBackup<'_>,
) -> Result<(BackupManifest, Identity), RegionRestoreError> {
    let database = Postgres::open_or_create(settings)
        .map_err(|error| StartError::from(StorageError::from(error)))?;
    let directory = &settings.region.data_dir;
    let scratch =
        fs::create_dir_all(directory).and_then(|()| TempDir::with_prefix_in("restore-", directory));
    let scratch = scratch.map_err(|error| RestoreError::from(StorageError::Disk(error)))?;
    actix::System::new().block_on(restore_to_database(
        from,
        scratch.path(),
        Arc::new(database),
        settings,
        foreign,
    ))
}

impl RestoredCopy<'_> {
    pub(super) fn taken_at(&self) -> String {
        tombolo_api::rfc3339(self.backup.manifest.taken_at_ms)
    }

    /// Returns the field and the heading that name the destination.
    fn labels(&self) -> (&'static str, &'static str) {
        if super::source::is_url(&self.destination) {
            ("database", "DATABASE")
        } else {
            ("data_dir", "DATA DIRECTORY")
        }
    }

    pub(super) fn to_json(&self) -> Value {
        let manifest = &self.backup.manifest;
        let seqs = manifest.vector.iter().map(|(replica, seq)| (replica.to_string(), json!(seq)));
        let (field, _) = self.labels();
        let mut object = json!({
            field: self.destination.display().to_string(),
            "cluster": self.identity.cluster,
            "region": self.identity.replica.region.as_str(),
            "incarnation": self.identity.replica.incarnation.to_string(),
            "taken_at": self.taken_at(),
            "items": manifest.items,
            "digest": manifest.digest.to_string(),
            "vector": seqs.collect::<Map<_, _>>(),
        });
        for (name, value) in &self.backup.replay_fields {
            object[name] = value.clone();
        }
        object
    }

    pub(super) fn print(&self, cx: &mut CommandContext<'_>) -> Result<(), CliError> {
        if cx.printer.format == OutputFormat::Json {
            return Ok(cx.printer.line(&self.to_json().to_string())?);
        }
        let (_, heading) = self.labels();
        let mut grid = Grid::new(["REGION", "INCARNATION", "AS OF", "ITEMS", heading]);
        grid.row([
            self.identity.replica.region.to_string(),
            self.identity.replica.incarnation.to_string(),
            self.taken_at(),
            self.backup.manifest.items.to_string(),
            plain(&self.destination.display().to_string()),
        ]);
        Ok(cx.printer.grid(&mut grid)?)
    }
}
