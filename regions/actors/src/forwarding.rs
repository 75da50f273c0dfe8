//! Having a client's request answered by a peer, where this region is behind and the peer is not.
//!
//! Requests travel on a connection of their own, so that none waits behind a batch. They are
//! bounded in number, size and time; a paused link carries none, and breaks off those under way.
//! What answers them in the peer is handed in from above, since actors know no API.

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

/// The status of an answer that has nothing else, where nothing was done.
pub(crate) const NOT_DONE: u16 = 503;

/// The same where it may have been done, and what came of it is too long to be sent.
const UNKNOWN: u16 = 504;

/// The method of a health check. Any answer passes it, also the refusal of an older release.
const HEALTH_CHECK: &str = "PING";

/// An answer that is being made.
pub type Answer = Pin<Box<dyn Future<Output = ForwardReply>>>;

/// Whoever answers requests that peers pass on.
pub trait Answerer: Debug + Send + Sync {
    /// Answers `request` of a client of the region `from`. It must go no further.
    fn answer(self: Arc<Self>, from: RegionId, request: ForwardRequest) -> Answer;
}

/// The answerers of clients' requests and of probes, for as long as they live.
#[derive(Clone, Debug, Default)]
pub(crate) struct Answers {
    requests: Arc<OnceLock<Weak<dyn Answerer>>>,
    probes: Arc<OnceLock<Weak<dyn Answerer>>>,
}

impl Answers {
    /// Has `answerer` answer clients' requests. The first one stays.
    pub(crate) fn by(&self, answerer: &Arc<dyn Answerer>) {
        self.requests.get_or_init(|| Arc::downgrade(answerer));
    }

    /// Has `answerer` answer probes. The first one stays.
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
