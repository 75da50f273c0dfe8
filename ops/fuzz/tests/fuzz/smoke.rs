//! Runs every target on its corpus and a fixed number of mutations.
//!
//! `TOMBOLO_SEED` selects other mutations, and `TOMBOLO_FUZZ_MUTATIONS` sets their number.
#![expect(clippy::unwrap_used, clippy::panic, reason = "what fails fails the test, and says where")]

use std::env;
use std::path::Path;

use tombolo_fuzz::{Smoke, Target, seeds, target};

const SEED: u64 = 0x746f_6d62_6f6c_6f21;
const MUTATIONS: u64 = 20_000;

fn chosen(variable: &str) -> Option<u64> {
    env::var(variable).ok().map(|number| number.parse().unwrap())
}

#[track_caller]
fn holds(name: &str) {
    let target = target(name).unwrap();
    let root = Path::new("../..");
    let seeds = seeds(&target, root).unwrap();
    let smoke = Smoke {
        seed: chosen("TOMBOLO_SEED").unwrap_or(SEED),
        mutations: chosen("TOMBOLO_FUZZ_MUTATIONS").unwrap_or(MUTATIONS),
    };
    let tally = smoke.run(&target, &seeds);
    let tally = tally.unwrap_or_else(|found| {
        // Print it unescaped, so that the corpus file can be copied from it.
        panic!("{found}\nTOMBOLO_SEED={} repeats it", smoke.seed)
    });
    assert_eq!(tally.inputs, u64::try_from(seeds.len()).unwrap() + smoke.mutations);
}

#[test]
fn peer_frames_round_trip_or_are_refused() {
    holds("frames");
}

#[test]
fn stored_data_round_trips_or_is_refused() {
    holds("journal");
}

#[test]
fn tokens_round_trip_or_are_refused() {
    holds("tokens");
}

#[test]
fn all_that_editors_may_store_loads_and_compacts() {
    holds("editors");
}

#[test]
fn hyperloglogs_round_trip_or_are_refused() {
    holds("hyperloglogs");
}

#[test]
fn key_sets_give_keys_or_name_their_faults() {
    holds("keys");
}

#[test]
fn no_changed_certificate_is_accepted() {
    holds("certificates");
}

#[test]
fn loaded_files_give_json_or_are_refused() {
    holds("files");
}

#[test]
fn the_input_of_lua_s_libraries_round_trips_or_is_refused() {
    holds("lua");
}

#[test]
fn settings_round_trip_or_are_refused() {
    holds("settings");
}

#[test]
fn whole_exports_are_valid_or_refused() {
    holds("whole");
}

#[test]
fn selectors_are_consistent_or_refused() {
    holds("selectors");
}

#[test]
fn couchdb_requests_are_valid_or_refused() {
    holds("couch");
}

#[test]
fn redis_requests_are_the_same_however_they_arrive() {
    holds("resp");
}

#[test]
fn request_bodies_are_valid_or_refused() {
    holds("bodies");
}

#[test]
fn every_target_has_a_corpus_and_a_wrapper() {
    let root = Path::new("../..");
    for target in Target::ALL {
        assert!(seeds(&target, root).unwrap().len() >= 5, "{}", target.name);
        let wrapper = format!("ops/fuzz/fuzz/targets/{}.rs", target.name);
        assert!(root.join(&wrapper).exists(), "{wrapper}");
    }
}
