//! This module pages through and searches the conflicts of a view.
//!
//! It visits only items that the client may read, so not even a cursor tells of others.

use std::sync::Arc;

use tombolo_datatypes::Outcome;
use tombolo_protocol::ConflictCursor;
use tombolo_replication::access::{Grants, Scope};
use tombolo_replication::{
    ConflictId, ConflictRecord, ItemKey, Key, RecordedWrite, TableDefinition, conflicts,
};
use tombolo_storage::{ContestedItem, StorageError, View};

/// The most items that one page examines, with or without conflicts.
const ITEMS_MAX: usize = 4_096;

/// The most bytes of values in a page. The first record may have any size.
const BYTES_MAX: usize = 4 << 20;

/// The filters and the position of a listing.
#[derive(Debug)]
pub(super) struct ConflictQuery {
    pub(super) grants: Grants,
    pub(super) table: Option<Arc<TableDefinition>>,
    /// Without `table`, the key is looked up in every table.
    pub(super) key: Option<Key>,
    pub(super) outcome: Option<Outcome>,
    pub(super) start: Option<ConflictCursor>,
    pub(super) limit: usize,
    /// The time against which deadlines are checked.
    pub(super) expiry_ms: u64,
}

#[derive(Debug)]
pub(super) struct FoundConflict {
    pub(super) table: Arc<TableDefinition>,
    pub(super) key: Key,
    pub(super) record: ConflictRecord,
}

#[derive(Debug, Default)]
pub(super) struct ConflictPage {
    pub(super) found: Vec<FoundConflict>,
    /// The cursor of the next page, or `None` at the end.
    pub(super) next: Option<ConflictCursor>,
    pub(super) bytes: usize,
}

pub(super) fn page(view: &View, query: &ConflictQuery) -> Result<ConflictPage, StorageError> {
    let mut page = ConflictPage::default();
    let from = query.start.as_ref().map(|cursor| &cursor.item);
    let items = items(view, &query.grants, query.table.as_ref(), query.key.as_ref(), from)?;
    for (at, item) in items.enumerate() {
        let item = item?;
        if at == ITEMS_MAX {
            page.next = Some(ConflictCursor { item: item.item, after: None });
        } else {
            page.add_item(query, &item);
        }
        if page.next.is_some() {
            break;
        }
    }
    Ok(page)
}

type Items<'a> = Box<dyn Iterator<Item = Result<ContestedItem, StorageError>> + 'a>;

/// Returns the readable items that may have conflicts, starting at `from`, in one table or in all tables in order.
fn items<'a>(
    view: &'a View,
    grants: &'a Grants,
    table: Option<&'a Arc<TableDefinition>>,
    key: Option<&'a Key>,
    from: Option<&'a ItemKey>,
) -> Result<Items<'a>, StorageError> {
    if key.is_none() && grants.check_unconfined(Scope::Read).is_ok() {
        return Ok(Box::new(view.contested(table, from)?));
    }
    let is_selected = |candidate: &&Arc<TableDefinition>| {
        table.is_none_or(|table| table.id == candidate.id)
            && from.is_none_or(|from| from.table <= candidate.id)
            && key.is_none_or(|key| grants.may_read(candidate.name.as_str(), key.as_str()))
    };
    let mut tables: Vec<_> = view.catalog().iter().filter(is_selected).collect();
    tables.sort_unstable_by_key(|table| table.id);
    let tables = tables.into_iter();
    let Some(key) = key else {
        let items = tables.flat_map(move |table| {
            let prefixes = grants.prefixes(Scope::Read, table.name.as_str()).into_shared();
            prefixes.flat_map(move |prefix| with_prefix(view, table, prefix, from))
        });
        return Ok(Box::new(items));
    };
    Ok(Box::new(tables.map(move |table| {
        let item = ItemKey { table: table.id, key: key.clone() };
        let state = view.get(&item)?;
        Ok(ContestedItem { table: Arc::clone(table), item, state })
    })))
}

/// Returns the contested items of `table` whose keys begin with `prefix`, starting at `from`.
fn with_prefix<'a>(
    view: &'a View,
    table: &'a Arc<TableDefinition>,
    prefix: Arc<str>,
    from: Option<&ItemKey>,
) -> Items<'a> {
    let first = Key::new(&prefix).ok().map(|key| ItemKey { table: table.id, key });
    let start = from.filter(|from| from.table == table.id).cloned().max(first);
    let has_key = |found: &Result<ContestedItem, _>, test: &dyn Fn(&str) -> bool| {
        found.as_ref().is_ok_and(|found| test(found.item.key.as_str()))
    };
    let lowest = Arc::clone(&prefix);
    match view.contested(Some(table), start.as_ref()) {
        Ok(items) => Box::new(
            items
                .skip_while(move |found| has_key(found, &|key| key < &*lowest))
                .take_while(move |found| !has_key(found, &|key| !key.starts_with(&*prefix))),
        ),
        Err(error) => Box::new(core::iter::once(Err(error))),
    }
}

/// Finds a conflict by id. `table` and `key` narrow the search.
pub(super) fn find(
    view: &View,
    grants: &Grants,
    id: ConflictId,
    table: Option<&Arc<TableDefinition>>,
    key: Option<&Key>,
    expiry_ms: u64,
) -> Result<Option<FoundConflict>, StorageError> {
    for item in items(view, grants, table, key, None)? {
        let item = item?;
        if let Some(record) = records(&item, expiry_ms).into_iter().find(|record| record.id == id) {
            return Ok(Some(FoundConflict { table: item.table, key: item.item.key, record }));
        }
    }
    Ok(None)
}

impl ConflictPage {
    /// Adds an item's records after the cursor, until the page is full.
    fn add_item(&mut self, query: &ConflictQuery, item: &ContestedItem) {
        let start = query.start.as_ref().filter(|cursor| cursor.item == item.item);
        let mut after = start.and_then(|cursor| cursor.after);
        for record in records(item, query.expiry_ms) {
            let position = record.sort_key();
            let is_selected = query.outcome.is_none_or(|outcome| record.outcome == outcome);
            if !is_selected || after.is_some_and(|after| position <= after) {
                continue;
            }
            // A set's element is also one of the values, but a field's path is not.
            let field = record.element.as_ref().filter(|it| it.is_field() || it.is_redis());
            self.bytes += bytes(&record.lost) + bytes(&record.kept);
            self.bytes += field.map_or(0, |_| record.path.len());
            let has_space = self.bytes <= BYTES_MAX || self.found.is_empty();
            if self.found.len() == query.limit || !has_space {
                self.next = Some(ConflictCursor { item: item.item.clone(), after });
                return;
            }
            after = Some(position);
            let table = Arc::clone(&item.table);
            let key = item.item.key.clone();
            self.found.push(FoundConflict { table, key, record });
        }
    }
}

/// Returns an item's conflicts. They expire with the last of its writes, the losing ones included.
pub(crate) fn records(item: &ContestedItem, expiry_ms: u64) -> Vec<ConflictRecord> {
    let ItemKey { table, key } = &item.item;
    let state =
        item.state.as_deref().filter(|it| it.collectable_at().is_none_or(|at| at > expiry_ms));
    state.map(|state| conflicts(table, key, state, item.table.shape.resolver)).unwrap_or_default()
}

fn bytes(write: &RecordedWrite) -> usize {
    write.value.as_ref().map_or(0, |value| value.as_str().len())
}
