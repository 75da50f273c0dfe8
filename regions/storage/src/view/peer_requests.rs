//! A view answers peers' requests for state transfer and reconciliation.

use std::sync::Arc;

use tombolo_causality::VersionVector;
use tombolo_datatypes::ItemState;
use tombolo_protocol::RegionPosition;
use tombolo_replication::idempotency::IdempotencyKeyHash;
use tombolo_replication::index::Direction;
use tombolo_replication::reconciler::{
    Compare, Compared, Comparison, Offer, Offered, Span, to_join,
};
use tombolo_replication::state_transfer::{
    CausalBound, PartContent, PartSelector, Pull, Pulled, RecordPosition, StateHead,
};
use tombolo_replication::{Digest, Key};

use super::View;
use super::listing::range;
use crate::{ListingLimits, StorageError};

/// The reply to an offer, and the offered states to join locally.
pub type OfferAnswered = (Offered, Vec<(Key, Arc<ItemState>)>);

impl View {
    /// Returns the requested part of a state transfer. If this region is itself catching up, its items may be
    /// ahead of its position, and the caller must add its goal.
    pub fn answer_pull(&self, pull: Pull, limits: ListingLimits) -> Result<Pulled, StorageError> {
        let Pull { request, part } = pull;
        let (content, is_last) = match part {
            PartSelector::StateHead => {
                let position = self.position();
                let head = StateHead {
                    streams: position.streams.clone(),
                    stamp_floor: position.stamp_floor,
                    catalog: Arc::clone(self.catalog()),
                    exceptions: Arc::clone(self.exceptions()),
                };
                (PartContent::StateHead(head), true)
            }
            PartSelector::Items(span) => match self.states(&span, limits)? {
                None => (PartContent::NoSuchTable, true),
                Some((items, is_last)) => {
                    let horizon = self.catalog().horizon_in(&span.table).vector.clone();
                    (PartContent::Items { table: span.table, horizon, items }, is_last)
                }
            },
            PartSelector::Requests { after } => {
                let (records, is_last) = self.requests(after, limits)?;
                (PartContent::Requests(records), is_last)
            }
        };
        let RegionPosition { streams, stamp_floor } = RegionPosition::clone(self.position());
        let until = CausalBound { streams, stamp_floor };
        Ok(Pulled { request, until, content, is_last })
    }

    /// Returns the selector of all that lies beyond this view's last item or record of `part`.
    pub fn beyond(&self, part: &PartSelector) -> Result<PartSelector, StorageError> {
        Ok(match part {
            PartSelector::StateHead => PartSelector::StateHead,
            PartSelector::Items(span) => {
                // A descending scan would take the span's start for its own, and visit the keys below it.
                let from_first = Span { after: None, ..span.clone() };
                let descending = range(&from_first).in_order(Direction::Descending);
                let last = self.find_all(&span.table, &descending)?.next().transpose()?;
                let after = last.map(|(key, _)| key).max(span.after.clone());
                PartSelector::Items(Span { after, ..span.clone() })
            }
            PartSelector::Requests { after } => {
                let key = IdempotencyKeyHash([u8::MAX; 16]);
                let last = RecordPosition { stamp: self.stamp_floor(), key };
                PartSelector::Requests { after: Some(last).max(*after) }
            }
        })
    }

    /// Compares a span with a peer's digest, and lists the local items if they differ.
    pub fn compare(
        &self,
        compare: Compare,
        limits: ListingLimits,
    ) -> Result<Compared, StorageError> {
        let Compare { request, span, digest, .. } = compare;
        let answer = match self.list(span, limits)? {
            None => Comparison::NoSuchTable,
            Some((listing, None)) if Digest::of_items(&listing.items) == digest => Comparison::Same,
            Some((listing, rest)) => {
                let up_to = rest.and(listing.span.to);
                Comparison::Differs { items: listing.items, up_to }
            }
        };
        Ok(Compared { request, vector: VersionVector::clone(self.vector()), answer })
    }

    /// Returns the local states of the offered items, and selects the offered states to join.
    pub fn answer_offer(
        &self,
        offer: &Offer,
        limits: ListingLimits,
    ) -> Result<OfferAnswered, StorageError> {
        let keys = offer.items.iter().map(|(key, _)| key.clone());
        let items = self.item_copies(offer.table, keys, limits)?;
        let vector = VersionVector::clone(self.vector());
        let horizon = self.catalog().horizon_in(&offer.table).vector.clone();
        let differing = to_join(offer, &items, (&vector, &horizon));
        let states = differing.filter_map(|(key, theirs)| Some((key.clone(), theirs.state()?)));
        let states = states.map(|(key, state)| (key, Arc::clone(state))).collect();
        Ok((Offered { request: offer.request, vector, horizon, items }, states))
    }
}
