//! The leader records the response to an idempotent request in the request's change.
//!
//! It omits values that the client did not ask for, or that fit neither the ledger nor the change.

use tombolo_resolvers::{VisibleItem, VisibleValue};

use super::batch::Unrecorded;
use super::write::{DRAFTED_ITEM_BYTES, ITEM_BYTES};
use super::{Decided, DecidedItem, Effect, Leader, PerItem};
use crate::idempotency::{
    IdempotencyRecord, IdempotentRequest, RecordedBody, RecordedConflict, RecordedReplies,
    RecordedResponse, RequestIdentity,
};
use crate::request::Returns;
use crate::{Change, ItemDelta};

impl Leader {
    /// Returns the room for recorded values beside entries of `entry_bytes`.
    pub(super) fn recording_room(&self, entry_bytes: usize) -> usize {
        self.room_for_values.min(self.change_bytes_max().saturating_sub(entry_bytes))
    }

    /// Adds the response to the change. The entries take `entry_bytes` of the change.
    ///
    /// `rendered` has the responses that a preparation has built under a provisional version, by their places.
    pub(super) fn record(
        &self,
        decided: &mut Decided,
        identity: RequestIdentity,
        returns: Returns,
        entry_bytes: usize,
        earlier: Unrecorded,
        rendered: Vec<(usize, RecordedResponse)>,
    ) {
        let mut room = self.recording_room(earlier.bytes + entry_bytes);
        let mut rendered = rendered.into_iter().peekable();
        let mut responses = PerItem::from_vec(earlier.responses);
        responses.reserve(decided.items.len());
        for (place, item) in decided.items.iter().enumerate() {
            let response = match rendered.next_if(|(at, _)| *at == place) {
                Some((_, response)) if response.value_bytes() <= room => {
                    RecordedResponse { context: item.state.context().clone(), ..response }
                }
                _ => item.recorded(returns, room),
            };
            room -= response.value_bytes();
            responses.push(response);
        }
        assert!(rendered.peek().is_none(), "each prepared response belongs to an item");
        // A region may keep a key longer than asked. It does so for a settlement, whose response is no list.
        let may_shorten = decided.items.iter().all(|item| item.settled.is_none());
        let life_s = identity.life_s.filter(|_| may_shorten);
        // Only a list has room for a deadline or a life.
        let is_plain = matches!(&*responses, [RecordedResponse { expires_at_ms: None, .. }]);
        let response = if is_plain && life_s.is_none() {
            responses.remove(0)
        } else {
            let body = RecordedBody::Items(responses.into_vec());
            RecordedResponse { body, ..RecordedResponse::default() }
        };
        decided.change.idempotency =
            Some(IdempotencyRecord { request: identity.request, response, life_s, place: None });
    }

    /// Adds the `replies` of the commands that have made `change`. It keeps only their number if they do not fit.
    pub fn record_replies(
        &self,
        change: &mut Change,
        request: IdempotentRequest,
        mut replies: RecordedReplies,
    ) {
        let entry_bytes =
            |it: &ItemDelta| DRAFTED_ITEM_BYTES + it.key.as_str().len() + it.delta.bytes();
        // Every change has room for a record of the size of an item's.
        if replies.bytes() > ITEM_BYTES {
            let used: usize = change.deltas().iter().map(entry_bytes).sum();
            let room = self.drafted_bytes_max().saturating_sub(used);
            if replies.bytes() > room.min(RecordedReplies::BYTES_MAX) {
                replies.encoded = None;
            }
        }
        change.idempotency = Some(replies.into_record(request));
    }
}

impl DecidedItem {
    /// Records the response, with values of at most `room` bytes.
    pub(super) fn recorded(&self, returns: Returns, room: usize) -> RecordedResponse {
        let existed = self.existed;
        let context = self.state.context().clone();
        if let Effect::Refused(failure) = &self.effect {
            let body = RecordedBody::Refused(failure.clone());
            return RecordedResponse { existed, context, expires_at_ms: None, body };
        }
        let conflicts = self.resolver.resolver().conflict_count(&self.state) as u64;
        let body = match (&self.settled, self.returned()) {
            (Some(record), _) => {
                let item = self.item.clone();
                let record = (**record).clone();
                RecordedBody::Settled(Box::new(RecordedConflict { item, record }))
            }
            (None, VisibleItem::Siblings(siblings)) => {
                RecordedBody::Siblings(Box::new(siblings.to_register()))
            }
            (None, visible @ VisibleItem::Value(..))
                if returns == Returns::Version || !fits(visible, room) =>
            {
                RecordedBody::Omitted { conflicts }
            }
            (None, VisibleItem::Value(VisibleValue::Clamped(nearest), _)) => {
                RecordedBody::Clamped(nearest)
            }
            (None, visible) => match (conflicts, visible.value().map(VisibleValue::to_json)) {
                (0, None) => RecordedBody::Empty,
                (0, Some(visible)) => RecordedBody::Value(visible),
                (conflicts, visible) => RecordedBody::Contested { conflicts, visible },
            },
        };
        // The response to a settlement shows no item.
        let deadline = self.resolver.resolver().deadline(&self.state);
        let expires_at_ms = deadline.filter(|_| self.settled.is_none());
        let mut response = RecordedResponse { existed, context, expires_at_ms, body };
        if response.value_bytes() > room {
            response.omit_values();
        }
        response
    }
}

fn fits(visible: VisibleItem<'_>, room: usize) -> bool {
    visible.value().is_none_or(|value| value.fits(room))
}
