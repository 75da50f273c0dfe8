//! A blocking thread reads the stored rows that a run of remote changes needs, before the leader takes the run.

use std::sync::Arc;

use tombolo_replication::intake::DeliveredChange;
use tombolo_storage::{Prefetched, View};

use crate::host;

/// The leader reads fewer rows sooner than another thread wakes.
const PREFETCHED_ITEMS_MIN: usize = 16;
/// The most rows that are prefetched for a run. The leader reads the others.
const PREFETCHED_ITEMS_MAX: usize = 8_192;

/// Reads the rows of the items of `run`. Returns `None` if the region is stopping.
pub(super) fn prefetch(
    view: Arc<View>,
    run: &[DeliveredChange],
) -> impl Future<Output = Option<Prefetched>> + use<> {
    let run = if view.needs_prefetch() { run } else { &[] };
    let deltas = run.iter().flat_map(|delivered| delivered.sealed.change.deltas());
    let items: Vec<_> =
        deltas.take(PREFETCHED_ITEMS_MAX).map(|it| (it.table, it.key.clone())).collect();
    async move {
        if items.len() < PREFETCHED_ITEMS_MIN {
            return Some(Prefetched::default());
        }
        let read = move || view.prefetch(items.iter().map(|(table, key)| (table, key)));
        host::blocking(read).await.ok()
    }
}
