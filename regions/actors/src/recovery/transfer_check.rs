//! A region verifies its data against its peers after each state transfer.
//!
//! The transferred state may lack items. If several regions lose their disks at about the same time, each has
//! a different part of the lost data, and equal version vectors hide that. A verification finds and joins
//! such items.

use core::time::Duration;
use std::sync::Arc;

use tokio::time::sleep;

use crate::recovery::verification::{PeerVerification, Verifier};
use crate::status::transfer_status::TransferStatus;

/// The first and the longest retry delay. The delay doubles each time.
const BACKOFF: (Duration, Duration) = (Duration::from_secs(10), Duration::from_mins(10));

#[derive(Debug)]
pub(crate) struct TransferCheck {
    pub(crate) transfer: Arc<TransferStatus>,
    pub(crate) verifier: Verifier,
}

impl TransferCheck {
    pub(crate) async fn run(self) {
        loop {
            self.transfer.ended().await;
            let (mut wait, wait_max) = BACKOFF;
            while !self.try_verify().await {
                sleep(wait).await;
                wait = wait_max.min(2 * wait);
            }
        }
    }

    /// Verifies once. One complete comparison is enough: the other peers hold the same data, or find out
    /// themselves.
    async fn try_verify(&self) -> bool {
        let is_complete = |verified: &PeerVerification| verified.reason.is_none();
        let verified = self.verifier.verify().await;
        let is_over = |all: Vec<PeerVerification>| all.is_empty() || all.iter().any(is_complete);
        !self.transfer.is_running() && verified.is_ok_and(is_over)
    }
}
