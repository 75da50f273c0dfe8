//! Whether the region catches up by state, and what its items may have seen meanwhile.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::{Notify, mpsc};
use tombolo_replication::catch_up::{EndOfLog, Seen};
use tombolo_storage::CatchingUp;

/// The limit of waiting [`EndOfLog`] messages: one for each peer, and some more.
const ENDS_MAX: usize = 64;

/// Whether the region catches up by state.
#[derive(Debug)]
pub(crate) struct CatchUpState {
    is_on: AtomicBool,
    told: Mutex<Told>,
    ends: mpsc::Sender<EndOfLog>,
    /// Told when the region has caught up.
    ended: Notify,
}

/// The basis of the answer to a region that starts. One lock covers both fields, so that neither changes
/// between reading them.
#[derive(Debug, Default)]
pub(crate) struct Told {
    /// The changes beyond the shown ones that the items here may have seen, and those that they will have.
    pub(crate) seen: Seen,
    /// How many starts of other regions there were that asked this one what it knows of them.
    pub(crate) starts: u64,
}

impl CatchUpState {
    /// As it was when the region last ran, and what peers say of their logs.
    pub(crate) fn new(begun: Option<&CatchingUp>) -> (Arc<Self>, mpsc::Receiver<EndOfLog>) {
        let (ends, told) = mpsc::channel(ENDS_MAX);
        let seen = begun.map(|begun| begun.goal.seen.clone()).unwrap_or_default();
        let is_on = AtomicBool::new(begun.is_some());
        (
            Arc::new(Self {
                is_on,
                told: Mutex::new(Told { seen, starts: 0 }),
                ends,
                ended: Notify::new(),
            }),
            told,
        )
    }

    pub(crate) fn is_on(&self) -> bool {
        self.is_on.load(Ordering::Acquire)
    }

    /// A peer says that it no longer has what is missing here.
    pub(crate) fn is_told(&self, end: EndOfLog) {
        if self.ends.try_send(end).is_err() {
            // It says so again on its next connection.
            tracing::debug!(peer = %end.peer, "more ends of logs than may wait");
        }
    }

    /// A copy of [`Told::seen`].
    pub(crate) fn told(&self) -> Seen {
        self.locked().seen.clone()
    }

    /// A region starts and asks what is known of it: what others were asked before that counts no more
    /// unless it has been told by now.
    pub(crate) fn somebody_begins(&self) {
        self.locked().starts += 1;
    }

    /// From now on nothing is answered.
    pub(crate) fn begin(&self) {
        self.is_on.store(true, Ordering::Release);
    }

    pub(crate) fn end(&self) {
        self.is_on.store(false, Ordering::Release);
        self.ended.notify_one();
    }

    /// Waits until the region has caught up since this was last asked.
    pub(crate) async fn ended(&self) {
        self.ended.notified().await;
    }

    pub(crate) fn locked(&self) -> MutexGuard<'_, Told> {
        self.told.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
