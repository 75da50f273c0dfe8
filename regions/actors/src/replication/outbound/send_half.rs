//! The sending half of an outbound connection sends the shipper's batches, heartbeats and publications.

use core::convert::Infallible;
use core::mem::replace;

use tokio::sync::mpsc;
use tombolo_causality::VersionVector;
use tombolo_protocol::Frame;
use tombolo_replication::heartbeat::HeartbeatWindow;
use tombolo_replication::shipper::{Input, Output, Shipper};

use super::OutboundConnection;
use super::batches::BatchRequest;
use super::gathering::Gathering;
use super::heartbeats::HeartbeatTimer;
use crate::host::clock::{monotonic_us, ms};
use crate::host::{is_simulated, watch};
use crate::peers::connection::{ConnectionError, FrameWriter};
use crate::peers::pubsub::PeerQueue;
use crate::peers::quarantine_announcer::QuarantineAnnouncer;
use crate::peers::shared_log::SharedLog;

/// Sending pauses once heartbeats have gone unanswered for this many times the limit of silence.
const UNANSWERED_SILENCES_MAX: u32 = 3;

pub(super) struct SendHalf<'a> {
    pub(super) outbound: &'a OutboundConnection,
    pub(super) shipper: Shipper,
    pub(super) gathering: Gathering<'a>,
    pub(super) log: SharedLog,
    /// The id of the base vector that the peer has.
    pub(super) stated_base: Option<[u8; 8]>,
    pub(super) writer: FrameWriter,
    pub(super) acknowledged: watch::Receiver<VersionVector>,
    pub(super) incoming: mpsc::Receiver<Frame>,
    pub(super) publications: PeerQueue,
    /// The state of the hold on collection as the peer knows it.
    pub(super) announced_hold: bool,
    /// True while the peer is behind the journal. It may advance for long meanwhile, by its spool.
    pub(super) is_peer_behind: bool,
    pub(super) window: &'a watch::Sender<HeartbeatWindow>,
}

impl SendHalf<'_> {
    pub(super) async fn run(mut self, first: Option<Output>) -> ConnectionError {
        let Err(error) = self.send(first).await;
        error
    }

    async fn send(&mut self, first: Option<Output>) -> Result<Infallible, ConnectionError> {
        let mut announcer = QuarantineAnnouncer::default();
        let mut heartbeat = HeartbeatTimer::new(self.outbound);
        self.perform(first).await?;
        loop {
            let is_all_acknowledged = self.shipper.in_flight_bytes() == 0;
            let output = tokio::select! {
                // Poll rare events first, so that frequent ones cannot starve them.
                biased;
                () = heartbeat.tick() => {
                    // The peer would take changes that a heartbeat names before they arrive for lost ones.
                    self.ship_gathered().await?;
                    self.gathering.follow_round_trips();
                    self.send_heartbeat(&mut heartbeat, &mut announcer).await?;
                    self.wait_for_window().await?;
                    continue;
                }
                frame = self.incoming.recv() => {
                    let frame = frame.ok_or(ConnectionError::Stopped)?;
                    // The shipper serves a request only as far as it knows the log.
                    self.ship_gathered().await?;
                    self.incoming(&frame)?
                }
                changed = self.acknowledged.changed() => {
                    changed.map_err(|_| ConnectionError::Stopped)?;
                    let vector = self.acknowledged.borrow_and_update().clone();
                    self.shipper.handle(Input::Acknowledged { vector })
                }
                tail = self.gathering.next(is_all_acknowledged) => {
                    self.shipper.handle(Input::Appended { vector: tail? })
                }
                Some(message) = self.publications.next() => {
                    // A message often announces a write, and should not overtake it.
                    if self.gathering.has_changes() {
                        self.ship_gathered().await?;
                    }
                    self.write(&Frame::Publication(message)).await?;
                    // Redis listeners report every second, which must leave the link idle.
                    if !self.publications.is_busy() {
                        continue;
                    }
                    None
                }
            };
            heartbeat.record_activity();
            self.perform(output).await?;
        }
    }

    async fn ship_gathered(&mut self) -> Result<(), ConnectionError> {
        let output = self.shipper.handle(Input::Appended { vector: self.gathering.release_all() });
        self.perform(output).await
    }

    async fn send_heartbeat(
        &mut self,
        timer: &mut HeartbeatTimer,
        announcer: &mut QuarantineAnnouncer,
    ) -> Result<(), ConnectionError> {
        let is_held = self.outbound.links.is_collection_held();
        if replace(&mut self.announced_hold, is_held) != is_held {
            self.write(&Frame::CollectionHold { is_held }).await?;
        }
        let view = self.outbound.views.load_full();
        if let Some(frame) = announcer.due(&view) {
            self.write(&frame).await?;
        }
        let watermark = (**view.vector()).clone();
        let others = timer.vectors_to_relay(self.outbound.link.peer);
        let sent_us = monotonic_us();
        self.window.send_modify(|window| window.record_heartbeat(sent_us));
        self.publications.record_heartbeat(sent_us, self.window.borrow().answered_us());
        self.write(&Frame::Heartbeat { sent_us, watermark, others }).await
    }

    /// Pauses while too many heartbeats are unanswered.
    async fn wait_for_window(&self) -> Result<(), ConnectionError> {
        let span_max = UNANSWERED_SILENCES_MAX * self.outbound.silence_max;
        let span_us_max = ms(self.outbound.link.with_queue_allowance(span_max)) * 1_000;
        let mut window = self.window.subscribe();
        let has_room = window.wait_for(|window| !window.is_full(span_us_max)).await;
        has_room.map(drop).map_err(|_| ConnectionError::Stopped)
    }

    fn incoming(&mut self, frame: &Frame) -> Result<Option<Output>, ConnectionError> {
        match *frame {
            Frame::RequestChanges { origin, after, up_to } => {
                Ok(self.shipper.handle(Input::Requested { origin, after, up_to }))
            }
            _ => Err(ConnectionError::Unexpected {
                what: "unexpected frame type on an outbound replication connection",
            }),
        }
    }

    /// Performs the shipper's outputs until it has no more.
    async fn perform(&mut self, mut output: Option<Output>) -> Result<(), ConnectionError> {
        while let Some(wanted) = output {
            output = match wanted {
                Output::NeedsSnapshot { origin, after } => {
                    if !replace(&mut self.is_peer_behind, true) {
                        let peer = self.outbound.link.peer;
                        tracing::warn!(%peer, %origin, "the peer is behind the journal and needs a snapshot");
                    }
                    self.write(&Frame::OutOfLog { origin, after }).await?;
                    None
                }
                Output::NotHeld { origin, after } => {
                    self.write(&Frame::OutOfLog { origin, after }).await?;
                    None
                }
                Output::Load { origin, after, up_to } => {
                    let wanted = BatchRequest { origin, after, up_to };
                    let input = self.send_batch(wanted).await?;
                    self.shipper.handle(input)
                }
            };
            if output.is_some() {
                // Let other tasks on this thread run between two batches.
                tokio::task::yield_now().await;
            }
        }
        if is_simulated() {
            self.shipper.check_invariants();
        }
        self.outbound.link.traffic().in_flight_bytes = self.shipper.in_flight_bytes() as u64;
        self.is_peer_behind = self.shipper.needs_snapshot();
        self.outbound.link.progress().needs_snapshot = self.is_peer_behind;
        Ok(())
    }

    async fn send_batch(&mut self, wanted: BatchRequest) -> Result<Input, ConnectionError> {
        let OutboundConnection { packer, views, link, .. } = self.outbound;
        let BatchRequest { origin, after, .. } = wanted;
        let Some(batch) = packer.load(wanted, &self.log, views).await? else {
            // Treat an applied change that the log lacks as released, or it would be read for ever.
            return Ok(Input::Released { origin, after });
        };
        let base = &batch.base;
        if self.stated_base.replace(base.id()) != Some(base.id()) {
            self.write(&Frame::Base { vector: base.vector().clone() }).await?;
        }
        self.write(&batch.frame).await?;
        link.traffic().batches_sent += 1;
        Ok(Input::Loaded { origin, extent: batch.extent })
    }

    async fn write(&mut self, frame: &Frame) -> Result<(), ConnectionError> {
        let bytes = self.writer.write(frame).await?;
        self.outbound.link.traffic().bytes_sent += bytes;
        Ok(())
    }
}
