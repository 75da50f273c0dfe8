//! The forwarding server answers one peer's requests on one connection.
//!
//! Handlers run on a separate thread, so disk reads delay no heartbeat. Client requests over their limit are
//! refused, so that probes behind them are still read. At the limit of probes, reading pauses. A request
//! holds its permit until its answer is sent, which also bounds the buffered answers.

use core::pin::pin;
use core::time::Duration;
use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::{sleep, timeout};
use tombolo_memory::{MemoryBudget, Purpose, Reservation, SMALL_BYTES};
use tombolo_protocol::{Forward, Forwarded, ForwardedRequest, Frame, RefusalCode};

use super::client::{IDLE_MAX, wait_for_silence};
use super::{ForwardHandlers, ForwardReply, ForwardRequest, HEALTH_CHECK, NOT_DONE, UNKNOWN};
use crate::host::Thread;
use crate::host::supervisor::spawn_isolated;
use crate::peers::connection::{ConnectionError, FrameReader, FrameWriter};
use crate::peers::links::{Link, PROBES_IN_FLIGHT_MAX, RequestPath};

const HEALTHY: u16 = 204;

#[derive(Debug)]
pub(crate) struct ForwardServer {
    pub(crate) link: Arc<Link>,
    pub(crate) handlers: ForwardHandlers,
    /// The thread that runs the handlers.
    pub(crate) thread: Thread,
    pub(crate) in_flight_max: usize,
    pub(crate) request_bytes_max: usize,
    /// The size limit of an answer's body.
    pub(crate) answer_bytes_max: usize,
    /// The cap on the timeout that the peer requests.
    pub(crate) timeout_max: Duration,
    pub(crate) silence_max: Duration,
}

type QueuedReply = (Forwarded, OwnedSemaphorePermit, Option<Reservation>);

impl ForwardServer {
    /// Serves a peer that has been welcomed, until the connection ends.
    pub(crate) async fn run(self, reader: FrameReader, mut writer: FrameWriter) -> ConnectionError {
        let mut replaced = self.link.replace_forward_connection();
        let (to_writer, mut answered) = mpsc::channel(self.in_flight_max + PROBES_IN_FLIGHT_MAX);
        let ended = {
            let mut sending = pin!(self.send(&mut writer, &mut answered));
            let ended = tokio::select! {
                biased;
                ended = self.receive(reader, to_writer) => ended,
                ended = &mut sending => ended,
                // The sender lives as long as the link.
                _ = replaced.changed() => ConnectionError::Replaced,
                closed = self.link.closed() => closed,
            };
            if matches!(ended, ConnectionError::Replaced) {
                // The peer may still read the answers to requests that are running.
                tokio::select! {
                    biased;
                    _ = self.link.closed() => {}
                    _ = timeout(self.timeout_max, sending) => {}
                }
            }
            ended
        };
        writer.end(ended, self.silence_max).await
    }

    async fn receive(
        &self,
        mut reader: FrameReader,
        to_writer: mpsc::Sender<QueuedReply>,
    ) -> ConnectionError {
        let in_flight = Arc::new(Semaphore::new(self.in_flight_max));
        // Permits for immediate answers: probes, health checks and refusals.
        let immediate = Arc::new(Semaphore::new(PROBES_IN_FLIGHT_MAX));
        let is_needed = || {
            in_flight.available_permits() < self.in_flight_max || self.link.health().is_connected()
        };
        let bytes_read = reader.bytes_read();
        let mut counted = 0;
        let mut last_request = 0;
        loop {
            // An idle connection stays open for as long as the peer replicates to this region.
            let frame = tokio::select! {
                biased;
                frame = reader.read_awaited(self.request_bytes_max, 2 * IDLE_MAX, is_needed) => frame,
                () = self.wait_for_cut() => Err(ConnectionError::Silent),
            };
            self.link.traffic().bytes_received += bytes_read.get() - counted;
            counted = bytes_read.get();
            let forward = match frame {
                Ok(Frame::Forward(forward)) => forward,
                Ok(Frame::Refused { code, detail }) => {
                    return ConnectionError::Refused { code, detail };
                }
                Ok(_) => {
                    return ConnectionError::Refusing {
                        code: RefusalCode::Malformed,
                        detail: "expected a forwarded request".to_owned(),
                    };
                }
                Err(error) => return error,
            };
            if forward.request <= last_request {
                // The request may already have run, and must not run twice.
                return ConnectionError::Refusing {
                    code: RefusalCode::Malformed,
                    detail: "duplicate request id".to_owned(),
                };
            }
            last_request = forward.request;
            let may_wait = RequestPath::of(&forward.method) == RequestPath::Forwarding
                && forward.method != HEALTH_CHECK;
            let is_refused = may_wait && in_flight.available_permits() == 0;
            let permits = if may_wait && !is_refused { &in_flight } else { &immediate };
            let Ok(permit) = Arc::clone(permits).acquire_owned().await else {
                return ConnectionError::Stopped;
            };
            if is_refused || forward.method == HEALTH_CHECK {
                let status = if is_refused { NOT_DONE } else { HEALTHY };
                let answer = Forwarded {
                    request: forward.request,
                    status,
                    headers: Vec::new(),
                    body: Vec::new(),
                };
                if to_writer.send((answer, permit, None)).await.is_err() {
                    return ConnectionError::Stopped;
                }
                continue;
            }
            if !self.answer(forward, permit, to_writer.clone()) {
                return ConnectionError::Stopped;
            }
        }
    }

    /// Ends when the link goes silent after a pause on this connection. The peer gives up its requests then,
    /// and the network must not deliver them long after their clients have gone on.
    async fn wait_for_cut(&self) {
        sleep(self.silence_max / 2).await;
        // After an outage, the peer's direction may work again while this region's is still silent.
        let mut inbound_silences = self.link.watch_inbound_silences();
        tokio::select! {
            biased;
            () = wait_for_silence(&self.link) => {}
            _ = inbound_silences.changed() => {}
        }
    }

    /// Runs the handler on its thread. Returns false if that thread has ended.
    fn answer(
        &self,
        forward: Forward,
        permit: OwnedSemaphorePermit,
        to_writer: mpsc::Sender<QueuedReply>,
    ) -> bool {
        let handlers = self.handlers.clone();
        let from = self.link.peer;
        let bytes_max = self.answer_bytes_max;
        let wait = Duration::from_millis(forward.timeout_ms).min(self.timeout_max);
        let is_client = RequestPath::of(&forward.method) == RequestPath::Forwarding;
        let running = is_client.then(|| Arc::downgrade(&handlers.running));
        self.thread.call(move || {
            spawn_isolated(async move {
                let Forward { request, method, target, headers, body, .. } = forward;
                let is_read = is_safe(&method);
                let oversize_status = if is_read { NOT_DONE } else { UNKNOWN };
                let incoming = ForwardRequest { method, target, headers, body, timeout: wait };
                let answered =
                    async { Some(handlers.get(&incoming)?.answer(from, incoming).await) };
                // After the timeout no answer is sent. Work that has begun is not undone.
                if let Ok(reply) = timeout(wait, answered).await {
                    let mut reply = match reply {
                        Some(reply) if reply.body.len() <= bytes_max => reply,
                        Some(_) => ForwardReply::without_content(oversize_status),
                        None => ForwardReply::without_content(NOT_DONE),
                    };
                    let unsent = reserve_unsent(&handlers.memory, &mut reply, is_read);
                    let ForwardReply { status, headers, body } = reply;
                    let answer = Forwarded { request, status, headers, body };
                    to_writer.send((answer, permit, unsent)).await.ok();
                }
                drop(running);
            });
        })
    }

    async fn send(
        &self,
        writer: &mut FrameWriter,
        answered: &mut mpsc::Receiver<QueuedReply>,
    ) -> ConnectionError {
        while let Some((answer, _permit, _unsent)) = answered.recv().await {
            // The peer may wait for the changes that the answer names.
            self.link.hurry();
            match writer.write(&Frame::Forwarded(answer)).await {
                Ok(bytes) => self.link.traffic().bytes_sent += bytes,
                Err(error) => return error,
            }
        }
        ConnectionError::Stopped
    }
}

/// Counts a long reply until it is sent. If too many wait, a read's reply becomes a refusal.
fn reserve_unsent(
    budget: &MemoryBudget,
    reply: &mut ForwardReply,
    is_read: bool,
) -> Option<Reservation> {
    if reply.body.len() <= SMALL_BYTES {
        return None;
    }
    let mut unsent = budget.charge(reply.body.len());
    if !is_read {
        unsent.convert(Purpose::Unsent);
    } else if unsent.try_convert(Purpose::Unsent).is_err() {
        *reply = ForwardReply::without_content(NOT_DONE);
        return None;
    }
    Some(unsent)
}

/// Returns true if the method has no side effects, so that another peer may be tried.
pub fn is_safe(method: &str) -> bool {
    matches!(method, "GET" | "HEAD" | ForwardedRequest::READ)
}
