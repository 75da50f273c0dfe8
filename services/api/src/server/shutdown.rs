//! A process that stops gives its running requests a short time to finish.
//!
//! A relayed stream or long poll would not end by itself, because another process answers it. So the relay watches
//! this signal, and cancels such a request when the time is over.

use core::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep};

/// The time for running requests when a process or a space stops. A node does not release its lease before.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// The signal that the process is stopping. Clones share it.
#[derive(Clone, Debug, Default)]
pub(super) struct Shutdown(watch::Sender<bool>);

impl Shutdown {
    pub(super) fn begin(&self) {
        self.0.send_replace(true);
    }

    pub(super) fn has_begun(&self) -> bool {
        *self.0.borrow()
    }

    /// Waits until the shutdown begins.
    pub(super) async fn begun(&self) {
        // The sender lives as long as `self`.
        self.0.subscribe().wait_for(|has_begun| *has_begun).await.ok();
    }

    /// Waits until the shutdown begins, and then for the time that running requests get.
    pub(super) async fn timed_out(&self) {
        self.begun().await;
        sleep(DRAIN_TIMEOUT).await;
    }
}

/// Waits until no request runs, or their time is over.
pub(super) async fn drain(has_requests: impl Fn() -> bool) {
    let deadline = Instant::now() + DRAIN_TIMEOUT;
    while has_requests() && Instant::now() < deadline {
        sleep(DRAIN_TIMEOUT / 100).await;
    }
}
