//! These tests check that expired items leave the state file without any further write.

use tombolo_datatypes::{JsonText, Operation};
use tombolo_replication::TableId;
use tombolo_replication::leader::ItemCommand;
use tombolo_replication::request::Ttl;

use crate::DeadlineEntry;
use crate::test_store::{NEVER_SEALS, TestStore, item};

/// Writes an item that expires `ttl_ms` after the announced time.
fn put(region: &mut TestStore, table: TableId, key: &str, ttl_ms: u64) {
    let value = format!(r#"{{"n":1,"pad":"{}"}}"#, "x".repeat(3_000));
    let put = Operation::Put(JsonText::parse(value.as_bytes()).unwrap());
    region
        .submit(ItemCommand { ttl: Ttl::After(ttl_ms), ..ItemCommand::new(item(table, key), put) });
}

/// Announces `time_ms`, and stages the horizon that makes it final. It covers only own changes.
fn expire(region: &mut TestStore, time_ms: u64) {
    for _ in 0..2 {
        let own = region.leader.replica();
        let applied = [(own, region.leader.applied().get(&own))].into_iter().collect();
        let change = region.leader.decide_horizon(1, applied, Some(time_ms)).unwrap().unwrap();
        region.stage(change, None);
    }
}

/// Returns the numbers of stored rows, deadlines and index entries.
fn stored(region: &TestStore) -> [u64; 3] {
    ["items", "deadlines", "index-"].map(|table| region.view().snapshot.count_entries(table))
}

fn with_table() -> (TestStore, TableId) {
    let mut region = TestStore::new(NEVER_SEALS);
    let table = region.define_indexed("t", &["/n"]);
    region.commit();
    (region, table)
}

#[test]
fn the_earliest_deadline_follows_layers_rewrites_and_dropped_tables() {
    let (mut region, table) = with_table();
    let earliest = |region: &TestStore| region.view().earliest_deadline().unwrap();
    assert_eq!(earliest(&region), None);
    for (key, ttl_ms) in [("a", 300), ("b", 100), ("c", 200), ("d", 400)] {
        put(&mut region, table, key, ttl_ms);
    }
    region.commit();
    assert_eq!(earliest(&region), Some(100));
    region.install_active();
    assert_eq!((earliest(&region), stored(&region)), (Some(100), [4, 4, 4]));
    put(&mut region, table, "b", 500);
    region.put_json(&item(table, "c"), "1");
    region.commit();
    region.install_active();
    assert_eq!((earliest(&region), stored(&region)), (Some(300), [4, 3, 3]));
    expire(&mut region, 300);
    let sealed = region.commit().unwrap();
    assert_eq!((earliest(&region), stored(&region)), (Some(400), [4, 3, 3]));
    region.install(&sealed);
    assert_eq!((earliest(&region), stored(&region)), (Some(400), [3, 2, 2]));
    region.drop_table("t");
    region.commit_and_install();
    assert_eq!((earliest(&region), stored(&region)), (None, [0, 0, 0]));
}

#[test]
fn an_idle_region_removes_all_expired_items_and_reuses_their_space() {
    let (mut region, table) = with_table();
    let mut sizes = Vec::new();
    for round in 0..3 {
        (0..1_500).for_each(|nth| put(&mut region, table, &format!("{round}-{nth}"), 99));
        region.put_json(&item(table, "stays"), r#"{"n":2}"#);
        region.commit();
        region.install_active();
        sizes.push(region.used_bytes("state.redb"));
        expire(&mut region, 1_000 * round + 500);
        let sealed = region.commit().unwrap();
        let digest = region.view().digest(None).unwrap();
        assert_eq!((digest.1, stored(&region)), (1, [1_501, 1_500, 1_501]));
        region.install(&sealed);
        assert!((1_000..1_500).contains(&stored(&region)[0]), "a slice is bounded");
        region = region.reopen(NEVER_SEALS);
        region.settle();
        assert_eq!((region.view().digest(None).unwrap(), stored(&region)), (digest, [1, 0, 1]));
    }
    assert!(sizes[2] < sizes[0] * 3 / 2, "{sizes:?}");
}

#[test]
fn an_item_beyond_the_horizon_waits_for_the_next_one() {
    let (mut region, table) = with_table();
    put(&mut region, table, "early", 99);
    let mut other = region.other_region("there");
    let put = Operation::Put(JsonText::from(1));
    let late = ItemCommand { ttl: Ttl::After(99), ..ItemCommand::new(item(table, "late"), put) };
    let change = other.decide(1, late, &[None]).unwrap().change;
    region.apply_remote(change);
    expire(&mut region, 500);
    region.commit_and_install();
    region.settle();
    assert_eq!(stored(&region), [1, 1, 0]);
    region.advance_horizon();
    region.commit_and_install();
    assert_eq!(stored(&region), [0, 0, 0]);
}

#[test]
fn pages_list_the_current_deadlines_of_the_state_and_the_layers() {
    let (mut region, table) = with_table();
    for (key, ttl_ms) in [("stored", 300), ("renewed", 100), ("persisted", 200), ("late", 900)] {
        put(&mut region, table, key, ttl_ms);
    }
    region.commit_and_install();
    put(&mut region, table, "renewed", 300);
    region.put_json(&item(table, "persisted"), "1");
    region.commit();
    let end = DeadlineEntry::start_of(900);
    for bytes_max in [0, 1 << 20] {
        let mut start = DeadlineEntry::start_of(1);
        let mut listed = Vec::new();
        while start < end {
            let page = region.view().deadlines(&[table], start..end.clone(), bytes_max).unwrap();
            listed.extend(page.entries);
            start = page.end;
        }
        assert_eq!(
            listed,
            ["renewed", "stored"].map(|key| DeadlineEntry::new(300, &item(table, key)))
        );
    }
}
