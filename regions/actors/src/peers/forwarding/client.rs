//! The forwarding client sends requests to one peer.
//!
//! The first request opens the connection. It then stays open and is reopened if it breaks, so later requests
//! need no handshake. An idle connection carries no frames.

use core::cell::{Cell, RefCell};
use core::time::Duration;
use std::sync::Arc;

use tokio::sync::mpsc;
use tokio::time::{interval, sleep, sleep_until};
use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_protocol::{Frame, Purpose};
use tombolo_replication::circuit_breaker::{BreakerFault, Cause};

use super::ForwardError;
use super::in_flight::InFlight;
use crate::host::clock::{monotonic_ms, ms};
use crate::host::supervisor::spawn;
use crate::peers::connection::{ConnectionError, FrameReader, FrameWriter};
use crate::peers::handshake::{dial, hello};
use crate::peers::links::{ForwardJob, Link, Links};

/// The longest silence allowed within a frame.
pub(super) const IDLE_MAX: Duration = Duration::from_secs(30);

/// The time between two health checks, and between two attempts to connect.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The interval while new requests wait for a connection to be replaced.
const HANDOVER_CHECK_INTERVAL: Duration = Duration::from_millis(5);

#[derive(Debug)]
pub(crate) struct ForwardClient {
    pub(crate) cluster: String,
    pub(crate) own: ReplicaId,
    pub(crate) link: Arc<Link>,
    pub(crate) links: Arc<Links>,
    pub(crate) jobs: mpsc::Receiver<ForwardJob>,
    pub(crate) dial_timeout: Duration,
    /// A probe or a health check that takes longer is slow.
    pub(crate) silence_max: Duration,
    pub(crate) frame_bytes_max: usize,
}

impl ForwardClient {
    /// Sends requests until the queue closes or the peer is removed.
    pub(crate) async fn run(self) {
        self.run_from(false).await;
    }

    async fn run_from(mut self, mut was_used: bool) {
        loop {
            let first = tokio::select! {
                biased;
                job = self.jobs.recv() => match job {
                    Some(job) => Some(job),
                    None => return,
                },
                () = self.link.ended() => return,
                () = wait_for_redial(&self.link), if was_used => None,
            };
            was_used = true;
            match self.connect().await {
                Ok((reader, writer)) => self.run_connection(first, reader, writer).await,
                Err(error) => self.fail(first, &error),
            }
        }
    }

    /// Opens the breakers and refuses all requests that were not sent yet.
    fn fail(&mut self, first: Option<ForwardJob>, error: &ConnectionError) {
        self.link
            .breakers
            .update_both(|breaker| breaker.trip(monotonic_ms(), BreakerFault::from(error)));
        let queued = core::iter::from_fn(|| self.jobs.try_recv().ok());
        for job in first.into_iter().chain(queued) {
            job.caller.answer(Err(ForwardError::NotSent));
        }
    }

    async fn connect(&self) -> Result<(FrameReader, FrameWriter), ConnectionError> {
        let mut outage = self.link.breakers.watch_outage();
        loop {
            let was_down = outage.borrow_and_update().is_some();
            let hello = hello(&self.cluster, self.own, VersionVector::new(), Purpose::Forward);
            let wait = self.link.with_queue_allowance(self.dial_timeout);
            let dialled = dial(&self.link.endpoint, hello, self.link.peer, wait);
            let dialled = tokio::select! {
                biased;
                closed = self.link.closed() => return Err(closed),
                dialled = dialled => dialled,
                () = wait_for_silence(&self.link) => return Err(ConnectionError::Silent),
                // An attempt that began during the outage may hang, and would reopen the breakers.
                _ = outage.wait_for(Option::is_none), if was_down => continue,
            };
            let (reader, writer, _) = dialled?;
            if was_down && let Some(replication) = self.link.replication() {
                // The peer is back, so replication need not wait for the end of its backoff.
                replication.peer_connected().await.map_err(|_| ConnectionError::Stopped)?;
            }
            return Ok((reader, writer));
        }
    }

    /// Sends and receives until the connection ends. Unanswered requests may have been done.
    async fn run_connection(
        &mut self,
        first: Option<ForwardJob>,
        reader: FrameReader,
        writer: FrameWriter,
    ) {
        let link = Arc::clone(&self.link);
        let links = Arc::clone(&self.links);
        let frame_bytes_max = self.frame_bytes_max;
        let read_bytes = reader.bytes_read();
        let in_flight = InFlight::new(&link.breakers, ms(self.silence_max));
        let in_flight = RefCell::new(in_flight);
        let ended = tokio::select! {
            biased;
            closed = link.closed() => closed,
            ended = receive(&link, reader, frame_bytes_max, &in_flight) => ended,
            () = wait_for_silence(&link) => ConnectionError::Silent,
            ended = self.send(first, writer, &in_flight) => ended,
            () = wait_for_stall(&links, &in_flight, &read_bytes) => ConnectionError::Silent,
        };
        tracing::debug!(peer = %link.peer, reason = %ended, "forwarding connection closed");
        // A working connection that breaks once is not yet a fault: the next attempt decides.
        let is_fault =
            matches!(ended, ConnectionError::Silent) || !in_flight.borrow().was_answered();
        if is_fault && !self.jobs.is_closed() {
            self.fail(None, &ended);
        }
    }

    async fn send(
        &mut self,
        first: Option<ForwardJob>,
        mut writer: FrameWriter,
        in_flight: &RefCell<InFlight<'_>>,
    ) -> ConnectionError {
        let mut checks = interval(CHECK_INTERVAL);
        let mut outdated = writer.outdated();
        let mut is_outdated = false;
        let mut next = first.and_then(|job| in_flight.borrow_mut().send(monotonic_ms(), job));
        loop {
            if let Some(request) = next {
                match writer.write(&Frame::Forward(request)).await {
                    Ok(bytes) => self.link.traffic().bytes_sent += bytes,
                    Err(error) => return error,
                }
            }
            next = tokio::select! {
                biased;
                () = &mut outdated, if !is_outdated => {
                    (is_outdated, checks) = (true, interval(HANDOVER_CHECK_INTERVAL));
                    None
                }
                _ = checks.tick() => {
                    checks.reset_at(self.links.cadence.next_tick(checks.period()));
                    // The peer stops reading this connection when the next one arrives.
                    if is_outdated && in_flight.borrow().have_all_arrived() {
                        break;
                    }
                    in_flight.borrow_mut().send_check(monotonic_ms())
                }
                job = self.jobs.recv(), if !is_outdated => match job {
                    Some(job) => in_flight.borrow_mut().send(monotonic_ms(), job),
                    None => return ConnectionError::Stopped,
                },
            };
        }
        self.start_successor();
        while !in_flight.borrow().is_empty() {
            sleep(CHECK_INTERVAL).await;
        }
        ConnectionError::Replaced
    }

    /// Passes the queue to a new client, which dials anew. This one keeps its requests in flight, and then ends.
    fn start_successor(&mut self) {
        let jobs = core::mem::replace(&mut self.jobs, mpsc::channel(1).1);
        let cluster = self.cluster.clone();
        let link = Arc::clone(&self.link);
        let links = Arc::clone(&self.links);
        spawn(Self { cluster, link, links, jobs, ..*self }.run_from(true));
    }
}

async fn receive(
    link: &Link,
    mut reader: FrameReader,
    frame_bytes_max: usize,
    in_flight: &RefCell<InFlight<'_>>,
) -> ConnectionError {
    let bytes_read = reader.bytes_read();
    let mut counted = 0;
    loop {
        // Health checks judge the silence between frames.
        let frame = reader.read_awaited(frame_bytes_max, IDLE_MAX, || true).await;
        link.traffic().bytes_received += bytes_read.get() - counted;
        counted = bytes_read.get();
        match frame {
            Ok(Frame::Forwarded(answer)) => {
                in_flight.borrow_mut().receive(monotonic_ms(), counted, answer);
            }
            Ok(Frame::Refused { code, detail }) => {
                return ConnectionError::Refused { code, detail };
            }
            Ok(_) => return ConnectionError::Unexpected { what: "expected a response" },
            Err(error) => return error,
        }
    }
}

/// Runs the timers of the requests in flight. Ends when the connection has stalled.
async fn wait_for_stall(links: &Links, in_flight: &RefCell<InFlight<'_>>, read_bytes: &Cell<u64>) {
    while !in_flight.borrow().is_stalled(monotonic_ms()) {
        sleep_until(links.cadence.next_tick(CHECK_INTERVAL)).await;
        in_flight.borrow_mut().tick(monotonic_ms(), read_bytes.get());
    }
}

/// Ends the next time that the replication link goes down for silence.
pub(super) async fn wait_for_silence(link: &Link) {
    let mut outage = link.breakers.watch_outage();
    while outage.changed().await.is_ok() && *outage.borrow() != Some(Cause::Silence) {}
}

/// Ends when the peer should be dialled without a request. A peer that refuses replication is left alone.
async fn wait_for_redial(link: &Link) {
    sleep(CHECK_INTERVAL).await;
    let mut outage = link.breakers.watch_outage();
    // The sender lives as long as the link.
    outage.wait_for(|cause| matches!(cause, None | Some(Cause::Silence))).await.ok();
}
