//! A peer has one connection for each purpose. A new one replaces the one before.

use super::Link;
use crate::host::watch;

impl Link {
    pub(crate) fn replace_forward_connection(&self) -> watch::Receiver<u64> {
        replace(&self.forward_connections)
    }

    pub(crate) fn replace_verify_connection(&self) -> watch::Receiver<u64> {
        replace(&self.verify_connections)
    }

    pub(crate) fn replace_transfer_connection(&self) -> watch::Receiver<u64> {
        replace(&self.transfer_connections)
    }
}

/// Counts a new connection, which signals the previous one. The receiver fires at the next replacement.
fn replace(connections: &watch::Sender<u64>) -> watch::Receiver<u64> {
    connections.send_modify(|connections| *connections += 1);
    connections.subscribe()
}
