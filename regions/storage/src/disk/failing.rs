//! This test disk becomes full after a set number of mutating calls, permanently or for one call. While it is
//! full, even removals fail.

use core::sync::atomic::{AtomicUsize, Ordering};
use std::io;
use std::sync::Arc;

use crate::disk::{Disk, DiskFile};

#[derive(Debug)]
pub(crate) struct FailingDisk {
    disk: Arc<dyn Disk>,
    budget: Arc<CallBudget>,
}

#[derive(Debug)]
struct FailingFile {
    file: Arc<dyn DiskFile>,
    budget: Arc<CallBudget>,
}

#[derive(Debug)]
struct CallBudget {
    remaining: AtomicUsize,
    /// The new budget after a refused call.
    calls_later: usize,
}

impl CallBudget {
    fn spend(&self) -> io::Result<()> {
        let spend = |calls: usize| calls.checked_sub(1);
        if self.remaining.fetch_update(Ordering::Relaxed, Ordering::Relaxed, spend).is_ok() {
            return Ok(());
        }
        self.remaining.store(self.calls_later, Ordering::Relaxed);
        Err(io::ErrorKind::StorageFull.into())
    }
}

impl FailingDisk {
    pub(crate) fn after(disk: Arc<dyn Disk>, calls: usize) -> Self {
        Self::new(disk, calls, 0)
    }

    pub(crate) fn once_after(disk: Arc<dyn Disk>, calls: usize) -> Self {
        Self::new(disk, calls, usize::MAX)
    }

    fn new(disk: Arc<dyn Disk>, calls: usize, calls_later: usize) -> Self {
        Self {
            disk,
            budget: Arc::new(CallBudget { remaining: AtomicUsize::new(calls), calls_later }),
        }
    }

    pub(crate) fn allow(&self, calls: usize) {
        self.budget.remaining.store(calls, Ordering::Relaxed);
    }

    fn file(&self, file: Arc<dyn DiskFile>) -> Arc<dyn DiskFile> {
        Arc::new(FailingFile { file, budget: Arc::clone(&self.budget) })
    }
}

impl Disk for FailingDisk {
    fn boot_id(&self) -> Option<String> {
        self.disk.boot_id()
    }

    fn create_folder(&self, folder: &str) -> io::Result<()> {
        self.budget.spend()?;
        self.disk.create_folder(folder)
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        self.budget.spend()?;
        self.disk.create(name).map(|file| self.file(file))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        self.disk.open(name).map(|file| self.file(file))
    }

    fn exists(&self, name: &str) -> io::Result<bool> {
        self.disk.exists(name)
    }

    fn list(&self, folder: &str) -> io::Result<Vec<String>> {
        self.disk.list(folder)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.budget.spend()?;
        self.disk.remove(name)
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.budget.spend()?;
        self.disk.rename(from, to)
    }

    fn sync_dir(&self, folder: &str) -> io::Result<()> {
        self.budget.spend()?;
        self.disk.sync_dir(folder)
    }
}

impl DiskFile for FailingFile {
    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        self.file.read_exact_at(bytes, offset)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.budget.spend()?;
        self.file.write_all_at(bytes, offset)
    }

    fn set_len(&self, len_bytes: u64) -> io::Result<()> {
        self.budget.spend()?;
        self.file.set_len(len_bytes)
    }

    fn len_bytes(&self) -> io::Result<u64> {
        self.file.len_bytes()
    }

    fn sync_data(&self) -> io::Result<()> {
        self.budget.spend()?;
        self.file.sync_data()
    }
}
