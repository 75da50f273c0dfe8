//! Requests that one region passes on to another. The frames between them carry a number; what it stands for
//! is kept here.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tombolo_actors::{Answerer, ForwardAnswer, ForwardReply, ForwardRequest};
use tombolo_causality::RegionId;
use tombolo_replication::read_router::Hop;

use super::Api;
use crate::request::{Reply, Request};

/// The status of an answer that stands, also of a refusal.
pub(super) const DONE: u16 = 200;

/// The same where nothing was done, and another region may be asked.
const NOT_DONE: u16 = 503;

#[derive(Debug, Default)]
struct Kept {
    passed_on: u64,
    requests: BTreeMap<u64, Request>,
    replies: BTreeMap<u64, Reply>,
}

/// See the module. Cloning shares it.
#[derive(Clone, Debug, Default)]
pub(crate) struct PassedOn(Arc<Mutex<Kept>>);

impl PassedOn {
    fn lock(&self) -> MutexGuard<'_, Kept> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn ask(&self, request: &Request) -> u64 {
        let mut kept = self.lock();
        kept.passed_on += 1;
        let id = kept.passed_on;
        kept.requests.insert(id, Request { hop: Hop::Forwarded, ..request.clone() });
        id
    }

    /// The peer's reply, if there was one.
    pub(super) fn reply(&self, id: u64) -> Option<Reply> {
        let mut kept = self.lock();
        kept.requests.remove(&id);
        kept.replies.remove(&id)
    }
}

impl Answerer for Api {
    fn answer(self: Arc<Self>, _: RegionId, asked: ForwardRequest) -> ForwardAnswer {
        Box::pin(async move {
            let id = asked.target.parse::<u64>().unwrap_or_default();
            let request = self.passed_on.lock().requests.get(&id).cloned();
            let reply = match request {
                Some(request) => self.reply_to(request).await,
                // The region that passed it on waits no longer.
                None => Reply::Unreachable,
            };
            let is_done = !matches!(
                reply,
                Reply::CatchingUp | Reply::Overloaded | Reply::Stale | Reply::Unreachable
            );
            let status = if is_done { DONE } else { NOT_DONE };
            self.passed_on.lock().replies.insert(id, reply);
            ForwardReply { status, headers: Vec::new(), body: Vec::new() }
        })
    }
}
