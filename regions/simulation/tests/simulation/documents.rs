//! `FAULTS.md`, `FINDINGS.md` and the region's hooks for planted bugs must match this crate.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use tombolo_simulation::{Bug, FaultKind};

fn page(name: &str) -> String {
    fs::read_to_string(name).unwrap()
}

/// Returns the texts between pairs of `mark`.
fn marked(page: &str, mark: char) -> BTreeSet<&str> {
    page.lines().flat_map(|line| line.split(mark).skip(1).step_by(2)).collect()
}

/// Returns the names of all plantable bugs, outside and inside the region.
fn planted() -> BTreeSet<&'static str> {
    Bug::ALL.iter().map(|bug| bug.name()).collect()
}

/// Returns the names of the workspace's private functions.
fn functions() -> BTreeSet<String> {
    let root = Path::new("../..");
    let mut folders: Vec<PathBuf> =
        ["shared", "regions", "services", "ops"].map(|folder| root.join(folder)).into();
    let mut names = BTreeSet::new();
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                folders.extend((!path.ends_with("target")).then_some(path));
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let text = fs::read_to_string(&path).unwrap();
                let heads = text.lines().map(|line| line.trim().trim_start_matches("async "));
                let heads = heads.filter_map(|line| line.strip_prefix("fn "));
                names.extend(heads.filter_map(|head| Some(head.split_once('(')?.0.to_owned())));
            }
        }
    }
    names
}

#[test]
fn every_test_that_the_page_of_faults_names_exists() {
    let functions = functions();
    let page = page("FAULTS.md");
    let named = marked(&page, '`');
    let tests = named.iter().filter(|name| !name.contains(' '));
    let missing: Vec<_> = tests.filter(|name| !functions.contains(**name)).collect();
    assert!(missing.is_empty(), "{missing:?}");
    assert!(named.len() > 20);
}

#[test]
fn the_page_of_faults_has_each_of_the_23_bugs_that_others_had() {
    let page = page("FAULTS.md");
    let (_, bugs) = page.split_once("## Bugs that others had").unwrap();
    let numbers = bugs.lines().filter_map(|line| line.strip_prefix("| ")).flat_map(|line| {
        let words = line.split([' ', ',']).filter(|word| !word.is_empty());
        words.map_while(|word| word.parse::<u32>().ok())
    });
    assert_eq!(numbers.collect::<BTreeSet<_>>(), (1..=23).collect());
}

#[test]
fn the_page_of_faults_lists_exactly_the_simulated_faults() {
    let page = page("FAULTS.md");
    let faults: BTreeSet<_> = FaultKind::ALL.iter().map(|fault| fault.name()).collect();
    let planted = planted();
    let mut named = marked(&page, '*');
    named.remove("italics");
    let is_unknown = |name: &&&str| !faults.contains(**name) && !planted.contains(**name);
    let unknown: Vec<_> = named.iter().filter(is_unknown).collect();
    assert!(unknown.is_empty(), "{unknown:?}");
    let missing: Vec<_> = faults.difference(&named).collect();
    assert!(missing.is_empty(), "{missing:?}");
}

#[test]
fn the_page_of_findings_names_every_bug_that_is_planted() {
    let page = page("FINDINGS.md");
    let planted = planted();
    assert_eq!(planted.len(), 34);
    let missing: Vec<_> = planted.iter().filter(|name| !page.contains(**name)).collect();
    assert!(missing.is_empty(), "{missing:?}");
}

#[test]
fn the_hooks_name_exactly_the_listed_bugs_inside_the_region() {
    let hooks = page("../actors/src/planted.rs");
    let inside = Bug::ALL.iter().filter(|bug| !bug.is_outside_region());
    assert_eq!(marked(&hooks, '"'), inside.map(|bug| bug.name()).collect());
}
