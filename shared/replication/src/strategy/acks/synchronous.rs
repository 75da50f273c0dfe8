//! `sync` writes through: the home waits for the slowest follower, and any follower can take over.

use super::AckPolicy;

pub(super) struct Synchronous;

impl AckPolicy for Synchronous {
    fn name(&self) -> &'static str {
        "sync"
    }

    fn followers(&self, available: usize) -> usize {
        available
    }

    fn survives_failover(&self) -> bool {
        true
    }
}
