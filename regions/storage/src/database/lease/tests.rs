//! These tests step holders and candidates through time.

use core::sync::atomic::{AtomicU32, Ordering};

use tempfile::TempDir;

use super::*;
use crate::MetadataDisk;
use crate::database::MemoryDatabase;
use crate::metadata::small_file;
use crate::test_store::database::{LEASE, candidate, pass, take_over};

const SECOND: Duration = Duration::from_secs(1);

/// A database that applies its next commits, and loses their answers.
#[derive(Debug, Default)]
struct Lossy {
    memory: MemoryDatabase,
    lost_answers: AtomicU32,
    refused_pins: AtomicU32,
}

impl DatabaseReader for Lossy {
    fn read(&self, area: Area, keys: Selection<'_>, bytes: usize) -> Result<Page, DatabaseError> {
        self.memory.read(area, keys, bytes)
    }
}

impl Database for Lossy {
    fn lease(&self) -> Result<StoredLease, DatabaseError> {
        self.memory.lease()
    }

    fn transfer(&self, expected: StoredLease, holder: u64) -> Result<(), DatabaseError> {
        self.memory.transfer(expected, holder)
    }

    fn append(&self, fence: Fence<'_>, entries: &[KeyValue]) -> Result<(), DatabaseError> {
        self.memory.append(fence, entries)
    }

    fn commit(
        &self,
        fence: Fence<'_>,
        area: Area,
        revision: u64,
        writes: &WriteSet,
    ) -> Result<(), DatabaseError> {
        self.memory.commit(fence, area, revision, writes)?;
        let lost = self
            .lost_answers
            .fetch_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1));
        if lost.is_ok() { Err(reset()) } else { Ok(()) }
    }

    fn announce(&self, key: &[u8], value: Option<&[u8]>) -> Result<(), DatabaseError> {
        self.memory.announce(key, value)
    }

    fn pin(&self) -> Result<Box<dyn DatabaseReader>, DatabaseError> {
        let refused =
            self.refused_pins
                .fetch_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1));
        if refused.is_ok() { Err(reset()) } else { self.memory.pin() }
    }
}

fn reset() -> DatabaseError {
    DatabaseError::Unavailable("reset".to_owned())
}

fn held() -> (Arc<Lossy>, Arc<Lease>, TempDir) {
    let database = Arc::<Lossy>::default();
    (Arc::clone(&database), take_over(&database), TempDir::new().unwrap())
}

fn is_rolled_back(lease: &Arc<Lease>) -> bool {
    Candidate::is_rolled_back(&MetadataDisk::open(lease).unwrap()).unwrap()
}

#[test]
fn a_lease_lapses_before_another_node_can_take_it() {
    let (database, old, directory) = held();
    let mut other = candidate(&database, &directory);
    for _ in 0..20 {
        old.renew().unwrap();
        assert!(other.poll(9).unwrap().is_none());
        pass(6 * SECOND);
        assert_eq!(old.check(), Ok(()));
    }
    pass(SECOND);
    assert!(old.check().is_err() && !old.has_ended() && other.poll(9).unwrap().is_none());
    pass(SECOND);
    assert!(!is_rolled_back(&other.poll(9).unwrap().unwrap()));
    assert_eq!(old.append(&[(vec![1], vec![1])]), Err(DatabaseError::Fenced));
    assert!(old.has_ended());
}

#[test]
fn a_repeated_renewal_counts_from_its_first_attempt() {
    let (database, lease, _) = held();
    database.lost_answers.store(1, Ordering::Relaxed);
    assert_eq!(lease.renew(), Err(reset()));
    pass(7 * SECOND);
    assert_eq!(lease.check(), Err(reset()));
    lease.renew().unwrap();
    assert!(lease.check().is_err());
    lease.renew().unwrap();
    assert_eq!(lease.check(), Ok(()));
}

#[test]
fn a_pin_is_awaited_only_while_renewals_succeed() {
    let (database, lease, _) = held();
    let renewing = LeaseOptions { pause: |lease, _| lease.renew().unwrap(), ..LEASE };
    let directory = Arc::clone(lease.directory());
    let renewed = Lease::new(database.clone(), directory, database.lease().unwrap(), renewing);
    database.refused_pins.store(3 * ATTEMPTS, Ordering::Relaxed);
    renewed.pin().unwrap();
    database.refused_pins.store(3 * ATTEMPTS, Ordering::Relaxed);
    assert_eq!(lease.pin().unwrap_err(), reset());
}

#[test]
fn a_write_is_repeated_until_the_lease_ends() {
    let (database, lease, _) = held();
    let mut revision = 0;
    database.lost_answers.store(5, Ordering::Relaxed);
    lease.commit(Area::State, &mut revision, &WriteSet::default()).unwrap();
    database.lost_answers.store(u32::MAX, Ordering::Relaxed);
    assert_eq!(lease.commit(Area::State, &mut revision, &WriteSet::default()), Err(reset()));
    assert_eq!((revision, lease.has_ended()), (1, true));
}

#[test]
fn a_candidate_waits_for_the_holders_longer_duration_unless_it_is_released() {
    let (database, lease, _) = held();
    let short = LeaseOptions { duration: SECOND, ..LEASE };
    let mut other = Candidate::new(database, Arc::new(MetadataDisk::default()), short).unwrap();
    for _ in 0..6 {
        assert!(other.poll(9).unwrap().is_none());
        pass(SECOND);
    }
    lease.release().unwrap();
    assert!(lease.has_ended() && other.poll(9).unwrap().is_some());
}

#[test]
fn a_holder_notices_that_one_frame_was_rolled_back() {
    let database = Arc::<MemoryDatabase>::default();
    let directory = TempDir::new().unwrap();
    let mut node = candidate(&database, &directory);
    let lease = node.poll(1).unwrap().unwrap();
    let earlier = database.copy();
    lease.append(&[(vec![1], vec![1])]).unwrap();
    lease.set_journal_key(vec![1]);
    database.restore(&earlier);
    assert_eq!(lease.renew(), Err(DatabaseError::Fenced));
    assert!(is_rolled_back(&node.poll(2).unwrap().unwrap()));
}

#[test]
fn a_restarted_node_notices_a_restored_database() {
    for is_restored in [false, true] {
        let database = Arc::<MemoryDatabase>::default();
        let directory = TempDir::new().unwrap();
        let mut node = candidate(&database, &directory);
        let earlier = database.copy();
        node.poll(1).unwrap().unwrap().release().unwrap();
        node.save().unwrap();
        drop(node);
        if is_restored {
            database.restore(&earlier);
        }
        let lease = candidate(&database, &directory).poll(2).unwrap().unwrap();
        assert_eq!(is_rolled_back(&lease), is_restored);
        assert!(Candidate::refuse_directory(&**lease.directory()).is_err());
    }
}

#[test]
fn a_restore_is_remembered_if_the_next_holder_dies_before_its_first_renewal() {
    let (database, lease, directory) = held();
    let mut node = candidate(&database, &directory);
    let earlier = database.memory.copy();
    for _ in 0..2 {
        lease.renew().unwrap();
        assert!(node.poll(9).unwrap().is_none());
    }
    database.memory.restore(&earlier);
    assert!(node.poll(9).unwrap().is_none());
    database.transfer(database.lease().unwrap(), 8).unwrap();
    assert!(node.poll(9).unwrap().is_none());
    pass(LEASE.duration);
    assert!(is_rolled_back(&node.poll(9).unwrap().unwrap()));
}

#[test]
fn the_next_holder_finds_the_small_files_as_they_were_last_synced() {
    let (database, mut lease, _) = held();
    for length in [0, 40_000, 16_384, 3, 0] {
        let old = MetadataDisk::open(&lease).unwrap();
        let bytes = (0..=250).cycle().take(length).collect::<Vec<_>>();
        small_file::replace(&old, "file", &bytes).unwrap();
        lease = take_over(&database);
        assert!(small_file::replace(&old, "file", b"late").is_err());
        let new = MetadataDisk::open(&lease).unwrap();
        assert_eq!(small_file::read(&new, "file").unwrap(), Some(bytes));
        assert_eq!(new.list("").unwrap(), ["file"]);
    }
}

#[test]
fn a_node_waits_its_turn_for_a_free_lease_and_for_its_own_after_a_refusal() {
    let database = Arc::new(MemoryDatabase::default());
    let mut node = Candidate::new(database, Arc::new(MetadataDisk::default()), LEASE).unwrap();
    let delay = LEASE.interval();
    let mut poll = |id| node.poll_after(id, delay).unwrap();
    assert!(poll(1).is_none());
    pass(delay);
    poll(1).unwrap().end(reset());
    poll(2).unwrap().end(DatabaseError::Refused("permission denied".to_owned()));
    assert!(poll(3).is_none());
    pass(LEASE.duration);
    assert!(poll(3).is_none());
    pass(delay);
    assert!(poll(3).is_some());
}
