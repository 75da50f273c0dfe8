//! Having a client's request answered by a peer: what travels, and the way to the task that sends it.

use core::time::Duration;
use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::timeout;

use super::{Breakers, Path};

/// Probes in flight to one peer. They have their own limit, so that waiting writes cannot starve them.
pub(crate) const PROBES_IN_FLIGHT_MAX: usize = 1_024;

/// Operators' reads that wait for one peer at a time.
const INSPECTIONS_MAX: usize = 8;

/// The reason for a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Traffic {
    /// It serves a client.
    Service,
    /// An operator inspects the peer. Such a read may be slow on a healthy peer.
    Inspection,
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
    /// How long the answer is waited for.
    pub timeout: Duration,
}

/// A peer's answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ForwardReply {
    /// The HTTP status.
    pub status: u16,
    /// The headers.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: Vec<u8>,
}

impl ForwardReply {
    pub(crate) fn without_content(status: u16) -> Self {
        Self { status, headers: Vec::new(), body: Vec::new() }
    }
}

/// Why a peer has not answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ForwardError {
    /// Nothing was sent.
    #[error("the peer could not be asked")]
    NotSent,
    /// It may have been done.
    #[error("the peer was asked and did not answer")]
    Unanswered,
}

/// A request on its way, and where its answer goes. Dropped unanswered, it may have been sent.
#[derive(Debug)]
pub(crate) struct Job {
    pub(crate) request: ForwardRequest,
    pub(crate) caller: Caller,
}

/// The way back to a request's caller. It holds the request's place among those in flight.
#[derive(Debug)]
pub(crate) struct Caller {
    permit: OwnedSemaphorePermit,
    traffic: Traffic,
    reply: oneshot::Sender<Result<ForwardReply, ForwardError>>,
}

impl Caller {
    /// Whether the request's outcome counts for its circuit breaker.
    pub(crate) fn feeds_breaker(&self) -> bool {
        self.traffic == Traffic::Service
    }

    pub(crate) fn has_left(&self) -> bool {
        self.reply.is_closed()
    }

    pub(crate) fn answer(self, answer: Result<ForwardReply, ForwardError>) {
        // The place is free before the caller can ask again.
        drop(self.permit);
        // The caller may have stopped waiting.
        self.reply.send(answer).ok();
    }
}

/// The way to one peer.
#[derive(Clone, Debug)]
pub(crate) struct Forwarder {
    jobs: mpsc::Sender<Job>,
    forwards: Arc<Semaphore>,
    probes: Arc<Semaphore>,
    inspections: Arc<Semaphore>,
    breakers: Arc<Breakers>,
}

impl Forwarder {
    /// A way for at most `in_flight_max` clients' requests at a time, and its other end.
    pub(crate) fn new(
        in_flight_max: usize,
        breakers: Arc<Breakers>,
    ) -> (Self, mpsc::Receiver<Job>) {
        let (jobs, taken) = mpsc::channel(in_flight_max + PROBES_IN_FLIGHT_MAX);
        let forwards = Arc::new(Semaphore::new(in_flight_max));
        let probes = Arc::new(Semaphore::new(PROBES_IN_FLIGHT_MAX));
        let inspections = Arc::new(Semaphore::new(INSPECTIONS_MAX));
        (Self { jobs, forwards, probes, inspections, breakers }, taken)
    }

    /// Has the peer answer, within the request's time. Fails at once if the path's breaker is open or its
    /// limit is reached. The future may be dropped at any time.
    pub(crate) async fn ask(&self, request: ForwardRequest) -> Result<ForwardReply, ForwardError> {
        self.send(request, Traffic::Service).await
    }

    /// The same for an operator's read. It waits for its turn, and no breaker judges its outcome.
    pub(crate) async fn inspect(
        &self,
        request: ForwardRequest,
    ) -> Result<ForwardReply, ForwardError> {
        let answered = timeout(request.timeout, async {
            let _turn = self.inspections.acquire().await.map_err(|_| ForwardError::NotSent)?;
            self.send(request, Traffic::Inspection).await
        });
        answered.await.unwrap_or(Err(ForwardError::Unanswered))
    }

    async fn send(
        &self,
        request: ForwardRequest,
        traffic: Traffic,
    ) -> Result<ForwardReply, ForwardError> {
        let path = Path::of(&request.method);
        if self.breakers.reason(path).is_some() {
            return Err(ForwardError::NotSent);
        }
        let places = match path {
            Path::Forwarding => &self.forwards,
            Path::Quorum => &self.probes,
        };
        let permit = Arc::clone(places).try_acquire_owned().map_err(|_| ForwardError::NotSent)?;
        let (reply, answer) = oneshot::channel();
        let wait = request.timeout;
        let job = Job { request, caller: Caller { permit, traffic, reply } };
        self.jobs.try_send(job).map_err(|_| ForwardError::NotSent)?;
        match timeout(wait, answer).await {
            Ok(Ok(answered)) => answered,
            Ok(Err(_)) | Err(_) => Err(ForwardError::Unanswered),
        }
    }
}
