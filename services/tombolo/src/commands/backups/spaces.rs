//! A backup holds one space. These functions find a space's backups, and tell the operator which spaces are left out.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use tombolo_replication::space::{Space, SpaceName};
use tombolo_server::backups::RetryTime;
use tombolo_settings::Settings;
use tombolo_storage::Identity;

use super::choice::ChosenBackup;
use super::source;
use crate::commands::CommandContext;
use crate::failure::CliError;
use crate::output::print_note;

/// Refuses `--all` together with a space.
pub(super) fn refuse_chosen(cx: &CommandContext<'_>) -> Result<(), CliError> {
    let Some(space) = cx.options.space() else { return Ok(()) };
    let detail =
        format!("--all covers every space; leave out --space {space}, or unset TOMBOLO_SPACE");
    Err(CliError::Usage { detail })
}

/// Returns the folder that `space` inherits from the backup directory `root`.
pub(super) fn below(root: &Path, space: SpaceName) -> PathBuf {
    root.join(Settings::SPACES_FOLDER).join(space.as_str())
}

/// Returns the folder of `space`, if `location` is a region's backup directory that has one.
pub(super) fn folder(location: &Path, space: Option<SpaceName>) -> PathBuf {
    let below = space.map(|space| below(location, space));
    below.filter(|below| below.is_dir()).unwrap_or_else(|| location.to_owned())
}

/// Returns the folders that may hold backups of `space`, if `root` holds those of `default`. The best one is first.
///
/// A space's own directory stands in for a directory, and its own bucket for a bucket. The other one comes last.
pub(super) fn folders(root: &Path, space: SpaceName, region: Option<&Settings>) -> Vec<PathBuf> {
    let section = region.and_then(|region| region.spaces.get(&space)).map(|own| &own.backup);
    let inherited = region.and_then(|region| Some(below(region.backup.directory.path()?, space)));
    let directory = section.and_then(|own| own.directory.path()).map(Path::to_owned);
    let directory = directory.filter(|own| Some(own) != inherited.as_ref());
    let bucket = section.and_then(|own| own.s3_url.as_ref()).map(|url| url.to_string().into());
    let below = below(root, space);
    let ordered = if source::is_url(root) {
        // The space's credentials may not open the bucket of `default`.
        [bucket.or(Some(below)), directory, None]
    } else {
        [directory, Some(below), bucket]
    };
    let mut folders: Vec<_> = ordered.into_iter().flatten().collect();
    folders.dedup();
    folders.retain(|folder| !source::is_missing(folder));
    folders
}

/// Returns the places that may hold the backup of `space` that has the same name as `backup` of `default`.
///
/// A name may have several parts, such as `2030/monday`. So any directory above `backup` may be the region's.
/// The longest name comes first, because `monday` may be another backup.
pub(super) fn namesakes(backup: &Path, space: SpaceName, region: &Settings) -> Vec<PathBuf> {
    let depth = if source::is_url(backup) { 1 } else { usize::MAX };
    let mut places = Vec::new();
    let roots: Vec<_> = backup.ancestors().skip(1).take(depth).collect();
    for root in roots.into_iter().rev() {
        let Ok(name) = backup.strip_prefix(root) else { continue };
        let folders = folders(root, space, Some(region)).into_iter();
        // Only a backup with a name of one part is ever uploaded.
        let folders = folders.filter(|folder| !source::is_url(folder) || name.iter().count() == 1);
        places.extend(folders.map(|folder| folder.join(name)));
    }
    places.sort_by_key(|place| source::is_url(place) != source::is_url(backup));
    places
}

/// Returns the spaces that have a folder below `root`.
pub(super) fn stored_below(
    root: &Path,
    region: Option<&Settings>,
) -> Result<BTreeSet<SpaceName>, CliError> {
    let parent = root.join(Settings::SPACES_FOLDER);
    if source::is_missing(&parent) {
        return Ok(BTreeSet::new());
    }
    let names = source::repository(&parent, region)?.folders(RetryTime::Brief);
    let names = names.map_err(CliError::Repository)?;
    let names = names.iter().filter_map(|name| name.parse::<SpaceName>().ok());
    Ok(names.filter(|name| !name.is_default()).collect())
}

/// Returns true if `owner` names the cluster id of a space, which is `CLUSTER+ID`.
pub(super) fn is_space(owner: &str) -> bool {
    owner.contains('+')
}

/// Warns that a restored region lacks its spaces. One that has no other region would be lost with the old directory.
pub(super) fn note_unrestored(backup: &ChosenBackup, restored: &Identity) {
    let is_same_cluster = restored.cluster == backup.manifest.cluster;
    let is_missed = |space: &&Space| !is_same_cluster || space.is_run_by(restored.replica.region);
    let missed = backup.catalog.spaces().live().filter(is_missed);
    let names: Vec<_> = missed.map(|space| space.name.as_str()).collect();
    let advice = if is_same_cluster {
        "repeat the command with --all, unless this region or another still has their data"
    } else {
        "the new cluster has no other space, unless you restore into empty storage with --all"
    };
    if !names.is_empty() {
        let names = names.join(", ");
        print_note(&format!(
            "warning: this restored only the space default, and not {names}; {advice}"
        ));
    }
}
