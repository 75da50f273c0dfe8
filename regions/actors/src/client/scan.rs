//! A scan lists a table's items in key order, a page at a time.
//!
//! A page is read from one view on a blocking thread. It ends at the requested limit, [`PAGE_BYTES_MAX`] or
//! [`ROWS_MAX`], so only a missing cursor marks the last page. A cursor is just a position: the region keeps
//! no state between pages, and each page reads the current view.

use std::sync::Arc;

use tombolo_protocol::{ItemRequest, ItemResponse, Page, ScanCursor, ScanRange};
use tombolo_replication::request::{Guarantees, Item};
use tombolo_replication::{ItemKey, TableDefinition};
use tombolo_storage::{KeyRange, StorageError, View};

use super::call::Served;
use super::{Client, find_table};
use crate::error::RequestError;
use crate::host::permits::run_blocking;

/// The largest page, unless its first item alone is larger.
const PAGE_BYTES_MAX: usize = 4 << 20;
/// The most rows that one call examines, including tombstones.
const ROWS_MAX: usize = 4_096;
/// The size that an item adds to a page beside its key and value: its version, time and region.
const ITEM_BYTES: usize = 256;

impl Client<'_> {
    /// Reads one page of the items in `range`.
    pub async fn scan(
        &mut self,
        table: &str,
        range: &ScanRange,
        guarantees: Guarantees,
    ) -> Result<Page, RequestError> {
        let range = &self.authorize_scan(table, range)?;
        let typed =
            || ItemRequest::Scan { table: table.to_owned(), range: range.clone(), guarantees };
        let view = match self.call(guarantees, Some(&typed))?.read(Some(table), None, None).await? {
            Served::Here(view) => view,
            Served::Elsewhere(reply) => {
                return self.receive(reply, |it| match it {
                    ItemResponse::Page(page) => Some(page),
                    _ => None,
                });
            }
        };
        self.check_caught_up()?;
        let table = Arc::clone(find_table(&view, table)?);
        let permit = self.region.0.scan_permits.acquire().await?;
        // The session records the whole view, so that deleted items cannot reappear.
        self.context.session.record_read(view.vector());
        let (keys, limit) = (keys(range.clone(), &table)?, range.limit.max(1));
        Ok(run_blocking(permit, move || page(&view, &table, &keys, limit)).await??)
    }
}

fn keys(range: ScanRange, table: &TableDefinition) -> Result<KeyRange, RequestError> {
    let mut keys = KeyRange::all().with_prefix(range.prefix).starting_at(range.from);
    if let Some(to) = range.to {
        keys = keys.before(to);
    }
    match range.cursor {
        Some(cursor) if !cursor.belongs_to(&table.id) => Err(RequestError::ForeignCursor),
        Some(cursor) => Ok(keys.after(cursor.into_position())),
        None => Ok(keys),
    }
}

fn page(
    view: &View,
    table: &TableDefinition,
    keys: &KeyRange,
    limit: usize,
) -> Result<Page, StorageError> {
    let (mut items, mut bytes, mut last) = (Vec::new(), 0, None);
    for (nth, row) in view.scan(&table.id, keys)?.enumerate() {
        let (key, state) = row?;
        let item =
            Item::new(ItemKey { table: table.id, key: key.clone() }, &state, table.shape.resolver);
        let is_full = item.value.as_ref().is_some_and(|value| {
            bytes += ITEM_BYTES + key.as_str().len() + value.bytes();
            items.len() == limit || !items.is_empty() && bytes > PAGE_BYTES_MAX
        });
        if is_full || nth == ROWS_MAX {
            let next = last.map(|last| ScanCursor::between(&table.id, &last, &key));
            return Ok(Page { items, next });
        }
        if item.value.is_some() {
            items.push(item);
        }
        last = Some(key);
    }
    Ok(Page { items, next: None })
}
