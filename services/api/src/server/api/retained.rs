//! Ten thousand tables with long schemas take memory that no request has reserved, and so do a peer's held-back changes.
//!
//! The region can refuse neither. So this task charges them to the memory budget, which leaves less to requests.

use core::time::Duration;

use tokio::time::sleep;
use tombolo_actors::Region;

/// The time between two updates of the charge.
const INTERVAL: Duration = Duration::from_secs(1);
/// The memory of a table, an index or a token, beside its declared fields.
const DEFINITION_BYTES: usize = 1 << 10;

/// Keeps the charge up to date, until the future is dropped.
pub(super) async fn charge(region: &Region) {
    let mut reservation = region.memory().charge(0);
    loop {
        let held_back = usize::try_from(region.metrics().held_back_bytes.get()).unwrap_or_default();
        reservation.set(held_back + definition_bytes(region));
        sleep(INTERVAL).await;
    }
}

fn definition_bytes(region: &Region) -> usize {
    let view = region.view();
    let mut bytes = DEFINITION_BYTES * region.tokens().count_records();
    for table in view.catalog().iter() {
        let schema = &table.shape.schema;
        bytes += DEFINITION_BYTES * (1 + schema.indexes.len()) + schema.fields.memory_bytes();
    }
    bytes + view.catalog().functions().map(|function| function.source.len()).sum::<usize>()
}
