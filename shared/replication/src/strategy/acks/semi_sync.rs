//! `semi_sync` waits for the fastest followers. A write survives the loss of that many regions.

use super::AckPolicy;

/// The policy that waits for a fixed number of followers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SemiSync {
    /// The number of followers that a write waits for; at least 1.
    pub followers: usize,
}

impl AckPolicy for SemiSync {
    fn name(&self) -> &'static str {
        "semi_sync"
    }

    fn followers(&self, available: usize) -> usize {
        self.followers.min(available)
    }

    fn survives_failover(&self) -> bool {
        true
    }
}
