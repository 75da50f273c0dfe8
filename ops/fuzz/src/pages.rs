//! Fuzzes the heads and the pages of large items. A page is decoded before its checksum can be checked.

use tombolo_datatypes::{DataType, ItemState};
use tombolo_protocol::{
    DecodeError, EncodeError, PageDecoder, PathRange, StoredHead, encode_page, encode_root_row,
};

use crate::property::{check_error, check_round_trip};

/// Decodes `bytes` as a head, and as a page of each data type.
pub(crate) fn check_head_and_page(bytes: &[u8]) {
    match StoredHead::decode(bytes) {
        Ok(head) => check_round_trip(&head, StoredHead::encode, |row| StoredHead::decode(row)),
        Err(error) => check_error(&error),
    }
    for data_type in DataType::ALL {
        let Ok(root_row) = encode_root_row(&ItemState::new(data_type)) else {
            unreachable!("an empty item cannot be written")
        };
        match decode(&root_row, bytes) {
            Ok(state) => check_round_trip(&state, encode, |page| decode(&root_row, page)),
            Err(error) => check_error(&error),
        }
    }
}

fn encode(state: &ItemState) -> Result<Vec<u8>, EncodeError> {
    let page = encode_page(state, &PathRange::default(), usize::MAX)?;
    Ok(page.map(|page| page.bytes).unwrap_or_default())
}

fn decode(root_row: &[u8], page: &[u8]) -> Result<ItemState, DecodeError> {
    let mut decoder = PageDecoder::new(root_row)?;
    decoder.add_page(page)?;
    decoder.finish()
}
