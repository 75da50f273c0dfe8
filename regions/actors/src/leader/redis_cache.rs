//! When a cut heals, each side brings a full cache, and a region applies that faster than it evicts.
//!
//! So a peer's writes to an overflowing cache wait for the evictor, as a client's do.

use std::sync::Arc;

use actix::Context;
use tombolo_replication::intake::DeliveredChange;

use super::LeaderActor;
use crate::status::redis_usage::TableUsage;

impl LeaderActor {
    /// Returns the wait that must precede `chunk`, if it needs one.
    pub(super) fn wait_for_evictions(
        &mut self,
        chunk: &[DeliveredChange],
        ctx: &mut Context<Self>,
    ) -> Option<impl Future<Output = bool> + use<>> {
        if !self.redis_usage.usage.has_bounds() || self.is_catching_up {
            return None;
        }
        let usage = Arc::clone(&self.redis_usage.usage);
        let mut items =
            chunk.iter().filter_map(|delivered| delivered.sealed.change.deltas().first());
        let (id, fill) = items.find_map(|item| {
            let fill = usage.lock().by_id.get(&item.table)?.fill()?;
            (fill.regions > 1).then_some((item.table, fill))
        })?;
        // Only published writes count.
        if self.overlay.staged_bytes() as u64 >= fill.slack() {
            self.flush(ctx);
        }
        if usage.lock().by_id.get_mut(&id)?.has_room_for_peers() {
            return None;
        }
        let view = self.overlay.views().load_full();
        let can_evict = view.write_order(view.catalog().by_id(&id)?).is_some();
        can_evict
            .then_some(async move { usage.await_room(id, TableUsage::has_room_for_peers).await })
    }
}
