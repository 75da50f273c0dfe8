//! The shares sum to the bound, so a request that exceeds the budget needs memory that another share holds.
//!
//! Keeping a share free for it would cost a small region half its memory. Instead, this task empties the cache of large
//! items while the request runs. It evicts each item only once, so one that clients need is not loaded again and again.
//!
//! Written items stay in memory until the state has them. So the task also seals their layer, and makes the next such
//! request wait until it is stored.

use core::time::Duration;
use std::collections::BTreeSet;

use tokio::time::{Instant, sleep};
use tombolo_region::Region;
use tombolo_region::memory::Purpose;

use crate::telemetry::capacity::resident_bytes;

/// The time between two checks during an overdraft.
const INTERVAL: Duration = Duration::from_millis(10);
/// The least time between two seals.
const SEAL_INTERVAL: Duration = Duration::from_millis(500);
/// The next request waits this long for written items. One that clients keep writing never leaves the layers.
const SETTLING_TIME: Duration = Duration::from_secs(5);
/// While a long row is stored, it is also held encoded, as a page of up to twice its size, and in the write buffer.
const STORED_COPIES: usize = 5;

/// Makes room for each overdraft, until the future is dropped.
pub(super) async fn make_room(region: &Region) {
    let budget = region.memory();
    let large_bytes = budget.total().bytes_max / 4;
    let bound = region.settings().memory_bytes_max().unwrap_or(u64::MAX);
    loop {
        budget.overdrawn().await;
        // Reservations are estimates, so a region with plenty of free memory keeps its cache.
        if budget.overdraft_bytes() > large_bytes
            && resident_bytes().is_none_or(|bytes| bytes > bound / 2)
        {
            evict_until_settled(region, large_bytes).await;
        } else {
            sleep(INTERVAL).await;
        }
    }
}

async fn evict_until_settled(region: &Region, large_bytes: usize) {
    // This counts as running work, so no other request gets the overdraft.
    let mut settling = region.memory().account().empty(Purpose::Work);
    settling.set(large_bytes);
    let mut evicted = BTreeSet::new();
    let mut deadline = Instant::now() + SETTLING_TIME;
    let mut next_seal = Instant::now();
    loop {
        if has_large_pins(region) && Instant::now() >= next_seal {
            region.maintenance().store_pinned_items();
            next_seal = Instant::now() + SEAL_INTERVAL;
        }
        region.texts().evict_excess();
        region.data().view().evict_idle_items(&mut evicted);
        if region.memory().overdraft_bytes() > large_bytes {
            deadline = Instant::now() + SETTLING_TIME;
        } else if is_settled(region) || Instant::now() >= deadline {
            return;
        }
        sleep(INTERVAL).await;
    }
}

/// Returns true once the layers hold no more than ordinary writes put there.
fn is_settled(region: &Region) -> bool {
    !has_large_pins(region)
        && region.data().view().overlay_bytes() <= 2 * region.settings().overlay.seal_bytes
}

fn has_large_pins(region: &Region) -> bool {
    let cache = region.data().view().collection_use();
    STORED_COPIES * cache.pinned_bytes > cache.bytes_max
}
