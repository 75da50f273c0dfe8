//! This module writes one page of a scan: `{"items":[…],"next":"…"|null}`.

use tombolo_protocol::{ScanCursor, encode_cursor};
use tombolo_replication::{Key, TableDefinition};
use tombolo_storage::{KeyRange, View};

use crate::data::item_json::{self, Version};
use crate::problem::Problem;

#[derive(Clone, Copy, Debug)]
pub(super) struct Bounds {
    pub(super) items: usize,
    /// The size, which the first item alone may exceed.
    pub(super) bytes: usize,
    /// The rows examined.
    pub(super) rows: usize,
}

/// Writes the items of `table` in `range`, and a cursor if rows remain.
///
/// The remaining rows may all be tombstones, so the next page may be empty.
pub(super) fn page(
    view: &View,
    table: &TableDefinition,
    range: &KeyRange,
    bounds: Bounds,
) -> Result<Vec<u8>, Problem> {
    let resolver = table.shape.resolver.resolver();
    let mut out = b"{\"items\":[".to_vec();
    let mut items = 0;
    // The last key on this page, and the first beyond it.
    let (mut last, mut beyond) = (None::<Key>, None);
    for (nth, row) in view.scan(&table.id, range)?.enumerate() {
        let (key, state) = row?;
        if nth == bounds.rows {
            beyond = Some(key);
            break;
        }
        let visible = resolver.visible(&state);
        let version = Version::from_state(&state, resolver)?;
        if let Some(item) = item_json::read(&key, visible, &version) {
            let is_full =
                items == bounds.items || items > 0 && out.len() + item.len() > bounds.bytes;
            if is_full {
                beyond = Some(key);
                break;
            }
            if items > 0 {
                out.push(b',');
            }
            out.extend_from_slice(&item);
            items += 1;
        }
        last = Some(key);
    }
    out.extend_from_slice(b"],\"next\":");
    match last.zip(beyond) {
        Some((last, beyond)) => {
            let cursor = encode_cursor(&ScanCursor::between(&table.id, &last, &beyond));
            out.extend([b"\"", cursor.as_bytes(), b"\"}"].concat());
        }
        None => out.extend_from_slice(b"null}"),
    }
    Ok(out)
}
