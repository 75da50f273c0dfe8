//! These tests drop most rows of a running store. The crash test of the simulation cuts the power meanwhile.

use std::sync::Arc;

use tombolo_datatypes::DataType;
use tombolo_replication::TableId;

use super::{COPY_FILE, FILE};
use crate::disk::Disk;
use crate::disk::failing::FailingDisk;
use crate::test_store::{NEVER_SEALS, TestStore, item, open, visible};
use crate::{KeyRange, OpenMode};

const GONE: usize = 3_000;

/// Returns a store that has just dropped the table `gone`, and its indexed table of `kept` items.
fn sparse(kept: usize, value: &str) -> (TestStore, TableId) {
    let mut region = TestStore::new(NEVER_SEALS);
    let table = region.define_indexed("kept", &["/n"]);
    let gone = region.define("gone", DataType::Register);
    (0..kept).for_each(|nth| region.put_json(&item(table, &nth.to_string()), value));
    for nth in 0..GONE {
        region.put(&item(gone, &format!("{nth:0500}")), 1);
    }
    region.commit_and_install();
    region.settle();
    if let Some(rest) = region.overlay.seal_active() {
        region.install(&rest);
    }
    region.drop_table("gone");
    let sealed = region.commit().expect("the drop seals the layer");
    region.install(&sealed);
    (region, table)
}

fn files(region: &TestStore) -> Vec<String> {
    region.disk.list("").unwrap()
}

#[test]
fn a_running_store_returns_the_space_and_keeps_items_and_indexes() {
    let (mut region, table) = sparse(3, r#"{"n":1}"#);
    let full = region.used_bytes(FILE);
    let digest = region.view().digest(None).unwrap();
    assert_eq!(region.settle(), 1);
    let left = region.used_bytes(FILE);
    assert!(left * 10 < full, "{left} of {full} bytes");
    assert_eq!((region.view().digest(None).unwrap(), region.view().stored_entries()), (digest, 3));

    region.put(&item(table, "later"), 7);
    region.commit();
    region.install_active();
    assert_eq!(files(&region), ["running", FILE], "the replaced file has closed");
    let (disk, directory) = region.close();
    assert_eq!(disk.list("").unwrap(), [FILE]);
    let store = open(&disk, OpenMode::Existing, NEVER_SEALS).unwrap();
    let mut region = TestStore::from_store(store, disk, directory);
    assert_eq!((region.settle(), visible(&region.view(), &item(table, "later"))), (0, Some(7)));
}

#[test]
fn an_earlier_view_reads_the_replaced_file() {
    let (region, table) = sparse(200, &format!(r#""{}""#, "x".repeat(1_000)));
    // A new store has cached no page.
    let mut region = region.reopen(NEVER_SEALS);
    let earlier = region.view();
    assert_eq!(region.settle(), 1);
    assert_eq!(earlier.scan(&table, &KeyRange::all()).unwrap().map(Result::unwrap).count(), 200);
}

#[test]
fn a_file_with_too_much_data_left_keeps_its_size() {
    let (mut region, _) = sparse(100, &format!(r#""{}""#, "x".repeat(90_000)));
    let full = region.used_bytes(FILE);
    assert_eq!((region.settle(), region.used_bytes(FILE)), (1, full));
    assert_eq!(files(&region), ["running", FILE]);
}

#[test]
fn a_copy_that_finds_no_room_is_removed_and_the_store_goes_on() {
    let (region, table) = sparse(1, "5");
    let (real, directory) = region.close();
    let failing = Arc::new(FailingDisk::once_after(real, usize::MAX));
    let disk: Arc<dyn Disk> = failing.clone();
    let store = open(&disk, OpenMode::Existing, NEVER_SEALS).unwrap();
    let mut region = TestStore::from_store(store, disk, directory);
    for calls in [0, 1, 2, 5, 20] {
        let full = region.used_bytes(FILE);
        failing.allow(calls);
        assert_eq!((region.settle(), region.used_bytes(FILE)), (1, full), "after {calls} calls");
        assert!(!region.disk.exists(COPY_FILE).unwrap());
        assert_eq!(visible(&region.view(), &item(table, "0")), Some(5));
        region = region.reopen(NEVER_SEALS);
    }
}

#[test]
fn a_start_removes_the_copy_that_a_crash_has_left() {
    let region = TestStore::new(NEVER_SEALS);
    region.disk.create(COPY_FILE).unwrap();
    assert_eq!(files(&region.reopen(NEVER_SEALS)), ["running", FILE]);
}
