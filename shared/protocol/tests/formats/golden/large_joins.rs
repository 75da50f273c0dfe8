//! These vectors cover the forms in which large items are sent and journaled.

use tombolo_datatypes::{ItemDiff, Path};
use tombolo_protocol::{
    JournalFrame, JournalFrameBuilder, JournalRecord, decode_item_diff, decode_row,
    encode_item_diff, encode_row, encode_short_row,
};

use super::{golden, protocol_4, rows, stored};

#[test]
fn a_short_row_is_its_base_and_writes() {
    let state = protocol_4::row();
    let bytes = golden("row-base-and-writes", &encode_short_row(&state).unwrap());
    assert!(bytes.len() < encode_row(&state).unwrap().len());
    assert_eq!(decode_row(&bytes), Ok(state));
}

#[test]
fn an_item_diff() {
    let item = stored::joined_item().item;
    let (_, excerpt) = rows::all().into_iter().find(|(name, _)| *name == "row-set").unwrap();
    let diff = ItemDiff { paths: vec![Path::from_checked("7")], excerpt };
    let bytes = golden("item-diff", &encode_item_diff(&item, &diff).unwrap());
    assert_eq!(decode_item_diff(&bytes), Ok((item, diff)));
    let mut builder = JournalFrameBuilder::default();
    builder.add_item_diff(None, &bytes).unwrap();
    let frame = golden("journal-frame-item-diff", &builder.finish().unwrap());
    let frame = JournalFrame::decode(&frame).unwrap();
    assert_eq!(frame.records().collect::<Vec<_>>(), [Ok(JournalRecord::ItemDiff(&bytes))]);
}
