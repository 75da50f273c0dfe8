//! A fold is an item's concurrent writes, with the function that combines them.

use std::sync::Arc;

use tombolo_causality::Dot;
use tombolo_datatypes::{ItemState, JsonText};
use tombolo_replication::request::{Item, ItemValue};
use tombolo_replication::{Catalog, Digest, Function, ItemKey, TableDefinition, TableName};
use tombolo_resolvers::{FoldError, Input};

/// A function's result: a value, or `None` if it leaves the siblings to people.
pub type Folded = Result<Option<JsonText>, FoldError>;

/// A call that a reader needs.
#[derive(Clone, Debug)]
pub struct Fold {
    pub(super) table: TableName,
    pub(super) item: ItemKey,
    pub(super) function: Arc<Function>,
    pub(super) writes: Vec<Input>,
}

/// Folds with equal ids have equal results. It covers the values, because a repair can change one under its dot.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct FoldId {
    pub(super) function: Dot,
    pub(super) writes: Vec<(Dot, Option<Digest>)>,
}

impl Fold {
    /// Returns the call that `item`, as it was read from `state`, needs. Most items need none.
    pub fn of(
        catalog: &Catalog,
        table: &TableDefinition,
        item: &Item,
        state: &ItemState,
    ) -> Option<Self> {
        Self::of_writes(catalog, table, item, || Input::contested(state))
    }

    pub(crate) fn of_writes(
        catalog: &Catalog,
        table: &TableDefinition,
        item: &Item,
        writes: impl FnOnce() -> Option<Vec<Input>>,
    ) -> Option<Self> {
        let function = catalog.function_of(table).filter(|_| item.value.is_some())?;
        let writes = writes()?;
        let function = Arc::clone(function);
        Some(Self { table: table.name.clone(), item: item.id.clone(), function, writes })
    }

    /// The function, in the version that runs.
    pub fn function(&self) -> &Function {
        &self.function
    }

    /// Returns a result as the value of the latest write.
    pub(crate) fn value(&self, folded: Folded) -> Option<ItemValue> {
        Some(ItemValue::Json(folded.ok()??, self.writes.last()?.written))
    }

    pub(super) fn id(&self) -> FoldId {
        let digest = |value: &JsonText| Digest::of_row(value.as_str().as_bytes());
        let writes =
            self.writes.iter().map(|write| (write.written.dot, write.value.as_ref().map(digest)));
        FoldId { function: self.function.installed_by, writes: writes.collect() }
    }
}
