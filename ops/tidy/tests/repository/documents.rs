//! Checks this repository's documents and root folder.

use tombolo_tidy::{
    Tree, folders_are_on_the_map, limits_are_documented, links_lead_somewhere,
    releases_go_by_number, report, top_level_is_known,
};

#[test]
fn every_link_leads_somewhere() {
    let found = links_lead_somewhere(&Tree::of_this_repository().unwrap());
    assert!(found.is_empty(), "{}", report(&found));
}

#[test]
fn every_folder_is_on_the_map() {
    let found = folders_are_on_the_map(&Tree::of_this_repository().unwrap());
    assert!(found.is_empty(), "{}", report(&found));
}

#[test]
fn the_root_holds_only_known_entries() {
    let found = top_level_is_known(&Tree::of_this_repository().unwrap());
    assert!(found.is_empty(), "{}", report(&found));
}

#[test]
fn every_limit_is_documented_with_its_test() {
    let found = limits_are_documented(&Tree::of_this_repository().unwrap());
    assert!(found.is_empty(), "{}", report(&found));
}

#[test]
fn only_the_formats_page_names_the_commits_of_releases() {
    let found = releases_go_by_number(&Tree::of_this_repository().unwrap());
    assert!(found.is_empty(), "{}", report(&found));
}
