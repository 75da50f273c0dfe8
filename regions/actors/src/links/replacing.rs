//! A peer has one connection for each purpose. A new one replaces the one before.

use super::Link;
use crate::watch;

impl Link {
    /// Registers a forwarding connection and ends the previous one.
    pub(crate) fn take_forwarding(&self) -> watch::Receiver<u64> {
        take(&self.forwarding)
    }

    /// Registers a verification connection and ends the previous one.
    pub(crate) fn take_verifying(&self) -> watch::Receiver<u64> {
        take(&self.verifying)
    }

    /// Registers a state transfer connection and ends the previous one.
    pub(crate) fn take_catching_up(&self) -> watch::Receiver<u64> {
        take(&self.catching_up)
    }
}

/// Counts a new connection, which signals the previous one. The receiver fires at the next replacement.
fn take(connections: &watch::Sender<u64>) -> watch::Receiver<u64> {
    connections.send_modify(|connections| *connections += 1);
    connections.subscribe()
}
