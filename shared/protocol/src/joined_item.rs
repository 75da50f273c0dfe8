//! The journal records an item's state after a join with another region's: whole, or as a diff.

use tombolo_datatypes::{ItemDiff, ItemState, Path};
use tombolo_replication::{ItemKey, Key, TableId};

use crate::envelope::{append, decode_exact, strip_version, take};
use crate::rules::require;
use crate::wire::JoinedV1;
use crate::{DecodeError, EncodeError, decode_row, encode_row, encode_short_row};

const VERSION: u8 = 1;
const WHAT: &str = "joined item";

/// An item and its state after a join.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinedItem {
    /// The item's table and key.
    pub item: ItemKey,
    /// The item's state until its next journal record.
    pub state: ItemState,
}

/// Encodes an item's state after a join.
pub fn encode_joined_item(item: &ItemKey, state: &ItemState) -> Result<Vec<u8>, EncodeError> {
    append_item(vec![VERSION], item, &encode_short_row(state)?)
}

/// The inverse of [`encode_joined_item`].
pub fn decode_joined_item(bytes: &[u8]) -> Result<JoinedItem, DecodeError> {
    decode_item(strip_version(WHAT, VERSION, bytes)?)
}

/// Encodes what a join has changed in an item.
pub fn encode_item_diff(item: &ItemKey, diff: &ItemDiff) -> Result<Vec<u8>, EncodeError> {
    let paths: Vec<_> = diff.paths.iter().map(|path| path.text().as_str()).collect();
    append_item(append(WHAT, vec![VERSION], &paths)?, item, &encode_row(&diff.excerpt)?)
}

/// The inverse of [`encode_item_diff`]. It relies on the journal's checksums, and does not validate the paths.
pub fn decode_item_diff(bytes: &[u8]) -> Result<(ItemKey, ItemDiff), DecodeError> {
    let (paths, rest) = take::<Vec<&str>>(WHAT, strip_version(WHAT, VERSION, bytes)?)?;
    let paths = paths.into_iter().map(Path::from_checked).collect();
    let JoinedItem { item, state } = decode_item(rest)?;
    Ok((item, ItemDiff { paths, excerpt: state }))
}

fn append_item(out: Vec<u8>, item: &ItemKey, row: &[u8]) -> Result<Vec<u8>, EncodeError> {
    let table = item.table.0;
    let key = item.key.as_str();
    require(WHAT, table.seq > 0)?;
    append(WHAT, out, &JoinedV1 { table, key, row })
}

fn decode_item(bytes: &[u8]) -> Result<JoinedItem, DecodeError> {
    let wire: JoinedV1<'_> = decode_exact(WHAT, bytes)?;
    require(WHAT, wire.table.seq > 0)?;
    let key = Key::stored(wire.key).map_err(|_| DecodeError::Malformed { what: "key" })?;
    let item = ItemKey { table: TableId(wire.table), key };
    Ok(JoinedItem { item, state: decode_row(wire.row)? })
}
