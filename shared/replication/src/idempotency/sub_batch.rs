//! The record of a sub-batch names its place in its batch.
//!
//! Two regions may divide one batch differently. Say that Dublin writes both entries in one change, while Virginia must
//! load the second item first, and writes two. Their second increments then lie under different keys. The place lets a
//! region find both.
//!
//! A region still misses a double if the other attempt arrived just before its own sub-batch, or if a record of the
//! same stamp has replaced the one that it needs. The other region reports that double.

use core::ops::Range;

use super::{
    IdempotencyKeyHash, IdempotencyRecord, IdempotentRequest, RecordedBody, RecordedResponse,
};

/// A place among a batch's entries of one table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BatchPlace {
    /// The batch's key, from which the keys of all its sub-batches are derived.
    pub batch: IdempotencyKeyHash,
    /// The number of the table's entries before this place.
    pub start: usize,
}

impl BatchPlace {
    /// The first protocol that reads a record with its place.
    pub const PROTOCOL_MIN: u8 = 6;

    /// Returns the key of a sub-batch that begins here.
    pub fn key(self) -> IdempotencyKeyHash {
        self.batch.of_sub_batch(self.start)
    }
}

impl IdempotencyRecord {
    /// Records that it answers the entries from `place` on.
    pub fn set_place(&mut self, place: BatchPlace) {
        self.place = Some(place);
        // Only a list has room for a place.
        if !matches!(self.response.body, RecordedBody::Items(_)) {
            let body = RecordedBody::Items(vec![core::mem::take(&mut self.response)]);
            self.response = RecordedResponse { body, ..RecordedResponse::default() };
        }
    }

    /// Returns the request of which it answers a part, or all.
    pub fn whole_request(&self) -> IdempotentRequest {
        let key = self.place.map_or(self.request.key, |place| place.batch);
        IdempotentRequest { key, ..self.request }
    }

    /// Returns the entries of the [whole request](Self::whole_request) that it answers.
    pub fn entries(&self) -> Range<usize> {
        let start = self.place.map_or(0, |place| place.start);
        start..start.saturating_add(self.responses().len())
    }

    /// Returns the response for each of its entries.
    pub fn responses(&self) -> &[RecordedResponse] {
        match &self.response.body {
            RecordedBody::Items(responses) => responses,
            _ => core::slice::from_ref(&self.response),
        }
    }
}
