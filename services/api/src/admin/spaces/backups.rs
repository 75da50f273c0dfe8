//! A region that leaves a space deletes its backups of it. An operator learns their paths before the change.
//!
//! Other regions and spaces may share the directory, so a backup's manifest decides. An interrupted backup has none,
//! and is not named.

use std::io;
use std::time::Duration;

use tokio::time::timeout;
use tombolo_bodies::spaces::SpaceBody;
use tombolo_region::{Region, host};
use tombolo_settings::{Settings, SpaceIdentity};
use tombolo_storage::backup::{BackupManifest, directories_below};

/// A backup directory that hangs must not hold up the change of a space.
const LIST_TIMEOUT: Duration = Duration::from_secs(1);

/// Adds the backups to this region's copy of a live `space`. They stay unknown if the directory cannot be read.
pub(super) async fn add_own(region: &Region, space: &mut SpaceBody) {
    let known = region.process().spaces.get();
    let mut live = known.list.iter().flat_map(|list| list.live());
    let listed = live.find(|listed| Some(listed.id.to_string()) == space.id);
    let copy = space.copies.iter_mut().find(|copy| copy.region == region.name().as_str());
    let Some((listed, copy)) = listed.zip(copy) else { return };
    let settings =
        region.settings().for_stored_space(SpaceIdentity { name: listed.name, id: listed.id });
    let found = async { timeout(LIST_TIMEOUT, host::blocking(move || find(&settings))).await?? };
    match found.await {
        Ok(paths) => copy.backups = Some(paths),
        Err(error) => {
            tracing::warn!(%error, space = %listed.name, "cannot list the space's backups");
        }
    }
}

/// Returns the sorted paths of the complete backups that the copy with `settings` has taken.
fn find(settings: &Settings) -> io::Result<Vec<String>> {
    let Some(root) = settings.backup.directory.path() else { return Ok(Vec::new()) };
    let is_own = |manifest: BackupManifest| {
        manifest.check_owner(settings.cluster.id.as_str(), settings.region.name).is_ok()
    };
    let mut backups = directories_below(root)?;
    backups.retain(|backup| BackupManifest::read(backup).is_ok_and(is_own));
    backups.sort_unstable();
    Ok(backups.iter().map(|backup| backup.display().to_string()).collect())
}
