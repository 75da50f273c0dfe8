//! A sweep lists all items of some data types, a page at a time.

use std::sync::Weak;

use tombolo_datatypes::DataType;
use tombolo_replication::{ItemKey, Key, TableId};
use tombolo_storage::{KeyRange, StorageError, View};

use super::RegionParts;

/// The items of one page.
pub(super) const PAGE_ITEMS: usize = 256;

/// Waits until the region has a table for a sweep to cover, or has stopped.
pub(super) async fn await_table(region: &Weak<RegionParts>, covers: fn(DataType) -> bool) {
    let Some(mut catalogs) = region.upgrade().map(|it| it.replicas.membership.watch_catalog())
    else {
        return;
    };
    catalogs.wait_for(|it| it.iter().any(|table| covers(table.shape.data_type))).await.ok();
}

#[derive(Debug, Default)]
pub(super) struct TableSweep {
    /// True if another sweep begins after the running one.
    pub(super) is_due: bool,
    /// The tables that the sweep has yet to finish, each with its last visited key.
    tables: Vec<(TableId, Option<Key>)>,
}

impl TableSweep {
    pub(super) fn is_running(&self) -> bool {
        !self.tables.is_empty()
    }

    pub(super) fn next_page(
        &mut self,
        view: &View,
        covers: fn(DataType) -> bool,
    ) -> Result<Vec<ItemKey>, StorageError> {
        if !self.is_running() && core::mem::take(&mut self.is_due) {
            let tables = view.catalog().iter().filter(|it| covers(it.shape.data_type));
            self.tables = tables.map(|table| (table.id, None)).collect();
        }
        let Some((table, after)) = self.tables.pop() else { return Ok(Vec::new()) };
        let range = after.into_iter().fold(KeyRange::all(), KeyRange::after);
        let page = view.find_all(&table, &range)?.take(PAGE_ITEMS);
        let page = page.map(|entry| entry.map(|(key, _)| ItemKey { table, key }));
        let page = page.collect::<Result<Vec<_>, _>>()?;
        self.tables.extend(page.get(PAGE_ITEMS - 1).map(|last| (table, Some(last.key.clone()))));
        Ok(page)
    }
}
