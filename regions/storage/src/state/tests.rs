//! These tests check the database after materialization.

mod tombstones;

use tombolo_datatypes::DataType;

use super::*;
use crate::KeyRange;
use crate::keys::byte_range::ByteRange;
use crate::test_store::{NEVER_SEALS, TestStore, item};

fn materialize(region: &mut TestStore) {
    region.commit();
    region.install_active();
}

fn rows(region: &TestStore) -> usize {
    region.view().snapshot.scan(&ByteRange::all()).unwrap().map(Result::unwrap).count()
}

#[test]
fn dropping_a_table_empties_its_rows_and_no_others() {
    let mut region = TestStore::new(NEVER_SEALS);
    let kept = region.define("kept", DataType::Register);
    let dropped = region.define("dropped", DataType::Register);
    for key in ["a", "b", "c"] {
        region.put(&item(dropped, key), 1);
    }
    region.put(&item(kept, "a"), 2);
    materialize(&mut region);
    assert_eq!(rows(&region), 4);

    region.put(&item(dropped, "d"), 3);
    region.drop_table("dropped");
    materialize(&mut region);
    assert_eq!(rows(&region), 1);
    assert!(region.view().get(&item(kept, "a")).unwrap().is_some());
}

#[test]
fn a_table_that_came_and_went_between_two_commits_leaves_no_rows() {
    let mut region = TestStore::new(NEVER_SEALS);
    let table = region.define("brief", DataType::Register);
    region.put(&item(table, "a"), 1);
    region.drop_table("brief");
    materialize(&mut region);
    assert_eq!(rows(&region), 0);
}

#[test]
fn a_table_of_the_same_name_begins_without_the_old_ones_rows() {
    let mut region = TestStore::new(NEVER_SEALS);
    let before = region.define("notes", DataType::Register);
    region.put(&item(before, "a"), 1);
    materialize(&mut region);
    region.drop_table("notes");
    let after = region.define("notes", DataType::Counter);
    materialize(&mut region);
    assert_ne!(before, after);
    assert_eq!(region.view().scan(&after, &KeyRange::all()).unwrap().count(), 0);
    assert_eq!(rows(&region), 0);
}

#[test]
fn the_checkpoint_survives_reopening() {
    let mut region = TestStore::new(NEVER_SEALS);
    let table = region.define("notes", DataType::Register);
    region.put(&item(table, "a"), 1);
    materialize(&mut region);
    let view = region.view();
    let end = region.journal.end();
    let region = region.reopen(NEVER_SEALS);
    let again = region.view();
    assert_eq!((view.position(), view.catalog()), (again.position(), again.catalog()));
    // The state holds everything, so no change was replayed.
    assert_eq!((region.overlay.bytes(), region.reader.end()), (0, end));
}

#[test]
fn repeated_overwrites_use_the_space_of_two_states() {
    let mut region = TestStore::new(NEVER_SEALS);
    let table = region.define("notes", DataType::Register);
    let items: Vec<_> = (0..2_000).map(|key| item(table, &format!("{key:0500}"))).collect();
    let mut write_all = |value| {
        for item in &items {
            region.put(item, value);
        }
        materialize(&mut region);
        region.used_bytes(FILE)
    };
    let one = write_all(0);
    let most = (1..6).map(write_all).max().unwrap();
    assert!(most * 2 < one * 5, "{most} bytes, {one} for one state");
}

#[test]
fn a_scan_reports_damaged_pages_and_ends() {
    let mut region = TestStore::new(NEVER_SEALS);
    let table = region.define("notes", DataType::Register);
    for number in 0..1_000 {
        region.put(&item(table, &number.to_string()), number);
    }
    materialize(&mut region);
    let (disk, _directory) = region.close();
    let uncached = StateDatabase::open(&*disk, OpenMode::Existing, (0, false)).unwrap();
    let snapshot = uncached.snapshot().unwrap();
    let begun = snapshot.scan(&ByteRange::all()).unwrap();

    let file = disk.open(FILE).unwrap();
    for page in 1..file.len_bytes().unwrap() / 4096 {
        file.write_all_at(&[0xAB; 4096], page * 4096).unwrap();
    }
    assert!(matches!(begun.last(), Some(Err(StorageError::StateDamaged))));
    let later = snapshot.scan(&ByteRange::all()).and_then(Iterator::collect::<Result<Vec<_>, _>>);
    assert!(matches!(later, Err(StorageError::StateDamaged)));
}
