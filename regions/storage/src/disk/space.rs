//! This module makes writes wait for disk space instead of failing.
//!
//! ```text
//!  state file ── write ──▶ no space ──▶ waits and writes again ──▶ continues
//!  journal ─── prepare ──▶ no space ──▶ holds a Shortage, tries again
//!                                           └──▶ is_short: new writes are refused
//! ```
//!
//! One failed write disables redb until it is reopened, so its writes retry here. Repeating a write is safe;
//! a sync is never repeated. While the region starts or stops, writes fail instead of waiting. A shortage of
//! file descriptors is handled in the same way. A failed read also disables redb, and raises the [`ReadAlarm`] at
//! once.
//!
//! These writers do not measure free space. They discover a shortage by failing.

use core::sync::atomic::{AtomicUsize, Ordering};
use core::time::Duration;
use std::io;
use std::sync::Arc;

use parking_lot::{Condvar, Mutex};

use crate::disk::{Disk, DiskFile};
use crate::{Exhausted, ReadAlarm};

/// The delay between attempts on a full disk.
pub const SPACE_RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// The shortage state that all writers of one disk share.
#[derive(Debug, Default)]
pub struct DiskSpace {
    /// The number of writers waiting for space or descriptors.
    waiters: AtomicUsize,
    /// The number of writers waiting for space.
    space_waiters: AtomicUsize,
    /// True if writers may wait.
    waits: Mutex<bool>,
    changed: Condvar,
}

/// A guard that reports a resource as exhausted until it is dropped.
#[derive(Debug)]
pub struct DiskShortage {
    disk_space: Arc<DiskSpace>,
    resource: Exhausted,
}

impl DiskSpace {
    /// Returns true if a writer is waiting, so that new writes should be refused.
    pub fn is_short(&self) -> bool {
        self.waiters.load(Ordering::Acquire) > 0
    }

    /// Returns the resource that writers are waiting for. Space takes precedence.
    pub fn exhausted(&self) -> Option<Exhausted> {
        if !self.is_short() {
            None
        } else if self.space_waiters.load(Ordering::Acquire) > 0 {
            Some(Exhausted::Space)
        } else {
            Some(Exhausted::Descriptors)
        }
    }

    /// Makes writers wait on a full disk. Until this call they fail.
    pub fn enable_waiting(&self) {
        *self.waits.lock() = true;
    }

    /// Makes current and future writers fail instead of waiting.
    pub fn disable_waiting(&self) {
        *self.waits.lock() = false;
        self.changed.notify_all();
    }

    /// Returns true if writers wait on a full disk.
    pub fn waits(&self) -> bool {
        *self.waits.lock()
    }

    /// Reports a resource as exhausted until the returned guard is dropped.
    pub fn shortage(self: &Arc<Self>, resource: Exhausted) -> DiskShortage {
        if resource == Exhausted::Space {
            self.space_waiters.fetch_add(1, Ordering::AcqRel);
        }
        if self.waiters.fetch_add(1, Ordering::AcqRel) == 0 {
            tracing::error!("{resource}; refusing writes, still serving reads");
        }
        DiskShortage { disk_space: Arc::clone(self), resource }
    }

    /// Retries `attempt` while a resource is exhausted and waiting is enabled. Blocks.
    pub(crate) fn retry<T>(
        self: &Arc<Self>,
        mut attempt: impl FnMut() -> io::Result<T>,
    ) -> io::Result<T> {
        let mut shortage = None;
        loop {
            let (error, resource) = match attempt() {
                Ok(done) => return Ok(done),
                Err(error) => match Exhausted::from_error(&error) {
                    Some(resource) => (error, resource),
                    None => return Err(error),
                },
            };
            let mut waits = self.waits.lock();
            if !*waits {
                return Err(error);
            }
            shortage.get_or_insert_with(|| self.shortage(resource));
            self.changed.wait_for(&mut waits, SPACE_RETRY_INTERVAL);
        }
    }
}

impl Drop for DiskShortage {
    fn drop(&mut self) {
        if self.resource == Exhausted::Space {
            self.disk_space.space_waiters.fetch_sub(1, Ordering::AcqRel);
        }
        if self.disk_space.waiters.fetch_sub(1, Ordering::AcqRel) == 1 {
            tracing::info!("storage is available again; accepting writes");
        }
    }
}

/// The state file's disk: writes wait for space, and failed reads raise the alarm.
#[derive(Clone, Debug)]
pub(crate) struct WaitingDisk {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) disk_space: Arc<DiskSpace>,
    pub(crate) alarm: ReadAlarm,
}

impl WaitingDisk {
    fn file(&self, file: Arc<dyn DiskFile>) -> Arc<dyn DiskFile> {
        Arc::new(WaitingFile {
            file,
            disk_space: Arc::clone(&self.disk_space),
            alarm: self.alarm.clone(),
        })
    }
}

impl Disk for WaitingDisk {
    fn boot_id(&self) -> Option<String> {
        self.disk.boot_id()
    }

    fn create_folder(&self, folder: &str) -> io::Result<()> {
        self.disk.create_folder(folder)
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        self.disk.create(name).map(|file| self.file(file))
    }

    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        self.disk_space.retry(|| self.disk.open(name)).map(|file| self.file(file))
    }

    fn exists(&self, name: &str) -> io::Result<bool> {
        self.disk.exists(name)
    }

    fn list(&self, folder: &str) -> io::Result<Vec<String>> {
        self.disk.list(folder)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.disk_space.retry(|| self.disk.remove(name))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.disk.rename(from, to)
    }

    fn sync_dir(&self, folder: &str) -> io::Result<()> {
        self.disk.sync_dir(folder)
    }
}

#[derive(Debug)]
struct WaitingFile {
    file: Arc<dyn DiskFile>,
    disk_space: Arc<DiskSpace>,
    alarm: ReadAlarm,
}

impl DiskFile for WaitingFile {
    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        self.file.read_exact_at(bytes, offset).inspect_err(|error| self.alarm.raise(error))
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.disk_space.retry(|| self.file.write_all_at(bytes, offset))
    }

    fn set_len(&self, len_bytes: u64) -> io::Result<()> {
        self.disk_space.retry(|| self.file.set_len(len_bytes))
    }

    fn len_bytes(&self) -> io::Result<u64> {
        self.file.len_bytes()
    }

    fn sync_data(&self) -> io::Result<()> {
        self.file.sync_data()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::exhausted::is_full;

    fn full() -> io::Error {
        io::ErrorKind::StorageFull.into()
    }

    #[test]
    fn a_full_disk_fails_unless_waiting_is_enabled() {
        let disk_space = Arc::new(DiskSpace::default());
        let error = disk_space.retry(|| Err::<(), _>(full())).unwrap_err();
        assert!(is_full(&error) && !disk_space.is_short());
    }

    #[test]
    fn a_shortage_lasts_while_a_writer_waits() {
        let disk_space = Arc::new(DiskSpace::default());
        disk_space.enable_waiting();
        let mut attempts = 0;
        let done = disk_space.retry(|| {
            attempts += 1;
            assert_eq!(disk_space.is_short(), attempts > 1);
            if attempts == 1 { Err(full()) } else { Ok(attempts) }
        });
        assert_eq!(done.unwrap(), 2);
        assert!(!disk_space.is_short());
    }

    #[test]
    fn space_is_reported_before_descriptors() {
        let disk_space = Arc::new(DiskSpace::default());
        assert_eq!(disk_space.exhausted(), None);
        let descriptors = disk_space.shortage(Exhausted::Descriptors);
        assert_eq!(disk_space.exhausted(), Some(Exhausted::Descriptors));
        let space = disk_space.shortage(Exhausted::Space);
        assert_eq!(disk_space.exhausted(), Some(Exhausted::Space));
        drop(space);
        assert_eq!(disk_space.exhausted(), Some(Exhausted::Descriptors));
        drop(descriptors);
        assert_eq!(disk_space.exhausted(), None);
    }

    /// A file that is full for its first two writes, its first two resizes and every sync.
    #[derive(Debug, Default)]
    struct BrieflyFullFile {
        writes: AtomicUsize,
        resizes: AtomicUsize,
    }

    impl BrieflyFullFile {
        fn count(calls: &AtomicUsize) -> io::Result<()> {
            if calls.fetch_add(1, Ordering::Relaxed) < 2 { Err(full()) } else { Ok(()) }
        }
    }

    impl DiskFile for BrieflyFullFile {
        fn read_exact_at(&self, _: &mut [u8], _: u64) -> io::Result<()> {
            Ok(())
        }

        fn write_all_at(&self, _: &[u8], _: u64) -> io::Result<()> {
            Self::count(&self.writes)
        }

        fn set_len(&self, _: u64) -> io::Result<()> {
            Self::count(&self.resizes)
        }

        fn len_bytes(&self) -> io::Result<u64> {
            Ok(0)
        }

        fn sync_data(&self) -> io::Result<()> {
            Err(full())
        }
    }

    #[test]
    fn writes_and_resizes_are_retried_but_syncs_are_not() {
        let disk_space = Arc::new(DiskSpace::default());
        disk_space.enable_waiting();
        let inner = Arc::new(BrieflyFullFile::default());
        let file = WaitingFile { file: inner.clone(), disk_space, alarm: ReadAlarm::default() };
        file.write_all_at(b"a", 0).unwrap();
        file.set_len(1).unwrap();
        assert_eq!(inner.writes.load(Ordering::Relaxed), 3);
        assert_eq!(inner.resizes.load(Ordering::Relaxed), 3);
        assert!(is_full(&file.sync_data().unwrap_err()));
    }

    #[test]
    fn other_errors_are_not_retried() {
        let disk_space = Arc::new(DiskSpace::default());
        disk_space.enable_waiting();
        let error = disk_space.retry(|| Err::<(), _>(io::Error::other("broken"))).unwrap_err();
        assert_eq!(error.to_string(), "broken");
    }

    #[test]
    fn disabling_waiting_fails_a_waiting_writer() {
        let disk_space = Arc::new(DiskSpace::default());
        disk_space.enable_waiting();
        let waiting = {
            let disk_space = Arc::clone(&disk_space);
            std::thread::spawn(move || {
                let shared = Arc::clone(&disk_space);
                disk_space.retry(|| {
                    shared.disable_waiting();
                    Err::<(), _>(full())
                })
            })
        };
        assert!(is_full(&waiting.join().unwrap().unwrap_err()));
        assert!(!disk_space.is_short() && !disk_space.waits());
    }
}
