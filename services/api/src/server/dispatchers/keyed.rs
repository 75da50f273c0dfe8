//! A keyed write keeps its decider when this region's part in the space changes between two attempts.
//!
//! | this region's copy | a write that the region has relayed | any other |
//! |---|---|---|
//! | member | the outsider | its dispatcher |
//! | leaving | the outsider | its dispatcher if that knows the key, or else the outsider |
//! | any other | the outsider | the outsider |
//!
//! An outsider's notes are those of `default`, so that all nodes of a region share them. Only the holder of that
//! lease adds any. A member adds none, so its other nodes read them once.

use core::pin::pin;
use std::collections::BTreeMap;
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::dev::Payload;
use actix_web::http::StatusCode;
use parking_lot::Mutex;
use tokio::sync::OnceCell;
use tombolo_causality::RegionId;
use tombolo_region::memory::Purpose;
use tombolo_region::{DeciderNotes, SubmitError, in_space};
use tombolo_replication::space::{Outside, Space, SpaceId};

use super::Dispatchers;
use crate::problem::Problem;
use crate::request::body::{self, BodyLimits};
use crate::request::entries;
use crate::request::idempotency::{EARLIER_ATTEMPT, with_earlier_attempt};
use crate::server::api::RequestHead;
use crate::server::dispatcher::Dispatcher;
use crate::server::node::RELAY;
use crate::server::outsider::KeyedWrite;
use crate::server::relay::content_length;

/// The start of the versions whose nodes refuse a request that another node wants them to relay.
const VERSIONS_WITHOUT_NOTES: &str = "0.4.";

/// The notes that a node has read, unless it is still reading them.
type ReadNotes = Arc<OnceCell<Arc<DeciderNotes>>>;

/// The notes that this node has read for each space, with the version of the list that made its region a member.
#[derive(Debug, Default)]
pub(super) struct NoteCopies(Mutex<BTreeMap<SpaceId, (u64, ReadNotes)>>);

impl NoteCopies {
    fn of(&self, space: SpaceId, since: u64) -> ReadNotes {
        let mut copies = self.0.lock();
        let copy = copies.entry(space).or_default();
        if copy.0 < since {
            *copy = (since, ReadNotes::default());
        }
        Arc::clone(&copy.1)
    }
}

impl Dispatchers {
    /// Answers a keyed write for `space`. Returns `None` if it takes the way of any other request.
    pub(super) async fn answer_keyed(
        &self,
        space: &Space,
        head: RequestHead<'_>,
        payload: &mut Payload,
    ) -> Result<Option<HttpResponse>, Problem> {
        let default = self.default.get().ok_or(SubmitError::Starting)?;
        let notes = default.holder().map(|api| Arc::clone(api.cx().region.peers().deciders()));
        let copy = space.copy(self.region);
        let is_leaving = space.is_left_by(self.region);
        let is_member = copy.is_some_and(|copy| copy.state.serves());
        let notes = match (notes, copy) {
            (Some(notes), _) => notes,
            (None, Some(copy)) if is_member => {
                let region = default.nodes().ok_or(SubmitError::Starting)?;
                let read = self.note_copies.of(space.id, copy.since);
                Arc::clone(Box::pin(read.get_or_try_init(|| region.read_deciders())).await?)
            }
            (None, _) => return Box::pin(self.ask_holder(default, space, head, payload)).await,
        };
        if is_member && notes.is_empty() {
            return Ok(None);
        }
        let Some(write) = KeyedWrite::new(&notes, space, head) else { return Ok(None) };
        let decider = write.decider(space);
        if is_member && decider.is_none() {
            return Ok(None);
        }
        // Another node's mark ends here, because the copy or a member gets the request from this node.
        default.accept_mark(head)?;
        let mut headers = head.headers.clone();
        headers.remove(&RELAY);
        let head = RequestHead { headers: &headers, ..head };
        let answered = match decider {
            Some(decider) if is_member && space.outside == Outside::Refuse => {
                Box::pin(self.ask_copy(space, decider, head, payload)).await
            }
            None if is_leaving => Box::pin(self.answer_leaving(space, write, head, payload)).await,
            _ => Box::pin(self.outsider.answer(space, Some(write), head, payload)).await,
        };
        answered.map(Some)
    }

    /// Gives the request to the node that holds the lease of `default`, unless it comes from there.
    async fn ask_holder(
        &self,
        default: &Dispatcher,
        space: &Space,
        head: RequestHead<'_>,
        payload: &mut Payload,
    ) -> Result<Option<HttpResponse>, Problem> {
        let is_leaving = space.is_left_by(self.region);
        if head.headers.contains_key(&RELAY) {
            if is_leaving && head.headers.contains_key(&EARLIER_ATTEMPT) {
                return self.ask_copy(space, self.region, head, payload).await.map(Some);
            }
            return Ok(None);
        }
        let relay = default.relay()?;
        let holder = relay.nodes.holder();
        let is_old = holder.is_some_and(|node| node.version.starts_with(VERSIONS_WITHOUT_NOTES));
        if is_old || space.outside == Outside::Refuse && !is_leaving {
            return Ok(None);
        }
        relay.answer(None, head, payload).await.map(Some)
    }

    /// Asks the copy for its own keys, which the members may still lack. Relays any other write.
    async fn answer_leaving(
        &self,
        space: &Space,
        write: KeyedWrite<'_>,
        head: RequestHead<'_>,
        payload: &mut Payload,
    ) -> Result<HttpResponse, Problem> {
        let http = &self.tunnels.settings.http;
        let bytes_max = entries::bytes_max(http.value_bytes_max);
        let limits = BodyLimits { bytes_max, timeout: http.body_timeout, is_upload: false };
        let declared = content_length(head.headers).and_then(|bytes| usize::try_from(bytes).ok());
        let unsized_bytes = if matches!(payload, Payload::None) { 0 } else { bytes_max };
        let bytes = declared.unwrap_or(unsized_bytes).min(bytes_max);
        let _memory = self.process.memory.account().try_reserve(Purpose::Arriving, bytes)?;
        let body = body::read(head.headers, payload, limits).await?;
        let copy = || if body.is_empty() { Payload::None } else { Payload::from(body.clone()) };
        let reply = self.ask_copy(space, self.region, head, &mut copy()).await?;
        if reply.status() != StatusCode::MISDIRECTED_REQUEST {
            return Ok(reply);
        }
        self.outsider.answer(space, Some(write), head, &mut copy()).await
    }

    /// Gives the request to this region's copy, and names the region that may have an `earlier` attempt.
    async fn ask_copy(
        &self,
        space: &Space,
        earlier: RegionId,
        head: RequestHead<'_>,
        payload: &mut Payload,
    ) -> Result<HttpResponse, Problem> {
        let dispatcher = self.dispatcher(space.id).ok_or_else(|| Problem::SpaceUnavailable {
            space: space.name,
            cause: "it is starting in this region".to_owned(),
        })?;
        let headers = with_earlier_attempt(head.headers, earlier);
        let head = RequestHead { headers: &headers, ..head };
        in_space(Some(space.name), pin!(dispatcher.answer(head, payload))).await
    }
}
