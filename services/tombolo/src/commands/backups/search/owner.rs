//! A folder may hold the backups of several clusters, regions and spaces. The arguments and the settings tell whose are
//! meant. If they leave a choice, the command refuses.

use std::collections::BTreeSet;
use std::fmt;

use tombolo_causality::RegionId;
use tombolo_server::backups::{BackupFault, Repository, RetryTime, ScheduledName};
use tombolo_settings::Settings;
use tombolo_storage::backup::BackupManifest;

use super::FoundBackup;
use crate::cli::Restore;
use crate::commands::backups::choice::Wanted;
use crate::failure::CliError;
use crate::output::plain;

/// The facts that a backup must have. `None` allows any.
pub(super) struct WantedOwner<'a> {
    arguments: &'a Restore,
    wanted: Wanted<'a>,
    cluster: Option<&'a str>,
    space_id: Option<String>,
    region: Option<RegionId>,
}

/// Splits `CLUSTER+ID` into the cluster and the id of a space.
fn split(cluster: &str) -> (&str, Option<&str>) {
    cluster.split_once('+').map_or((cluster, None), |(cluster, id)| (cluster, Some(id)))
}

/// Returns the cluster that gets the data, unless the backup may come from any.
fn own_cluster<'a>(arguments: &Restore, wanted: Wanted<'a>) -> Option<&'a str> {
    let configured = wanted.settings.map(|settings| settings.cluster.id.as_str());
    let own = configured.or(wanted.running.id.as_deref()).filter(|_| !arguments.foreign);
    own.map(|cluster| split(cluster).0)
}

/// Every region of a space has all its data, so the region matters only to a directory that keeps its name.
fn keeps_region(arguments: &Restore) -> bool {
    arguments.latest && arguments.table.is_none() && !arguments.foreign
}

impl<'a> WantedOwner<'a> {
    pub(super) fn new(arguments: &'a Restore, wanted: Wanted<'a>) -> Self {
        let is_whole = arguments.table.is_none();
        // A whole restore to a time refuses another cluster's backup later, and says why.
        let own = own_cluster(arguments, wanted).filter(|_| arguments.latest || !is_whole);
        let (listed, listed_id) = wanted.cluster.map(split).unzip();
        // A table or a foreign backup may come from an earlier space of that name.
        let settings = wanted.settings.filter(|_| is_whole && !arguments.foreign);
        let stored_id = settings.and_then(|settings| Some(settings.space?.id.to_string()));
        Self {
            arguments,
            wanted,
            cluster: listed.or(own),
            space_id: listed_id.flatten().map(str::to_owned).or(stored_id),
            region: settings.filter(|_| keeps_region(arguments)).map(|it| it.region.name),
        }
    }

    /// Returns true if a backup that `region` of `cluster` has taken may be meant.
    pub(super) fn matches(&self, cluster: &str, region: &str) -> bool {
        let (cluster, space_id) = split(cluster);
        space_id.is_some() == self.wanted.space.is_some()
            && self.cluster.is_none_or(|wanted| wanted == cluster)
            && self.space_id.as_deref().is_none_or(|wanted| Some(wanted) == space_id)
            && self.region.is_none_or(|wanted| wanted.as_str() == region)
    }

    /// Works like [`Self::matches`], and also compares the name of a space. Fails only for an outage.
    pub(super) fn owns(
        &self,
        repository: &dyn Repository,
        folder: &str,
        manifest: &BackupManifest,
        time: RetryTime,
    ) -> Result<bool, BackupFault> {
        if !self.matches(&manifest.cluster, manifest.author.region.as_str()) {
            return Ok(false);
        }
        let Wanted { from, space, running, .. } = self.wanted;
        let (Some(space), (_, Some(id)), None) = (space, split(&manifest.cluster), &self.space_id)
        else {
            return Ok(true);
        };
        if let Some(name) = running.names.get(id) {
            return Ok(name == space.as_str());
        }
        match repository.placement(folder, time) {
            Ok(Some(placement)) => Ok(placement.residency.space == space),
            Err(outage @ BackupFault::Unavailable { .. }) => Err(outage),
            // Only the name of a folder `spaces/NAME` is left as a sign.
            Ok(None) | Err(_) => {
                let is_named =
                    from.parent().is_some_and(|it| it.ends_with(Settings::SPACES_FOLDER));
                Ok(!is_named || from.ends_with(space.as_str()))
            }
        }
    }

    /// Removes the backups of other owners, or refuses if several may be meant. `unread` may be meant too.
    pub(super) fn keep_one<'n>(
        &self,
        backups: &mut Vec<FoundBackup<'_>>,
        unread: impl Iterator<Item = ScheduledName<'n>>,
    ) -> Result<(), CliError> {
        let Restore { latest, until, .. } = *self.arguments;
        let owner = |it: &FoundBackup<'_>| self.name(&it.manifest.cluster, it.region().as_str());
        let early =
            backups.iter().filter(|it| until.is_none_or(|ms| it.manifest.taken_at_ms <= ms));
        let mut owners: BTreeSet<_> = early.map(owner).collect();
        if latest {
            owners.extend(unread.map(|name| self.name(name.cluster, name.region)));
        } else if let Some(own) = own_cluster(self.arguments, self.wanted)
            && let Some(own) = owners.take(&self.name(own, ""))
        {
            owners = BTreeSet::from([own]);
        }
        if owners.len() > 1 {
            let owners = Vec::from_iter(owners).join(" and of ");
            let from = self.wanted.from.display();
            let may_configure = self.wanted.settings.is_none() && self.wanted.space.is_none();
            let advice = if may_configure { ", or pass --config" } else { "" };
            let detail = format!("{from} holds backups of {owners}; name one backup{advice}");
            return Err(CliError::Usage { detail: plain(&detail) });
        }
        backups.retain(|backup| owners.is_empty() || owners.contains(&owner(backup)));
        Ok(())
    }

    /// Names an owner by what tells two apart. A time also tells which of two spaces with one name is meant.
    fn name(&self, cluster: &str, region: &str) -> String {
        let cluster = if self.arguments.latest { cluster } else { split(cluster).0 };
        if keeps_region(self.arguments) {
            format!("{region} in cluster {cluster:?}")
        } else {
            format!("cluster {cluster:?}")
        }
    }
}

impl fmt::Display for WantedOwner<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.wanted.space, self.region) {
            (Some(space), Some(region)) => write!(f, "space {space} by {region}")?,
            (Some(space), None) => write!(f, "space {space}")?,
            (None, Some(region)) => write!(f, "{region}")?,
            (None, None) => f.write_str("space default")?,
        }
        self.cluster.map_or(Ok(()), |cluster| write!(f, " in cluster {cluster:?}"))
    }
}
