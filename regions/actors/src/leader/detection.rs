//! The materializer's thread also runs the detector of anomalies, so that the leader never looks for them.
//!
//! A commit with signs wakes it. It also runs before each layer is stored, because no replay repeats the signs afterwards.

use core::time::Duration;
use std::sync::Arc;

use tokio::sync::Notify;
use tokio::time::sleep;
use tombolo_storage::{CommitGroup, Detector};

use super::CommitListener;
use crate::status::region_clock::RegionClock;

/// The time for which signs gather. A hot counter has some in each commit.
const GATHERING: Duration = Duration::from_millis(250);

/// The detector, and the signal that it has work.
#[derive(Debug)]
pub(crate) struct Detection {
    detector: Detector,
    clock: Arc<RegionClock>,
    signal: Arc<NoteSignal>,
    is_failing: bool,
}

#[derive(Debug, Default)]
struct NoteSignal(Notify);

impl CommitListener for NoteSignal {
    fn committed(&self, group: &CommitGroup) {
        if group.has_signs() {
            self.0.notify_one();
        }
    }
}

impl Detection {
    pub(crate) fn new(detector: Detector, clock: Arc<RegionClock>) -> Self {
        Self { detector, clock, signal: Arc::default(), is_failing: false }
    }

    /// Returns the listener that the leader must call.
    pub(crate) fn listener(&self) -> Arc<dyn CommitListener> {
        self.signal.clone()
    }

    /// Waits until a run is due.
    pub(super) fn due(&self) -> impl Future<Output = ()> + use<> {
        let signal = Arc::clone(&self.signal);
        async move {
            signal.0.notified().await;
            sleep(GATHERING).await;
        }
    }

    /// Runs the detector. A failure, such as a full disk, only makes another run due.
    pub(super) fn run(&mut self) {
        #[cfg(feature = "planted-bugs")]
        if crate::planted::skips_detection() {
            return;
        }
        let result = self.detector.run(self.clock.now_ms());
        if let Err(error) = &result {
            if !self.is_failing {
                let error = error as &dyn std::error::Error;
                tracing::warn!(error, "cannot record anomalies; retrying");
            }
            self.signal.0.notify_one();
        }
        self.is_failing = result.is_err();
    }
}
