//! A real disk gives one process exclusive use of a file system directory.
//!
//! It holds an `flock` until the disk and all its files are dropped, or until the process exits for any
//! reason.
//!
//! Directory handles stay open after first use, so a process without free descriptors can still sync them.

use std::{
    collections::BTreeMap,
    fs::{self, File, OpenOptions, TryLockError},
    io,
    os::unix::fs::{FileExt, MetadataExt as _},
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use thiserror::Error;

use super::log_file::LogFile;
use super::private::{create_directories, create_directory, file_options, make_data_private};
use super::{AtPath as _, Disk, DiskCapacity, DiskFile};
use crate::Exhausted;

/// The lock file. [`RealDisk::path`] refuses a leading dot, so no other file can have this name.
pub(crate) const LOCK_NAME: &str = ".lock";
/// The unit of a file's allocated blocks.
const BLOCK_BYTES: u64 = 512;

/// A locked file system directory.
#[derive(Debug)]
pub struct RealDisk {
    directory: PathBuf,
    lock: Arc<File>,
    /// The open directories by name. `""` is the root.
    folders: Mutex<BTreeMap<String, Arc<File>>>,
}

/// A failure to open a data directory.
#[derive(Debug, Error)]
pub enum DiskOpenError {
    /// Another process holds the lock.
    #[error("the data directory {} is in use by another process", directory.display())]
    Locked {
        /// The data directory.
        directory: PathBuf,
    },
    /// The file system is read-only.
    #[error(
        "the data directory {} is on a read-only file system; remount it read-write and restart",
        directory.display()
    )]
    ReadOnly {
        /// The data directory.
        directory: PathBuf,
    },
    /// Creating, opening or locking the directory failed.
    #[error("cannot open the data directory {}", directory.display())]
    Io {
        /// The data directory.
        directory: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
}

impl DiskOpenError {
    /// Returns the exhausted resource if a retry may succeed.
    pub fn exhausted(&self) -> Option<Exhausted> {
        match self {
            Self::Io { source, .. } => Exhausted::from_error(source),
            _ => None,
        }
    }
}

impl RealDisk {
    /// Creates the directory if it is missing, and locks it. Only the owner can access the files created in
    /// it.
    pub fn open(directory: impl Into<PathBuf>) -> Result<Self, DiskOpenError> {
        let directory = directory.into();
        let lock = match Self::lock_file(&directory) {
            Ok(lock) => lock,
            Err(error) if error.kind() == io::ErrorKind::ReadOnlyFilesystem => {
                return Err(DiskOpenError::ReadOnly { directory });
            }
            Err(source) => return Err(DiskOpenError::Io { directory, source }),
        };
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Err(DiskOpenError::Locked { directory }),
            Err(TryLockError::Error(source)) => {
                return Err(DiskOpenError::Io { directory, source });
            }
        }
        make_data_private(&directory);
        Ok(Self { directory, lock: Arc::new(lock), folders: Mutex::default() })
    }

    fn lock_file(directory: &Path) -> io::Result<File> {
        if !directory.is_dir() {
            create_directories(directory)?;
            sync_parent(directory)?;
        }
        let path = directory.join(LOCK_NAME);
        file_options().create(true).truncate(false).open(&path).at(&path)
    }

    /// Returns the cached handle of a directory, opening it on first use.
    fn folder(&self, name: &str) -> io::Result<Arc<File>> {
        let mut folders = self.folders.lock();
        if let Some(folder) = folders.get(name) {
            return Ok(Arc::clone(folder));
        }
        let path = self.folder_path(name)?;
        let folder = Arc::new(File::open(&path).at(&path)?);
        folders.insert(name.to_owned(), Arc::clone(&folder));
        Ok(folder)
    }

    /// Resolves a name. Names come from our own code, but any that could escape the directory is still
    /// refused.
    fn path(&self, name: &str) -> io::Result<PathBuf> {
        if name.split('/').count() > 2 || !name.split('/').all(is_plain) {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                format!("invalid file name {name:?}"),
            ));
        }
        Ok(self.directory.join(name))
    }

    fn folder_path(&self, folder: &str) -> io::Result<PathBuf> {
        if folder.is_empty() { Ok(self.directory.clone()) } else { self.path(folder) }
    }

    fn file(&self, name: &str, options: &OpenOptions) -> io::Result<RealFile> {
        let path = self.path(name)?;
        let file = options.open(&path).at(&path)?;
        Ok(RealFile { file, path, _lock: Arc::clone(&self.lock) })
    }
}

impl Disk for RealDisk {
    fn capacity(&self) -> Option<DiskCapacity> {
        let found = rustix::fs::fstatvfs(&*self.lock).ok()?;
        // Some network file systems report no blocks at all.
        Some(DiskCapacity::from(&found)).filter(|capacity| capacity.total_bytes > 0)
    }

    fn allocated_bytes(&self, name: &str) -> io::Result<u64> {
        let path = self.path(name)?;
        Ok(fs::metadata(&path).at(&path)?.blocks() * BLOCK_BYTES)
    }

    fn boot_id(&self) -> Option<String> {
        fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()
    }

    fn create_folder(&self, folder: &str) -> io::Result<()> {
        let path = self.path(folder)?;
        if !path.is_dir() {
            create_directory(&path).at(&path)?;
        }
        self.sync_dir("")
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        let file = self.file(name, file_options().read(true).create_new(true))?;
        Ok(Arc::new(file))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(self.file(name, OpenOptions::new().read(true).write(true))?))
    }

    fn open_log(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        let file = self.file(name, OpenOptions::new().read(true).write(true))?;
        Ok(Arc::new(LogFile::open(&self.path(name)?, file)?))
    }

    fn exists(&self, name: &str) -> io::Result<bool> {
        let path = self.path(name)?;
        Ok(path.try_exists().at(&path)? && path.is_file())
    }

    fn list(&self, folder: &str) -> io::Result<Vec<String>> {
        let path = self.folder_path(folder)?;
        let mut names = Vec::new();
        for entry in fs::read_dir(&path).at(&path)? {
            let entry = entry.at(&path)?;
            if let Ok(name) = entry.file_name().into_string()
                && is_plain(&name)
                && entry.file_type().at(&entry.path())?.is_file()
            {
                names.push(name);
            }
        }
        names.sort_unstable();
        Ok(names)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        let path = self.path(name)?;
        fs::remove_file(&path).at(&path)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let to = self.path(to)?;
        fs::rename(self.path(from)?, &to).at(&to)
    }

    fn sync_dir(&self, folder: &str) -> io::Result<()> {
        self.folder(folder)?.sync_all().at(&self.folder_path(folder)?)
    }
}

#[derive(Debug)]
pub(super) struct RealFile {
    file: File,
    pub(super) path: PathBuf,
    /// Keeps the directory locked while the file is open.
    _lock: Arc<File>,
}

#[cfg(test)]
impl RealFile {
    pub(super) fn unlocked(file: File) -> Self {
        Self { _lock: Arc::new(file.try_clone().unwrap()), file, path: PathBuf::new() }
    }
}

impl DiskFile for RealFile {
    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        self.file.read_exact_at(bytes, offset).at(&self.path)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.file.write_all_at(bytes, offset).at(&self.path)
    }

    fn set_len(&self, len_bytes: u64) -> io::Result<()> {
        self.file.set_len(len_bytes).at(&self.path)
    }

    fn len_bytes(&self) -> io::Result<u64> {
        Ok(self.file.metadata().at(&self.path)?.len())
    }

    fn sync_data(&self) -> io::Result<()> {
        self.file.sync_data().at(&self.path)
    }
}

fn is_plain(part: &str) -> bool {
    !part.is_empty()
        && !part.starts_with('.')
        && part.bytes().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'-' | b'_'))
}

/// Makes the directory entry of `path` durable.
pub fn sync_parent(path: &Path) -> io::Result<()> {
    match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => File::open(parent)?.sync_all(),
        _ => File::open(".")?.sync_all(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_opening_is_refused_until_the_last_file_is_closed() {
        let directory = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(directory.path()).unwrap();
        let file = disk.create("a").unwrap();
        drop(disk);
        let refused = RealDisk::open(directory.path()).unwrap_err();
        assert!(matches!(refused, DiskOpenError::Locked { .. }));
        assert!(refused.to_string().contains("in use by another process"));
        drop(file);
        RealDisk::open(directory.path()).unwrap();
    }

    #[test]
    fn every_error_names_its_path() {
        let directory = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(directory.path()).unwrap();
        let file = disk.create("a").unwrap();
        for (name, error) in [
            ("a", disk.create("a").err()),
            ("a", disk.create_folder("a").err()),
            ("a", file.read_exact_at(&mut [0], 0).err()),
            ("a", file.write_all_at(&[0], u64::MAX).err()),
            ("a/b", disk.exists("a/b").err()),
            ("b", disk.open("b").err()),
            ("b", disk.open_log("b").err()),
            ("b", disk.list("b").err()),
            ("b", disk.remove("b").err()),
            ("b", disk.sync_dir("b").err()),
            ("b/c", disk.rename("a", "b/c").err()),
        ] {
            let text = error.unwrap().to_string();
            let path = directory.path().join(name);
            assert!(text.starts_with(&format!("{}: ", path.display())), "{text}");
        }
    }

    #[test]
    fn escaping_and_hidden_names_are_refused() {
        let directory = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(directory.path()).unwrap();
        for name in ["", "..", "../a", "/a", "a/", "a/../b", "a/b/c", ".lock", "a b", "a\0"] {
            assert_eq!(
                disk.create(name).unwrap_err().kind(),
                io::ErrorKind::InvalidInput,
                "{name}"
            );
        }
    }

    #[test]
    fn files_are_made_listed_renamed_and_removed() {
        let directory = tempfile::tempdir().unwrap();
        let disk = RealDisk::open(directory.path().join("new")).unwrap();
        disk.create_folder("f").unwrap();
        disk.create_folder("f").unwrap();
        let file = disk.create("f/b").unwrap();
        assert_eq!(disk.create("f/b").unwrap_err().kind(), io::ErrorKind::AlreadyExists);
        disk.create("f/a").unwrap();
        assert_eq!(disk.list("f").unwrap(), ["a", "b"]);
        assert_eq!(disk.list("").unwrap(), Vec::<String>::new());

        file.write_all_at(b"xy", 2).unwrap();
        file.sync_data().unwrap();
        disk.rename("f/b", "f/a").unwrap();
        disk.sync_dir("f").unwrap();
        let mut bytes = [9; 4];
        disk.open("f/a").unwrap().read_exact_at(&mut bytes, 0).unwrap();
        assert_eq!(&bytes, b"\0\0xy");

        disk.remove("f/a").unwrap();
        assert!(!disk.exists("f/a").unwrap());
        assert_eq!(disk.open("f/a").unwrap_err().kind(), io::ErrorKind::NotFound);
        assert_eq!(file.len_bytes().unwrap(), 4);
    }
}
