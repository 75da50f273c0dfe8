//! A path models one direction between two places: its shape, its connectivity and its traffic.
//!
//! All connections in that direction share its bandwidth and its order. Every change of conditions resends
//! the bytes in flight, as TCP would retransmit them after a cut.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use parking_lot::Mutex;
use tokio::sync::watch;

use crate::delay_line::DelayLine;
use crate::shape::LinkShape;
use crate::timer::TimerQueue;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Connectivity {
    Open,
    /// A black hole: bytes are held, never refused.
    Cut,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct PathCondition {
    pub(crate) shape: LinkShape,
    pub(crate) connectivity: Connectivity,
    /// Incremented on every change. Bytes from an earlier revision are readmitted.
    pub(crate) revision: u64,
}

#[derive(Debug)]
pub(crate) struct WanPath {
    condition: watch::Sender<PathCondition>,
    line: Mutex<DelayLine>,
    carried_bytes: AtomicU64,
}

impl WanPath {
    pub(crate) fn new(shape: LinkShape, seed: u64) -> Self {
        let condition = PathCondition { shape, connectivity: Connectivity::Open, revision: 0 };
        Self {
            condition: watch::Sender::new(condition),
            line: Mutex::new(DelayLine::new(shape, seed)),
            carried_bytes: AtomicU64::new(0),
        }
    }

    pub(crate) fn set_connectivity(&self, connectivity: Connectivity) {
        self.update(|condition| PathCondition { connectivity, ..condition });
    }

    pub(crate) fn set_shape(&self, shape: LinkShape) {
        self.update(|condition| PathCondition { shape, ..condition });
    }

    pub(crate) fn condition(&self) -> watch::Receiver<PathCondition> {
        self.condition.subscribe()
    }

    /// Admits bytes sent at `now` and returns their arrival time.
    pub(crate) fn admit(&self, now: Instant, bytes: usize) -> Instant {
        self.line.lock().admit(now, bytes)
    }

    /// Waits until a signal sent now, such as a handshake, arrives. After a cut heals, the signal is resent.
    pub(crate) async fn cross(&self, timers: &Arc<TimerQueue>) {
        let mut condition = self.condition();
        let mut timer = timers.timer();
        loop {
            let open = condition.borrow_and_update().connectivity == Connectivity::Open;
            let due = self.admit(Instant::now(), 0);
            tokio::select! {
                () = timer.sleep_until(due), if open => return,
                Ok(()) = condition.changed() => {}
            }
        }
    }

    pub(crate) async fn until_cut(&self) {
        // The sender lives as long as `self`, so this cannot end without a cut.
        let mut condition = self.condition();
        while condition.borrow_and_update().connectivity == Connectivity::Open {
            if condition.changed().await.is_err() {
                return;
            }
        }
    }

    pub(crate) fn count_carried(&self, bytes: usize) {
        self.carried_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    pub(crate) fn carried_bytes(&self) -> u64 {
        self.carried_bytes.load(Ordering::Relaxed)
    }

    fn update(&self, change: impl FnOnce(PathCondition) -> PathCondition) {
        self.condition.send_if_modified(|condition| {
            let new = change(*condition);
            if (new.shape, new.connectivity) == (condition.shape, condition.connectivity) {
                return false;
            }
            self.line.lock().restart(new.shape);
            *condition = PathCondition { revision: condition.revision + 1, ..new };
            true
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_change_increments_the_revision() {
        let path = WanPath::new(LinkShape::default(), 1);
        path.set_connectivity(Connectivity::Open);
        path.set_shape(LinkShape::default());
        assert_eq!(path.condition().borrow().revision, 0);
        path.set_connectivity(Connectivity::Cut);
        path.set_connectivity(Connectivity::Cut);
        path.set_connectivity(Connectivity::Open);
        assert_eq!(path.condition().borrow().revision, 2);
    }
}
