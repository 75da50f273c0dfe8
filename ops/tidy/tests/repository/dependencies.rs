//! Checks this repository's crates and their dependencies.

use tombolo_tidy::{
    Tree, crates_are_members, crates_obey_the_workspace, dependencies_point_down,
    external_crates_are_confined, modules_point_down, protocols_read_checked_views, report,
};

#[test]
fn dependencies_point_down_only() {
    let found = dependencies_point_down(&Tree::of_this_repository().unwrap());
    assert!(found.is_empty(), "{}", report(&found));
}

#[test]
fn frameworks_stay_where_they_belong() {
    let found = external_crates_are_confined(&Tree::of_this_repository().unwrap());
    assert!(found.is_empty(), "{}", report(&found));
}

#[test]
fn every_crate_is_a_member_under_the_lints_with_a_description() {
    let tree = Tree::of_this_repository().unwrap();
    let found = [crates_are_members(&tree), crates_obey_the_workspace(&tree)].concat();
    assert!(found.is_empty(), "{}", report(&found));
}

#[test]
fn modules_use_only_those_before_them() {
    let found = modules_point_down(&Tree::of_this_repository().unwrap());
    assert!(found.is_empty(), "{}", report(&found));
}

#[test]
fn no_protocol_can_read_without_a_grant() {
    let found = protocols_read_checked_views(&Tree::of_this_repository().unwrap());
    assert!(found.is_empty(), "{}", report(&found));
}
