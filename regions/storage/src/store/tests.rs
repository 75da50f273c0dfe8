//! These tests check replay and the refusal of incomplete directories.

mod quarantine;
mod tentative;
mod transfer;

use std::sync::Arc;

use tombolo_datatypes::{DataType, Operation};
use tombolo_replication::ItemKey;
use tombolo_replication::idempotency::{IdempotencyKeyHash, IdempotentRequest, RequestHash};

use super::*;
use crate::metadata::small_file::read_up_to;
use crate::test_store::{
    NEVER_SEALS, SEALS_EACH_GROUP, TestStore, item, open, store_options, visible,
};

const STATE: &str = "state.redb";

/// Returns a region whose counter was incremented in `count` separate groups.
fn counted(options: OverlayOptions, count: i64) -> (TestStore, ItemKey) {
    let mut region = TestStore::new(options);
    let k = item(region.define("hits", DataType::Counter), "k");
    for _ in 0..count {
        region.operate(&k, Operation::Increment(1));
        region.commit_and_install();
    }
    (region, k)
}

/// Returns a fully materialized region whose old segments are released.
fn released(options: OverlayOptions) -> TestStore {
    let (mut region, _) = counted(options, 40);
    if let Some(rest) = region.overlay.seal_active() {
        region.install(&rest);
    }
    region.journal.release_before(u64::MAX);
    region.journal.recycler().run().unwrap();
    assert!(region.reader.first().segment > 1);
    region
}

fn remove_journal(disk: &dyn Disk) {
    for name in disk.list("journal").unwrap() {
        disk.remove(&format!("journal/{name}")).unwrap();
    }
}

#[test]
fn replay_restores_the_view_leader_and_tables() {
    let (region, k) = counted(NEVER_SEALS, 20);
    let before = region.view();
    let region = region.reopen(NEVER_SEALS);
    let after = region.view();
    assert_eq!((after.position(), after.vector()), (before.position(), before.vector()));
    assert_eq!(after.catalog(), before.catalog());
    assert_eq!(visible(&after, &k), Some(20));
    assert_eq!(region.leader.applied(), &**before.vector());
    assert_eq!(region.leader.catalog(), before.catalog());
}

/// The overlay must not grow with the length of the journal.
#[test]
fn replay_materializes_when_the_overlay_is_full() {
    let mut region = TestStore::new(NEVER_SEALS);
    let table = region.define("notes", DataType::Register);
    for at in 0..100 {
        region.put(&item(table, &at.to_string()), at);
        region.commit();
    }
    let options = OverlayOptions { seal_bytes: 4_000, ..NEVER_SEALS };
    let all_bytes = region.overlay.bytes();
    let region = region.reopen(options);
    assert!(all_bytes > 10 * options.seal_bytes);
    assert!(region.overlay.bytes() < 2 * options.seal_bytes);
    assert_eq!(visible(&region.view(), &item(table, "0")), Some(0));
    // The next start replays only the rest.
    let region = region.reopen(NEVER_SEALS);
    assert!(region.overlay.bytes() < 2 * options.seal_bytes);
    assert_eq!(visible(&region.view(), &item(table, "99")), Some(99));
}

/// Startup must not wait for materialization, which slows down as the state grows.
#[test]
fn a_full_layer_of_the_journal_waits_for_the_materializer() {
    let mut region = TestStore::new(NEVER_SEALS);
    let table = region.define("notes", DataType::Register);
    for at in 0..100 {
        region.put(&item(table, &at.to_string()), at);
        region.commit();
    }
    let seal_bytes = region.overlay.bytes() * 2 / 3;
    let (disk, _directory) = region.close();
    let options = OverlayOptions { seal_bytes, ..NEVER_SEALS };
    let mut store = open(&disk, OpenMode::Existing, options).unwrap();
    assert_eq!(store.materialized, None);
    let sealed = store.sealed.unwrap();
    store.overlay.install(store.materializer.materialize(&sealed).unwrap());
    assert!(store.overlay.bytes() < seal_bytes);
    let view = store.overlay.views().load_full();
    assert_eq!(
        [0, 99].map(|at| visible(&view, &item(table, &at.to_string()))),
        [Some(0), Some(99)]
    );
}

/// Rewriting one item uses no more memory, but it lengthens replay.
#[test]
fn journal_size_also_seals_a_layer() {
    let options = OverlayOptions { replay_bytes: 500, ..NEVER_SEALS };
    let mut region = TestStore::new(options);
    let k = item(region.define("hits", DataType::Counter), "k");
    let mut sealed = 0;
    for _ in 0..100 {
        region.operate(&k, Operation::Increment(1));
        if let Some(layer) = region.commit() {
            region.install(&layer);
            sealed += 1;
        }
    }
    assert!(sealed > 3, "{sealed}");
    assert_eq!(visible(&region.view(), &k), Some(100));
    assert_eq!(visible(&region.reopen(options).view(), &k), Some(100));
}

#[test]
fn an_early_seal_leaves_nothing_to_replay() {
    let (mut region, k) = counted(NEVER_SEALS, 12);
    assert!(region.overlay.seal_for_replay(1 << 20).is_none());
    let layer = region.overlay.seal_for_replay(100).unwrap();
    region.install(&layer);
    let region = region.reopen(NEVER_SEALS);
    assert_eq!((region.overlay.bytes(), visible(&region.view(), &k)), (0, Some(12)));
}

#[test]
fn materialized_changes_are_not_replayed() {
    let (region, k) = counted(SEALS_EACH_GROUP, 12);
    let region = region.reopen(NEVER_SEALS);
    assert_eq!((region.overlay.bytes(), visible(&region.view(), &k)), (0, Some(12)));
}

#[test]
fn a_directory_that_lost_its_state_is_refused() {
    let (region, _) = counted(NEVER_SEALS, 1);
    let (error, ..) = region.reopen_error(OpenMode::Existing, |disk| disk.remove(STATE).unwrap());
    assert!(matches!(error, StorageError::Lost { what: "state" }), "{error}");
}

#[test]
fn a_directory_that_lost_its_journal_is_refused() {
    let (region, _) = counted(SEALS_EACH_GROUP, 1);
    let (error, ..) = region.reopen_error(OpenMode::Existing, remove_journal);
    assert!(matches!(error, StorageError::Lost { what: "journal" }), "{error}");
}

/// The database is valid but empty, and the journal's first segments are released.
#[test]
fn an_empty_database_cannot_replace_a_lost_state() {
    let other = TestStore::new(NEVER_SEALS);
    let empty = read_up_to(&*other.disk, STATE, u64::MAX).unwrap().unwrap();
    let (error, ..) = released(NEVER_SEALS).reopen_error(OpenMode::Existing, |disk| {
        disk.remove(STATE).unwrap();
        disk.create(STATE).unwrap().write_all_at(&empty, 0).unwrap();
    });
    assert!(matches!(error, StorageError::Lost { what: "state" }), "{error}");
}

/// An older copy replaces the journal, so its end is missing.
#[test]
fn a_journal_that_ends_before_the_state_does_is_refused() {
    let older = TestStore::new(NEVER_SEALS);
    let names = older.disk.list("journal").unwrap();
    let copy =
        read_up_to(&*older.disk, &format!("journal/{}", names[0]), u64::MAX).unwrap().unwrap();
    let (error, ..) = counted(SEALS_EACH_GROUP, 3).0.reopen_error(OpenMode::Existing, |disk| {
        remove_journal(disk);
        let file = disk.create(&format!("journal/{}", names[0])).unwrap();
        file.write_all_at(&copy, 0).unwrap();
    });
    assert!(matches!(error, StorageError::Lost { what: "journal" }), "{error}");
}

#[test]
fn a_gap_between_state_and_journal_is_refused() {
    let (mut region, k) = counted(NEVER_SEALS, 1);
    region.install_active();
    for _ in 0..40 {
        region.operate(&k, Operation::Increment(1));
        region.commit();
    }
    region.journal.release_before(u64::MAX);
    region.journal.recycler().run().unwrap();
    let (error, ..) = region.reopen_error(OpenMode::Existing, |_| {});
    assert!(matches!(error, StorageError::Mismatched { .. }), "{error}");
}

/// A lost identity must not pass for an interrupted creation, which would discard the state.
#[test]
fn a_directory_that_lost_its_identity_is_refused_and_keeps_the_rest() {
    let (region, k) = counted(SEALS_EACH_GROUP, 40);
    let (error, disk, directory) = region.reopen_error(OpenMode::Create, |_| {});
    assert!(matches!(error, StorageError::Lost { what: "identity" }), "{error}");
    let options = store_options(JournalOptions::new(7), NEVER_SEALS);
    let store = Store::open(&disk, OpenMode::Existing, &options).unwrap();
    assert!(store.materialized.is_some());
    let region = TestStore::from_store(store, disk, directory);
    assert_eq!(visible(&region.view(), &k), Some(40));
}

#[test]
fn a_state_without_identity_and_journal_is_refused() {
    let (error, ..) = counted(SEALS_EACH_GROUP, 3).0.reopen_error(OpenMode::Create, remove_journal);
    assert!(matches!(error, StorageError::Lost { what: "identity" }), "{error}");
}

#[test]
fn an_interrupted_creation_starts_over() {
    let directory = tempfile::tempdir().unwrap();
    let disk = crate::disk::RealDisk::open(directory.path()).unwrap();
    disk.create(STATE).unwrap().write_all_at(b"half a database", 0).unwrap();
    let disk: Arc<dyn Disk> = Arc::new(disk);
    let options = store_options(JournalOptions::new(7), NEVER_SEALS);
    for _ in 0..2 {
        let store = Store::open(&disk, OpenMode::Create, &options).unwrap();
        assert_eq!((store.materialized, store.recovered.applied().is_empty()), (None, true));
    }
}

fn recorded_seq(region: &mut TestStore, request: &IdempotentRequest) -> Option<u64> {
    region.repeated(*request).map(|record| record.dot.seq)
}

/// Recovers records first from the journal, then from both the state and the journal.
#[test]
fn idempotency_records_are_recovered_from_journal_and_state() {
    let mut region = TestStore::new(NEVER_SEALS);
    let table = region.define("notes", DataType::Register);
    let request =
        |n: u8| IdempotentRequest { key: IdempotencyKeyHash([n; 16]), hash: RequestHash([n; 16]) };
    region.put_idempotent(&item(table, "k"), 1, request(1));
    region.commit();
    let first = recorded_seq(&mut region, &request(1));
    assert_eq!((first, recorded_seq(&mut region, &request(2))), (Some(2), None));

    let mut region = region.reopen(NEVER_SEALS);
    assert_eq!(recorded_seq(&mut region, &request(1)), first);
    region.install_active();
    region.put_idempotent(&item(table, "k"), 2, request(2));
    region.commit();

    let mut region = region.reopen(NEVER_SEALS);
    assert_eq!(recorded_seq(&mut region, &request(1)), first);
    assert_eq!(recorded_seq(&mut region, &request(2)), Some(3));
}
