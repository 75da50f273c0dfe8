//! A restore begins by choosing the backup of one space, bringing it to this machine and verifying it.
//!
//! Nothing here writes to the restore's target.

use std::path::{Path, PathBuf};

use serde_json::{Map, Value};
use tempfile::TempDir;
use tombolo_replication::Catalog;
use tombolo_replication::space::SpaceName;
use tombolo_settings::Settings;
use tombolo_storage::backup::{self, BackupManifest};

use super::latest::{self, RunningCluster};
use super::{copy, placement, source, until};
use crate::cli::Restore;
use crate::failure::CliError;
use crate::output::with_spinner;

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
    /// The failure to report after the restore, because the backup may lack wanted writes.
    pub(super) shortfall: Option<CliError>,
    /// The fields that a restore to a time adds to the output in JSON.
    pub(super) replay_fields: Map<String, Value>,
}

/// Chooses a backup in the way that `arguments` say. Fails with exit code 3 if there is none.
pub(super) fn choose(arguments: &Restore, wanted: Wanted<'_>) -> Result<ChosenBackup, CliError> {
    if let Some(until_ms) = arguments.until {
        return until::choose(arguments, wanted, until_ms);
    }
    let Wanted { from, settings, .. } = wanted;
    let fetch = |location: &Path| {
        let copy = source::download(location, settings)?;
        let to = copy::destination(arguments, settings);
        // A table has its own checks, and --all accepts a target that it has restored before.
        if arguments.table.is_none() && !arguments.all {
            let directory = copy.as_ref().map_or(location, TempDir::path);
            copy::check_target(directory, arguments, settings)
                .map_err(|error| copy::failure(location, &to, error))?;
        }
        let backup = ChosenBackup::verify(location, copy, &to)?;
        placement::check(location, backup.directory(), arguments, settings)?;
        Ok(backup)
    };
    if !arguments.latest {
        return fetch(from);
    }
    let arguments = Restore { from: from.to_owned(), ..arguments.clone() };
    latest::choose(&arguments, wanted, fetch)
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
            shortfall: None,
            replay_fields: Map::new(),
        })
    }

    /// Returns the directory with its files.
    pub(super) fn directory(&self) -> &Path {
        self.copy.as_ref().map_or(&self.location, TempDir::path)
    }
}
