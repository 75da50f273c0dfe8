//! These functions read small files whole and replace them atomically.

use std::io;

use serde::{Serialize, de::DeserializeOwned};

use crate::StorageError;
use crate::disk::Disk;
use crate::disk::exhausted::is_full;

/// The default size limit for reads.
const BYTES_MAX: u64 = 64 << 10;

/// Reads a file, or returns `None` if it is missing.
pub(crate) fn read(disk: &dyn Disk, name: &str) -> io::Result<Option<Vec<u8>>> {
    read_up_to(disk, name, BYTES_MAX)
}

pub(crate) fn read_up_to(
    disk: &dyn Disk,
    name: &str,
    bytes_max: u64,
) -> io::Result<Option<Vec<u8>>> {
    if !disk.exists(name)? {
        return Ok(None);
    }
    let file = disk.open(name)?;
    let length = file.len_bytes()?;
    if length > bytes_max {
        return Err(io::Error::new(io::ErrorKind::InvalidData, format!("{name} is too large")));
    }
    let mut bytes = vec![0; usize::try_from(length).map_err(io::Error::other)?];
    file.read_exact_at(&mut bytes, 0)?;
    Ok(Some(bytes))
}

/// Replaces a file through a rename; durable at return. After an error the new content may be visible but not
/// durable; a retry rewrites it.
pub(crate) fn replace(disk: &dyn Disk, name: &str, bytes: &[u8]) -> io::Result<()> {
    let next = clear_temporary(disk, name)?;
    rename_over(disk, &next, name, bytes)?;
    disk.sync_dir("")
}

/// Replaces a file, but tolerates a full disk if the content already matches. Valid only as a process's first
/// attempt, because it cannot detect an earlier failed directory sync.
pub(crate) fn ensure(disk: &dyn Disk, name: &str, bytes: &[u8]) -> io::Result<()> {
    let next = clear_temporary(disk, name)?;
    match rename_over(disk, &next, name, bytes) {
        Err(error) if is_full(&error) && read(disk, name)?.as_deref() == Some(bytes) => {
            remove(disk, &next)?;
        }
        renamed => renamed?,
    }
    // The process that wrote this file may have ended before its name was durable.
    disk.sync_dir("")
}

/// Returns the temporary name for a file, after durably removing any leftover. Otherwise a second crash could
/// give the final name to the half-written leftover.
fn clear_temporary(disk: &dyn Disk, name: &str) -> io::Result<String> {
    let next = format!("{name}.next");
    remove(disk, &next)?;
    Ok(next)
}

fn rename_over(disk: &dyn Disk, next: &str, name: &str, bytes: &[u8]) -> io::Result<()> {
    let file = disk.create(next)?;
    file.write_all_at(bytes, 0)?;
    file.sync_data()?;
    disk.rename(next, name)
}

/// Parses a TOML file, or returns `None` if it is missing. `what` describes the file in errors.
pub(crate) fn read_toml<T: DeserializeOwned>(
    disk: &dyn Disk,
    name: &str,
    what: &str,
) -> Result<Option<T>, StorageError> {
    let Some(bytes) = read(disk, name).map_err(StorageError::Disk)? else { return Ok(None) };
    let malformed =
        |detail: &str| StorageError::Mismatched { detail: format!("{what} `{name}`: {detail}") };
    let text = core::str::from_utf8(&bytes).map_err(|_| malformed("invalid UTF-8"))?;
    toml::from_str(text).map(Some).map_err(|error| malformed(error.message()))
}

/// Replaces a file with `value` as TOML; durable at return.
pub(crate) fn replace_toml(
    disk: &dyn Disk,
    name: &str,
    value: &impl Serialize,
) -> Result<(), StorageError> {
    let text = toml::to_string(value)
        .map_err(|error| StorageError::Mismatched { detail: error.to_string() })?;
    replace(disk, name, text.as_bytes()).map_err(StorageError::Disk)
}

/// Removes a file if it exists; durable at return.
pub(crate) fn remove(disk: &dyn Disk, name: &str) -> io::Result<()> {
    if disk.exists(name)? {
        disk.remove(name)?;
        disk.sync_dir("")?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::disk::RealDisk;
    use crate::disk::failing::FailingDisk;

    const NAME: &str = "file";

    /// Runs `write` on a disk that is full for one call after `calls` mutating calls. Returns true on
    /// success.
    fn succeeds_if_full_after(
        calls: usize,
        write: impl FnOnce(&dyn Disk) -> io::Result<()>,
    ) -> bool {
        let directory = tempfile::tempdir().unwrap();
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(directory.path()).unwrap());
        replace(&*disk, NAME, b"same").unwrap();
        let written = write(&FailingDisk::once_after(disk, calls));
        assert!(written.as_ref().err().is_none_or(is_full), "{written:?}");
        written.is_ok()
    }

    #[test]
    fn an_unchanged_file_needs_only_a_directory_sync() {
        let ensure_same = |disk: &dyn Disk| ensure(disk, NAME, b"same");
        // The calls are: create, write, sync, rename and directory sync.
        let found = [0, 1, 2, 3, 4].map(|calls| succeeds_if_full_after(calls, ensure_same));
        assert_eq!(found, [true, true, true, true, false]);
        assert!(!succeeds_if_full_after(0, |disk| ensure(disk, NAME, b"other")));
        assert!(!succeeds_if_full_after(0, |disk| replace(disk, NAME, b"same")));
    }
}
