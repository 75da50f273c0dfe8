//! A region notes since when each table has been without a serving home, so that the doctor can name a stalled takeover.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tombolo_causality::CollectFew as _;
use tombolo_replication::{Catalog, TableDefinition, TableId};

use super::Homes;
use crate::host::clock::monotonic_ms;

/// The time at which this region learned of each running takeover, in monotonic ms. One that replaces another keeps it.
#[derive(Debug, Default)]
pub(super) struct Pauses(Mutex<BTreeMap<TableId, u64>>);

impl Pauses {
    pub(super) fn follow(&self, catalog: &Catalog) {
        let now_ms = monotonic_ms();
        let mut began_ms = self.locked();
        let paused = catalog.iter().filter(|table| table.reign.takeover.is_some());
        let paused = paused.map(|table| (table.id, *began_ms.get(&table.id).unwrap_or(&now_ms)));
        *began_ms = paused.collect_few();
    }

    fn locked(&self) -> MutexGuard<'_, BTreeMap<TableId, u64>> {
        self.0.lock()
    }
}

impl Homes {
    /// Returns the tables of `catalog` whose home is taking over, each with the time for which this region has known that.
    pub fn takeovers<'a>(&self, catalog: &'a Catalog) -> Vec<(&'a Arc<TableDefinition>, Duration)> {
        let now_ms = monotonic_ms();
        let began_ms = self.pauses.locked();
        let lasted = |id| began_ms.get(id).map_or(0, |began_ms| now_ms.saturating_sub(*began_ms));
        let paused = catalog.iter().filter(|table| table.reign.takeover.is_some());
        paused.map(|table| (table, Duration::from_millis(lasted(&table.id)))).collect()
    }
}
