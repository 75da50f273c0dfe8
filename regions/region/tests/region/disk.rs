//! This disk calls a test's hook before each read and each sync of a file.

use std::fmt;
use std::io;
use std::sync::Arc;

use parking_lot::Mutex;
use tombolo_storage::disk::{Disk, DiskFile};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Call {
    Read,
    Sync,
}

type Hook = Arc<dyn Fn(&str, Call) -> io::Result<()> + Send + Sync>;

/// A disk with a hook. Clones share both.
#[derive(Clone)]
pub(crate) struct WatchedDisk {
    disk: Arc<dyn Disk>,
    hook: Arc<Mutex<Hook>>,
}

struct WatchedFile {
    file: Arc<dyn DiskFile>,
    name: String,
    hook: Arc<Mutex<Hook>>,
}

impl WatchedDisk {
    /// Wraps `disk` with a hook that allows everything.
    pub(crate) fn new(disk: impl Disk + 'static) -> Self {
        Self { disk: Arc::new(disk), hook: Arc::new(Mutex::new(Arc::new(|_, _| Ok(())))) }
    }

    /// Sets the hook, which gets the file's name. An error from it fails the operation.
    pub(crate) fn set_hook(
        &self,
        hook: impl Fn(&str, Call) -> io::Result<()> + Send + Sync + 'static,
    ) {
        *self.hook.lock() = Arc::new(hook);
    }

    fn file(&self, name: &str, file: Arc<dyn DiskFile>) -> Arc<dyn DiskFile> {
        Arc::new(WatchedFile { file, name: name.to_owned(), hook: Arc::clone(&self.hook) })
    }
}

impl WatchedFile {
    fn run_hook(&self, call: Call) -> io::Result<()> {
        // Release the lock first: the hook may block or panic.
        let hook = Arc::clone(&self.hook.lock());
        hook(&self.name, call)
    }
}

impl fmt::Debug for WatchedDisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("WatchedDisk").field(&self.disk).finish()
    }
}

impl fmt::Debug for WatchedFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("WatchedFile").field(&self.name).finish()
    }
}

impl Disk for WatchedDisk {
    fn boot_id(&self) -> Option<String> {
        self.disk.boot_id()
    }

    fn create_folder(&self, folder: &str) -> io::Result<()> {
        self.disk.create_folder(folder)
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        self.disk.create(name).map(|file| self.file(name, file))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        self.disk.open(name).map(|file| self.file(name, file))
    }

    fn exists(&self, name: &str) -> io::Result<bool> {
        self.disk.exists(name)
    }

    fn list(&self, folder: &str) -> io::Result<Vec<String>> {
        self.disk.list(folder)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.disk.remove(name)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.disk.rename(from, to)
    }

    fn sync_dir(&self, folder: &str) -> io::Result<()> {
        self.disk.sync_dir(folder)
    }
}

impl DiskFile for WatchedFile {
    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        self.run_hook(Call::Read)?;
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
        self.run_hook(Call::Sync)?;
        self.file.sync_data()
    }
}
