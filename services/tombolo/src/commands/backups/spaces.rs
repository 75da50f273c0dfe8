//! A backup holds one space. These functions find a space's backups, and tell the operator which spaces are left out.

use std::path::{Path, PathBuf};

use tombolo_replication::space::SpaceName;
use tombolo_settings::Settings;
use tombolo_storage::with_causes;

use crate::output::{plain, print_note};
use crate::stored_spaces::{StoredSpaceError, StoredSpaces};

/// Returns the folder of `space`, if `location` is a region's backup directory that has one.
pub(super) fn folder(location: &Path, space: Option<SpaceName>) -> PathBuf {
    let below = space.map(|space| location.join(Settings::SPACES_FOLDER).join(space.as_str()));
    below.filter(|below| below.is_dir()).unwrap_or_else(|| location.to_owned())
}

/// Returns true if `owner` names the cluster id of a space, which is `CLUSTER+ID`.
pub(super) fn is_space(owner: &str) -> bool {
    owner.contains('+')
}

/// Warns that a backup of `default` lacks the spaces `names`.
pub(super) fn note_omitted(names: &[String]) {
    if !names.is_empty() {
        print_note(&plain(&format!(
            "warning: this backup holds only the space default, and not {}; back up each with --space, \
             in one of its regions",
            names.join(", ")
        )));
    }
}

/// Warns that a restored region lacks its spaces. One that has no other region would be lost with the old directory.
pub(super) fn note_unrestored(stored: Result<StoredSpaces, StoredSpaceError>) {
    let names: Vec<_> = match stored {
        Ok(stored) => stored.held().map(|space| space.name.to_string()).collect(),
        Err(error) => return print_note(&format!("warning: {}", with_causes(&error))),
    };
    if !names.is_empty() {
        print_note(&format!(
            "warning: this restored only the space default, and not {}; restore each with --space, \
             unless this region or another still has its data",
            names.join(", ")
        ));
    }
}
