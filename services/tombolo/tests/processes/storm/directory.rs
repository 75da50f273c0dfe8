//! Copies and restores the directories of stopped regions.

use std::fs;
use std::path::Path;

use crate::identity::copy_directory;

/// Copies the contents of `from` into the existing directory `to`.
pub(super) fn copy_into(from: &Path, to: &Path) {
    for entry in fs::read_dir(from).unwrap() {
        let from = entry.unwrap().path();
        let to = to.join(from.file_name().unwrap());
        if from.is_dir() {
            copy_directory(&from, &to);
        } else {
            fs::copy(&from, &to).unwrap();
        }
    }
}

/// Replaces the contents of `directory`, which may be a mount point, with those of `copy`.
pub(super) fn replace_contents(directory: &Path, copy: &Path) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) }.unwrap();
    }
    copy_into(copy, directory);
}
