//! Ten thousand tables with long schemas take memory that no request has reserved, and so do a peer's held-back changes.
//!
//! The region can refuse neither. So this task charges them to the memory budget, which leaves less to requests.
//! It also charges the fixed memory of a space, and keeps its caches within their part of the bound.

use core::time::Duration;

use tombolo_region::Region;

/// The time between two updates of the charge.
const INTERVAL: Duration = Duration::from_secs(1);
/// The memory of a table, an index or a token, beside its declared fields.
const DEFINITION_BYTES: usize = 1 << 10;

/// Keeps the charge up to date, until the future is dropped.
pub(super) async fn charge(region: &Region) {
    let mut reservation = region.memory().charge(0);
    loop {
        let held_back = usize::try_from(region.metrics().held_back_bytes.get()).unwrap_or_default();
        let settings = region.settings();
        let fixed_bytes = settings.space.map_or(0, |_| settings.space_bytes());
        region.fit_caches();
        let pinned_bytes = release_large_items(region);
        reservation.set(held_back + definition_bytes(region) + fixed_bytes + pinned_bytes);
        region.peers().tick(INTERVAL).await;
    }
}

/// Stores this space's written items if those of all spaces overflow their cache. Returns its part of the excess.
fn release_large_items(region: &Region) -> usize {
    let pool = &region.process().cache_pool;
    pool.evict_excess();
    let pinned_bytes = region.data().view().collection_use().pinned_bytes.min(pool.excess_bytes());
    if pinned_bytes > 0 {
        region.maintenance().store_pinned_items();
    }
    pinned_bytes
}

fn definition_bytes(region: &Region) -> usize {
    let view = region.data().view();
    let mut bytes = DEFINITION_BYTES * region.access().tokens().count_records();
    for table in view.catalog().iter() {
        let schema = &table.shape.schema;
        bytes += DEFINITION_BYTES * (1 + schema.indexes.len()) + schema.fields.memory_bytes();
    }
    bytes + view.catalog().functions().map(|function| function.source.len()).sum::<usize>()
}
