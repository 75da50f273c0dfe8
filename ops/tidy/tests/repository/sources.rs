//! Checks the content, names and length of this repository's sources.

use tombolo_tidy::{
    Tree, data_types_stay_in_their_files, files_open_with_a_summary, files_stay_short,
    names_are_specific, no_path_is_compiled_in, nothing_is_unfinished, report, shared_is_pure,
};

#[test]
fn the_core_has_no_clock_no_chance_and_no_io() {
    let found = shared_is_pure(&Tree::of_this_repository().unwrap());
    assert!(found.is_empty(), "{}", report(&found));
}

#[test]
fn every_file_opens_with_a_summary() {
    let found = files_open_with_a_summary(&Tree::of_this_repository().unwrap());
    assert!(found.is_empty(), "{}", report(&found));
}

#[test]
fn every_file_is_short() {
    let found = files_stay_short(&Tree::of_this_repository().unwrap());
    assert!(found.is_empty(), "{}", report(&found));
}

#[test]
fn no_name_is_vague() {
    let found = names_are_specific(&Tree::of_this_repository().unwrap());
    assert!(found.is_empty(), "{}", report(&found));
}

#[test]
fn nothing_is_left_for_later() {
    let found = nothing_is_unfinished(&Tree::of_this_repository().unwrap());
    assert!(found.is_empty(), "{}", report(&found));
}

#[test]
fn only_its_own_files_name_a_data_type() {
    let found = data_types_stay_in_their_files(&Tree::of_this_repository().unwrap());
    assert!(found.is_empty(), "{}", report(&found));
}

#[test]
fn no_test_reads_the_checkout_that_built_it() {
    let found = no_path_is_compiled_in(&Tree::of_this_repository().unwrap());
    assert!(found.is_empty(), "{}", report(&found));
}
