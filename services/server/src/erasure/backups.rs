//! A region that leaves a space removes its local backups of it, scheduled or not.
//!
//! Other regions and spaces may share the directory. So a backup's manifest or name decides, and not its place.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use tombolo_settings::Settings;
use tombolo_storage::backup::archive::FILE_PREFIX;
use tombolo_storage::backup::{
    BackupManifest, MANIFEST_FILE, PLACEMENT_FILE, STATE_FILE, TOKEN_FILE, directories_below,
};
use tombolo_storage::disk::CopyOnWriteDisk;

use super::entries;
use crate::backups::ScheduledName;

/// Returns this region's backups of the space, with the interrupted ones.
pub(super) fn find(settings: &Settings) -> anyhow::Result<Vec<PathBuf>> {
    let Some(root) = settings.backup.directory.path() else { return Ok(Vec::new()) };
    let mut backups = directories_below(root)
        .with_context(|| format!("cannot list the backups below {}", root.display()))?;
    backups.retain(|backup| is_own(backup, settings));
    Ok(backups)
}

fn is_own(backup: &Path, settings: &Settings) -> bool {
    let owner = (settings.cluster.id.as_str(), settings.region.name.as_str());
    if let Ok(manifest) = BackupManifest::read(backup) {
        return (manifest.cluster.as_str(), manifest.author.region.as_str()) == owner;
    }
    if let Some(name) = backup.file_name().and_then(|name| ScheduledName::parse(name.to_str()?)) {
        return (name.cluster, name.region) == owner;
    }
    // A kill has left it without an owner. A backup that is being written is locked.
    let folder = Path::new(Settings::SPACES_FOLDER).join(settings.space_name().as_str());
    settings.backup.directory.path().is_some_and(|root| root.ends_with(folder))
        && (backup.join(STATE_FILE).exists() || pieces(backup).is_ok_and(|it| !it.is_empty()))
        && !backup.join(MANIFEST_FILE).exists()
        && CopyOnWriteDisk::open(backup).is_ok()
}

/// Returns the files of a backup's archive, with the one that was being written.
fn pieces(backup: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let mut paths = entries(backup)?;
    paths.retain(|path| {
        let name = path.file_name().and_then(|name| name.to_str());
        name.is_some_and(|name| name.starts_with(FILE_PREFIX)) && path.is_file()
    });
    Ok(paths)
}

/// Removes the manifest last, so that a repetition finds the rest. Another backup within this one stays.
pub(super) fn remove(backup: &Path) -> anyhow::Result<()> {
    // There may be thousands. The next removal makes theirs durable too.
    for piece in pieces(backup)? {
        fs::remove_file(&piece).with_context(|| format!("cannot remove {}", piece.display()))?;
    }
    for file in [STATE_FILE, TOKEN_FILE, PLACEMENT_FILE, MANIFEST_FILE] {
        super::remove(&backup.join(file))?;
    }
    if !entries(backup)?.iter().any(|path| path.is_dir()) {
        super::remove(backup)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn erasure_removes_the_pieces_beside_another_backup() {
        let backup = tempfile::tempdir().unwrap();
        let inner = backup.path().join("inner");
        fs::create_dir(&inner).unwrap();
        for file in ["changes.00000000.2.1", "changes.next"] {
            fs::write(backup.path().join(file), "").unwrap();
        }
        remove(backup.path()).unwrap();
        assert_eq!(entries(backup.path()).unwrap(), [inner]);
    }
}
