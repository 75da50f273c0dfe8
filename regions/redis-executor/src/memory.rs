//! A command of forty bytes can take forty megabytes: `SRANDMEMBER set -700000` does. Only running it shows that.
//!
//! So a long attempt reserves its memory as it goes, and every attempt reserves long replies before it writes. No
//! attempt waits, because it holds a thread and a view. It stops and states its need. The client waits for that much,
//! and the unit runs again. So a command that has been applied is never refused for lack of memory.

use core::sync::atomic::{AtomicBool, Ordering};
use core::time::Duration;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use tombolo_keyspace::{Abort, MemoryMeter};
use tombolo_region::memory::{
    Account, HeldItems, HeldItemsLimits, MemoryBudget, NoMemory, Purpose, Reservation,
};
use tombolo_region::{RequestError, SubmitError};

/// The longest wait of a Redis client for one reservation.
pub const REDIS_MEMORY_WAIT_MAX: Duration = Duration::from_secs(10);

/// A unit stops once it would take more than this, and more than the region's bound. The largest change takes less.
const REDIS_UNIT_MEMORY_BYTES_MAX: usize = 256 << 20;

/// Replies up to this size count as part of their connection.
pub(crate) const SHORT_REPLIES_BYTES: usize = 64 << 10;

/// A long attempt may use this much memory without a reservation, because few of them run at once.
const THREAD_BYTES: usize = 2 << 20;

/// The step by which a running attempt's reservation grows.
const STEP_BYTES: usize = 256 << 10;

/// A stopped attempt asks for this many times its memory, so the repeated work adds up to little.
const GROWTH: usize = 4;

/// The memory of one client's running units, until the connection has taken their replies.
#[derive(Debug)]
pub(crate) struct UnitMemory {
    account: Account,
    work_bytes_max: usize,
    /// False while nothing is reserved. Short commands then take no lock.
    is_used: AtomicBool,
    held: Mutex<HeldMemory>,
}

#[derive(Debug)]
struct HeldMemory {
    work: Reservation,
    replies: Reservation,
    need: MemoryNeed,
    /// The open keys beyond their cache count towards the limit, even if others have loaded them.
    excess_key_bytes: usize,
}

/// The memory that the attempts so far have needed.
#[derive(Clone, Copy, Debug, Default)]
struct MemoryNeed {
    work: usize,
    replies: usize,
    /// The interpreter's part, beside `work`.
    script: usize,
    /// The part of the keys that exceed their cache, beside `work`.
    keys: usize,
}

impl MemoryNeed {
    fn all_work(self) -> usize {
        self.work + self.script + self.keys
    }
}

/// The reason why a pipeline has no replies.
#[derive(Debug)]
pub(crate) enum Interruption {
    /// Nothing is written. It can run again after [`UnitMemory::wait`].
    NeedsMemory,
    Failed(RequestError),
}

impl From<RequestError> for Interruption {
    fn from(error: RequestError) -> Self {
        Self::Failed(error)
    }
}

impl From<SubmitError> for Interruption {
    fn from(error: SubmitError) -> Self {
        Self::Failed(error.into())
    }
}

impl HeldMemory {
    fn new(account: &Account) -> Self {
        Self {
            work: account.empty(Purpose::Work),
            replies: account.empty(Purpose::RedisBuffers),
            need: MemoryNeed::default(),
            excess_key_bytes: 0,
        }
    }
}

impl UnitMemory {
    pub(crate) fn new(account: Account, bound_bytes: usize) -> Arc<Self> {
        let held = Mutex::new(HeldMemory::new(&account));
        let work_bytes_max = bound_bytes.max(REDIS_UNIT_MEMORY_BYTES_MAX);
        Arc::new(Self { account, work_bytes_max, is_used: AtomicBool::new(false), held })
    }

    /// Reserves replies until the client has read them.
    pub(crate) fn cover_replies(&self, bytes: usize) -> Result<(), Abort> {
        if bytes <= SHORT_REPLIES_BYTES {
            return Ok(());
        }
        let mut held = self.held();
        if bytes > held.replies.bytes() && held.replies.try_resize(bytes).is_err() {
            // The keys may grow during the wait.
            held.need.replies = bytes + bytes / 16;
            return Err(Abort::NeedsMemory);
        }
        Ok(())
    }

    /// Reserves the open keys that exceed their cache.
    pub(crate) fn cover_keys(&self, keys: HeldItems, limits: HeldItemsLimits) -> Result<(), Abort> {
        let HeldMemory { work, need, excess_key_bytes, .. } = &mut *self.held();
        *excess_key_bytes = keys.excess_bytes(limits).min(self.work_bytes_max / 2);
        let bytes = keys.uncached_bytes(limits);
        if bytes == 0 {
            return Ok(());
        }
        need.keys = need.keys.max(bytes);
        if need.all_work() > work.bytes() && work.try_resize(need.all_work()).is_err() {
            need.keys = GROWTH * bytes;
            return Err(Abort::NeedsMemory);
        }
        Ok(())
    }

    /// Runs a long script with a limit on its memory. It gets `bytes_max` only once a little has not been enough.
    pub(crate) fn run_script<T>(
        &self,
        bytes_max: usize,
        run: impl FnOnce(usize) -> Result<T, Abort>,
    ) -> Result<T, Abort> {
        let is_reserved = self.held().need.script > 0;
        match run(if is_reserved { bytes_max } else { THREAD_BYTES }) {
            Err(Abort::NeedsMemory) if is_reserved => Err(Abort::Exhausted),
            Err(Abort::NeedsMemory) => {
                // Reserve twice the limit, because the script's result is a copy of the interpreter's values.
                self.held().need.script = 2 * bytes_max;
                Err(Abort::NeedsMemory)
            }
            result => result,
        }
    }

    /// Waits for the memory that a stopped attempt needs.
    pub(crate) async fn wait(&self, budget: &MemoryBudget) -> Result<(), NoMemory> {
        let need = self.held().need;
        self.release();
        // An account that exceeds the budget runs alone, and grows freely.
        let work = need.all_work().min(budget.total().bytes_max.saturating_add(1));
        let mut held = HeldMemory { need, ..HeldMemory::new(&self.account) };
        held.replies.resize_within(need.replies, REDIS_MEMORY_WAIT_MAX).await?;
        held.work.resize_within(work, REDIS_MEMORY_WAIT_MAX).await?;
        *self.held() = held;
        Ok(())
    }

    pub(crate) fn release(&self) {
        if self.is_used.load(Ordering::Relaxed) {
            *self.held() = HeldMemory::new(&self.account);
            self.is_used.store(false, Ordering::Relaxed);
        }
    }

    fn held(&self) -> MutexGuard<'_, HeldMemory> {
        self.is_used.store(true, Ordering::Relaxed);
        self.held.lock()
    }
}

impl MemoryMeter for UnitMemory {
    fn cover(&self, bytes: usize) -> Result<(), Abort> {
        if bytes <= THREAD_BYTES {
            return Ok(());
        }
        let HeldMemory { work, need, excess_key_bytes, .. } = &mut *self.held();
        if bytes + *excess_key_bytes > self.work_bytes_max {
            return Err(Abort::Exhausted);
        }
        let wanted = (bytes - THREAD_BYTES).next_multiple_of(STEP_BYTES);
        let total = MemoryNeed { work: wanted, ..*need }.all_work();
        if total > work.bytes() && work.try_resize(total).is_err() {
            need.work = GROWTH * bytes;
            return Err(Abort::NeedsMemory);
        }
        need.work = need.work.max(wanted);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    #[tokio::test]
    async fn a_stopped_attempt_waits_with_nothing_and_then_has_what_it_needed() {
        let budget = MemoryBudget::new(64 * MIB);
        let other = budget.account().try_reserve(Purpose::Work, 60 * MIB).unwrap();
        let memory = UnitMemory::new(budget.account(), 0);
        memory.cover(4 * MIB).unwrap();
        assert!(matches!(memory.cover(8 * MIB), Err(Abort::NeedsMemory)));
        let finish_other = async {
            assert_eq!(budget.total().bytes, 60 * MIB);
            drop(other);
        };
        let (waited, ()) = tokio::join!(biased; memory.wait(&budget), finish_other);
        waited.unwrap();
        assert_eq!(budget.total().bytes, 32 * MIB);
        memory.release();
        assert_eq!(budget.total().bytes, 0);
    }

    #[test]
    fn keys_beyond_their_cache_are_reserved_and_count_towards_the_limit() {
        let budget = MemoryBudget::new(64 * MIB);
        let memory = UnitMemory::new(budget.account(), 0);
        let mut keys = HeldItems::default();
        keys.add_resident(40 * MIB);
        keys.add_loaded(2 * MIB);
        memory
            .cover_keys(keys, HeldItemsLimits { cache_bytes: 32 * MIB, bytes_max: 128 * MIB })
            .unwrap();
        assert_eq!(budget.total().bytes, 2 * MIB);
        let room = REDIS_UNIT_MEMORY_BYTES_MAX - 10 * MIB;
        memory.cover(room).unwrap();
        assert!(matches!(memory.cover(room + 1), Err(Abort::Exhausted)));
    }

    #[test]
    fn a_unit_alone_may_exceed_the_budget_up_to_its_own_limit() {
        let memory = UnitMemory::new(MemoryBudget::new(MIB).account(), 0);
        memory.cover(REDIS_UNIT_MEMORY_BYTES_MAX).unwrap();
        assert!(matches!(memory.cover(REDIS_UNIT_MEMORY_BYTES_MAX + 1), Err(Abort::Exhausted)));
    }
}
