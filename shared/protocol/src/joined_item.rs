//! The journal records an item's state after a join with another region's.

use tombolo_datatypes::ItemState;
use tombolo_replication::{ItemKey, Key, TableId};

use crate::envelope::{append, decode_exact, strip_version};
use crate::rules::require;
use crate::wire::JoinedV1;
use crate::{DecodeError, EncodeError, decode_row, encode_row};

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
    let row = encode_row(state)?;
    let table = item.table.0;
    let key = item.key.as_str();
    require(WHAT, table.seq > 0)?;
    append(WHAT, vec![VERSION], &JoinedV1 { table, key, row: &row })
}

/// The inverse of [`encode_joined_item`].
pub fn decode_joined_item(bytes: &[u8]) -> Result<JoinedItem, DecodeError> {
    let wire: JoinedV1<'_> = decode_exact(WHAT, strip_version(WHAT, VERSION, bytes)?)?;
    require(WHAT, wire.table.seq > 0)?;
    let key = Key::new(wire.key).map_err(|_| DecodeError::Malformed { what: "key" })?;
    let item = ItemKey { table: TableId(wire.table), key };
    Ok(JoinedItem { item, state: decode_row(wire.row)? })
}
