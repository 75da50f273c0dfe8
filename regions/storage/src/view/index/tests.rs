//! These tests follow an index through its build, its writes and its removal.

mod model;

use tombolo_causality::Incarnation;
use tombolo_datatypes::Operation;

use super::*;
use crate::backup::{RestoreOptions, back_up, restore};
use crate::disk::{Disk, RealDisk};
use crate::journal::JournalOptions;
use crate::test_store::{NEVER_SEALS, TestStore, item, replica, store_options};
use crate::{OpenMode, Store};

fn progress(region: &TestStore, table: TableId) -> IndexProgress {
    region.view().index_progress(&table, "i").unwrap()
}

fn examined(region: &TestStore, table: TableId) -> Vec<Option<String>> {
    region.view().examined(table, &KeyRange::all())
}

fn listed(keys: impl IntoIterator<Item = impl ToString>) -> Vec<Option<String>> {
    keys.into_iter().map(|key| Some(key.to_string())).collect()
}

/// Writes items whose field `n` sorts against their keys, and that fill several slices.
fn fill(region: &mut TestStore, table: TableId) {
    for nth in 100..400 {
        let value = format!(r#"{{"n":-{nth},"pad":"{}"}}"#, "x".repeat(10_000));
        region.put_json(&item(table, &nth.to_string()), &value);
    }
}

#[test]
fn the_index_of_a_new_table_is_ready_at_once_and_stays_so() {
    let mut region = TestStore::new(NEVER_SEALS);
    let table = region.define_indexed("t", &[""]);
    assert!(region.commit().is_none() && progress(&region, table).is_ready);
    for (key, value) in [("a", 2), ("b", 1)] {
        region.put(&item(table, key), value);
    }
    region.commit();
    let mut region = region.reopen(NEVER_SEALS);
    assert!(progress(&region, table).is_ready);
    assert_eq!(examined(&region, table), listed(["b", "a"]));
    region.install_active();
    assert!(progress(&region, table).is_ready && !region.slice());
    assert_eq!(examined(&region, table), listed(["b", "a"]));
    assert_eq!(region.view().examined(table, &KeyRange::all().with_prefix("a")), listed(["a"]));
}

#[test]
fn a_build_shows_progress_and_resumes_after_a_restart() {
    let mut region = TestStore::new(NEVER_SEALS);
    let table = region.define_indexed("t", &[]);
    fill(&mut region, table);
    region.commit();
    region.install_active();
    region.set_index("t", &["/n"]);
    let sealed = region.commit().unwrap();
    assert_eq!(progress(&region, table), IndexProgress::default());
    region.install(&sealed);
    while progress(&region, table).items_done < 100 {
        assert!(region.slice());
    }
    let halfway = progress(&region, table);
    assert_eq!((halfway.is_ready, halfway.items_total), (false, Some(300)));
    assert_eq!(region.view().index_builds().collect::<Vec<_>>(), [halfway]);
    // The build has passed the first item, and has not reached the last.
    region.put_json(&item(table, "100"), r#"{"n":-999}"#);
    region.operate(&item(table, "399"), Operation::Delete);
    region.commit();
    let mut region = region.reopen(NEVER_SEALS);
    assert_eq!(progress(&region, table), halfway);
    region.install_active();
    region.settle();
    let ready = IndexProgress { is_ready: true, items_done: 300, items_total: Some(300) };
    assert_eq!(progress(&region, table), ready);
    assert_eq!(examined(&region, table), listed([100].into_iter().chain((101..399).rev())));
}

#[test]
fn dropping_an_index_or_its_table_deletes_its_entries() {
    let mut region = TestStore::new(NEVER_SEALS);
    let tables = ["t", "u"].map(|name| region.define_indexed(name, &[""]));
    region.commit();
    for table in tables {
        region.put_json(&item(table, "k"), "[1,2,3]");
    }
    region.commit();
    region.install_active();
    assert_eq!(region.view().stored_entries(), 6);
    region.set_index("t", &[]);
    region.commit_and_install();
    assert_eq!(
        (region.view().stored_entries(), region.view().index_progress(&tables[0], "i")),
        (3, None)
    );
    region.drop_table("u");
    region.commit_and_install();
    assert_eq!(
        (region.view().stored_entries(), region.view().snapshot.count_entries("indexes")),
        (0, 0)
    );
}

#[test]
fn a_hint_lasts_only_while_a_view_can_read_its_version() {
    let mut region = TestStore::new(NEVER_SEALS);
    let table = region.define_indexed("t", &[""]);
    region.commit();
    region.put(&item(table, "k"), 0);
    region.commit();
    let held = region.view();
    for value in 1..4 {
        region.put(&item(table, "k"), value);
        region.commit();
    }
    assert_eq!(held.examined(table, &KeyRange::all()), [Some("k".to_owned()), None, None, None]);
    drop(held);
    for value in [4, 0, 5] {
        region.put(&item(table, "k"), value);
    }
    region.commit();
    assert_eq!(examined(&region, table), listed(["k"]));
}

#[test]
fn a_restored_backup_builds_its_indexes() {
    let mut region = TestStore::new(NEVER_SEALS);
    let table = region.define_indexed("t", &["/n"]);
    region.commit();
    fill(&mut region, table);
    region.commit();
    let [from, to] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let target = RealDisk::open(from.path()).unwrap();
    back_up(&region.view(), &target, ("c", replica("here"), 1), &|| true).unwrap();
    drop(target);
    let store = store_options(
        JournalOptions { segment_bytes: 64 << 10, ..JournalOptions::new(9) },
        NEVER_SEALS,
    );
    let options = RestoreOptions {
        region: None,
        allows_foreign: false,
        spaces: Vec::new(),
        incarnation: Incarnation(2),
        store,
    };
    restore(from.path(), to.path(), &options).unwrap();
    let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(to.path()).unwrap());
    let store = Store::open(&disk, OpenMode::Existing, &options.store).unwrap();
    let mut restored = TestStore::from_store(store, disk, to);
    assert_eq!(progress(&restored, table), IndexProgress::default());
    restored.settle();
    assert!(progress(&restored, table).is_ready);
    assert_eq!(examined(&restored, table), listed((100..400).rev()));
}
