//! The inbound connection receives one peer's changes, passes them to the intake, and acknowledges them.

mod intake_window;

use core::cell::{Cell, RefCell};
use core::convert::Infallible;
use core::mem::replace;
use core::pin::pin;
use core::time::Duration;
use std::rc::Rc;
use std::sync::Arc;

use actix::Addr;
use arc_swap::ArcSwap;
use tokio::sync::{Notify, mpsc};
use tokio::time::{sleep, timeout};
use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_protocol::{BaseVector, Echo, Frame, RefusalCode};
use tombolo_replication::intake::Input;
use tombolo_replication::lag::HeartbeatDelay;
use tombolo_replication::state_transfer::EndOfLog;
use tombolo_replication::state_transfer::coordinator::TransferEvent;
use tombolo_storage::View;

use self::intake_window::IntakeWindow;
use crate::cluster::catalog_order::CatalogOrder;
use crate::error::SubmitError;
use crate::host::clock::{monotonic_ms, wall_us};
use crate::leader::commit_signals::CommitWatch;
use crate::leader::intake::{IntakeActor, deliver_to_intake};
use crate::peers::connection::{
    ConnectionError, FrameReader, FrameWriter, Silence, malformed, silence_changed, stall_max,
};
use crate::peers::links::{Link, Links};
use crate::peers::quarantine_announcer::{self, QuarantineAnnouncer};
use crate::status::transfer_status::TransferStatus;

/// The accepting end of a replication connection.
#[derive(Debug)]
pub(crate) struct InboundConnection {
    pub(crate) link: Arc<Link>,
    /// The replica named in the peer's hello.
    pub(crate) peer_replica: ReplicaId,
    pub(crate) links: Arc<Links>,
    pub(crate) views: Arc<ArcSwap<View>>,
    pub(crate) commits: CommitWatch,
    pub(crate) intake: Addr<IntakeActor>,
    pub(crate) catalog_order: CatalogOrder,
    pub(crate) transfer: Arc<TransferStatus>,
    pub(crate) silence_max: Duration,
    pub(crate) frame_bytes_max: usize,
}

/// The state that the reading half shares with the writing half.
struct ReadProgress {
    /// The latest heartbeat that has not been echoed.
    sent_us: Cell<Option<u64>>,
    /// The watermark of that heartbeat.
    watermark: Cell<VersionVector>,
    heartbeat: Notify,
    /// The bytes read, including partial frames.
    bytes_read: Rc<Cell<u64>>,
    /// True while a frame waits for the intake.
    is_busy: Cell<bool>,
    /// True while the peer holds collection.
    is_held: Cell<bool>,
    delay: RefCell<HeartbeatDelay>,
}

async fn record_silences(link: &Link, connection: u64, mut silence: Silence) -> Infallible {
    loop {
        link.record_inbound_silence(connection, silence_changed(&mut silence).await);
    }
}

impl InboundConnection {
    /// Serves a peer that has been welcomed, until the connection ends.
    pub(crate) async fn run(
        self,
        mut reader: FrameReader,
        mut writer: FrameWriter,
    ) -> ConnectionError {
        let link = Arc::clone(&self.link);
        let (connection, outbox) = link.open_outbox(self.peer_replica);
        let echo = ReadProgress {
            sent_us: Cell::default(),
            watermark: Cell::default(),
            heartbeat: Notify::new(),
            bytes_read: reader.bytes_read(),
            is_busy: Cell::default(),
            is_held: Cell::default(),
            delay: RefCell::default(),
        };
        let silence = reader.watch_silence(self.silence_max);
        let ended = tokio::select! {
            // Poll the sender first, so that a replaced connection accepts nothing more.
            biased;
            ended = self.send(&mut writer, &echo, outbox, silence.clone()) => ended,
            ended = self.receive(reader, &echo) => ended,
            closed = link.closed() => closed,
            never = record_silences(&link, connection, silence.clone()) => match never {},
            ended = self.disconnect_at_silences(silence) => ended,
        };
        link.close_outbox(connection);
        if link.has_ended() {
            timeout(self.silence_max, self.send_final_acknowledgement(&mut writer)).await.ok();
        }
        let ended = writer.end(ended, self.silence_max).await;
        let lost = Input::Disconnected { peer: link.peer };
        if !matches!(ended, ConnectionError::Replaced)
            && deliver_to_intake(&self.intake, lost).await.is_none()
        {
            return ConnectionError::Stopped;
        }
        ended
    }

    /// Tells the intake of each silence, so that it asks other peers for the changes that it misses.
    async fn disconnect_at_silences(&self, mut silence: Silence) -> ConnectionError {
        loop {
            let lost = Input::Disconnected { peer: self.link.peer };
            if silence_changed(&mut silence).await
                && deliver_to_intake(&self.intake, lost).await.is_none()
            {
                return ConnectionError::Stopped;
            }
        }
    }

    /// Sends a last acknowledgement to a removed peer. It thus learns which of its changes have arrived.
    async fn send_final_acknowledgement(&self, writer: &mut FrameWriter) {
        let view = self.views.load_full();
        let acknowledge = Frame::Acknowledge { vector: (**view.vector()).clone(), echo: None };
        for frame in [quarantine_announcer::announcement(&view), acknowledge] {
            if writer.write(&frame).await.is_err() {
                return;
            }
        }
    }

    async fn receive(&self, mut reader: FrameReader, echo: &ReadProgress) -> ConnectionError {
        let mut counted = 0;
        let mut window = IntakeWindow::default();
        let mut base = BaseVector::default();
        loop {
            let frame = match reader.read(self.frame_bytes_max, stall_max(self.silence_max)).await {
                Ok(frame) => frame,
                Err(ConnectionError::Frame(error)) => return malformed(&error),
                Err(error) => return error,
            };
            self.link.health().record_activity();
            self.link.traffic().bytes_received += echo.bytes_read.get() - counted;
            counted = echo.bytes_read.get();
            echo.is_busy.set(true);
            if let Err(error) = self.handle_frame(frame, echo, &mut window, &mut base).await {
                return error;
            }
            echo.is_busy.set(false);
        }
    }

    async fn handle_frame(
        &self,
        frame: Frame,
        echo: &ReadProgress,
        window: &mut IntakeWindow,
        base: &mut BaseVector,
    ) -> Result<(), ConnectionError> {
        match frame {
            Frame::Base { vector } => {
                // The peer's vector only grows, so a lesser one is a repeated frame.
                if vector.descends(base.vector()) {
                    *base = BaseVector::new(vector)?;
                }
                Ok(())
            }
            Frame::RelativeBatch { base: id, batch } if id == base.id() => {
                let batch = batch.unpack_relative(base, self.frame_bytes_max);
                let batch = batch.map_err(|error| malformed(&error.into()))?;
                window.send(&self.intake, Input::Received { peer: self.link.peer, batch }).await
            }
            Frame::RelativeBatch { .. } => Err(ConnectionError::Refusing {
                code: RefusalCode::Malformed,
                detail: "a batch names another base vector than its connection has".to_owned(),
            }),
            Frame::Heartbeat { sent_us, watermark, others } => {
                let delay_ms = echo.delay.borrow_mut().record(monotonic_ms(), sent_us / 1_000);
                self.record_watermark(&watermark, delay_ms, echo.is_held.get());
                self.links.record_relayed_vectors(&others);
                echo.sent_us.set(Some(sent_us));
                echo.watermark.set(watermark.clone());
                echo.heartbeat.notify_one();
                let input = Input::Heartbeat { peer: self.link.peer, vector: watermark };
                window.send(&self.intake, input).await
            }
            Frame::CollectionHold { is_held } => {
                echo.is_held.set(is_held);
                Ok(())
            }
            Frame::Sequencer { region } => {
                self.link.health().sequencer = Some(region);
                match self.catalog_order.check_membership() {
                    Err(error @ SubmitError::SettingsDiffer { region })
                        if region == self.link.peer =>
                    {
                        tracing::error!(
                            %error,
                            "the regions' settings differ; table and member changes are refused"
                        );
                    }
                    _ => {}
                }
                Ok(())
            }
            Frame::TableRequest { request, .. } => {
                self.refuse_call(Frame::TableRefused { request, code: "unavailable".to_owned() });
                Ok(())
            }
            Frame::MemberRequest { request, .. } => {
                let code = "membership_pending".to_owned();
                self.refuse_call(Frame::MemberRefused { request, code });
                Ok(())
            }
            Frame::Quarantined { dots } => {
                self.link.record_quarantined(self.peer_replica, &dots);
                Ok(())
            }
            Frame::Publication(message) => {
                self.links.pubsub.deliver(self.link.peer, &message);
                Ok(())
            }
            Frame::OutOfLog { origin, after } => {
                let end = EndOfLog { peer: self.link.peer, origin, after };
                self.transfer.report_gap(TransferEvent::OutOfLog(end));
                window.send(&self.intake, Input::OutOfLog(end)).await
            }
            Frame::Refused { code, detail } => Err(ConnectionError::Refused { code, detail }),
            _ => Err(ConnectionError::Refusing {
                code: RefusalCode::Malformed,
                detail: "unexpected frame type on an inbound replication connection".to_owned(),
            }),
        }
    }

    /// Refuses a catalog call, which an earlier release forwards to the first member while it knows no Raft group.
    /// The sender proposes a retried call itself, once the group exists.
    fn refuse_call(&self, refusal: Frame) {
        if !self.link.try_send(refusal) {
            tracing::debug!(peer = %self.link.peer, "cannot send the reply to a table or member change");
        }
    }

    fn record_watermark(&self, watermark: &VersionVector, delay_ms: u64, is_held: bool) {
        let view = self.views.load();
        let peer = self.link.peer;
        let own = watermark.iter().filter(|(replica, _)| replica.region == peer).collect();
        self.link.acknowledge(watermark);
        let one_way_ms = self.link.health().rtt_us.unwrap_or_default() / 2_000;
        let mut progress = self.link.progress();
        // A sender that was suspended only seems delayed. This region's own round trips show that.
        let delay_ms = delay_ms.min(progress.staleness.at(monotonic_ms()));
        progress.lag.record_heartbeat(monotonic_ms(), one_way_ms.max(delay_ms), own, view.vector());
        let is_new_incarnation =
            progress.announced.record_heartbeat(self.peer_replica, watermark, view.vector());
        if is_held {
            progress.announced.reset();
        }
        drop(progress);
        if is_new_incarnation {
            self.links.reset_announcements();
        }
    }

    /// Sends queued frames, and acknowledges durable changes after a commit and after each heartbeat.
    /// Quarantined changes are announced first.
    ///
    /// It also acknowledges periodically while the peer's data is in transit or queued, because the peer's
    /// heartbeats are stuck behind that data. It sends nothing to a silent peer, which would take any frame for a sign
    /// that its own get through.
    ///
    /// The answer to a heartbeat has the whole vector. The others omit the entries that both regions had then, so
    /// ended incarnations cost them nothing. They still name every change that the peer may lack.
    async fn send(
        &self,
        writer: &mut FrameWriter,
        echo: &ReadProgress,
        mut outbox: mpsc::Receiver<Frame>,
        mut silence: Silence,
    ) -> ConnectionError {
        let peer = self.link.peer;
        let mut acknowledged = VersionVector::new();
        let mut announcer = QuarantineAnnouncer::default();
        let mut reported_progress = None;
        let mut applied = self.commits.changes_of(peer);
        let mut keepalive = pin!(sleep(Duration::ZERO));
        let mut bytes_read = 0;
        let mut common = VersionVector::new();
        loop {
            let is_heard = !*silence.borrow_and_update();
            let frame = tokio::select! {
                biased;
                _ = silence_changed(&mut silence) => continue,
                frame = outbox.recv() => match frame {
                    Some(Frame::Refused { code, detail }) => {
                        return ConnectionError::Refusing { code, detail };
                    }
                    Some(frame) if is_heard => Some(frame),
                    // The intake repeats its requests.
                    Some(_) => continue,
                    None => return ConnectionError::Replaced,
                },
                progress = self.transfer.progress_after(reported_progress), if is_heard => {
                    reported_progress = progress;
                    Some(Frame::TransferProgress(progress))
                }
                () = echo.heartbeat.notified() => None,
                () = &mut keepalive => {
                    keepalive.set(sleep(self.silence_max / 3));
                    let before = replace(&mut bytes_read, echo.bytes_read.get());
                    if before < bytes_read {
                        self.link.health().record_activity();
                    } else if echo.is_busy.get() {
                        // Reading is paused, so the peer may be alive or dead.
                        self.link.health().last_heard_ms = Some(monotonic_ms());
                    } else {
                        continue;
                    }
                    None
                }
                changed = applied.changed(), if is_heard => {
                    if changed.is_err() {
                        return ConnectionError::Stopped;
                    }
                    let view = self.views.load();
                    let theirs = |(replica, seq): (ReplicaId, u64)| {
                        replica.region == peer && seq > acknowledged.get(&replica)
                    };
                    if !view.vector().iter().any(theirs) {
                        continue;
                    }
                    None
                }
            };
            let frames = if let Some(frame) = frame {
                [None, Some(frame)]
            } else {
                let view = self.views.load_full();
                acknowledged.clone_from(view.vector());
                let sent_us = echo.sent_us.take();
                let vector = if sent_us.is_some() {
                    common = echo.watermark.take();
                    common.meet(&acknowledged);
                    acknowledged.clone()
                } else {
                    acknowledged
                        .iter()
                        .filter(|(replica, seq)| *seq > common.get(replica))
                        .collect()
                };
                let echo = sent_us.map(|sent_us| Echo { sent_us, wall_us: wall_us() });
                let acknowledge = Frame::Acknowledge { vector, echo };
                [announcer.due(&view), Some(acknowledge)]
            };
            for frame in frames.iter().flatten() {
                match writer.write(frame).await {
                    Ok(bytes) => self.link.traffic().bytes_sent += bytes,
                    Err(error) => return error,
                }
            }
            // A timer that is only reset still wakes the thread at its former deadline.
            keepalive.set(sleep(self.silence_max / 3));
        }
    }
}
