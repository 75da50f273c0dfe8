//! These tests pin the head and the pages of a large item, and compare pages with whole rows.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use tombolo_datatypes::{ItemState, UndoLog};
use tombolo_protocol::{
    PageDecoder, PathRange, StoredHead, decode_row, encode_page, encode_root_row, row_has_deadline,
    row_is_contested, row_is_tentative,
};

use super::{folder, golden, protocol_4, unhex};
use crate::arbitrary::values;

pub(crate) const NAMES: [&str; 5] =
    ["page-set", "page-document", "page-redis", "page-tentative", "row-head"];

fn golden_row(name: &str) -> ItemState {
    let text = std::fs::read_to_string(folder().join(name).with_extension("hex")).unwrap();
    decode_row(&unhex(&text)).unwrap()
}

fn pages(state: &ItemState, bytes_max: usize) -> Vec<Vec<u8>> {
    let encode = |start| encode_page(state, &PathRange { start, end: None }, bytes_max).unwrap();
    let pages = core::iter::successors(encode(None), |page| encode(Some(page.next.clone()?)));
    pages.map(|page| page.bytes).collect()
}

fn decoder(state: &ItemState, pages: &[Vec<u8>]) -> PageDecoder {
    let mut decoder = PageDecoder::new(&encode_root_row(state).unwrap()).unwrap();
    for page in pages.iter().rev() {
        decoder.add_page(page).unwrap();
    }
    decoder
}

#[test]
fn pages_of_each_data_type() {
    let mut tentative = golden_row("row-set");
    let mut write = (*protocol_4::row().undo_log().unwrap().writes[0]).clone();
    write.delta.body = tombolo_datatypes::SetDelta::default().into();
    write.delta.decisions = None;
    tentative.set_undo_log(UndoLog {
        base: golden_row("row-set-undone").into(),
        writes: vec![write.into()],
    });
    let states = ["row-set-undone", "row-document", "row-redis"].map(golden_row);
    for (name, state) in NAMES.into_iter().zip(states.into_iter().chain([tentative])) {
        let page = golden(name, &pages(&state, usize::MAX)[0]);
        assert!(decoder(&state, &[page.clone(), page.clone()]).finish().is_err(), "{name}");
        assert_eq!(decoder(&state, &[page]).finish(), Ok(state), "{name}");
    }
}

#[test]
fn a_head() {
    let mut item = golden_row("row-redis").head();
    // The sizes are estimates, which a release may change.
    item.size_bytes = 100_000;
    item.memory_bytes = 300_000;
    item.collectable_at = Some(9_000);
    item.deadline = Some(8_000);
    item.is_tentative = true;
    let head = StoredHead { item, pages_bytes: 90_000, checksum: 0x0102_0304 };
    let row = golden(NAMES[4], &head.encode().unwrap());
    assert!(row_has_deadline(&row) && row_is_tentative(&row) && decode_row(&row).is_err());
    assert_eq!(StoredHead::decode(&row), Ok(head));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn the_head_and_the_pages_of_any_state_round_trip(state in values::state(), bytes_max in 0..200_usize) {
        let head = StoredHead { item: state.head(), pages_bytes: bytes_max, checksum: 1 };
        let row = head.encode().unwrap();
        prop_assert_eq!(row_is_contested(&row), state.is_contested());
        prop_assert_eq!(StoredHead::decode(&row), Ok(head));
        prop_assert_eq!(decoder(&state, &pages(&state, bytes_max)).finish(), Ok(state));
    }
}
