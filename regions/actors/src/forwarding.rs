//! Forwarding lets a peer answer a request that this region cannot.
//!
//! Requests use their own connection, so none waits behind a batch. Their number, size and time are bounded.
//! Pausing a link aborts them. The API layer supplies the handler, because this crate does not know the API.

mod answering;
mod asking;
mod in_flight;

use core::fmt::Debug;
use core::pin::Pin;
use std::sync::{Arc, OnceLock, Weak};

use tombolo_causality::RegionId;
use tombolo_protocol::Probe;

pub(crate) use self::answering::{Answering, is_safe};
pub(crate) use self::asking::Asking;
pub use crate::links::{ForwardError, ForwardReply, ForwardRequest};

/// The status of an empty reply that means "nothing was done".
pub(crate) const NOT_DONE: u16 = 503;

/// The status of an empty reply that means "possibly done, but the answer is too large to send".
const UNKNOWN: u16 = 504;

/// The method of a health check. Any answer passes, even an older release's refusal.
const HEALTH_CHECK: &str = "PING";

/// The future reply to a forwarded request.
pub type Answer = Pin<Box<dyn Future<Output = ForwardReply>>>;

/// A handler for requests that peers forward.
pub trait Answerer: Debug + Send + Sync {
    /// Answers a request from the region `from`. It must not forward the request again.
    fn answer(self: Arc<Self>, from: RegionId, request: ForwardRequest) -> Answer;
}

/// Weak references to the handlers of client requests and of probes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Answers {
    requests: Arc<OnceLock<Weak<dyn Answerer>>>,
    probes: Arc<OnceLock<Weak<dyn Answerer>>>,
}

impl Answers {
    /// Sets the handler of client requests. Only the first call has an effect.
    pub(crate) fn by(&self, answerer: &Arc<dyn Answerer>) {
        self.requests.get_or_init(|| Arc::downgrade(answerer));
    }

    /// Sets the handler of probes. Only the first call has an effect.
    pub(crate) fn probes_by(&self, answerer: Weak<dyn Answerer>) {
        self.probes.get_or_init(|| answerer);
    }

    fn get(&self, method: &str) -> Option<Arc<dyn Answerer>> {
        let answerer = if method == Probe::METHOD { &self.probes } else { &self.requests };
        answerer.get()?.upgrade()
    }
}

#[cfg(test)]
mod tests;
