//! A space's backup and the list of `default` may be of different ages. Its file `placement` tells whether they fit.
//!
//! `--old-placement` waives both checks. Another cluster needs neither, because it takes no members from a backup.

use std::path::Path;

use anyhow::anyhow;
use tombolo_replication::space::{Residency, Spaces};
use tombolo_server::backups::{BackupFault, RetryTime};
use tombolo_settings::{Settings, SpaceIdentity};
use tombolo_storage::backup::BackupPlacement;

use super::choice::ChosenBackup;
use super::{placement, source};
use crate::cli::Restore;
use crate::failure::CliError;
use crate::output::{plain, print_note};

/// The list of spaces as it was at a space's backup.
pub(super) struct ListAtBackup<'a> {
    location: &'a Path,
    placement: BackupPlacement,
    space: SpaceIdentity,
    settings: &'a Settings,
}

impl<'a> ListAtBackup<'a> {
    /// Returns `None` if the backup has no list, or the checks do not apply.
    pub(super) fn read(
        arguments: &Restore,
        backup: &'a ChosenBackup,
        settings: &'a Settings,
    ) -> Result<Option<Self>, CliError> {
        let applies =
            !arguments.old_placement && backup.manifest.cluster == settings.cluster.id.as_str();
        let Some(space) = settings.space.filter(|_| applies) else { return Ok(None) };
        let location = &backup.location;
        match source::repository(location, Some(settings))?.placement("", RetryTime::Long) {
            Ok(found) => Ok(found.map(|placement| Self { location, placement, space, settings })),
            Err(outage @ BackupFault::Unavailable { .. }) => {
                Err(CliError::Repository(anyhow!("{outage}; try again, or pass --old-placement")))
            }
            Err(fault) => {
                print_note(&plain(&format!(
                    "warning: the backup's list of spaces is unknown: {fault}"
                )));
                Ok(None)
            }
        }
    }

    /// Refuses the backup of `default` if this list is newer, and has other regions.
    pub(super) fn check_default(&self, default: &ChosenBackup) -> Result<(), CliError> {
        let SpaceIdentity { name, id } = self.space;
        let listed = Residency::of_space(default.catalog.spaces(), name, id, 0);
        if self.placement.residency.version <= listed.version {
            return Ok(());
        }
        placement::compare(&default.location, &listed, &self.placement).map_err(|failure| {
            let advice =
                format!("That backup holds the space {name}, and needs a newer backup of default.");
            CliError::Advised { failure: Box::new(failure), advice }
        })
    }

    /// Refuses a backup from before the region last joined the space, according to `list`. The other members would
    /// take it for the copy that left, and never update it.
    pub(super) fn check_join(&self, list: &Spaces) -> Result<(), CliError> {
        let region = self.settings.region.name;
        let copy = list.get(self.space.id).and_then(|space| space.copy(region));
        let precedes = copy.is_some_and(|copy| self.placement.residency.precedes_join(copy));
        if precedes && !self.settings.is_only_copy() {
            let from = self.location.to_owned();
            return Err(CliError::BeforeJoin { from, region, space: self.space.name });
        }
        Ok(())
    }
}
