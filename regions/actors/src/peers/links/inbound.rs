//! A link knows the replication connection that its peer has dialled.
//!
//! That connection outlasts a silence, so the network may still hold frames of a process that has ended. They must not
//! arrive after its successor is known: they would credit that with changes that it lacks.

use tokio::sync::mpsc;
use tombolo_causality::ReplicaId;
use tombolo_protocol::Frame;

use super::Link;
use crate::host::watch;

/// The capacity of one peer's queue of control frames.
const OUTBOX_FRAMES_MAX: usize = 256;

#[derive(Debug)]
pub(super) struct OpenInbound {
    number: u64,
    replica: ReplicaId,
    /// Its send queue. Dropping that ends the connection.
    outbox: mpsc::Sender<Frame>,
    pub(super) is_silent: bool,
}

impl Link {
    /// Registers a new inbound connection of `replica` in place of the previous one. Returns its number and its send
    /// queue.
    pub(crate) fn open_outbox(&self, replica: ReplicaId) -> (u64, mpsc::Receiver<Frame>) {
        let (outbox, receiver) = mpsc::channel(OUTBOX_FRAMES_MAX);
        let mut health = self.health();
        health.connections += 1;
        let number = health.connections;
        health.inbound = Some(OpenInbound { number, replica, outbox, is_silent: false });
        health.record_inbound_connection();
        (number, receiver)
    }

    pub(crate) fn close_outbox(&self, connection: u64) {
        self.close_inbound_if(|inbound| inbound.number == connection);
    }

    /// Closes the inbound connection, if any, and one that still waits for its padding.
    pub(crate) fn close_inbound(&self) {
        self.replace_padded_connection();
        let mut health = self.health();
        health.inbound = None;
        health.record_inbound_connection();
    }

    /// Closes an inbound connection of another incarnation than the peer itself has named.
    pub(super) fn close_inbound_of_other(&self, replica: ReplicaId) {
        self.close_inbound_if(|inbound| inbound.replica != replica);
    }

    /// Closes an inbound connection of another incarnation than a third region reports. The report may be outdated, so
    /// only a silent connection is closed.
    pub(super) fn close_silent_inbound_of_other(&self, replica: ReplicaId) {
        self.close_inbound_if(|inbound| inbound.is_silent && inbound.replica != replica);
    }

    fn close_inbound_if(&self, is_meant: impl FnOnce(&mut OpenInbound) -> bool) {
        let mut health = self.health();
        if health.inbound.take_if(is_meant).is_some() {
            health.record_directions();
        }
    }

    /// Records the replica of a hello for replication. Returns true the first time that it names a new incarnation.
    pub(crate) fn record_dialer(&self, replica: ReplicaId) -> bool {
        self.close_inbound_of_other(replica);
        let welcomed = self.progress().known.replica();
        let before = self.health().dialer.replace(replica).or(welcomed);
        before.is_some_and(|before| before != replica)
    }

    /// Records that the inbound connection with this number has fallen silent, or is heard again.
    pub(crate) fn record_inbound_silence(&self, connection: u64, is_silent: bool) {
        let mut health = self.health();
        let Some(inbound) = health.inbound.as_mut().filter(|it| it.number == connection) else {
            return;
        };
        inbound.is_silent = is_silent;
        health.is_padding_overdue &= is_silent;
        health.record_directions();
        drop(health);
        if is_silent {
            self.inbound_silences.send_modify(|count| *count += 1);
        }
    }

    /// Changes whenever the inbound connection falls silent.
    pub(crate) fn watch_inbound_silences(&self) -> watch::Receiver<u64> {
        self.inbound_silences.subscribe()
    }

    /// Queues a frame on the inbound connection. Returns false if there is none or its queue is full.
    pub(crate) fn try_send(&self, frame: Frame) -> bool {
        let outbox = self.health().inbound.as_ref().map(|inbound| inbound.outbox.clone());
        outbox.is_some_and(|sender| sender.try_send(frame).is_ok())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tombolo_causality::{Incarnation, RegionId, VersionVector};

    use super::*;
    use crate::peers::links::Links;

    fn replica(incarnation: u64) -> ReplicaId {
        ReplicaId::new(RegionId::new("b").unwrap(), Incarnation(incarnation))
    }

    fn link() -> (Links, Arc<Link>) {
        let links = Links::plain(RegionId::new("a").unwrap());
        let link = links.add(replica(1).region, ("b".to_owned(), 1), None, false);
        (links, link)
    }

    #[test]
    fn a_welcome_or_a_hello_ends_the_connection_of_another_incarnation() {
        let (_, link) = link();
        let (_, outbox) = link.open_outbox(replica(1));
        link.record_welcome(replica(1), &VersionVector::new());
        assert!(!link.record_dialer(replica(1)) && !outbox.is_closed());
        link.record_welcome(replica(2), &VersionVector::new());
        assert!(outbox.is_closed());

        let (_, outbox) = link.open_outbox(replica(2));
        assert!(link.record_dialer(replica(3)) && outbox.is_closed());
        assert!(!link.record_dialer(replica(3)));
    }

    #[test]
    fn a_report_of_another_incarnation_ends_only_a_silent_connection() {
        let (links, link) = link();
        let (connection, outbox) = link.open_outbox(replica(1));
        let report = |incarnation| {
            links.record_relayed_vectors(&[(replica(incarnation), VersionVector::new())]);
            outbox.is_closed()
        };
        assert!(!report(1) && !report(2));
        link.record_inbound_silence(connection, true);
        assert!(!report(1) && report(2));
    }
}
