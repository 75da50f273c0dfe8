//! These tests check when writes become visible and when layers are materialized.

mod large_items;
mod pins;

use tombolo_datatypes::DataType;
use tombolo_replication::scheduler::Backlog;

use super::*;
use crate::test_store::{NEVER_SEALS, SEALS_EACH_GROUP, TestStore, item, number, visible};

fn latest(region: &TestStore, item: &ItemKey) -> Option<i64> {
    region.overlay.latest(item).unwrap().and_then(|state| number(&state))
}

fn with_item(options: OverlayOptions) -> (TestStore, ItemKey) {
    let mut region = TestStore::new(options);
    let table = region.define("notes", DataType::Register);
    region.commit_and_install();
    (region, item(table, "k"))
}

#[test]
fn staged_writes_are_visible_only_to_the_leader() {
    let (mut region, k) = with_item(NEVER_SEALS);
    region.put(&k, 1);
    assert_eq!((latest(&region, &k), visible(&region.view(), &k)), (Some(1), None));
    assert_eq!(region.view().vector().get(&region.leader.replica()), 1);
    region.commit();
    assert_eq!((latest(&region, &k), visible(&region.view(), &k)), (Some(1), Some(1)));
    assert_eq!(**region.view().vector(), *region.leader.applied());
}

#[test]
#[should_panic(expected = "groups are published in order")]
fn publishing_a_group_before_an_earlier_one_is_a_panic() {
    let (mut region, k) = with_item(NEVER_SEALS);
    region.put(&k, 1);
    let _unpublished = region.group();
    region.put(&k, 2);
    region.commit();
}

#[test]
fn publishing_a_group_does_not_expose_the_next() {
    let (mut region, k) = with_item(NEVER_SEALS);
    region.put(&k, 1);
    let first = region.group();
    region.put(&k, 2);
    region.publish(&first);
    assert_eq!((latest(&region, &k), visible(&region.view(), &k)), (Some(2), Some(1)));
    region.commit();
    assert_eq!(visible(&region.view(), &k), Some(2));
}

#[test]
fn a_range_has_changed_whether_its_write_is_staged_sealed_or_materialized() {
    let (mut region, k) = with_item(SEALS_EACH_GROUP);
    let changed = |region: &TestStore, view: &View| {
        let ranges = ["k", "other"].map(|prefix| KeyRange::all().with_prefix(prefix));
        ranges.map(|range| region.overlay.may_have_changed(&k.table, &range, view).unwrap())
    };
    let before = &region.view();
    assert_eq!(changed(&region, before), [false, false]);
    region.put(&k, 1);
    assert_eq!(changed(&region, before), [true, false]);
    let sealed = region.commit().unwrap();
    let after = &region.view();
    assert_eq!([changed(&region, before), changed(&region, after)], [[true, false], [false; 2]]);
    region.install(&sealed);
    assert_eq!([changed(&region, before), changed(&region, after)], [[true; 2], [false; 2]]);

    // A tentative write is committed, or undone.
    for (state, expected) in [
        (after.get(&k).unwrap().unwrap(), false),
        (ItemState::new(DataType::Register).into(), true),
    ] {
        region.overlay.stage_state(&k, state, None).unwrap();
        assert_eq!(changed(&region, after), [expected, false]);
    }
}

#[test]
fn a_view_is_immutable() {
    let (mut region, k) = with_item(SEALS_EACH_GROUP);
    region.put(&k, 1);
    let first = region.commit().unwrap();
    let held = region.view();
    region.put(&k, 2);
    region.commit();
    region.install(&first);
    let second = region.overlay.next_layer().unwrap();
    region.install(&second);
    assert_eq!((visible(&held, &k), visible(&region.view(), &k)), (Some(1), Some(2)));
}

#[test]
fn a_layer_is_handed_out_once_its_last_group_is_durable() {
    let (mut region, k) = with_item(SEALS_EACH_GROUP);
    region.put(&k, 1);
    let first = region.group();
    region.put(&k, 2);
    let sealed = region.publish(&first).unwrap();
    assert_eq!(sealed.after.position, *first.position);
    assert_eq!(sealed.after.replay_from, Some(region.journal.end()));
    region.install(&sealed);
    // The write staged meanwhile belongs to the next layer and a later journal position.
    assert_eq!(visible(&region.view(), &k), Some(1));
    assert_eq!(latest(&region, &k), Some(2));
}

#[test]
fn a_change_without_items_advances_the_state() {
    let mut region = TestStore::new(SEALS_EACH_GROUP);
    region.define("notes", DataType::Register);
    let sealed = region.commit().unwrap();
    assert_eq!(sealed.after.position, **region.view().position());
    region.install(&sealed);
    assert_eq!(region.overlay.bytes(), 0);
}

#[test]
fn peers_wait_while_clients_still_have_room() {
    let (mut region, k) = with_item(OverlayOptions { seal_bytes: 10_000, ..NEVER_SEALS });
    let mut stages = Vec::new();
    for number in 0..1_000 {
        region.put(&item(k.table, &number.to_string()), 1);
        region.commit();
        stages.push([region.overlay.backlog() >= Backlog::High, region.overlay.is_full()]);
    }
    stages.dedup();
    assert_eq!(stages, [[false, false], [true, false], [true, true]]);
}

#[test]
fn the_overlay_stays_full_until_a_layer_is_installed() {
    let (mut region, k) = with_item(OverlayOptions { seal_bytes: 400, ..NEVER_SEALS });
    region.put(&k, 1);
    let waiting = region.commit().unwrap();
    region.put(&k, 2);
    assert!(region.commit().is_none() && !region.overlay.is_full());
    region.put(&item(k.table, "other"), 3);
    assert!(region.commit().is_none() && region.overlay.is_full());
    region.install(&waiting);
    assert!(!region.overlay.is_full());
    // The next group seals the layer that had to wait.
    region.put(&k, 4);
    let sealed = region.commit().unwrap();
    region.install(&sealed);
    assert_eq!((region.overlay.bytes(), visible(&region.view(), &k)), (0, Some(4)));
}

#[test]
fn installing_the_oldest_layer_leaves_the_newer_ones_on_top() {
    let (mut region, k) = with_item(SEALS_EACH_GROUP);
    let below = item(k.table, "below");
    region.put(&below, 1);
    region.put(&k, 1);
    let first = region.commit().unwrap();
    region.put(&k, 2);
    assert!(region.commit().is_none(), "one layer goes after the other");
    let both = |region: &TestStore| {
        let view = region.view();
        assert_eq!((latest(region, &k), visible(&view, &k)), (Some(2), Some(2)));
        assert_eq!((latest(region, &below), visible(&view, &below)), (Some(1), Some(1)));
    };
    both(&region);
    region.install(&first);
    both(&region);
    let second = region.overlay.next_layer().unwrap();
    region.install(&second);
    both(&region);
    assert_eq!(region.overlay.bytes(), 0);
}

#[test]
fn the_final_seal_waits_for_unpublished_groups() {
    let (mut region, k) = with_item(NEVER_SEALS);
    region.put(&k, 1);
    assert!(region.overlay.seal_active().is_none(), "something is staged");
    let group = region.group();
    assert!(region.overlay.seal_active().is_none(), "a group is under way");
    region.publish(&group);
    let rest = region.overlay.seal_active().unwrap();
    assert_eq!(rest.after.replay_from, Some(region.journal.end()));
    region.install(&rest);
    assert_eq!((region.overlay.bytes(), visible(&region.view(), &k)), (0, Some(1)));
    assert!(region.overlay.seal_active().is_none(), "the state has everything");
}

#[test]
fn the_final_seal_waits_for_earlier_layers() {
    let (mut region, k) = with_item(OverlayOptions { seal_bytes: 1, ..NEVER_SEALS });
    region.put(&k, 1);
    let before = region.commit().unwrap();
    region.put(&k, 2);
    assert!(region.commit().is_none());
    assert!(region.overlay.seal_active().is_none());
    region.install(&before);
    region.install_active();
    assert_eq!((region.overlay.bytes(), visible(&region.view(), &k)), (0, Some(2)));
}

#[test]
fn a_group_records_the_position_before_it() {
    let (mut region, k) = with_item(NEVER_SEALS);
    let before = Arc::clone(region.view().position());
    region.put(&k, 1);
    let first = region.group();
    region.put(&k, 2);
    let second = region.group();
    assert_eq!(*first.before(), before);
    assert_eq!(**second.before(), *first.position);
    assert!(region.overlay.close_group(region.leader.catalog()).unwrap().is_none());
}

#[test]
fn an_idle_layer_is_sealed_when_its_size_shrinks_below_it() {
    let (mut region, k) = with_item(NEVER_SEALS);
    region.put(&k, 1);
    region.commit_and_install();
    region.overlay.resize(1 << 20, 1 << 20);
    assert!(region.overlay.next_layer().is_none());
    region.overlay.resize(1, 0);
    let sealed = region.overlay.next_layer().unwrap();
    region.install(&sealed);
    assert_eq!(region.overlay.bytes(), 0);
    assert_eq!(visible(&region.view(), &k), Some(1));
}
