//! The value of a large set takes long to build, and some items get theirs only after they are read from a view.

use std::sync::Arc;

use tombolo_actors::SubmitError;
use tombolo_actors::host::permits::run_blocking;
use tombolo_datatypes::ItemState;
use tombolo_memory::Meter;
use tombolo_replication::request::Item;
use tombolo_replication::{Catalog, TableDefinition};

use crate::folding::Fold;

/// A value that takes up to this much memory is built on the worker, which builds only one at a time.
const INLINE_BYTES: usize = 256 << 10;

/// Returns the memory to reserve before the value of `state` is built, or 0 if that is quick and small.
pub fn rendering_bytes(state: &ItemState) -> usize {
    let bytes = state.rendering_bytes();
    if bytes > INLINE_BYTES { bytes } else { 0 }
}

/// Runs `build`, which needs these [`rendering_bytes`]. A large value is reserved, and built on a blocking thread.
pub async fn render<T: Send + 'static>(
    bytes: usize,
    meter: impl FnOnce() -> Meter,
    build: impl FnOnce() -> T + Send + 'static,
) -> Result<T, SubmitError> {
    if bytes == 0 {
        return Ok(build());
    }
    let meter = meter();
    meter.fit(bytes)?;
    Box::pin(run_blocking(meter, build)).await
}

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
