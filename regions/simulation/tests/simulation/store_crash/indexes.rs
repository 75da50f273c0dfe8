//! The tables of strings gain and lose an index, which must list exactly their items whenever it is ready.

use std::sync::Arc;

use tombolo_datatypes::Pointer;
use tombolo_replication::index::{Direction, Index, IndexSearch};
use tombolo_replication::leader::{TableCommand, TableOperation};
use tombolo_replication::{IndexDefinition, Reconfiguration, Schema, TableDefinition};
use tombolo_storage::{KeyRange, View};

use super::{failure::Failure, reference::Reference};

const NAME: &str = "by_value";

/// Returns the command that adds the index to `table`, or drops it.
pub(crate) fn toggle(table: &TableDefinition) -> TableCommand {
    let mut schema = Schema::default();
    if table.shape.schema.indexes.is_empty() {
        let fields = vec![Pointer::parse("").unwrap()];
        schema.indexes.insert(NAME.to_owned(), IndexDefinition { fields });
    }
    let change =
        Reconfiguration::Schema { schema: Arc::new(schema), strategy: None, consistency: None };
    let operation = TableOperation::Reconfigure(Box::new(change));
    TableCommand { name: table.name.clone(), operation, condition: None, request: None }
}

/// Checks that the index of `table`, if it is ready, lists the items of `reference` by value.
pub(crate) fn check(
    view: &View,
    reference: &Reference,
    table: &TableDefinition,
) -> Result<(), Failure> {
    if !view.index_progress(&table.id, NAME).is_some_and(|progress| progress.is_ready) {
        return Ok(());
    }
    let items = reference.states.iter().filter(|(item, _)| item.table == table.id);
    let values = items.filter_map(|(item, state)| {
        let value = table.shape.resolver.resolver().visible(state).value()?.to_json();
        Some((value, item.key.clone()))
    });
    // The values are random letters, so their texts sort as they do.
    let mut expected: Vec<_> = values.collect();
    expected.sort();
    let expected: Vec<_> = expected.into_iter().map(|(_, key)| key).collect();
    let index = Index::named(table, NAME).unwrap();
    let search = IndexSearch::new(index, &[], [None, None], Direction::Ascending).unwrap();
    let rows: Vec<_> =
        view.search(table.id, &search, &KeyRange::all(), None)?.collect::<Result<_, _>>()?;
    let found: Vec<_> = rows.into_iter().filter_map(|row| Some(row?.item?.0)).collect();
    Failure::unless(found == expected, || {
        format!("the index lists {found:?} instead of {expected:?}")
    })
}
