//! Some items get their value only after they are read from a view.

use std::sync::Arc;

use tombolo_datatypes::ItemState;
use tombolo_replication::request::Item;
use tombolo_replication::{Catalog, TableDefinition};

use crate::folding::Fold;

/// The work that an item's value still needs.
#[derive(Clone, Debug)]
pub enum Rendering {
    /// A function folds its concurrent writes.
    Fold(Fold),
    /// The text engine reads this state.
    Text(Arc<ItemState>),
}

impl Rendering {
    /// Returns the work for `item`, as it was read from `state`. Most items need none.
    pub(crate) fn of(
        catalog: &Catalog,
        table: &TableDefinition,
        item: &Item,
        state: &ItemState,
    ) -> Option<Self> {
        if table.shape.data_type.is_text() {
            return item.value.is_some().then(|| Self::Text(Arc::new(state.clone())));
        }
        Fold::of(catalog, table, item, state).map(Self::Fold)
    }

    /// Returns the size of what it holds beside the item's value.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Self::Fold(_) => 0,
            Self::Text(state) => state.text().map_or(0, |text| text.updates.bytes()),
        }
    }
}
