//! A region keeps its [`Deciders`] in memory, and their notes in a file.
//!
//! A request that needs its note on disk writes all changed notes, so concurrent requests share one sync. A task
//! writes those that no request waits for.

use core::cell::RefCell;
use core::time::Duration;
use std::io;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, Semaphore};
use tokio::time::{Instant, sleep, timeout_at};
use tombolo_causality::RegionId;
use tombolo_replication::idempotency::IdempotencyKeyHash;
use tombolo_replication::idempotency::deciders::{Attempt, Decider, Deciders, StoredNote};
use tombolo_replication::leader::PerItem;
use tombolo_storage::database::DatabaseError;
use tombolo_storage::disk::Disk;
use tombolo_storage::{DeciderFile, DiskSpace, Exhausted, StorageError};

use crate::error::SubmitError;
use crate::host;
use crate::host::clock::{monotonic_ms, ms};

/// The pause between two writes of the task.
const WRITE_PAUSE: Duration = Duration::from_millis(100);
/// The pause after a write of the task has failed.
const FAILURE_PAUSE: Duration = Duration::from_secs(5);
/// The time between two rewrites, which remove expired notes. A restart lengthens a note's life by up to this much.
const AGING_INTERVAL: Duration = Duration::from_mins(10);

/// The deciders of one region's idempotency keys.
#[derive(Debug)]
pub struct DeciderNotes {
    deciders: Mutex<Deciders>,
    /// A node without the lease has none. Lock it before `deciders`.
    writer: Option<Mutex<Writer>>,
    /// The one permit to write. Requests wait for it, so that they block no thread.
    permit: Arc<Semaphore>,
    changed: Notify,
}

#[derive(Debug)]
struct Writer {
    file: DeciderFile,
    disk_space: Arc<DiskSpace>,
    /// True if the file may lack notes that were handed out.
    is_behind: bool,
}

/// The notes that one write stores.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    Changed,
    All,
}

/// A running [`Attempt`]. It is abandoned if it is dropped before [`Self::finish`].
#[derive(Debug)]
pub struct KeyedAttempt<'a> {
    notes: &'a Arc<DeciderNotes>,
    attempt: RefCell<Option<Attempt>>,
}

impl DeciderNotes {
    pub(crate) fn open(
        disk: &Arc<dyn Disk>,
        disk_space: &Arc<DiskSpace>,
    ) -> Result<Self, StorageError> {
        let (file, stored) = DeciderFile::open(disk)?;
        let writer = Writer { file, disk_space: Arc::clone(disk_space), is_behind: false };
        Ok(Self { writer: Some(Mutex::new(writer)), ..Self::copy_of(stored) })
    }

    /// Returns notes whose changes are never stored.
    pub(crate) fn copy_of(stored: Vec<StoredNote>) -> Self {
        Self {
            deciders: Mutex::new(Deciders::resume(stored, monotonic_ms())),
            writer: None,
            permit: Arc::new(Semaphore::new(1)),
            changed: Notify::new(),
        }
    }

    /// Returns true if no key has a note.
    pub fn is_empty(&self) -> bool {
        self.deciders().count() == 0
    }

    /// See [`Deciders::dropped`].
    pub fn dropped(&self) -> u64 {
        self.deciders().dropped()
    }

    /// Returns the peer that is noted for `key`.
    pub fn peer_of(&self, key: IdempotencyKeyHash) -> Option<RegionId> {
        self.deciders().peer_of(key, monotonic_ms())
    }

    /// Returns true if `key` has a note or a running attempt.
    pub fn knows(&self, key: IdempotencyKeyHash) -> bool {
        self.deciders().knows(key, monotonic_ms())
    }

    /// Returns true if some note names `peer`.
    pub(crate) fn names(&self, peer: RegionId) -> bool {
        self.deciders().names(peer)
    }

    /// Begins an attempt with distinct `keys`, whose notes last for `life`.
    pub fn begin(
        self: &Arc<Self>,
        keys: PerItem<IdempotencyKeyHash>,
        life: Duration,
    ) -> KeyedAttempt<'_> {
        let now_ms = monotonic_ms();
        let attempt = self.deciders().begin(keys, ms(life), now_ms);
        #[cfg(feature = "planted-bugs")]
        crate::planted::forget_deciders(&mut self.deciders(), &attempt);
        KeyedAttempt { notes: self, attempt: RefCell::new(Some(attempt)) }
    }

    /// Stores and ages the notes, until its thread ends.
    pub(crate) async fn run(self: Arc<Self>) {
        let mut aged_at = Instant::now();
        let mut has_failed = false;
        loop {
            if !has_failed {
                timeout_at(aged_at + AGING_INTERVAL, self.changed.notified()).await.ok();
            }
            let mut extent = Extent::Changed;
            if aged_at.elapsed() >= AGING_INTERVAL {
                aged_at = Instant::now();
                extent = Extent::All;
            }
            let stored = self.store(extent).await;
            if let (Err(cause), false) = (&stored, has_failed) {
                tracing::warn!(%cause, "cannot store the deciders of idempotency keys; retrying");
            }
            has_failed = stored.is_err();
            sleep(if has_failed { FAILURE_PAUSE } else { WRITE_PAUSE }).await;
        }
    }

    async fn store(self: &Arc<Self>, extent: Extent) -> Result<(), SubmitError> {
        let permit = Arc::clone(&self.permit).acquire_owned().await;
        let permit = permit.map_err(|_| SubmitError::Stopping)?;
        let Some(writer) = &self.writer else { return Ok(()) };
        let changed = {
            let mut writer = writer.lock();
            let changed = self.deciders().take_changed(monotonic_ms());
            let is_aging = extent == Extent::All && !(writer.file.is_empty() && self.is_empty());
            let needs_rewrite = writer.is_behind || is_aging;
            if changed.is_empty() && !needs_rewrite {
                return Ok(());
            }
            writer.is_behind = true;
            if let Some(exhausted) = writer.disk_space.exhausted() {
                return Err(exhausted.into());
            }
            Some(changed).filter(|_| !needs_rewrite)
        };
        let notes = Arc::clone(self);
        let written = host::blocking(move || {
            let _permit = permit;
            notes.write(changed.as_deref())
        });
        written.await.map_err(|_| SubmitError::Stopping)?.map_err(|error| refusal(&error))
    }

    /// Appends the `changed` notes, or writes all anew. It blocks.
    fn write(&self, changed: Option<&[StoredNote]>) -> io::Result<()> {
        let Some(writer) = &self.writer else { return Ok(()) };
        let mut writer = writer.lock();
        let live = self.deciders().count();
        if !changed.map_or(Ok(false), |changed| writer.file.append(changed, live))? {
            let all = self.deciders().take_all(monotonic_ms());
            writer.file.replace(&all)?;
        }
        writer.is_behind = false;
        Ok(())
    }

    fn deciders(&self) -> MutexGuard<'_, Deciders> {
        self.deciders.lock()
    }
}

impl KeyedAttempt<'_> {
    /// Returns the peer that an earlier attempt may have reached.
    pub fn peer(&self) -> Option<RegionId> {
        self.with(|deciders, attempt, now_ms| deciders.peer(attempt, now_ms)).flatten()
    }

    /// See [`Deciders::choose`].
    pub fn choose(&self) -> Decider {
        self.with(Deciders::choose).unwrap_or(Decider::Here)
    }

    /// See [`Deciders::choose_here`].
    pub fn choose_here(&self) -> bool {
        self.with(Deciders::choose_here).unwrap_or(true)
    }

    /// See [`Deciders::pass_on`]. The caller must [store](Self::store) the note before it sends the write.
    pub fn pass_on(&self, peer: RegionId) -> bool {
        self.with(|deciders, attempt, now_ms| deciders.pass_on(attempt, peer, now_ms)) == Some(true)
    }

    /// See [`Deciders::note`]. The note is stored soon.
    pub fn note(&self, peer: RegionId) {
        self.with(|deciders, attempt, now_ms| deciders.note(attempt, peer, now_ms));
        self.notes.changed.notify_one();
    }

    /// See [`Deciders::withdraw`]. The end of a note is stored soon.
    pub fn withdraw(&self) {
        self.with(|deciders, attempt, _| deciders.withdraw(attempt));
        self.notes.changed.notify_one();
    }

    /// Withdraws the attempt, and waits until that is durable. A note that returned after a crash would send the retry
    /// of a batch to the peer, although this region has written some of it since.
    pub async fn withdraw_durably(&self) -> Result<(), SubmitError> {
        self.withdraw();
        self.notes.store(Extent::Changed).await
    }

    /// See [`Deciders::forget`].
    pub fn forget(&self) {
        self.with(|deciders, attempt, _| deciders.forget(attempt));
        self.notes.changed.notify_one();
    }

    /// Waits until the note of this attempt is durable. After an error the attempt is withdrawn.
    pub async fn store(&self) -> Result<(), SubmitError> {
        self.notes.store(Extent::Changed).await.inspect_err(|_| self.withdraw())
    }

    /// Ends the attempt, which has its answer.
    pub fn finish(&self) {
        if let Some(attempt) = self.attempt.take() {
            self.notes.deciders().end(attempt);
        }
    }

    /// Returns `None` once the attempt has finished.
    fn with<T>(&self, call: impl FnOnce(&mut Deciders, &mut Attempt, u64) -> T) -> Option<T> {
        let now_ms = monotonic_ms();
        let mut attempt = self.attempt.borrow_mut();
        Some(call(&mut self.notes.deciders(), attempt.as_mut()?, now_ms))
    }
}

impl Drop for KeyedAttempt<'_> {
    fn drop(&mut self) {
        if let Some(attempt) = self.attempt.take() {
            self.notes.deciders().abandon(attempt, monotonic_ms());
        }
    }
}

/// Returns the refusal of a write whose note cannot be stored.
fn refusal(error: &io::Error) -> SubmitError {
    if let Some(exhausted) = Exhausted::from_error(error) {
        return exhausted.into();
    }
    match error.get_ref().and_then(|cause| cause.downcast_ref::<DatabaseError>()) {
        Some(cause) => cause.clone().into(),
        None => SubmitError::NotNoted { detail: error.to_string() },
    }
}
