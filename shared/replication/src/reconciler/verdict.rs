//! A verdict distinguishes real differences between two states of an item from replication lag.
//!
//! One region may have collected tombstones that the other still holds, so both states are compared at the
//! later horizon.

use tombolo_causality::VersionVector;
use tombolo_datatypes::ItemState;

use super::messages::{ItemCopy, Offer};
use crate::{Catalog, Key};

/// The result of comparing two states of an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ItemVerdict {
    /// They are the same.
    Same,
    /// Each state lacks only changes that its region has not applied yet.
    InFlight,
    /// A state lacks an applied change, or the two disagree about a change. They must be joined.
    Different,
    /// The states differ but cannot be joined now: one has seen changes that the responder, or its own
    /// region, has not applied.
    DifferentYetAhead,
    /// A state was too large to send.
    TooLarge,
}

/// A region's copy of an item, and the changes visible with it.
pub type ObservedCopy<'a> = (&'a ItemCopy, &'a VersionVector);

/// Returns the later of two collection horizons, which are totally ordered.
pub(super) fn common_horizon(one: &VersionVector, other: &VersionVector) -> VersionVector {
    let mut horizon = one.clone();
    horizon.join(other);
    horizon
}

/// Compares two copies of an item. Both regions use the same inputs and reach the same verdict.
pub fn verdict(
    (initiator, initiator_visible): ObservedCopy<'_>,
    (responder, responder_visible): ObservedCopy<'_>,
    horizon: &VersionVector,
) -> ItemVerdict {
    if matches!((initiator, responder), (ItemCopy::TooLarge, _) | (_, ItemCopy::TooLarge)) {
        return ItemVerdict::TooLarge;
    }
    let [initiator_state, responder_state] =
        [initiator, responder].map(|copy| copy.state()?.normalized(horizon));
    if initiator_state == responder_state {
        return ItemVerdict::Same;
    }
    if !initiator_visible.descends(horizon) || !responder_visible.descends(horizon) {
        // Changes within the horizon can be ignored only after both sides have applied all of them.
        return ItemVerdict::InFlight;
    }
    let is_tentative = |copy: &ItemCopy| copy.state().is_some_and(|it| it.undo_log().is_some());
    let agreed = |visible| Catalog::changes(&VersionVector::new(), visible);
    if (is_tentative(initiator) || is_tentative(responder))
        && agreed(initiator_visible) != agreed(responder_visible)
    {
        // One region may know of a cut that has not reached the other.
        return ItemVerdict::InFlight;
    }
    let (initiator_context, responder_context) = (context(initiator), context(responder));
    let may_have_expired = |copy: &ItemCopy, theirs: &VersionVector| {
        copy.state().is_some_and(|it| {
            it.collectable_at().is_some()
                && horizon.descends(it.context())
                && !theirs.descends(it.context())
        })
    };
    if may_have_expired(initiator, &responder_context)
        && !initiator_visible.descends(responder_visible)
        || may_have_expired(responder, &initiator_context)
            && !responder_visible.descends(initiator_visible)
    {
        // The other region may know of a later time of the horizon, and have collected the item.
        return ItemVerdict::InFlight;
    }
    // An item that has seen more than its region has applied is damaged.
    let are_sound = initiator_visible.descends(&initiator_context)
        && responder_visible.descends(&responder_context);
    let beyond =
        |state: Option<ItemState>| state.map(|state| state.context().clone()).unwrap_or_default();
    let (in_initiator, in_responder) = (beyond(initiator_state), beyond(responder_state));
    let lacks = [
        lack(&in_initiator, &in_responder, initiator_visible),
        lack(&in_responder, &in_initiator, responder_visible),
    ];
    if are_sound && !lacks.contains(&Lack::Applied) && lacks.contains(&Lack::InFlight) {
        ItemVerdict::InFlight
    } else if are_sound && responder_visible.descends(&initiator_context) {
        ItemVerdict::Different
    } else {
        ItemVerdict::DifferentYetAhead
    }
}

fn context(copy: &ItemCopy) -> VersionVector {
    copy.state().map(|state| state.context().clone()).unwrap_or_default()
}

/// Returns the offered states that the responder must join, given its copies, visible changes and horizon.
pub fn to_join<'a>(
    offer: &'a Offer,
    ours: &'a [ItemCopy],
    (visible, horizon): (&'a VersionVector, &VersionVector),
) -> impl Iterator<Item = (&'a Key, &'a ItemCopy)> {
    let both = offer.items.iter().zip(ours);
    let horizon = common_horizon(&offer.horizon, horizon);
    both.filter_map(move |((key, theirs), ours)| {
        let verdict = verdict((theirs, &offer.vector), (ours, visible), &horizon);
        (verdict == ItemVerdict::Different).then_some((key, theirs))
    })
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Lack {
    None,
    /// The item lacks only changes that its region has not applied.
    InFlight,
    /// The item lacks a change that its region has applied.
    Applied,
}

/// Classifies the changes in `theirs` that the context `ours` lacks, in a region that has applied `visible`.
fn lack(ours: &VersionVector, theirs: &VersionVector, visible: &VersionVector) -> Lack {
    let missing = theirs.iter().filter(|(replica, seq)| *seq > ours.get(replica));
    missing.fold(Lack::None, |lack, (replica, seq)| {
        if lack == Lack::Applied || seq <= visible.get(&replica) {
            Lack::Applied
        } else {
            Lack::InFlight
        }
    })
}
