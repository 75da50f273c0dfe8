//! This module rewrites a directory's files after a failed sync.
//!
//! The kernel may mark unwritten pages as clean. Reads then succeed, later syncs skip the pages, and the next
//! power cut loses them ("Can Applications Recover from fsync Failures?", Rebello et al., 2020). So a failed
//! sync marks the directory, and the next process rewrites every file before trusting it.
//!
//! The marker needs no sync: a power cut that loses it also clears the page cache.

use std::io;
use std::sync::Arc;

use crate::disk::{Disk, DiskFile};

const MARKER: &str = "suspect";

const CHUNK_BYTES: u64 = 1 << 20;

/// Rewrites all files in `folders` if the directory is marked, and returns true if it was. The marker stays
/// on error.
pub(crate) fn rewrite_if_suspect(disk: &dyn Disk, folders: &[&str]) -> io::Result<bool> {
    if !disk.exists(MARKER)? {
        return Ok(false);
    }
    tracing::warn!("an fsync failed before this start; rewriting all data files");
    for folder in folders {
        for name in disk.list(folder)? {
            let name = if folder.is_empty() { name } else { format!("{folder}/{name}") };
            let file = disk.open(&name)?;
            rewrite(&*file)?;
            file.sync_data()?;
        }
        disk.sync_dir(folder)?;
    }
    disk.remove(MARKER)?;
    Ok(true)
}

fn rewrite(file: &dyn DiskFile) -> io::Result<()> {
    let length = file.len_bytes()?;
    let mut offset = 0;
    let mut chunk = Vec::new();
    while offset < length {
        let bytes = (length - offset).min(CHUNK_BYTES);
        chunk.resize(usize::try_from(bytes).map_err(io::Error::other)?, 0);
        file.read_exact_at(&mut chunk, offset)?;
        file.write_all_at(&chunk, offset)?;
        offset += bytes;
    }
    Ok(())
}

/// A disk that marks its directory as suspect when a file sync fails.
#[derive(Clone, Debug)]
pub(crate) struct SyncWatchDisk(pub(crate) Arc<dyn Disk>);

impl SyncWatchDisk {
    fn file(&self, file: Arc<dyn DiskFile>) -> Arc<dyn DiskFile> {
        Arc::new(SyncWatchFile { file, disk: Arc::clone(&self.0) })
    }
}

impl Disk for SyncWatchDisk {
    fn boot_id(&self) -> Option<String> {
        self.0.boot_id()
    }

    fn create_folder(&self, folder: &str) -> io::Result<()> {
        self.0.create_folder(folder)
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        self.0.create(name).map(|file| self.file(file))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        self.0.open(name).map(|file| self.file(file))
    }

    fn open_log(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        self.0.open_log(name).map(|file| self.file(file))
    }

    fn exists(&self, name: &str) -> io::Result<bool> {
        self.0.exists(name)
    }

    fn list(&self, folder: &str) -> io::Result<Vec<String>> {
        self.0.list(folder)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.0.remove(name)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.0.rename(from, to)
    }

    fn sync_dir(&self, folder: &str) -> io::Result<()> {
        self.0.sync_dir(folder)
    }
}

#[derive(Debug)]
struct SyncWatchFile {
    file: Arc<dyn DiskFile>,
    disk: Arc<dyn Disk>,
}

impl DiskFile for SyncWatchFile {
    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        self.file.read_exact_at(bytes, offset)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.file.write_all_at(bytes, offset)
    }

    fn set_len(&self, len_bytes: u64) -> io::Result<()> {
        self.file.set_len(len_bytes)
    }

    fn len_bytes(&self) -> io::Result<u64> {
        self.file.len_bytes()
    }

    fn sync_data(&self) -> io::Result<()> {
        let result = self.file.sync_data();
        if result.is_err()
            && let Err(error) = self.disk.create(MARKER)
            && error.kind() != io::ErrorKind::AlreadyExists
        {
            tracing::error!(%error, "an fsync failed, and the marker for the next start cannot be written");
        }
        result
    }
}
