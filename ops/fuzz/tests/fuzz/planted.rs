//! Checks that the smoke run finds and reports planted bugs.
#![expect(clippy::unwrap_used, reason = "a failed unwrap fails the test, and says where")]

use tombolo_fuzz::{FailingInput, Seed, Smoke, Target, from_hex};

/// Enough mutations for every bug here.
const SMOKE: Smoke = Smoke { seed: 1, mutations: 20_000 };

fn target(run: fn(&[u8])) -> Target {
    Target {
        name: "planted",
        run,
        golden: &[],
        files: &[],
        memory_base_bytes_max: 4 << 10,
        memory_bytes_per_byte_max: 64,
    }
}

/// Returns seeds that trigger none of the bugs.
fn seeds() -> Vec<Seed> {
    let bytes = [&[1, 3, b'a', b'b', b'c'][..], &[1, 0], &[1, 5, 2, 2, 9, 9, 9], &[2, 1, b'x']];
    let named = |(at, bytes): (usize, &&[u8])| Seed { name: at.to_string(), bytes: bytes.to_vec() };
    bytes.iter().enumerate().map(named).collect()
}

/// Returns the failure, after checking that it reproduces alone and in a second run.
#[track_caller]
fn found(run: fn(&[u8])) -> FailingInput {
    let found = SMOKE.run(&target(run), &seeds()).unwrap_err();
    assert!(found.mutation.is_some(), "{found}");
    let alone = [Seed { name: "alone".to_owned(), bytes: found.input.clone() }];
    let again = Smoke { mutations: 0, ..SMOKE }.run(&target(run), &alone).unwrap_err();
    assert_eq!((&again.input, &again.message), (&found.input, &found.message));
    assert_eq!(SMOKE.run(&target(run), &seeds()), Err(found.clone()));
    found
}

/// Decodes `1 │ length │ that many bytes` correctly.
fn sound(bytes: &[u8]) {
    let [1, length, rest @ ..] = bytes else { return };
    let content = rest.get(..usize::from(*length));
    assert!(content.is_none_or(|content| content.len() <= bytes.len()));
}

/// Trusts the declared length.
fn trusts_lengths(bytes: &[u8]) {
    if let [1, length, rest @ ..] = bytes {
        assert_eq!(rest[..usize::from(*length)].len(), usize::from(*length));
    }
}

/// Panics on a combination of three conditions that no seed meets.
fn trips_over_one_structure(bytes: &[u8]) {
    if let [1, 3, content @ ..] = bytes
        && content.len() == 4
        && content.ends_with(b"x")
    {
        unreachable!("the structure");
    }
}

/// Loses a length's top bit, which breaks the round trip.
fn loses_a_bit(bytes: &[u8]) {
    if let [1, length, ..] = bytes {
        assert_eq!(length & 0x7f, *length, "another value comes back");
    }
}

/// Allocates memory for the declared length.
fn overallocates(bytes: &[u8]) {
    if let [1, length, ..] = bytes {
        let buffer = Vec::<u8>::with_capacity(usize::from(*length) << 8);
        assert_eq!(buffer.len(), 0);
    }
}

#[test]
fn a_sound_decoder_passes() {
    let tally = SMOKE.run(&target(sound), &seeds()).unwrap();
    assert_eq!(tally.inputs, 4 + 20_000);
}

#[test]
fn an_unchecked_length_is_found_and_shrunk() {
    let found = found(trusts_lengths);
    assert!(matches!(*found.input, [1, 1..=255]), "{found}");
    assert!(found.message.contains("out of range"), "{found}");
}

#[test]
fn one_structure_in_which_it_panics_is_found() {
    let found = found(trips_over_one_structure);
    assert_eq!(found.input.len(), 6, "{found}");
    assert!(found.message.contains("the structure"), "{found}");
}

#[test]
fn a_broken_round_trip_is_found() {
    assert!(found(loses_a_bit).message.contains("another value comes back"));
}

#[test]
fn overallocation_is_found() {
    let found = found(overallocates);
    assert!(found.message.contains("bytes of memory"), "{found}");
    assert!(matches!(*found.input, [1, 17..=255]), "{found}");
}

#[test]
fn the_report_contains_a_corpus_file() {
    let found = found(trips_over_one_structure);
    let message = found.to_string();
    let (_, hex) = message.split_once("NAME.hex:\n").unwrap();
    assert_eq!(from_hex(hex), Some(found.input));
}
