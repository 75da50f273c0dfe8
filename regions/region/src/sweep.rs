//! A sweep lists all items of some data types, a page at a time.

use tombolo_datatypes::DataType;
use tombolo_replication::{ItemKey, Key, TableId};
use tombolo_storage::{KeyRange, StorageError, View};

/// The items of one page.
pub(crate) const PAGE_ITEMS: usize = 256;

#[derive(Debug, Default)]
pub(crate) struct TableSweep {
    /// True if another sweep begins after the running one.
    pub(crate) is_due: bool,
    /// The tables that the sweep has yet to finish, each with its last visited key.
    tables: Vec<(TableId, Option<Key>)>,
}

impl TableSweep {
    pub(crate) fn is_running(&self) -> bool {
        !self.tables.is_empty()
    }

    pub(crate) fn next_page(
        &mut self,
        view: &View,
        covers: fn(DataType) -> bool,
    ) -> Result<Vec<ItemKey>, StorageError> {
        if !self.is_running() && core::mem::take(&mut self.is_due) {
            let tables = view.catalog().iter().filter(|it| covers(it.shape.data_type));
            self.tables = tables.map(|table| (table.id, None)).collect();
        }
        let Some((table, after)) = self.tables.pop() else { return Ok(Vec::new()) };
        let range = KeyRange::all().after(after);
        let page = view.find_all(&table, &range)?.take(PAGE_ITEMS);
        let page = page.map(|entry| entry.map(|(key, _)| ItemKey { table, key }));
        let page = page.collect::<Result<Vec<_>, _>>()?;
        self.tables.extend(page.get(PAGE_ITEMS - 1).map(|last| (table, Some(last.key.clone()))));
        Ok(page)
    }
}
