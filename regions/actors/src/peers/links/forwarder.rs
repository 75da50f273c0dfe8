//! The forwarder queues requests for the task that sends them to a peer.

use core::time::Duration;
use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::timeout;

use super::{Breakers, RequestPath};
use crate::error::ForwardReply;

/// Probes in flight to one peer. They have their own limit, so that waiting writes cannot starve them.
pub(crate) const PROBES_IN_FLIGHT_MAX: usize = 1_024;

/// The limit of concurrent operator reads per peer.
const INSPECTIONS_MAX: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TrafficKind {
    /// It serves a client.
    Service,
    /// The request may be slow or fail on a healthy peer: an operator's read, the exchange of tokens, or a detour.
    Unjudged,
}

/// A client's request, to be answered elsewhere.
#[derive(Clone, Debug)]
pub struct ForwardRequest {
    /// The HTTP method.
    pub method: String,
    /// Path and query, as they were sent.
    pub target: String,
    /// The headers that matter to the answer.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: Vec<u8>,
    /// The timeout for the answer.
    pub timeout: Duration,
}

/// The reason why a forwarded request has no answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ForwardError {
    /// Nothing was sent.
    #[error("the peer is unreachable; the request was not sent")]
    NotSent,
    /// The request may have been executed.
    #[error("the peer did not answer the forwarded request")]
    Unanswered,
}

/// A queued request with its reply channel. If it is dropped, the caller must assume that it was sent.
#[derive(Debug)]
pub(crate) struct ForwardJob {
    pub(crate) request: ForwardRequest,
    pub(crate) caller: ReplySlot,
}

#[derive(Debug)]
pub(crate) struct ReplySlot {
    permit: OwnedSemaphorePermit,
    traffic: TrafficKind,
    reply: oneshot::Sender<Result<ForwardReply, ForwardError>>,
}

impl ReplySlot {
    pub(crate) fn feeds_breaker(&self) -> bool {
        self.traffic == TrafficKind::Service
    }

    pub(crate) fn has_left(&self) -> bool {
        self.reply.is_closed()
    }

    pub(crate) fn answer(self, answer: Result<ForwardReply, ForwardError>) {
        // Free the permit before the caller can send again.
        drop(self.permit);
        // The caller may have stopped waiting.
        self.reply.send(answer).ok();
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Forwarder {
    jobs: mpsc::Sender<ForwardJob>,
    forwards: Arc<Semaphore>,
    probes: Arc<Semaphore>,
    inspections: Arc<Semaphore>,
    breakers: Arc<Breakers>,
}

impl Forwarder {
    /// Creates a forwarder for `in_flight_max` concurrent client requests, and its queue's receiver.
    pub(crate) fn new(
        in_flight_max: usize,
        breakers: Arc<Breakers>,
    ) -> (Self, mpsc::Receiver<ForwardJob>) {
        let (jobs, receiver) = mpsc::channel(in_flight_max + PROBES_IN_FLIGHT_MAX);
        let forwards = Arc::new(Semaphore::new(in_flight_max));
        let probes = Arc::new(Semaphore::new(PROBES_IN_FLIGHT_MAX));
        let inspections = Arc::new(Semaphore::new(INSPECTIONS_MAX));
        (Self { jobs, forwards, probes, inspections, breakers }, receiver)
    }

    /// Forwards a request and waits up to its timeout. Fails at once if the path's breaker is open or its
    /// limit is reached. Cancel safe.
    pub(crate) async fn forward(
        &self,
        request: ForwardRequest,
    ) -> Result<ForwardReply, ForwardError> {
        self.send(request, TrafficKind::Service).await
    }

    /// Forwards an operator's read. It waits for a permit, and its outcome affects no breaker.
    pub(crate) async fn inspect(
        &self,
        request: ForwardRequest,
    ) -> Result<ForwardReply, ForwardError> {
        let answered = timeout(request.timeout, async {
            let _permit = self.inspections.acquire().await.map_err(|_| ForwardError::NotSent)?;
            self.send(request, TrafficKind::Unjudged).await
        });
        answered.await.unwrap_or(Err(ForwardError::Unanswered))
    }

    /// Works like [`Self::forward`], but the outcome affects no breaker.
    pub(crate) async fn forward_unjudged(
        &self,
        request: ForwardRequest,
    ) -> Result<ForwardReply, ForwardError> {
        self.send(request, TrafficKind::Unjudged).await
    }

    async fn send(
        &self,
        request: ForwardRequest,
        traffic: TrafficKind,
    ) -> Result<ForwardReply, ForwardError> {
        let path = RequestPath::of(&request.method);
        if self.breakers.reason(path).is_some() {
            return Err(ForwardError::NotSent);
        }
        let permits = match path {
            RequestPath::Forwarding => &self.forwards,
            RequestPath::Quorum => &self.probes,
        };
        let permit = Arc::clone(permits).try_acquire_owned().map_err(|_| ForwardError::NotSent)?;
        let (reply, answer) = oneshot::channel();
        let wait = request.timeout;
        let job = ForwardJob { request, caller: ReplySlot { permit, traffic, reply } };
        self.jobs.try_send(job).map_err(|_| ForwardError::NotSent)?;
        match timeout(wait, answer).await {
            Ok(Ok(answered)) => answered,
            Ok(Err(_)) | Err(_) => Err(ForwardError::Unanswered),
        }
    }
}
