//! The receiving half of an outbound connection reads the peer's acknowledgements and requests.
//!
//! It never waits for the sending half, so it receives even while a large batch is sent.

use core::time::Duration;

use tokio::sync::mpsc;
use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_protocol::Frame;
use tombolo_replication::clock_skew::RoundTrip;
use tombolo_replication::heartbeat::HeartbeatWindow;

use super::OutboundConnection;
use crate::host::clock::monotonic_us;
use crate::host::watch;
use crate::peers::connection::{ConnectionError, FrameReader, HELLO_BYTES_MAX};

pub(super) struct ReceiveHalf<'a> {
    pub(super) outbound: &'a OutboundConnection,
    pub(super) reader: FrameReader,
    /// The replica named in the peer's welcome.
    pub(super) peer_replica: ReplicaId,
    pub(super) acknowledged: watch::Sender<VersionVector>,
    pub(super) to_sender: mpsc::Sender<Frame>,
    pub(super) window: &'a watch::Sender<HeartbeatWindow>,
}

impl ReceiveHalf<'_> {
    pub(super) async fn run(mut self, stall_max: Duration) -> ConnectionError {
        let OutboundConnection { link, views, observer_slot, .. } = self.outbound;
        let bytes_read = self.reader.bytes_read();
        let mut counted = 0;
        loop {
            let frame = match self.reader.read(HELLO_BYTES_MAX, stall_max).await {
                Ok(Frame::Refused { code, detail }) => {
                    return ConnectionError::Refused { code, detail };
                }
                Ok(frame) => frame,
                Err(error) => return error,
            };
            link.health().record_activity();
            link.traffic().bytes_received += bytes_read.get() - counted;
            counted = bytes_read.get();
            match frame {
                Frame::Acknowledge { vector, echo } => {
                    if let Some(echo) = echo {
                        self.window.send_modify(|window| window.record_answer(echo.sent_us));
                        let now_us = monotonic_us();
                        let rtt_us = now_us.saturating_sub(echo.sent_us);
                        let trip = RoundTrip { rtt_us, peer_wall_us: echo.wall_us, now_us };
                        let mut health = link.health();
                        health.rtt_us = Some(rtt_us);
                        health.clock_skew.record(trip);
                        drop(health);
                        link.record_heartbeat_reply(rtt_us, vector.clone(), views.load().vector());
                    }
                    if let Some(observer) = observer_slot.get() {
                        observer.acknowledged(link.peer, &vector);
                    }
                    link.acknowledge(&vector);
                    if !self.acknowledged.borrow().descends(&vector) {
                        self.acknowledged.send_modify(|acknowledged| acknowledged.join(&vector));
                    }
                }
                Frame::Quarantined { dots } => {
                    link.record_quarantined(self.peer_replica, &dots);
                }
                Frame::TransferProgress(progress) => link.progress().transfer = progress,
                Frame::RequestChanges { origin, after, .. }
                    if !self.admit_request(origin, after) => {}
                frame => {
                    // The requester repeats a dropped request.
                    if self.to_sender.try_send(frame).is_err() {
                        tracing::debug!(
                            peer = %link.peer,
                            "dropped a request from a peer: too many are queued"
                        );
                    }
                }
            }
        }
    }

    /// Returns false for the repetition of a request whose answer is still in transit.
    fn admit_request(&self, origin: ReplicaId, after: u64) -> bool {
        let mut is_new = false;
        self.window.send_modify(|it| is_new = it.admit_request(monotonic_us(), origin, after));
        is_new
    }
}
