//! A region that gets no answer to forwarded commands sends them again, and they must take effect once.
//!
//! For example, a home pops a job and dies before its reply has left. Its change holds the reply, so the next home
//! either has both and repeats the reply, or has neither and pops anew.
//!
//! A record alone is not enough. A second sending may find the list empty and write nothing, and the first may arrive
//! later and pop a job that nobody gets. So a sending is valid in one reign only, and only until a later one has come.
//! The home keeps the latest sending in memory. Recording it in an empty change would cost a new format and a write.
//!
//! A first sending reads no ledger, because its key is random and new. Only its record has a cost.
//!
//! Sendings serve Redis, and they alone refuse such a late attempt. REST uses [`Deciders`](super::deciders::Deciders),
//! which keep two regions from each deciding a retry. A sending needs no such note, because only the home decides it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use super::{
    IdempotencyKeyHash, IdempotencyRecord, IdempotentRequest, RecordedBody, RecordedResponse,
    RequestHash,
};

/// A home remembers the latest sending of this many keys. Only keys that were sent again count.
const RESENT_KEYS_MAX: usize = 65_536;

/// One transmission of some commands to their home.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sending {
    /// The idempotency key that all sendings of the commands share. It is random.
    pub key: IdempotencyKeyHash,
    /// The number of earlier sendings that may have taken effect.
    pub number: u32,
    /// The only epoch in which a home may execute it.
    pub epoch: u32,
}

/// The replies of the commands that have made a change, and of those since the sending's previous change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordedReplies {
    /// The number of the replies.
    pub count: usize,
    /// The replies in their protocol's encoding, unless they were too long.
    pub encoded: Option<Arc<[u8]>>,
}

/// The latest sendings that a home has seen.
#[derive(Debug, Default)]
pub struct LatestSendings {
    numbers: BTreeMap<IdempotencyKeyHash, u32>,
    /// The keys of `numbers`, the oldest first.
    order: VecDeque<IdempotencyKeyHash>,
}

impl Sending {
    /// The first protocol that reads a sending and its records.
    pub const PROTOCOL_MIN: u8 = 6;

    /// Returns true if an earlier sending may have taken effect.
    pub fn is_resend(self) -> bool {
        self.number > 0
    }

    /// Returns the request under which a change is recorded, if `earlier` changes of these commands precede it.
    pub fn request(self, earlier: usize) -> IdempotentRequest {
        // No other commands have this key, so their content needs no hash.
        IdempotentRequest { key: self.key.of_sub_batch(earlier), hash: RequestHash([0; 16]) }
    }
}

impl RecordedReplies {
    /// The longest replies that one change records.
    ///
    /// Only this limit and the record's short life bound the replies. They take no room from the values of REST's
    /// idempotency keys, which fill their share for a day: either kind would displace the other.
    pub const BYTES_MAX: usize = 2 << 20;

    /// The life of their record. It outlasts every sender's wait, so no setting shortens it.
    pub(super) const LIFE_MS: u64 = 60_000;

    /// Returns the size of the encoding that is kept.
    pub(crate) fn bytes(&self) -> usize {
        self.encoded.as_ref().map_or(0, |encoded| encoded.len())
    }

    /// Returns the record that answers `request` with these replies.
    pub fn into_record(self, request: IdempotentRequest) -> IdempotencyRecord {
        let body = RecordedBody::Replies(self);
        let response = RecordedResponse { body, ..RecordedResponse::default() };
        IdempotencyRecord { request, response, life_s: None, place: None }
    }
}

impl LatestSendings {
    /// Outdates the earlier sendings of the same key. The caller looks for their records afterwards.
    pub fn add(&mut self, sending: Sending) {
        let number = self.numbers.entry(sending.key).or_insert_with(|| {
            self.order.push_back(sending.key);
            0
        });
        *number = sending.number.max(*number);
        if self.order.len() > RESENT_KEYS_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.numbers.remove(&oldest);
        }
    }

    /// Returns true if a later sending has come, so that `sending` must not write.
    pub fn is_outdated(&self, sending: Sending) -> bool {
        self.numbers.get(&sending.key).is_some_and(|latest| *latest > sending.number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sending(key: usize, number: u32) -> Sending {
        Sending { key: IdempotencyKeyHash((key as u128).to_le_bytes()), number, epoch: 1 }
    }

    #[test]
    fn a_later_sending_outdates_the_earlier_ones_in_any_order() {
        let mut latest = LatestSendings::default();
        latest.add(sending(1, 2));
        latest.add(sending(1, 1));
        let outdated = [0, 1, 2, 3].map(|number| latest.is_outdated(sending(1, number)));
        assert_eq!(outdated, [true, true, false, false]);
        assert!(!latest.is_outdated(sending(2, 0)));
    }

    #[test]
    fn a_home_forgets_the_oldest_of_too_many_resent_keys() {
        let mut latest = LatestSendings::default();
        for key in 0..=RESENT_KEYS_MAX {
            latest.add(sending(key, 1));
        }
        assert_eq!([0, 1].map(|key| latest.is_outdated(sending(key, 0))), [false, true]);
    }
}
