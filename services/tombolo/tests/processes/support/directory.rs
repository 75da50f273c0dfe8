//! Reads the directories of regions, and copies and restores those of stopped regions.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::{WAIT_TIMEOUT, until};

/// Copies the contents of `from` into `to`, which it creates if need be.
pub(crate) fn copy_directory(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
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
pub(crate) fn replace_contents(directory: &Path, copy: &Path) {
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() { fs::remove_dir_all(&path) } else { fs::remove_file(&path) }.unwrap();
    }
    copy_directory(copy, directory);
}

/// Reads all files below `directory`, whose region may be running.
///
/// If a listed file vanishes, the walk starts again: the file may have been renamed, and must not be missed.
#[track_caller]
pub(crate) fn files(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let what = format!("all files below {} are read", directory.display());
    until(WAIT_TIMEOUT, &what, || match read_files(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Err(error.to_string()),
        read => Ok(read.unwrap()),
    })
}

fn read_files(directory: &Path) -> io::Result<BTreeMap<PathBuf, Vec<u8>>> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(read_files(&path)?);
        } else {
            found.insert(path.clone(), fs::read(path)?);
        }
    }
    Ok(found)
}
