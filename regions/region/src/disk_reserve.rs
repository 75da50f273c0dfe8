//! On a full disk nobody can delete, because a deletion is a write. So users may not fill the last part of the disk.
//!
//! A deletion frees only pages of the state file, so those count as free. Counting them reads the whole file. That is
//! done only while the disk is short without them, and at most a tenth of the time.

use core::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use core::time::Duration;
use std::sync::Arc;

use tokio::time::{Instant, sleep};
use tombolo_actors::Actors;
use tombolo_actors::host::DutyCycle;
use tombolo_actors::host::reads::in_background;
use tombolo_storage::disk::DiskCapacity;

const RESERVE_BYTES_DEFAULT: u64 = 512 << 20;
/// The default takes at most this fraction of the disk.
const DEFAULT_DIVISOR: u64 = 4;
/// This fraction of the reserve must be outside the state file, because the journal cannot use its free pages.
const JOURNAL_DIVISOR: u64 = 4;
const COUNT_DUTY_CYCLE: DutyCycle = DutyCycle::one_in(10);
/// The shortest pause between two counts.
const PAUSE_MIN: Duration = Duration::from_millis(500);
/// The longest wait for the layers to be stored, before a count.
const STORING_WAIT_MAX: Duration = Duration::from_secs(10);
const STORING_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The judge of whether users may still add data.
#[derive(Debug)]
pub(crate) struct DiskReserve {
    actors: Arc<Actors>,
    /// The result of the last count.
    free_page_bytes: AtomicU64,
    /// True during a count and the pause after it.
    is_counting: AtomicBool,
    was_reached: AtomicBool,
}

/// The figures on which that judgement rests.
#[derive(Clone, Copy, Debug)]
#[expect(clippy::struct_field_names, reason = "units come last")]
struct Space {
    reserve_bytes: u64,
    free_bytes: u64,
    /// The layers, which the state file has yet to take.
    pending_bytes: u64,
}

impl DiskReserve {
    pub(crate) fn new(actors: Arc<Actors>) -> Self {
        Self {
            actors,
            free_page_bytes: AtomicU64::new(0),
            is_counting: AtomicBool::new(false),
            was_reached: AtomicBool::new(false),
        }
    }

    /// Returns true if users may only delete.
    pub(crate) fn is_reached(self: &Arc<Self>) -> bool {
        let Some(capacity) = self.actors.maintenance().disk().capacity() else { return false };
        let space = Space {
            reserve_bytes: reserve_bytes(self.actors.settings().jwt.disk_reserve_bytes, capacity),
            free_bytes: capacity.free_bytes,
            pending_bytes: self.actors.data().borrow_view().overlay_bytes() as u64,
        };
        if space.is_short(0) && !self.is_counting.swap(true, Relaxed) {
            let this = Arc::clone(self);
            self.actors.spawn_background(move || this.count());
        }
        let is_reached = space.is_short(self.free_page_bytes.load(Relaxed));
        if self.was_reached.swap(is_reached, Relaxed) != is_reached {
            let Space { free_bytes, reserve_bytes, .. } = space;
            if is_reached {
                tracing::warn!(
                    free_bytes,
                    reserve_bytes,
                    "the disk is nearly full; users may only delete"
                );
            } else {
                tracing::info!(free_bytes, reserve_bytes, "the disk has room for users again");
            }
        }
        is_reached
    }

    /// Stores the layers, so that their deletions take effect. Then counts the free pages, and pauses.
    async fn count(self: Arc<Self>) {
        let deadline = Instant::now() + STORING_WAIT_MAX;
        self.actors.maintenance().seal_layer().await;
        self.actors.data().await_durable().await.ok();
        while self.actors.data().view().overlay_layers() > 1 && Instant::now() < deadline {
            sleep(STORING_POLL_INTERVAL).await;
        }
        let began = Instant::now();
        let view = self.actors.data().view();
        let disk = Arc::clone(self.actors.maintenance().disk());
        match in_background(move || view.free_page_bytes(&*disk)).await {
            Ok(bytes) => self.free_page_bytes.store(bytes, Relaxed),
            Err(error) => tracing::warn!(%error, "cannot count the free pages of the state file"),
        }
        sleep(PAUSE_MIN.max(COUNT_DUTY_CYCLE.pause_after(began.elapsed()))).await;
        self.is_counting.store(false, Relaxed);
    }
}

impl Space {
    fn is_short(self, free_page_bytes: u64) -> bool {
        let Self { reserve_bytes, free_bytes, pending_bytes } = self;
        // The count may be old, and a page may be half empty.
        let is_journal_short = free_bytes < reserve_bytes / JOURNAL_DIVISOR + 2 * pending_bytes;
        reserve_bytes > 0
            && (is_journal_short || free_bytes + free_page_bytes < reserve_bytes + pending_bytes)
    }
}

fn reserve_bytes(setting: Option<u64>, capacity: DiskCapacity) -> u64 {
    setting.unwrap_or(RESERVE_BYTES_DEFAULT.min(capacity.total_bytes / DEFAULT_DIVISOR))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_default_shrinks_with_the_disk() {
        let disk = |total_bytes| DiskCapacity { total_bytes, free_bytes: 0 };
        assert_eq!(reserve_bytes(None, disk(100 << 30)), 512 << 20);
        assert_eq!(reserve_bytes(None, disk(400 << 20)), 100 << 20);
        assert_eq!(reserve_bytes(Some(1 << 30), disk(400 << 20)), 1 << 30);
    }

    #[test]
    fn free_pages_count_until_the_journal_would_lack_room() {
        let is_short = |free_bytes, pending_bytes, free_page_bytes| {
            Space { reserve_bytes: 100, free_bytes, pending_bytes }.is_short(free_page_bytes)
        };
        assert!(!is_short(100, 0, 0) && is_short(99, 0, 0) && is_short(100, 1, 0));
        assert!(!is_short(25, 0, 75) && is_short(24, 0, 1_000) && is_short(30, 3, 1_000));
        assert!(!Space { reserve_bytes: 0, free_bytes: 0, pending_bytes: 9 }.is_short(0));
    }
}
