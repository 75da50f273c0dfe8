//! Having a client's request answered by a peer: what travels, and the way to the task that sends it.

use core::time::Duration;
use std::sync::Arc;

use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::timeout;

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
    pub(crate) reply: oneshot::Sender<Result<ForwardReply, ForwardError>>,
}

/// The way to one peer.
#[derive(Clone, Debug)]
pub(crate) struct Forwarder {
    jobs: mpsc::Sender<Job>,
    in_flight: Arc<Semaphore>,
}

impl Forwarder {
    /// A way on which at most `in_flight_max` requests are at a time, and its other end.
    pub(crate) fn new(in_flight_max: usize) -> (Self, mpsc::Receiver<Job>) {
        let (jobs, taken) = mpsc::channel(in_flight_max);
        (Self { jobs, in_flight: Arc::new(Semaphore::new(in_flight_max)) }, taken)
    }

    /// Has the peer answer, within the request's time.
    pub(crate) async fn ask(&self, request: ForwardRequest) -> Result<ForwardReply, ForwardError> {
        let _permit = self.in_flight.try_acquire().map_err(|_| ForwardError::NotSent)?;
        let (reply, answer) = oneshot::channel();
        let wait = request.timeout;
        let job = Job { request, reply };
        self.jobs.try_send(job).map_err(|_| ForwardError::NotSent)?;
        match timeout(wait, answer).await {
            Ok(Ok(answered)) => answered,
            Ok(Err(_)) | Err(_) => Err(ForwardError::Unanswered),
        }
    }
}
