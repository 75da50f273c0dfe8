//! The disk traits give storage access to one directory.
//!
//! The journal and the state do all I/O through [`Disk`] and [`DiskFile`], so a simulated disk with torn
//! writes, lost syncs and errors can replace [`RealDisk`]. The contract is the weakest that POSIX allows. A
//! write is volatile until [`DiskFile::sync_data`] returns. A created, renamed or removed name is volatile
//! until [`Disk::sync_dir`] returns for its folder. A power cut may keep all, some or none of the volatile
//! data.
//!
//! Names are relative: `file` or `folder/file`. Deliberately absent: permissions, links, memory maps and
//! asynchronous I/O.

mod copy_on_write;
pub(crate) mod exhausted;
#[cfg(test)]
pub(crate) mod failing;
mod log_file;
mod metadata;
mod private;
mod real;
pub(crate) mod space;
pub(crate) mod suspect;

use std::fmt::Debug;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustix::fs::StatVfs;

pub use copy_on_write::CopyOnWriteDisk;
pub use metadata::MetadataDisk;
pub(crate) use private::{create_directory, make_private};
pub(crate) use real::LOCK_NAME;
pub use real::{DiskOpenError, RealDisk, sync_parent};

/// The folders of a data directory that belong to other spaces: their copies, and their witnesses.
pub const SPACE_FOLDERS: [&str; 2] = ["spaces", "witnesses"];

/// The most data that background work writes per sync. Clients wait for journal syncs, which queue behind it.
pub(crate) const SYNC_CHUNK_BYTES: u64 = 256 << 10;

/// A directory that belongs to one process.
pub trait Disk: Send + Sync + Debug {
    /// Creates `folder` if it is missing; durable at return.
    fn create_folder(&self, folder: &str) -> io::Result<()>;

    /// Creates an empty file. Fails with `AlreadyExists` if the name is taken.
    fn create(&self, name: &str) -> io::Result<Arc<dyn DiskFile>>;

    /// Opens a file for reading and writing. Fails with `NotFound` if it is missing.
    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>>;

    /// Opens a file for small sequential writes, each followed by a sync. A write may zero the bytes after
    /// it, up to the next multiple of 4 KiB.
    fn open_log(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        self.open(name)
    }

    /// Returns true if the file exists.
    fn exists(&self, name: &str) -> io::Result<bool>;

    /// Lists the file names in `folder` in ascending order, without the folder prefix. `""` is the root.
    fn list(&self, folder: &str) -> io::Result<Vec<String>>;

    /// Unlinks a file. Open handles can still read it.
    fn remove(&self, name: &str) -> io::Result<()>;

    /// Atomically renames a file within its folder, replacing any file named `to`.
    fn rename(&self, from: &str, to: &str) -> io::Result<()>;

    /// Makes the entries of `folder` durable. `""` is the root.
    fn sync_dir(&self, folder: &str) -> io::Result<()>;

    /// Returns an id that changes whenever the machine boots, or `None` if it is unknown.
    fn boot_id(&self) -> Option<String>;

    /// Returns the size of the file system, or `None` if it is unknown.
    fn capacity(&self) -> Option<DiskCapacity> {
        None
    }

    /// Returns the space that a file takes. Its holes take none.
    fn allocated_bytes(&self, name: &str) -> io::Result<u64> {
        self.open(name)?.len_bytes()
    }
}

/// The space of a file system, without the blocks that it reserves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskCapacity {
    /// The whole space.
    pub total_bytes: u64,
    /// The part that no file takes.
    pub free_bytes: u64,
}

impl From<&StatVfs> for DiskCapacity {
    fn from(found: &StatVfs) -> Self {
        let blocks = found.f_blocks.saturating_sub(found.f_bfree).saturating_add(found.f_bavail);
        Self {
            total_bytes: blocks.saturating_mul(found.f_frsize),
            free_bytes: found.f_bavail.saturating_mul(found.f_frsize),
        }
    }
}

/// An open file. It has no cursor, so threads can share it.
///
/// Calls on disjoint ranges may run concurrently. A read that overlaps a write may see any mix of old and new
/// bytes.
pub trait DiskFile: Send + Sync + Debug {
    /// Fills `bytes` from `offset`. Fails with `UnexpectedEof` if the file is too short.
    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()>;

    /// Writes all of `bytes` at `offset`, extending the file if needed. Gaps read as zeros. After an error,
    /// any part may have been written.
    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;

    /// Truncates the file or extends it with zeros.
    fn set_len(&self, len_bytes: u64) -> io::Result<()>;

    /// Returns the length of the file.
    fn len_bytes(&self) -> io::Result<u64>;

    /// Makes the content and the length durable. Never retry after an error: writes since the last success
    /// may be lost, even if a later sync succeeds.
    fn sync_data(&self) -> io::Result<()>;
}

#[derive(Debug, thiserror::Error)]
#[error("{}: {source}", path.display())]
struct FileError {
    path: PathBuf,
    source: io::Error,
}

/// Adds a path to the error of a file operation, because the operating system's errors name no file.
pub(crate) trait AtPath {
    /// Keeps the error's kind. [`original`] returns the rest.
    #[must_use]
    fn at(self, path: &Path) -> Self;
}

impl<T> AtPath for io::Result<T> {
    fn at(self, path: &Path) -> Self {
        self.map_err(|source| {
            io::Error::new(source.kind(), FileError { path: path.into(), source })
        })
    }
}

/// Returns the error without its path, and so with its number.
pub(crate) fn original(error: &io::Error) -> &io::Error {
    let named = error.get_ref().and_then(|inner| inner.downcast_ref::<FileError>());
    named.map_or(error, |named| &named.source)
}
