//! Checks this repository's documents and root folder.

use tombolo_generated::{assert_current, table};
use tombolo_tidy::{
    Tree, folders_are_on_the_map, limits_pages, links_lead_somewhere, named_pages_exist,
    releases_go_by_number, report, the_manual_is_a_book, the_manual_names_no_release,
    the_manual_stays_short, top_level_is_known,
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
fn each_limits_page_is_generated() {
    let pages = limits_pages(&Tree::of_this_repository().unwrap());
    let pages = pages.unwrap_or_else(|found| panic!("{}", report(&found)));
    assert!(!pages.is_empty());
    for page in pages {
        assert_current(
            &page.path,
            &page.source,
            &table(["what", "limit", "at the limit"], page.rows),
        );
    }
}

#[test]
fn every_page_is_in_the_contents() {
    let found = the_manual_is_a_book(&Tree::of_this_repository().unwrap());
    assert!(found.is_empty(), "{}", report(&found));
}

#[test]
fn the_hand_written_words_of_the_manual_are_bounded() {
    let found = the_manual_stays_short(&Tree::of_this_repository().unwrap());
    assert!(found.is_empty(), "{}", report(&found));
}

#[test]
fn every_page_that_a_message_names_exists() {
    let found = named_pages_exist(&Tree::of_this_repository().unwrap());
    assert!(found.is_empty(), "{}", report(&found));
}

#[test]
fn only_the_pages_on_upgrades_name_releases() {
    let found = the_manual_names_no_release(&Tree::of_this_repository().unwrap());
    assert!(found.is_empty(), "{}", report(&found));
}

#[test]
fn only_the_formats_page_names_the_commits_of_releases() {
    let found = releases_go_by_number(&Tree::of_this_repository().unwrap());
    assert!(found.is_empty(), "{}", report(&found));
}
