//! The leader announces repaired and rolled back items to the change feed.
//!
//! The feed reads only changes, and a repair or a rollback makes none. So the leader adds a change without effect that
//! names the items. Each region announces its own repairs, because a single announcer could be lost with its region.
//!
//! An announcement joins the group that changed its items, so both become durable together. It comes later only
//! if the region may not write then.

use actix::{AsyncContext as _, Context};
use tombolo_protocol::seal;
use tombolo_storage::{SPACE_RETRY_INTERVAL, StorageError};

use super::LeaderActor;

/// The items of one announcement. They are few, because a page of the feed holds whole changes.
const ANNOUNCEMENT_ITEMS: usize = 16;

impl LeaderActor {
    /// Stages the announcements that are due. Call it before the group closes.
    pub(super) fn announce(&mut self, ctx: &mut Context<Self>) -> Result<(), StorageError> {
        // The last step of a state transfer closes a group too.
        if !self.overlay.has_unannounced() || self.is_catching_up {
            return Ok(());
        }
        if self.has_unstaged_change() {
            // Staging that change schedules another flush.
            return Ok(());
        }
        if self.disk_space.is_short()
            || self.journal.health.write_stop().is_some()
            || self.machine.owes_start_record()
        {
            self.announcement_retry.get_or_insert_with(|| {
                ctx.run_later(SPACE_RETRY_INTERVAL, |leader, ctx| {
                    leader.announcement_retry = None;
                    leader.flush(ctx);
                })
            });
            return Ok(());
        }
        while self.overlay.has_unannounced() {
            let items = self.overlay.take_unannounced(ANNOUNCEMENT_ITEMS);
            let count = items.len();
            match self.machine.announce(self.clock.now_ms(), items) {
                Ok(change) => {
                    self.overlay.stage(&seal(change)?, [])?;
                    self.metrics.changes_local.inc();
                    self.metrics.feed_announced.inc_by(count as u64);
                }
                Err(reason) => {
                    let items = count + self.overlay.take_unannounced(usize::MAX).len();
                    tracing::warn!(items, %reason, "the change feed misses repaired or rolled back items");
                }
            }
        }
        Ok(())
    }
}
