//! This module makes writes wait for disk space instead of failing.
//!
//! ```text
//!  state file ── write ──▶ no room ──▶ waits and writes again ──▶ goes on
//!  journal ─── prepare ──▶ no room ──▶ holds a Shortage, tries again
//!                                          └──▶ is_short: nothing new is taken in
//! ```
//!
//! One failed write disables redb until it is reopened, so its writes retry here. Repeating a write is safe;
//! a sync is never repeated. While the region starts or stops, writes fail instead of waiting. A shortage of
//! file descriptors is handled in the same way. A failed read also disables redb, and raises the [`Alarm`] at
//! once.
//!
//! Deliberately absent: measuring free space. Writers discover a shortage by failing.

use core::sync::atomic::{AtomicUsize, Ordering};
use core::time::Duration;
use std::io;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};

use crate::disk::{Disk, DiskFile};
use crate::{Alarm, Exhausted};

/// The delay between attempts on a full disk.
pub const ROOM_SOUGHT_EVERY: Duration = Duration::from_millis(500);

/// The shortage state that all writers of one disk share.
#[derive(Debug, Default)]
pub struct Room {
    /// The number of writers waiting for space or descriptors.
    short: AtomicUsize,
    /// The number of writers waiting for space.
    short_of_space: AtomicUsize,
    /// True if writers may wait.
    waits: Mutex<bool>,
    changed: Condvar,
}

/// A guard that reports a resource as exhausted until it is dropped.
#[derive(Debug)]
pub struct Shortage {
    room: Arc<Room>,
    of: Exhausted,
}

impl Room {
    /// Returns true if a writer is waiting, so that new writes should be refused.
    pub fn is_short(&self) -> bool {
        self.short.load(Ordering::Acquire) > 0
    }

    /// Returns the resource that writers are waiting for. Space takes precedence.
    pub fn exhausted(&self) -> Option<Exhausted> {
        if !self.is_short() {
            None
        } else if self.short_of_space.load(Ordering::Acquire) > 0 {
            Some(Exhausted::Space)
        } else {
            Some(Exhausted::Descriptors)
        }
    }

    /// Makes writers wait on a full disk. Until this call they fail.
    pub fn wait_from_now_on(&self) {
        *self.lock() = true;
    }

    /// Makes current and future writers fail instead of waiting.
    pub fn give_up(&self) {
        *self.lock() = false;
        self.changed.notify_all();
    }

    /// Returns true if writers wait on a full disk.
    pub fn waits(&self) -> bool {
        *self.lock()
    }

    /// Reports a resource as exhausted until the returned guard is dropped.
    pub fn shortage(self: &Arc<Self>, of: Exhausted) -> Shortage {
        if of == Exhausted::Space {
            self.short_of_space.fetch_add(1, Ordering::AcqRel);
        }
        if self.short.fetch_add(1, Ordering::AcqRel) == 0 {
            tracing::error!("{of}: writes are refused until that changes, reads go on");
        }
        Shortage { room: Arc::clone(self), of }
    }

    /// Retries `attempt` while a resource is exhausted and waiting is enabled. Blocks.
    fn until_there_is<T>(
        self: &Arc<Self>,
        mut attempt: impl FnMut() -> io::Result<T>,
    ) -> io::Result<T> {
        let mut shortage = None;
        loop {
            let (error, of) = match attempt() {
                Ok(done) => return Ok(done),
                Err(error) => match Exhausted::by(&error) {
                    Some(of) => (error, of),
                    None => return Err(error),
                },
            };
            let waits = self.lock();
            if !*waits {
                return Err(error);
            }
            shortage.get_or_insert_with(|| self.shortage(of));
            drop(self.changed.wait_timeout(waits, ROOM_SOUGHT_EVERY));
        }
    }

    fn lock(&self) -> MutexGuard<'_, bool> {
        self.waits.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Shortage {
    fn drop(&mut self) {
        if self.of == Exhausted::Space {
            self.room.short_of_space.fetch_sub(1, Ordering::AcqRel);
        }
        if self.room.short.fetch_sub(1, Ordering::AcqRel) == 1 {
            tracing::info!("writes are taken again: nothing waits for the disk any more");
        }
    }
}

/// The state file's disk: writes wait for space, and failed reads raise the alarm.
#[derive(Debug)]
pub(crate) struct WaitingDisk {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) room: Arc<Room>,
    pub(crate) alarm: Alarm,
}

impl WaitingDisk {
    fn file(&self, file: Arc<dyn DiskFile>) -> Arc<dyn DiskFile> {
        Arc::new(WaitingFile { file, room: Arc::clone(&self.room), alarm: self.alarm.clone() })
    }
}

impl Disk for WaitingDisk {
    fn boot(&self) -> Option<String> {
        self.disk.boot()
    }

    fn create_folder(&self, folder: &str) -> io::Result<()> {
        self.disk.create_folder(folder)
    }

    fn create(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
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
        self.disk.remove(name)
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
    room: Arc<Room>,
    alarm: Alarm,
}

impl DiskFile for WaitingFile {
    fn read_exact_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        self.file.read_exact_at(bytes, offset).inspect_err(|error| self.alarm.raise(error))
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.room.until_there_is(|| self.file.write_all_at(bytes, offset))
    }

    fn set_len(&self, len_bytes: u64) -> io::Result<()> {
        self.room.until_there_is(|| self.file.set_len(len_bytes))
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
    use crate::exhausted::is_full;

    fn full() -> io::Error {
        io::ErrorKind::StorageFull.into()
    }

    #[test]
    fn a_full_disk_is_an_error_where_it_is_not_waited_for() {
        let room = Arc::new(Room::default());
        let error = room.until_there_is(|| Err::<(), _>(full())).unwrap_err();
        assert!(is_full(&error) && !room.is_short());
    }

    #[test]
    fn it_is_short_while_somebody_waits_and_no_longer() {
        let room = Arc::new(Room::default());
        room.wait_from_now_on();
        let mut attempts = 0;
        let done = room.until_there_is(|| {
            attempts += 1;
            assert_eq!(room.is_short(), attempts > 1);
            if attempts == 1 { Err(full()) } else { Ok(attempts) }
        });
        assert_eq!(done.unwrap(), 2);
        assert!(!room.is_short());
    }

    #[test]
    fn it_tells_what_is_used_up_and_a_full_disk_first() {
        let room = Arc::new(Room::default());
        assert_eq!(room.exhausted(), None);
        let descriptors = room.shortage(Exhausted::Descriptors);
        assert_eq!(room.exhausted(), Some(Exhausted::Descriptors));
        let space = room.shortage(Exhausted::Space);
        assert_eq!(room.exhausted(), Some(Exhausted::Space));
        drop(space);
        assert_eq!(room.exhausted(), Some(Exhausted::Descriptors));
        drop(descriptors);
        assert_eq!(room.exhausted(), None);
    }

    /// A file that is full for its first two writes, its first two resizes and every sync.
    #[derive(Debug, Default)]
    struct Scarce {
        writes: AtomicUsize,
        growths: AtomicUsize,
    }

    impl Scarce {
        fn count(calls: &AtomicUsize) -> io::Result<()> {
            if calls.fetch_add(1, Ordering::Relaxed) < 2 { Err(full()) } else { Ok(()) }
        }
    }

    impl DiskFile for Scarce {
        fn read_exact_at(&self, _: &mut [u8], _: u64) -> io::Result<()> {
            Ok(())
        }

        fn write_all_at(&self, _: &[u8], _: u64) -> io::Result<()> {
            Self::count(&self.writes)
        }

        fn set_len(&self, _: u64) -> io::Result<()> {
            Self::count(&self.growths)
        }

        fn len_bytes(&self) -> io::Result<u64> {
            Ok(0)
        }

        fn sync_data(&self) -> io::Result<()> {
            Err(full())
        }
    }

    #[test]
    fn writes_and_growth_wait_for_room_and_a_sync_is_never_repeated() {
        let room = Arc::new(Room::default());
        room.wait_from_now_on();
        let scarce = Arc::new(Scarce::default());
        let file = WaitingFile { file: scarce.clone(), room, alarm: Alarm::default() };
        file.write_all_at(b"a", 0).unwrap();
        file.set_len(1).unwrap();
        assert_eq!(scarce.writes.load(Ordering::Relaxed), 3);
        assert_eq!(scarce.growths.load(Ordering::Relaxed), 3);
        assert!(is_full(&file.sync_data().unwrap_err()));
    }

    #[test]
    fn another_error_is_not_waited_about() {
        let room = Arc::new(Room::default());
        room.wait_from_now_on();
        let error = room.until_there_is(|| Err::<(), _>(io::Error::other("broken"))).unwrap_err();
        assert_eq!(error.to_string(), "broken");
    }

    #[test]
    fn giving_up_ends_a_wait_with_its_error() {
        let room = Arc::new(Room::default());
        room.wait_from_now_on();
        let waiting = {
            let room = Arc::clone(&room);
            std::thread::spawn(move || {
                let gives_up = Arc::clone(&room);
                room.until_there_is(|| {
                    gives_up.give_up();
                    Err::<(), _>(full())
                })
            })
        };
        assert!(is_full(&waiting.join().unwrap().unwrap_err()));
        assert!(!room.is_short() && !room.waits());
    }
}
