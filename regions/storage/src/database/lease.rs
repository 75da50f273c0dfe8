//! The lease makes one node the writer of its region's database.
//!
//! The database checks the holder with every write, so no clock decides what is stored. Time matters only for what
//! the holder answers from memory. A candidate waits for one duration after it has seen a renewal. The holder trusts
//! that renewal for seven eighths of the duration, from before it was sent.
//!
//! ```text
//!  valid ── no renewal in time ──▶ lapsed ── two more durations ──▶ ended ◀── fenced
//!    ▲────────── renewal ────────────┘
//! ```
//!
//! A lapsed holder refuses clients and sends no frame to peers, so it cannot vote or answer a quorum beside its
//! successor. This needs a monotonic clock that runs during a freeze. If the clock stops, reads may be stale until
//! the next renewal.

mod candidate;
mod watch;

use core::time::Duration;
use std::sync::Arc;
use std::time::Instant;

use parking_lot::{Condvar, Mutex, MutexGuard};
use tombolo_causality::Incarnation;

pub use self::candidate::Candidate;
use crate::StorageError;
use crate::database::{
    Area, Database, DatabaseError, DatabaseReader, Fence, KeyValue, Page, Selection, StoredLease,
    TransactionIds, WriteSet,
};
use crate::disk::Disk;

/// The key of the last [`Renewal`]. It has a row of its own, so appends only share a lock and never update the lease.
const RENEWAL_KEY: [u8; 1] = [0];
const RENEWALS_PER_DURATION: u32 = 8;
/// A lease ends after it has been lapsed for this many durations.
const LAPSED_DURATIONS: u32 = 2;
/// The attempts of one call. Their pauses add up to about four durations.
const ATTEMPTS: u32 = 40;
const FIRST_PAUSE: Duration = Duration::from_millis(2);

/// The duration of a lease, and the clock that measures it.
#[derive(Clone, Copy, Debug)]
pub struct LeaseOptions {
    /// The time without a renewal after which another node takes over.
    pub duration: Duration,
    /// Reads a monotonic clock.
    pub now: fn() -> Instant,
    /// Blocks the thread between two attempts, as [`Lease::await_renewal`] does.
    pub pause: fn(&Lease, Duration),
}

impl LeaseOptions {
    /// Returns the time between two renewals.
    pub fn interval(&self) -> Duration {
        self.duration / RENEWALS_PER_DURATION
    }
}

/// The facts that a holder stores with each renewal.
#[derive(Debug, Default)]
pub(crate) struct Renewal {
    duration: Duration,
    /// The revision that this renewal gave the lease.
    revision: u64,
    /// The incarnation whose changes are all in the database, if the holder knows one.
    incarnation: Option<Incarnation>,
    /// The key of the last frame that is known to be durable.
    pub(crate) journal_key: Vec<u8>,
}

impl Renewal {
    /// Returns the last renewal and the lease's revision.
    pub(crate) fn read(database: &dyn Database) -> Result<(Self, u64), DatabaseError> {
        let page = database.read(Area::Nodes, Selection::Keys(&[RENEWAL_KEY.to_vec()]), 1)?;
        let renewal = page.entries.first().and_then(|(_, value)| Self::decode(value));
        Ok((renewal.unwrap_or_default(), page.revision))
    }

    fn decode(mut bytes: &[u8]) -> Option<Self> {
        let mut number = || Some(u64::from_be_bytes(bytes.split_off(..8)?.try_into().ok()?));
        Some(Self {
            duration: Duration::from_millis(number()?),
            revision: number()?,
            incarnation: match number()? {
                0 => None,
                id => Some(Incarnation(id)),
            },
            journal_key: bytes.to_vec(),
        })
    }

    fn to_writes(&self) -> WriteSet {
        let duration_ms = u64::try_from(self.duration.as_millis()).unwrap_or(u64::MAX);
        let numbers =
            [duration_ms, self.revision, self.incarnation.map_or(0, |Incarnation(id)| id)];
        let value = [numbers.map(u64::to_be_bytes).as_flattened(), &self.journal_key].concat();
        WriteSet { written: vec![(RENEWAL_KEY.to_vec(), value)], ..WriteSet::default() }
    }
}

/// One node's time as the holder. Its reads and writes repeat failed calls.
#[derive(Debug)]
pub struct Lease {
    database: Arc<dyn Database>,
    directory: Arc<dyn Disk>,
    holder: u64,
    options: LeaseOptions,
    status: Mutex<LeaseStatus>,
    renewed: Condvar,
}

#[derive(Debug)]
struct LeaseStatus {
    revision: u64,
    valid_until: Instant,
    /// The first attempt at the next revision. A candidate may have seen it, although it seemed to fail.
    renewing_since: Option<Instant>,
    journal_key: Vec<u8>,
    incarnation: Option<Incarnation>,
    /// The error of the last renewal.
    failure: Option<DatabaseError>,
    ended_by: Option<DatabaseError>,
}

impl Lease {
    /// Creates a lease that is lapsed until its first renewal.
    fn new(
        database: Arc<dyn Database>,
        directory: Arc<dyn Disk>,
        stored: StoredLease,
        options: LeaseOptions,
    ) -> Self {
        let status = LeaseStatus {
            revision: stored.revision,
            valid_until: (options.now)(),
            renewing_since: None,
            journal_key: Vec::new(),
            incarnation: None,
            failure: None,
            ended_by: None,
        };
        let status = Mutex::new(status);
        let renewed = Condvar::new();
        Self { database, directory, holder: stored.holder, options, status, renewed }
    }

    /// Returns the data directory of the holder's node.
    pub fn directory(&self) -> &Arc<dyn Disk> {
        &self.directory
    }

    /// Reads the use of the database's transaction ids, in one attempt.
    pub fn transaction_ids(&self) -> Result<Option<TransactionIds>, DatabaseError> {
        self.database.transaction_ids()
    }

    /// Returns the options.
    pub fn options(&self) -> LeaseOptions {
        self.options
    }

    /// Returns the incarnation whose changes are known to be all in the database. A new lease may have inherited one.
    pub fn incarnation(&self) -> Option<Incarnation> {
        self.status().incarnation
    }

    /// Names that incarnation in all later renewals, for the next holder.
    pub fn set_incarnation(&self, incarnation: Incarnation) {
        self.status().incarnation = Some(incarnation);
    }

    /// Succeeds if no other node can have taken over yet. Call it after reading what an answer rests on.
    pub fn check(&self) -> Result<(), DatabaseError> {
        let mut status = self.status();
        let now = (self.options.now)();
        if let Some(cause) = &status.ended_by {
            return Err(cause.clone());
        }
        if now < status.valid_until {
            return Ok(());
        }
        let late = || DatabaseError::Unavailable("the lease was not renewed in time".to_owned());
        let cause = status.failure.clone().unwrap_or_else(late);
        if now > status.valid_until + LAPSED_DURATIONS * self.options.duration {
            status.ended_by = Some(cause.clone());
        }
        Err(cause)
    }

    /// Returns true if the lease will never be valid again. The node must discard its memory of the region.
    pub fn has_ended(&self) -> bool {
        self.check().is_err() && self.status().ended_by.is_some()
    }

    /// Makes one attempt to renew the lease. Only one thread may do so.
    pub fn renew(&self) -> Result<(), DatabaseError> {
        let incarnation = self.incarnation();
        let journal_key = self.journal_key()?;
        let (revision, since) = {
            let mut status = self.status();
            (status.revision + 1, *status.renewing_since.get_or_insert_with(self.options.now))
        };
        let renewal =
            Renewal { duration: self.options.duration, revision, incarnation, journal_key };
        let fence = Fence { holder: self.holder, journal_key: &renewal.journal_key };
        let result = self.database.commit(fence, Area::Nodes, revision, &renewal.to_writes());
        let mut status = self.status();
        match &result {
            Ok(()) => {
                status.revision = revision;
                status.renewing_since = None;
                status.valid_until = since + (RENEWALS_PER_DURATION - 1) * self.options.interval();
                status.failure = None;
                self.renewed.notify_all();
            }
            Err(DatabaseError::Fenced) => {
                status.ended_by.get_or_insert(DatabaseError::Fenced);
            }
            Err(error) => status.failure = Some(error.clone()),
        }
        result
    }

    /// Blocks until the next renewal, which shows that the database is back, or until `timeout`.
    pub fn await_renewal(&self, timeout: Duration) {
        self.renewed.wait_for(&mut self.status(), timeout);
    }

    /// Ends the lease, unless it has ended before.
    pub fn end(&self, cause: DatabaseError) {
        self.status().ended_by.get_or_insert(cause);
    }

    /// Ends a valid lease and frees it, so that no candidate has to wait.
    pub fn release(&self) -> Result<(), StorageError> {
        let was_valid = self.check().is_ok();
        self.end(DatabaseError::Unavailable("this node has released the lease".to_owned()));
        if !was_valid {
            return Ok(());
        }
        let free = || match self.database.lease()? {
            stored if stored.holder == self.holder => self.database.transfer(stored, 0),
            _ => Ok(()),
        };
        // A last renewal may come between the two calls.
        match free() {
            Err(DatabaseError::Fenced) => Ok(free()?),
            result => Ok(result?),
        }
    }

    /// Makes every later write depend on the frame with this key.
    pub(crate) fn set_journal_key(&self, key: Vec<u8>) {
        self.status().journal_key = key;
    }

    pub(crate) fn append(&self, entries: &[KeyValue]) -> Result<(), DatabaseError> {
        self.write(&|fence| self.database.append(fence, entries))
    }

    /// Commits `writes` after `revision`, and advances that.
    pub(crate) fn commit(
        &self,
        area: Area,
        revision: &mut u64,
        writes: &WriteSet,
    ) -> Result<(), DatabaseError> {
        self.write(&|fence| self.database.commit(fence, area, *revision + 1, writes))?;
        *revision += 1;
        Ok(())
    }

    /// Waits for a pin as long as renewals succeed. Long readers, such as backups, may hold all that there are.
    pub(crate) fn pin(&self) -> Result<Box<dyn DatabaseReader>, DatabaseError> {
        loop {
            let revision = self.status().revision;
            let pinned = self.retry(|_| self.database.pin());
            let was_renewed = self.status().revision > revision;
            match pinned {
                Err(DatabaseError::Unavailable(cause)) if was_renewed && !self.has_ended() => {
                    tracing::warn!(cause, "writes to the state wait for a snapshot");
                }
                pinned => return pinned,
            }
        }
    }

    /// Ends the lease if the outcome stays unknown, because another write in its place could be overwritten.
    fn write(
        &self,
        write: &dyn Fn(Fence<'_>) -> Result<(), DatabaseError>,
    ) -> Result<(), DatabaseError> {
        let journal_key = self.journal_key()?;
        let fence = Fence { holder: self.holder, journal_key: &journal_key };
        let result = self.retry(|attempt| match write(fence) {
            // An earlier attempt may have succeeded, so the outcome is unknown.
            Err(DatabaseError::Full(cause)) if attempt > 1 => {
                Err(DatabaseError::Unavailable(cause))
            }
            result => result,
        });
        result.inspect_err(|error| {
            if !matches!(error, DatabaseError::Full(_)) {
                self.end(error.clone());
            }
        })
    }

    fn retry<T>(&self, call: impl Fn(u32) -> Result<T, DatabaseError>) -> Result<T, DatabaseError> {
        let mut attempt = 1;
        let mut pause = FIRST_PAUSE;
        loop {
            match call(attempt) {
                Err(DatabaseError::Unavailable(cause))
                    if attempt < ATTEMPTS && !self.has_ended() =>
                {
                    tracing::debug!(cause, attempt, "repeating a call of the database");
                    (self.options.pause)(self, pause);
                    attempt += 1;
                    pause = self.options.interval().min(2 * pause);
                }
                result => return result,
            }
        }
    }

    /// Returns the key for a fence, unless the lease has ended.
    fn journal_key(&self) -> Result<Vec<u8>, DatabaseError> {
        let status = self.status();
        match &status.ended_by {
            Some(cause) => Err(cause.clone()),
            None => Ok(status.journal_key.clone()),
        }
    }

    fn status(&self) -> MutexGuard<'_, LeaseStatus> {
        self.status.lock()
    }
}

impl DatabaseReader for Lease {
    fn read(
        &self,
        area: Area,
        selection: Selection<'_>,
        bytes_max: usize,
    ) -> Result<Page, DatabaseError> {
        self.retry(|_| self.database.read(area, selection, bytes_max))
    }
}

#[cfg(test)]
mod tests;
