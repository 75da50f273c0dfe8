//! This table holds forwarded requests and their replies. Frames carry only a number that refers to them.

use core::time::Duration;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tombolo_actors::{ForwardAnswer, ForwardHandler, ForwardReply, ForwardRequest, Served};
use tombolo_causality::RegionId;
use tombolo_replication::read_router::Hop;

use super::SimulatedApi;
use crate::request::{ClientOperation, Request, SimulatedReply};

/// The status of a final answer, including a refusal.
const DONE: u16 = 200;

/// The status if nothing was done and another region may be tried.
const NOT_DONE: u16 = 503;

#[derive(Debug, Default)]
struct ForwardEntries {
    count: u64,
    requests: BTreeMap<Vec<u8>, Request>,
    replies: BTreeMap<Vec<u8>, SimulatedReply>,
}

/// The forwarded requests and replies of a world. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct ForwardTable(Arc<Mutex<ForwardEntries>>);

impl ForwardTable {
    fn lock(&self) -> MutexGuard<'_, ForwardEntries> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn register(&self, request: &Request, timeout: Duration) -> ForwardRequest {
        let mut entries = self.lock();
        entries.count += 1;
        let body = entries.count.to_le_bytes().to_vec();
        entries.requests.insert(body.clone(), Request { hop: Hop::Forwarded, ..request.clone() });
        let method =
            if matches!(request.kind, ClientOperation::Read { .. }) { "GET" } else { "POST" };
        ForwardRequest {
            method: method.to_owned(),
            target: String::new(),
            headers: Vec::new(),
            body,
            timeout,
        }
    }

    /// Takes the reply that a peer's frame refers to.
    pub(super) fn reply(&self, reply: &ForwardReply) -> SimulatedReply {
        self.lock().replies.remove(&reply.body).unwrap_or(SimulatedReply::Unknown)
    }
}

impl ForwardHandler for SimulatedApi {
    fn answer(self: Arc<Self>, _: RegionId, forwarded: ForwardRequest) -> ForwardAnswer {
        Box::pin(async move {
            let Some(request) = self.forwards.lock().requests.remove(&forwarded.body) else {
                // The network has replayed the frame on another connection.
                return ForwardReply { status: DONE, headers: Vec::new(), body: Vec::new() };
            };
            let reply = match self.reply_to(&request).await {
                Served::Here(reply) => reply,
                Served::Elsewhere(misdirected) => return misdirected,
            };
            let is_done = !matches!(
                reply,
                SimulatedReply::CatchingUp
                    | SimulatedReply::Overloaded
                    | SimulatedReply::Stale
                    | SimulatedReply::Unavailable(_)
                    | SimulatedReply::Unreachable
            );
            let status = if is_done { DONE } else { NOT_DONE };
            self.forwards.lock().replies.insert(forwarded.body.clone(), reply);
            ForwardReply { status, headers: Vec::new(), body: forwarded.body }
        })
    }
}
