//! The outbound connection dials one peer and ships this region's changes to it.
//!
//! One half reads the peer's frames, and the other sends the shipper's batches. They run concurrently and end
//! together. A silence is reported at once, and ends them only if it lasts.

mod batches;
mod dialing;
mod fork_check;
mod heartbeats;
mod horizon_check;

use core::convert::Infallible;
use core::mem::replace;
use core::time::Duration;
use std::sync::Arc;

use arc_swap::ArcSwap;
use tokio::sync::mpsc;
use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_protocol::{Frame, Protocols, RefusalCode, Welcome};
use tombolo_replication::clock_skew::RoundTrip;
use tombolo_replication::heartbeat::HeartbeatWindow;
use tombolo_replication::shipper::{BatchExtent, Input, Limits, Output, Shipper};
use tombolo_storage::{LogRead, LogReader, View};

use self::batches::BatchPacker;
use self::dialing::OpenConnection;
use self::heartbeats::HeartbeatTimer;
use self::horizon_check::HorizonCheck;
use crate::host::clock::{monotonic_us, ms};
use crate::host::pacer::FramePacer;
use crate::host::watch;
use crate::peers::connection::{
    ConnectionError, FrameReader, FrameWriter, HELLO_BYTES_MAX, Silence, silence_changed, stall_max,
};
use crate::peers::links::{Link, Links};
use crate::peers::pubsub::PeerQueue;
use crate::peers::quarantine_announcer::QuarantineAnnouncer;
use crate::peers::shared_log::SharedLog;
use crate::status::health::RegionHealth;
use crate::status::membership_view::MembershipView;
use crate::status::observer::ObserverSlot;

/// The queue capacity for the peer's frames, excluding acknowledgements.
const INCOMING_FRAMES_MAX: usize = 128;

/// Sending pauses once heartbeats have gone unanswered for this many times the limit of silence.
const UNANSWERED_SILENCES_MAX: u32 = 3;

/// A change of the link's state while its connection lasts.
#[derive(Debug)]
pub(crate) enum LinkEvent {
    /// A connection has passed its handshake and its checks, or is heard again.
    Up,
    /// The connection is silent, or no successor could be opened.
    Down(ConnectionError),
}

/// The dialling end of a replication connection.
#[derive(Debug, Clone)]
pub(crate) struct OutboundConnection {
    pub(crate) cluster: String,
    pub(crate) own: ReplicaId,
    pub(crate) link: Arc<Link>,
    pub(crate) links: Arc<Links>,
    pub(crate) membership: Arc<MembershipView>,
    pub(crate) views: Arc<ArcSwap<View>>,
    pub(crate) health: Arc<RegionHealth>,
    pub(crate) published: watch::Receiver<u64>,
    pub(crate) observer_slot: ObserverSlot,
    pub(crate) heartbeat: Duration,
    pub(crate) identity_check: Duration,
    pub(crate) silence_max: Duration,
    pub(crate) dial_timeout: Duration,
    pub(crate) batch_bytes: usize,
    pub(crate) compression_level: i32,
}

impl OutboundConnection {
    async fn ship(
        mut self,
        OpenConnection { reader, mut writer, welcome }: OpenConnection,
        silence: Silence,
        limits: Limits,
        log: LogReader,
        report: impl AsyncFn(LinkEvent),
    ) -> ConnectionError {
        self.link.health().protocol = Some(welcome.protocol);
        let gate = self.membership.gate();
        if let Err(refusal) = Protocols::require(self.link.peer, welcome.protocol, gate) {
            return refusal.into();
        }
        if let Err(error) = self.check_incarnation(&welcome) {
            return error;
        }
        let log = match self.check_history(log, &welcome).await {
            Ok(log) => log,
            Err(error) => return error,
        };
        if let Some(region) = self.membership.founding_sequencer()
            && let Err(error) = writer.write(&Frame::Sequencer { region }).await
        {
            return error;
        }
        self.link.record_welcome(welcome.replica, &welcome.vector);
        let (acknowledged, from_acknowledged) = watch::channel(welcome.vector.clone());
        let log = SharedLog::new(log, &self.views.load());
        let horizon_check = HorizonCheck::new(&self, log.clone(), &welcome);
        let acceptance = horizon_check.watch_acceptance(acknowledged.subscribe());
        let tail = (**self.views.load().vector()).clone();
        let mut shipper =
            Shipper::new(self.own.region, tail, limits).with_peer_added_by(self.link.since);
        let first = shipper.handle(Input::Acknowledged { vector: welcome.vector });
        let (to_sender, from_reader) = mpsc::channel(INCOMING_FRAMES_MAX);
        let link = Arc::clone(&self.link);
        let silence_max = self.silence_max;
        let window = &watch::Sender::default();
        let sender = SendHalf {
            shipper,
            log,
            packer: BatchPacker::new(welcome.protocol, self.compression_level),
            writer,
            acknowledged: from_acknowledged,
            incoming: from_reader,
            publications: self.links.pubsub.connect(link.peer),
            is_peer_behind: false,
            announced_hold: false,
            window,
        };
        let peer_replica = welcome.replica;
        let views = Arc::clone(&self.views);
        let observer_slot = self.observer_slot.clone();
        let receiver = ReceiveHalf {
            reader,
            link,
            views,
            observer_slot,
            peer_replica,
            acknowledged,
            to_sender,
            window,
        };
        let ended = tokio::select! {
            // Sending is bounded by the peer's acknowledgements, so neither starves the other.
            biased;
            never = report_state(silence, report) => match never {},
            ended = sender.run(&mut self, first) => ended,
            ended = receiver.run(stall_max(silence_max)) => ended,
            Err(error) = acceptance => error,
        };
        horizon_check.record_refusal(&ended).await.err().unwrap_or(ended)
    }

    /// Checks that the peer's directory belongs to the member that was added under its name.
    fn check_incarnation(&self, welcome: &Welcome) -> Result<(), ConnectionError> {
        let members = self.membership.members();
        let checked = members.check_incarnation(self.link.peer, &welcome.vector);
        let refusing = |detail| ConnectionError::Refusing { code: RefusalCode::Removed, detail };
        checked.map_err(|flaw| refusing(flaw.to_string()))
    }
}

/// Reports that the link is up, and then each beginning and end of a silence.
async fn report_state(mut silence: Silence, report: impl AsyncFn(LinkEvent)) -> Infallible {
    let mut event = LinkEvent::Up;
    loop {
        report(event).await;
        let is_silent = silence_changed(&mut silence).await;
        event = if is_silent { LinkEvent::Down(ConnectionError::Silent) } else { LinkEvent::Up };
    }
}

/// The reading half. It never waits for the sending half, so it receives even while a large batch is sent.
struct ReceiveHalf<'a> {
    reader: FrameReader,
    link: Arc<Link>,
    views: Arc<ArcSwap<View>>,
    observer_slot: ObserverSlot,
    /// The replica named in the peer's welcome.
    peer_replica: ReplicaId,
    acknowledged: watch::Sender<VersionVector>,
    to_sender: mpsc::Sender<Frame>,
    window: &'a watch::Sender<HeartbeatWindow>,
}

impl ReceiveHalf<'_> {
    async fn run(mut self, stall_max: Duration) -> ConnectionError {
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
            self.link.health().record_activity();
            self.link.traffic().bytes_received += bytes_read.get() - counted;
            counted = bytes_read.get();
            match frame {
                Frame::Acknowledge { vector, echo } => {
                    if let Some(echo) = echo {
                        self.window.send_modify(|window| window.record_answer(echo.sent_us));
                        let now_us = monotonic_us();
                        let rtt_us = now_us.saturating_sub(echo.sent_us);
                        let trip = RoundTrip { rtt_us, peer_wall_us: echo.wall_us, now_us };
                        let mut health = self.link.health();
                        health.rtt_us = Some(rtt_us);
                        health.clock_skew.record(trip);
                        drop(health);
                        self.link.record_heartbeat_reply(
                            rtt_us,
                            vector.clone(),
                            self.views.load().vector(),
                        );
                    }
                    if let Some(observer) = self.observer_slot.get() {
                        observer.acknowledged(self.link.peer, &vector);
                    }
                    self.link.acknowledge(&vector);
                    if !self.acknowledged.borrow().descends(&vector) {
                        self.acknowledged.send_modify(|acknowledged| acknowledged.join(&vector));
                    }
                }
                Frame::Quarantined { dots } => {
                    self.link.record_quarantined(self.peer_replica, &dots);
                }
                Frame::TransferProgress(progress) => self.link.progress().transfer = progress,
                Frame::RequestChanges { origin, after, .. }
                    if !self.admit_request(origin, after) => {}
                frame => {
                    // The requester repeats a dropped request.
                    if self.to_sender.try_send(frame).is_err() {
                        tracing::debug!(
                            peer = %self.link.peer,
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

struct SendHalf<'a> {
    shipper: Shipper,
    log: SharedLog,
    packer: BatchPacker,
    writer: FrameWriter,
    acknowledged: watch::Receiver<VersionVector>,
    incoming: mpsc::Receiver<Frame>,
    publications: PeerQueue,
    /// The state of the hold on collection as the peer knows it.
    announced_hold: bool,
    /// True while the peer is behind the journal. It may advance for long meanwhile, by its spool.
    is_peer_behind: bool,
    window: &'a watch::Sender<HeartbeatWindow>,
}

impl SendHalf<'_> {
    async fn run(
        mut self,
        outbound: &mut OutboundConnection,
        first: Option<Output>,
    ) -> ConnectionError {
        let Err(error) = self.send(outbound, first).await;
        error
    }

    async fn send(
        &mut self,
        outbound: &mut OutboundConnection,
        first: Option<Output>,
    ) -> Result<Infallible, ConnectionError> {
        let mut announcer = QuarantineAnnouncer::default();
        let mut pacer = FramePacer::default();
        let mut heartbeat = HeartbeatTimer::new(outbound);
        self.perform(outbound, first).await?;
        loop {
            let output = tokio::select! {
                // Poll rare events first, so that frequent ones cannot starve them.
                biased;
                () = heartbeat.tick() => {
                    let is_held = outbound.links.is_collection_held();
                    if replace(&mut self.announced_hold, is_held) != is_held {
                        self.write(outbound, &Frame::CollectionHold { is_held }).await?;
                    }
                    let view = outbound.views.load_full();
                    if let Some(frame) = announcer.due(&view) {
                        self.write(outbound, &frame).await?;
                    }
                    let watermark = (**view.vector()).clone();
                    let others = heartbeat.vectors_to_relay(outbound.link.peer);
                    let sent_us = monotonic_us();
                    self.window.send_modify(|window| window.record_heartbeat(sent_us));
                    self.publications.record_heartbeat(sent_us, self.window.borrow().answered_us());
                    let frame = Frame::Heartbeat { sent_us, watermark, others };
                    self.write(outbound, &frame).await?;
                    self.wait_for_window(outbound).await?;
                    continue;
                }
                frame = self.incoming.recv() => {
                    let frame = frame.ok_or(ConnectionError::Stopped)?;
                    self.incoming(&frame)?
                }
                changed = self.acknowledged.changed() => {
                    changed.map_err(|_| ConnectionError::Stopped)?;
                    let vector = self.acknowledged.borrow_and_update().clone();
                    self.shipper.handle(Input::Acknowledged { vector })
                }
                changed = pacer.next_group(&mut outbound.published) => {
                    changed.map_err(|_| ConnectionError::Stopped)?;
                    let vector = (**outbound.views.load().vector()).clone();
                    self.shipper.handle(Input::Appended { vector })
                }
                Some(message) = self.publications.next() => {
                    self.write(outbound, &Frame::Publication(message)).await?;
                    // Redis listeners report every second, which must leave the link idle.
                    if !self.publications.is_busy() {
                        continue;
                    }
                    None
                }
            };
            heartbeat.record_activity();
            self.perform(outbound, output).await?;
        }
    }

    /// Pauses while too many heartbeats are unanswered.
    async fn wait_for_window(&self, outbound: &OutboundConnection) -> Result<(), ConnectionError> {
        let span_max = UNANSWERED_SILENCES_MAX * outbound.silence_max;
        let span_us_max = ms(outbound.link.with_queue_allowance(span_max)) * 1_000;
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
    async fn perform(
        &mut self,
        outbound: &OutboundConnection,
        mut output: Option<Output>,
    ) -> Result<(), ConnectionError> {
        while let Some(wanted) = output {
            output = match wanted {
                Output::NeedsSnapshot { origin, after } => {
                    if !replace(&mut self.is_peer_behind, true) {
                        let peer = outbound.link.peer;
                        tracing::warn!(%peer, %origin, "the peer is behind the journal and needs a snapshot");
                    }
                    self.write(outbound, &Frame::OutOfLog { origin, after }).await?;
                    None
                }
                Output::NotHeld { origin, after } => {
                    self.write(outbound, &Frame::OutOfLog { origin, after }).await?;
                    None
                }
                Output::Load { origin, after, up_to } => {
                    let input = self.load(outbound, origin, after, up_to).await?;
                    self.shipper.handle(input)
                }
            };
            if output.is_some() {
                // Let other tasks on this thread run between two batches.
                tokio::task::yield_now().await;
            }
        }
        outbound.link.traffic().in_flight_bytes = self.shipper.in_flight_bytes() as u64;
        self.is_peer_behind = self.shipper.needs_snapshot();
        outbound.link.progress().needs_snapshot = self.is_peer_behind;
        Ok(())
    }

    async fn load(
        &mut self,
        outbound: &OutboundConnection,
        origin: ReplicaId,
        after: u64,
        up_to: u64,
    ) -> Result<Input, ConnectionError> {
        let read = self.log.read(origin, after, up_to, outbound.batch_bytes);
        let run = match read.await? {
            LogRead::Changes(run) => run,
            // Treat an applied change that the log lacks as released, or it would be read for ever.
            LogRead::Released | LogRead::Nothing => return Ok(Input::Released { origin, after }),
        };
        let frames = self.packer.pack(origin, &run, outbound.views.load().vector())?;
        for frame in &frames {
            self.write(outbound, frame).await?;
        }
        outbound.link.traffic().batches_sent += 1;
        Ok(Input::Loaded { origin, extent: BatchExtent { last: run.last, bytes: run.bytes } })
    }

    async fn write(
        &mut self,
        outbound: &OutboundConnection,
        frame: &Frame,
    ) -> Result<(), ConnectionError> {
        let bytes = self.writer.write(frame).await?;
        outbound.link.traffic().bytes_sent += bytes;
        Ok(())
    }
}
