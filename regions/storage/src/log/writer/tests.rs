//! These tests write relative frames after many incarnations, and read them back in every way.

use std::sync::Arc;

use tombolo_datatypes::{DataType, Operation};
use tombolo_replication::{Catalog, Gate, ItemKey, RunningHash, SealedChange};

use crate::database::MemoryDatabase;
use crate::test_store::database::{small_options, take_over};
use crate::test_store::{NEVER_SEALS, TestStore, item, visible};
use crate::{Follower, LogRead, OpenMode, StorageError};

const INCARNATIONS: i64 = 40;

fn record(region: &mut TestStore, protocol: u8) {
    let mut catalog = Catalog::clone(region.leader.catalog());
    catalog.upgrade(protocol);
    region.leader.replace_catalog(Arc::new(catalog));
    region.overlay.stage_catalog(region.leader.catalog()).unwrap();
    region.commit();
}

/// Defines a table of counters under `protocol`, and returns an item of it.
fn counter(region: &mut TestStore, protocol: u8) -> ItemKey {
    let table = region.define("hits", DataType::Counter);
    record(region, protocol);
    item(table, "k")
}

/// Lets many incarnations write once each, beside `counter`.
fn add_incarnations(region: &mut TestStore, counter: &ItemKey) {
    for nth in 0..INCARNATIONS {
        let mut other = region.other_region(&format!("ended-{nth}"));
        region.relay(&mut other, &item(counter.table, "theirs"), 1);
        region.commit();
    }
}

/// Commits `count` increments, each in a frame of its own.
fn increment(region: &mut TestStore, counter: &ItemKey, count: usize) -> Vec<SealedChange> {
    let write = |_| {
        let sealed = region.operate(counter, Operation::Increment(1));
        region.commit();
        sealed
    };
    (0..count).map(write).collect()
}

/// Returns the least that a few single writes take of the journal. Others may state a base, or begin a segment.
fn write_bytes(region: &mut TestStore, counter: &ItemKey) -> u64 {
    let mut sizes = Vec::new();
    for _ in 0..5 {
        let before = region.journal.end();
        increment(region, counter, 1);
        let after = region.journal.end();
        if after.segment == before.segment {
            sizes.push(after.offset - before.offset);
        }
    }
    sizes.into_iter().min().unwrap()
}

fn on_both_engines(test: impl Fn(TestStore)) {
    test(TestStore::new(NEVER_SEALS));
    test(TestStore::leased(&take_over(&Arc::new(MemoryDatabase::default())), NEVER_SEALS));
}

#[test]
fn ended_incarnations_cost_a_single_write_almost_no_bytes() {
    on_both_engines(|mut region| {
        let counter = counter(&mut region, 5);
        let new = write_bytes(&mut region, &counter);
        add_incarnations(&mut region, &counter);
        let old = write_bytes(&mut region, &counter);
        // The stamp and the base's offset may have grown, and files pad frames to 8 bytes.
        assert!(old <= new + 8, "{old} after {new}");
    });
}

/// Earlier releases have written such frames.
#[test]
fn a_frame_without_a_base_is_replayed_between_relative_ones() {
    let mut region = TestStore::new(NEVER_SEALS);
    let counter = counter(&mut region, 5);
    add_incarnations(&mut region, &counter);
    let whole = increment(&mut region, &counter, 1)[0].bytes.len() as u64;
    region.operate(&counter, Operation::Increment(1));
    let group = region.group();
    super::append_frame(&mut *region.journal, &group.payload, &group).unwrap();
    region.journal.sync().unwrap();
    region.overlay.publish(&group, region.journal.end());
    assert!(write_bytes(&mut region, &counter) < whole / 3);
    let region = region.reopen(NEVER_SEALS);
    assert_eq!(visible(&region.view(), &counter), Some(7));
}

#[test]
fn readers_get_the_authors_bytes_after_earlier_segments_are_released() {
    on_both_engines(|mut region| {
        let counter = counter(&mut region, 5);
        add_incarnations(&mut region, &counter);
        let origin = region.leader.replica();
        let mut hash: RunningHash = region.view().position().streams.get(&origin).hash;
        let written = increment(&mut region, &counter, 150);
        let last_segment = region.journal.end().segment;
        region.journal.release_before(last_segment - 1);
        region.journal.recycler().run().unwrap();

        let mut retained = Vec::new();
        let keep = |change: crate::RetainedChange| {
            retained.push(change.sealed);
            Ok(())
        };
        region.reader.each_change(keep).unwrap();
        assert!((2..written.len()).contains(&retained.len()));
        assert!(written.ends_with(&retained));

        let (last, earlier) = written.split_last().unwrap();
        for sealed in earlier {
            hash = hash.after(&sealed.bytes);
        }
        let read = region.reader.log().read(origin, last.change.dot.seq - 1, u64::MAX, 0);
        let Ok(LogRead::Changes(run)) = read else { panic!("{read:?}") };
        assert_eq!(run.changes, [last.bytes.to_vec()]);
        assert_eq!(run.hash_before, hash);
    });
}

#[test]
fn replay_begins_after_the_frame_that_states_its_base() {
    let mut region = TestStore::new(NEVER_SEALS);
    let counter = counter(&mut region, 5);
    add_incarnations(&mut region, &counter);
    for round in 1..=5 {
        increment(&mut region, &counter, 3);
        region.install_active();
        increment(&mut region, &counter, 3);
        let position = Arc::clone(region.view().position());
        region = region.reopen(NEVER_SEALS);
        assert_eq!(*region.view().position(), position);
        assert_eq!(visible(&region.view(), &counter), Some(6 * round));
    }
}

#[test]
fn a_follower_and_the_next_holder_read_relative_frames() {
    let database = Arc::new(MemoryDatabase::default());
    let mut region = TestStore::leased(&take_over(&database), NEVER_SEALS);
    let counter = counter(&mut region, 5);
    add_incarnations(&mut region, &counter);
    increment(&mut region, &counter, 3);
    region.install_active();
    let follower = Follower::open(database.clone(), &small_options(NEVER_SEALS));
    let mut follower = follower.unwrap().unwrap();
    increment(&mut region, &counter, 60);
    let expected = Arc::clone(region.view().position());
    // A follower takes a frame once it has a successor.
    increment(&mut region, &counter, 1);
    follower.poll().unwrap();
    assert_eq!(*follower.views().load().position(), expected);

    let next = TestStore::leased(&take_over(&database), NEVER_SEALS);
    assert_eq!(next.view().position(), region.view().position());
    assert_eq!(visible(&next.view(), &counter), Some(64));
}

#[test]
fn data_that_records_a_later_protocol_is_refused() {
    const LATER: u8 = Gate::NEWEST + 1;
    for is_materialized in [false, true] {
        let mut region = TestStore::new(NEVER_SEALS);
        counter(&mut region, LATER);
        if is_materialized {
            region.install_active();
        }
        let (error, ..) = region.reopen_error(OpenMode::Existing, |_| {});
        assert!(matches!(error, StorageError::ProtocolNewer { protocol: LATER }), "{error}");
        assert!(error.is_newer_release() && !error.is_damage());
    }
}
