//! Small files that are read whole and replaced whole: old or new, never between.

use std::io;

use serde::{Serialize, de::DeserializeOwned};

use crate::StorageError;
use crate::disk::Disk;
use crate::exhausted::is_full;

/// The longest that is read.
const BYTES_MAX: u64 = 64 << 10;

/// The content of a file; nothing where there is none.
pub(crate) fn read(disk: &dyn Disk, name: &str) -> io::Result<Option<Vec<u8>>> {
    read_up_to(disk, name, BYTES_MAX)
}

/// The same with another bound.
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

/// Replaces a file through a rename; durable at return. After an error the file may say the new already
/// without being durable; to call this again writes it anew.
pub(crate) fn replace(disk: &dyn Disk, name: &str, bytes: &[u8]) -> io::Result<()> {
    let next = vacant(disk, name)?;
    rename_over(disk, &next, name, bytes)?;
    disk.sync_dir("")
}

/// The same, except that a full disk is no error where the file says the same already. Only for what a
/// process has not tried to write before: were its name still to be synced after a failed sync, nobody
/// could tell here.
pub(crate) fn ensure(disk: &dyn Disk, name: &str, bytes: &[u8]) -> io::Result<()> {
    let next = vacant(disk, name)?;
    match rename_over(disk, &next, name, bytes) {
        Err(error) if is_full(&error) && read(disk, name)?.as_deref() == Some(bytes) => {
            remove(disk, &next)?;
        }
        renamed => renamed?,
    }
    // The process that wrote this file may have ended before its name was durable.
    disk.sync_dir("")
}

/// The name of a file's successor, which is free. What a crash left half written there is gone for good:
/// else another crash might give it, and not the new one, the name that counts.
fn vacant(disk: &dyn Disk, name: &str) -> io::Result<String> {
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

/// What a file of TOML says; nothing where there is none. `what` is the file's name in errors.
pub(crate) fn read_toml<T: DeserializeOwned>(
    disk: &dyn Disk,
    name: &str,
    what: &str,
) -> Result<Option<T>, StorageError> {
    let Some(bytes) = read(disk, name).map_err(StorageError::Disk)? else { return Ok(None) };
    let malformed = |detail: &str| StorageError::Mismatched { detail: format!("{what}: {detail}") };
    let text = core::str::from_utf8(&bytes).map_err(|_| malformed("it is not text"))?;
    toml::from_str(text).map(Some).map_err(|error| malformed(error.message()))
}

/// Replaces a file by one of TOML; durable at return.
pub(crate) fn replace_toml(
    disk: &dyn Disk,
    name: &str,
    value: &impl Serialize,
) -> Result<(), StorageError> {
    let text = toml::to_string(value)
        .map_err(|error| StorageError::Mismatched { detail: error.to_string() })?;
    replace(disk, name, text.as_bytes()).map_err(StorageError::Disk)
}

/// Removes a file, where it is there; durable at return.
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
    use crate::failing_disk::FailingDisk;

    const NAME: &str = "file";

    /// Of the calls that change the disk the one after so many finds no room, and no other.
    fn with_room_but_after(calls: usize, write: impl FnOnce(&dyn Disk) -> io::Result<()>) -> bool {
        let directory = tempfile::tempdir().unwrap();
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(directory.path()).unwrap());
        replace(&*disk, NAME, b"same").unwrap();
        let written = write(&FailingDisk::once_after(disk, calls));
        assert!(written.as_ref().err().is_none_or(is_full), "{written:?}");
        written.is_ok()
    }

    #[test]
    fn a_file_that_says_the_same_needs_no_room_and_its_name_a_sync_that_has_not_failed() {
        let ensure_same = |disk: &dyn Disk| ensure(disk, NAME, b"same");
        // Create, write, sync, rename, and sync of the name.
        let found = [0, 1, 2, 3, 4].map(|calls| with_room_but_after(calls, ensure_same));
        assert_eq!(found, [true, true, true, true, false]);
        assert!(!with_room_but_after(0, |disk| ensure(disk, NAME, b"other")));
        assert!(!with_room_but_after(0, |disk| replace(disk, NAME, b"same")));
    }
}
