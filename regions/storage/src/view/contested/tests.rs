//! These tests check the contested index across layers and the state.

use tombolo_datatypes::{DataType, Operation};
use tombolo_replication::TableId;

use super::*;
use crate::OverlayOptions;
use crate::test_store::{NEVER_SEALS, SEALS_EACH_GROUP, TestStore, item};

/// Returns the contested keys of `table`, or of all tables.
fn contested(region: &TestStore, table: Option<TableId>, from: Option<&ItemKey>) -> Vec<String> {
    let view = region.view();
    let table = table.and_then(|id| view.catalog().by_id(&id).cloned());
    let items = view.contested(table.as_ref(), from).unwrap().map(Result::unwrap);
    let items = items.filter(|found| found.state.is_some());
    let mut keys: Vec<_> = items.map(|found| found.item.key.as_str().to_owned()).collect();
    if table.is_none() {
        keys.sort_unstable();
    }
    keys
}

/// Switches a flag on here and, concurrently, off in the region `there`.
fn contend(region: &mut TestStore, item: &ItemKey, there: &str) {
    let mut other = region.other_region(there);
    region.operate(item, Operation::Switch(true));
    region.relay_blind(&mut other, item, Operation::Switch(false));
}

fn with_flags(options: OverlayOptions) -> (TestStore, TableId) {
    let mut region = TestStore::new(options);
    let table = region.define("flags", DataType::Flag);
    region.commit_and_install();
    (region, table)
}

#[test]
fn an_item_is_listed_only_while_contested() {
    for options in [NEVER_SEALS, SEALS_EACH_GROUP] {
        let (mut region, table) = with_flags(options);
        let (k, quiet) = (item(table, "k"), item(table, "quiet"));
        contend(&mut region, &k, "there");
        region.operate(&quiet, Operation::Switch(true));
        assert_eq!(contested(&region, Some(table), None), [""; 0], "not durable yet");
        region.commit_and_install();
        assert_eq!(contested(&region, Some(table), None), ["k"]);
        // A deletion supersedes both writes.
        region.operate(&k, Operation::Delete);
        region.commit_and_install();
        assert_eq!(contested(&region, Some(table), None), [""; 0]);
    }
}

#[test]
fn the_index_is_recovered_from_state_and_journal() {
    let (mut region, table) = with_flags(SEALS_EACH_GROUP);
    contend(&mut region, &item(table, "stored"), "there");
    region.commit_and_install();
    let mut region = region.reopen(NEVER_SEALS);
    contend(&mut region, &item(table, "journaled"), "elsewhere");
    region.commit();
    let region = region.reopen(NEVER_SEALS);
    assert_eq!(contested(&region, Some(table), None), ["journaled", "stored"]);
    assert_eq!(contested(&region, None, None), ["journaled", "stored"]);
    let from = item(table, "k");
    assert_eq!(contested(&region, Some(table), Some(&from)), ["stored"]);
}

#[test]
fn a_dropped_table_leaves_nothing_in_the_index() {
    let (mut region, table) = with_flags(SEALS_EACH_GROUP);
    contend(&mut region, &item(table, "k"), "there");
    region.commit_and_install();
    region.drop_table("flags");
    region.commit_and_install();
    assert_eq!(contested(&region, None, None), [""; 0]);
    let left = region.view().snapshot.contested(Bound::Unbounded).unwrap().count();
    assert_eq!(left, 0);
}

#[test]
fn an_index_entry_goes_when_the_row_is_no_longer_contested() {
    let (mut region, table) = with_flags(SEALS_EACH_GROUP);
    let k = item(table, "k");
    let left =
        |region: &TestStore| region.view().snapshot.contested(Bound::Unbounded).unwrap().count();
    contend(&mut region, &k, "there");
    region.commit_and_install();
    assert_eq!(left(&region), 1);
    region.operate(&k, Operation::Delete);
    region.commit_and_install();
    assert_eq!(left(&region), 0);
}
