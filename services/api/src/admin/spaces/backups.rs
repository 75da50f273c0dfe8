//! A region that leaves a space deletes its backups of it. An operator learns their paths before the change.
//!
//! Other regions and spaces may share the directory, so a backup's manifest decides. An interrupted backup has none,
//! and is not named.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use tokio::time::timeout;
use tombolo_bodies::spaces::SpaceBody;
use tombolo_region::{Region, host};
use tombolo_settings::{Settings, SpaceIdentity};
use tombolo_storage::backup::BackupManifest;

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
    let is_own = |manifest: BackupManifest| {
        manifest.cluster == settings.cluster.id.as_str()
            && manifest.author.region == settings.region.name
    };
    let mut backups = Vec::new();
    let mut unvisited = Vec::from_iter(settings.backup.directory.path().map(Path::to_owned));
    while let Some(directory) = unvisited.pop() {
        unvisited.extend(folders(&directory)?);
        if BackupManifest::read(&directory).is_ok_and(is_own) {
            backups.push(directory.display().to_string());
        }
    }
    backups.sort_unstable();
    Ok(backups)
}

/// Lists the folders in `directory`, without links. The schedule may just have pruned it.
fn folders(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut paths = entries.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    paths.retain(|path| path.is_dir() && !path.is_symlink() && !path.ends_with("lost+found"));
    Ok(paths)
}
