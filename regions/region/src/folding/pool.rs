//! The pool runs each call of the engine on a thread of its own, at low priority.
//!
//! A call first waits in its lane, so a table full of slow items takes only a few of the threads. A thread
//! costs less than the fresh runtime that each call gets. A simulated region makes the call in the waiting task.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::thread;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Semaphore, oneshot};
use tombolo_actors::{SubmitError, host};
use tombolo_memory::Meter;
use tombolo_replication::{Digest, TableId};
use tombolo_resolvers::{Engine, Watchdog};

/// The most calls that run at once.
const FOLD_THREADS_MAX: usize = 8;

/// The most calls of one lane that run at once.
const LANE_THREADS_MAX: usize = 2;

/// The most calls of one lane that wait or run.
const LANE_CALLS_MAX: usize = 1_024;

/// The processor time after which a call is abandoned. The limit on steps misses the work of JavaScript's operators,
/// such as `+` on long strings. Counting that would need an allocator of our own, which needs `unsafe`.
///
/// Unlike the other limits, this one depends on the machine, so one region may show siblings where another shows a
/// value. The failure is still cached like any other: an error would stop scans, exports and the feed at that item.
const CALL_TIME_MAX: Duration = Duration::from_secs(10);

const THREAD_STACK_BYTES: usize = 4 << 20;

/// The calls of one function for one table, or for none. A new version never waits for its predecessor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct FunctionQueue {
    pub(crate) table: Option<TableId>,
    pub(crate) source: Digest,
}

#[derive(Debug)]
pub(crate) struct FunctionPool {
    engine: Arc<dyn Engine>,
    pub(super) watchdog: Watchdog,
    threads: Arc<Semaphore>,
    /// Each call holds one reference to its lane.
    lanes: Mutex<HashMap<FunctionQueue, Weak<Semaphore>>>,
}

impl FunctionPool {
    pub(super) fn new(engine: Arc<dyn Engine>) -> Self {
        let threads = Arc::new(Semaphore::new(FOLD_THREADS_MAX));
        Self { engine, watchdog: is_overdue, threads, lanes: Mutex::default() }
    }

    /// Runs `work` in its turn. Once it has begun, it runs on even if the caller leaves.
    ///
    /// Only a running call reserves memory. It fails if `meter` has no room then.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        lane: FunctionQueue,
        meter: Meter,
        work: impl FnOnce(&dyn Engine, Watchdog) -> T + Send + 'static,
    ) -> Result<T, SubmitError> {
        if host::is_simulated() {
            return Ok(work(&*self.engine, || false));
        }
        let turn = self.enter(lane)?.acquire_owned().await;
        let thread = Arc::clone(&self.threads).acquire_owned().await;
        meter.fit(self.engine.call_bytes())?;
        let engine = Arc::clone(&self.engine);
        let (done, result) = oneshot::channel();
        let watchdog = self.watchdog;
        let space = tombolo_storage::current_space();
        let builder = thread::Builder::new().name("resolver".to_owned());
        let spawned = builder.stack_size(THREAD_STACK_BYTES).spawn(move || {
            let _permits = (turn, thread);
            tombolo_storage::set_current_space(space);
            host::lower_priority("a custom resolver");
            let output = work(&*engine, watchdog);
            drop(meter);
            // The caller may have left.
            drop(done.send(output));
        });
        if let Err(error) = spawned {
            tracing::warn!(%error, "cannot start a thread for a custom resolver");
        }
        result.await.map_err(|_| SubmitError::Overloaded)
    }

    fn enter(&self, lane: FunctionQueue) -> Result<Arc<Semaphore>, SubmitError> {
        let mut lanes = self.lanes.lock();
        if let Some(turns) = lanes.get(&lane).and_then(Weak::upgrade) {
            let has_room = Arc::strong_count(&turns) <= LANE_CALLS_MAX;
            return if has_room { Ok(turns) } else { Err(SubmitError::Overloaded) };
        }
        lanes.retain(|_, turns| turns.strong_count() > 0);
        let turns = Arc::new(Semaphore::new(LANE_THREADS_MAX));
        lanes.insert(lane, Arc::downgrade(&turns));
        Ok(turns)
    }
}

/// Returns true if this thread, which serves one call, has used up its time. Waiting for a core does not count.
fn is_overdue() -> bool {
    host::clock::thread_time() >= CALL_TIME_MAX
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use tombolo_memory::MemoryBudget;

    use super::*;
    use crate::folding::{NoEngine, in_time};

    fn meter() -> Meter {
        MemoryBudget::unlimited().account().meter()
    }

    fn lane(nth: u8) -> FunctionQueue {
        FunctionQueue { table: None, source: Digest([nth; 16]) }
    }

    #[tokio::test]
    async fn a_full_lane_refuses_its_own_calls_and_delays_no_other() {
        let pool = FunctionPool::new(Arc::new(NoEngine));
        let gate = Arc::new(tokio::sync::RwLock::new(()));
        let closed = gate.write().await;
        let mut calls = Vec::new();
        for _ in 0..LANE_CALLS_MAX {
            let gate = Arc::clone(&gate);
            let call = pool.run(lane(1), meter(), move |_, _| drop(gate.blocking_read()));
            let mut call = Box::pin(tokio::task::unconstrained(call));
            assert!((&mut call).now_or_never().is_none());
            calls.push(call);
        }
        assert!(matches!(
            pool.run(lane(1), meter(), |_, _| ()).await,
            Err(SubmitError::Overloaded)
        ));
        assert_eq!(pool.run(lane(2), meter(), |_, _| 7).await.unwrap(), 7);
        drop(closed);
        for call in calls {
            call.await.unwrap();
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_wait_for_a_thread_ends() {
        let pool = FunctionPool::new(Arc::new(NoEngine));
        let _all = pool.threads.acquire_many(FOLD_THREADS_MAX.try_into().unwrap()).await;
        assert!(matches!(
            in_time(pool.run(lane(1), meter(), |_, _| ())).await,
            Err(SubmitError::Overloaded)
        ));
    }
}
