//! A peer has one connection for each purpose. A new one replaces the one before.

use super::Link;
use crate::watch;

impl Link {
    /// A connection for forwarding takes the place of the one before, which is told.
    pub(crate) fn take_forwarding(&self) -> watch::Receiver<u64> {
        take(&self.forwarding)
    }

    /// The same of a connection for comparing.
    pub(crate) fn take_verifying(&self) -> watch::Receiver<u64> {
        take(&self.verifying)
    }

    /// The same of a connection for catching up.
    pub(crate) fn take_catching_up(&self) -> watch::Receiver<u64> {
        take(&self.catching_up)
    }
}

/// Counts one more connection; whoever has one before is told.
fn take(connections: &watch::Sender<u64>) -> watch::Receiver<u64> {
    connections.send_modify(|connections| *connections += 1);
    connections.subscribe()
}
