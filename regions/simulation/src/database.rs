//! A simulated database loses answers, applies writes late, and goes away.
//!
//! Only a region's own calls meet these faults. The world's checks read past them.

use core::fmt;
use core::sync::atomic::{AtomicBool, Ordering};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::time::Instant;
use tombolo_region::host::is_simulated;
use tombolo_storage::database::{
    Area, Database, DatabaseError, DatabaseReader, Fence, KeyValue, MemoryDatabase, Page,
    Selection, StoredLease, WriteSet,
};

use crate::Random;

/// The cause of every injected failure.
pub(crate) const INJECTED: &str = "injected fault";

type DatabaseWrite = Box<dyn Fn(&MemoryDatabase) -> Result<(), DatabaseError> + Send>;

/// One region's database.
#[derive(Debug)]
pub(crate) struct SimulatedDatabase {
    pub(crate) memory: Arc<MemoryDatabase>,
    /// True if the planted bug lets any node write.
    skips_holder: bool,
    /// True while its node must lose every race for the lease.
    pub(crate) refuses_transfers: AtomicBool,
    faults: Arc<Mutex<DatabaseFaults>>,
}

struct DatabaseFaults {
    random: Random,
    lossy_until: Option<Instant>,
    away_until: Option<Instant>,
    /// The number of times that all connections have ended.
    restarts: u64,
    /// The attempts that have failed for their callers, and may still arrive.
    late: Vec<DatabaseWrite>,
}

/// A pin, which ends with its connection.
#[derive(Debug)]
struct PinnedRevision {
    pinned: Box<dyn DatabaseReader>,
    faults: Arc<Mutex<DatabaseFaults>>,
    restarts: u64,
}

fn injected<T>() -> Result<T, DatabaseError> {
    Err(DatabaseError::Unavailable(INJECTED.to_owned()))
}

impl DatabaseFaults {
    fn is_away(&self) -> bool {
        is_simulated() && self.away_until > Some(Instant::now())
    }

    fn loses_call(&mut self) -> bool {
        is_simulated() && self.lossy_until > Some(Instant::now()) && self.random.one_in(4)
    }
}

impl fmt::Debug for DatabaseFaults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DatabaseFaults").finish_non_exhaustive()
    }
}

impl SimulatedDatabase {
    pub(crate) fn new(seed: u64, skips_holder: bool) -> Self {
        let faults = DatabaseFaults {
            random: Random::new(seed),
            lossy_until: None,
            away_until: None,
            restarts: 0,
            late: Vec::new(),
        };
        Self {
            memory: Arc::default(),
            skips_holder,
            refuses_transfers: false.into(),
            faults: Arc::new(faults.into()),
        }
    }

    /// Returns the same database for a node that may not take the lease yet.
    pub(crate) fn for_standby(&self) -> Self {
        let memory = Arc::clone(&self.memory);
        let faults = Arc::clone(&self.faults);
        Self { memory, faults, refuses_transfers: true.into(), ..*self }
    }

    /// Fails a quarter of the calls. Half of such writes apply at once, and the others later.
    pub(crate) fn lose_answers(&self, until: Instant) {
        self.faults.lock().lossy_until = Some(until);
    }

    /// Ends all connections, and refuses new ones for a time.
    pub(crate) fn restart(&self, until: Instant) {
        let mut faults = self.faults.lock();
        (faults.away_until, faults.restarts) = (Some(until), faults.restarts + 1);
        faults.late.clear();
    }

    /// Goes back to `copy`.
    pub(crate) fn restore(&self, copy: &MemoryDatabase) {
        self.restart(Instant::now());
        self.memory.restore(copy);
    }

    fn call<T>(&self, read: impl FnOnce() -> Result<T, DatabaseError>) -> Result<T, DatabaseError> {
        let mut faults = self.faults.lock();
        if faults.is_away() || faults.loses_call() { injected() } else { read() }
    }

    fn write(&self, write: DatabaseWrite) -> Result<(), DatabaseError> {
        let faults = &mut *self.faults.lock();
        if faults.is_away() {
            return injected();
        }
        // Nobody waits for the results of these.
        for late in faults.late.extract_if(.., |_| faults.random.one_in(8)) {
            late(&self.memory).ok();
        }
        if !faults.loses_call() {
            return write(&self.memory);
        }
        if faults.random.one_in(2) {
            write(&self.memory).ok();
        } else {
            faults.late.push(write);
        }
        injected()
    }

    /// Returns the parts of `fence` for a write that may outlive its call.
    fn own(&self, fence: Fence<'_>) -> Result<(u64, Vec<u8>), DatabaseError> {
        let holder = if self.skips_holder { self.memory.lease()?.holder } else { fence.holder };
        Ok((holder, fence.journal_key.to_vec()))
    }
}

impl DatabaseReader for SimulatedDatabase {
    fn read(
        &self,
        area: Area,
        selection: Selection<'_>,
        bytes_max: usize,
    ) -> Result<Page, DatabaseError> {
        self.call(|| self.memory.read(area, selection, bytes_max))
    }
}

impl DatabaseReader for PinnedRevision {
    fn read(
        &self,
        area: Area,
        selection: Selection<'_>,
        bytes_max: usize,
    ) -> Result<Page, DatabaseError> {
        if is_simulated() && self.faults.lock().restarts != self.restarts {
            return injected();
        }
        self.pinned.read(area, selection, bytes_max)
    }
}

impl Database for SimulatedDatabase {
    fn lease(&self) -> Result<StoredLease, DatabaseError> {
        self.call(|| self.memory.lease())
    }

    fn transfer(&self, expected: StoredLease, holder: u64) -> Result<(), DatabaseError> {
        if self.refuses_transfers.load(Ordering::Relaxed) {
            return Err(DatabaseError::Fenced);
        }
        self.write(Box::new(move |memory| memory.transfer(expected, holder)))
    }

    fn append(&self, fence: Fence<'_>, entries: &[KeyValue]) -> Result<(), DatabaseError> {
        let (holder, key) = self.own(fence)?;
        let entries = entries.to_vec();
        self.write(Box::new(move |memory| {
            memory.append(Fence { holder, journal_key: &key }, &entries)
        }))
    }

    fn commit(
        &self,
        fence: Fence<'_>,
        area: Area,
        revision: u64,
        batch: &WriteSet,
    ) -> Result<(), DatabaseError> {
        let (holder, key) = self.own(fence)?;
        let batch = batch.clone();
        self.write(Box::new(move |memory| {
            memory.commit(Fence { holder, journal_key: &key }, area, revision, &batch)
        }))
    }

    fn announce(&self, key: &[u8], value: Option<&[u8]>) -> Result<(), DatabaseError> {
        self.call(|| self.memory.announce(key, value))
    }

    fn pin(&self) -> Result<Box<dyn DatabaseReader>, DatabaseError> {
        let pinned = self.call(|| self.memory.pin())?;
        let faults = Arc::clone(&self.faults);
        Ok(Box::new(PinnedRevision { pinned, faults, restarts: self.faults.lock().restarts }))
    }
}
