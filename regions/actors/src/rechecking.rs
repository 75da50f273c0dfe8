//! Comparing with the peers after the region has caught up by state.
//!
//! The state that it has taken may lack items. If several regions lose their disks at about the same time,
//! each has another part of the lost data, and equal version vectors hide the difference. A comparison finds
//! such items and joins them.

use core::time::Duration;
use std::sync::Arc;

use tokio::time::sleep;

use crate::catch_up_state::CatchUpState;
use crate::verifying::{Verified, Verifier};

/// How long it waits before the second attempt, and at most: each wait is twice the one before.
const AGAIN: (Duration, Duration) = (Duration::from_secs(10), Duration::from_mins(10));

/// See the module.
#[derive(Debug)]
pub(crate) struct Rechecking {
    pub(crate) state: Arc<CatchUpState>,
    pub(crate) verifier: Verifier,
}

impl Rechecking {
    /// Compares after each catch-up, for as long as the region runs.
    pub(crate) async fn run(self) {
        loop {
            self.state.ended().await;
            let (mut wait, wait_max) = AGAIN;
            while !self.is_compared().await {
                sleep(wait).await;
                wait = wait_max.min(2 * wait);
            }
        }
    }

    /// Whether a peer was compared with to the end: the others hold the same, or find out by themselves.
    async fn is_compared(&self) -> bool {
        let is_complete = |verified: &Verified| verified.reason.is_none();
        let verified = self.verifier.verify().await;
        let is_over = |all: Vec<Verified>| all.is_empty() || all.iter().any(is_complete);
        !self.state.is_on() && verified.is_ok_and(is_over)
    }
}
