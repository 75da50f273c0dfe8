//! A verdict distinguishes real differences between two states of an item from replication lag.
//!
//! One region may have collected tombstones that the other still holds, so both states are compared at the
//! later horizon.

use tombolo_causality::VersionVector;
use tombolo_datatypes::ItemState;

use super::messages::{Held, Offer};
use crate::Key;

/// The result of comparing two states of an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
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
    Untold,
}

/// A region's copy of an item, and the changes visible with it.
pub type Seen<'a> = (&'a Held, &'a VersionVector);

/// Returns the later of two collection horizons, which are totally ordered.
pub(super) fn common_cut(one: &VersionVector, other: &VersionVector) -> VersionVector {
    let mut cut = one.clone();
    cut.join(other);
    cut
}

/// Compares two copies of an item. Both regions use the same inputs and reach the same verdict.
pub fn verdict(
    (asker, asker_shows): Seen<'_>,
    (answerer, answerer_shows): Seen<'_>,
    cut: &VersionVector,
) -> Verdict {
    if matches!((asker, answerer), (Held::TooLarge, _) | (_, Held::TooLarge)) {
        return Verdict::Untold;
    }
    let [as_asker, as_answerer] = [asker, answerer].map(|held| held.state()?.compared(cut));
    if as_asker == as_answerer {
        return Verdict::Same;
    }
    if !asker_shows.descends(cut) || !answerer_shows.descends(cut) {
        // Changes within the horizon can be ignored only after both sides have applied all of them.
        return Verdict::InFlight;
    }
    let (of_asker, of_answerer) = (context(asker), context(answerer));
    // An item that has seen more than its region has applied is damaged.
    let are_sound = asker_shows.descends(&of_asker) && answerer_shows.descends(&of_answerer);
    let beyond =
        |state: Option<ItemState>| state.map(|state| state.context().clone()).unwrap_or_default();
    let (in_asker, in_answerer) = (beyond(as_asker), beyond(as_answerer));
    let lacks =
        [lack(&in_asker, &in_answerer, asker_shows), lack(&in_answerer, &in_asker, answerer_shows)];
    if are_sound && !lacks.contains(&Lack::Shown) && lacks.contains(&Lack::Hidden) {
        Verdict::InFlight
    } else if are_sound && answerer_shows.descends(&of_asker) {
        Verdict::Different
    } else {
        Verdict::DifferentYetAhead
    }
}

fn context(held: &Held) -> VersionVector {
    held.state().map(|state| state.context().clone()).unwrap_or_default()
}

/// Returns the offered states that the responder must join, given its copies, visible changes and horizon.
pub fn to_join<'a>(
    offer: &'a Offer,
    ours: &'a [Held],
    (shows, cut): (&'a VersionVector, &VersionVector),
) -> impl Iterator<Item = (&'a Key, &'a Held)> {
    let both = offer.items.iter().zip(ours);
    let cut = common_cut(&offer.cut, cut);
    both.filter_map(move |((key, theirs), ours)| {
        let verdict = verdict((theirs, &offer.vector), (ours, shows), &cut);
        (verdict == Verdict::Different).then_some((key, theirs))
    })
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Lack {
    None,
    /// The item lacks only changes that its region has not applied.
    Hidden,
    /// The item lacks a change that its region has applied.
    Shown,
}

/// Classifies the changes in `theirs` that the context `ours` lacks, in a region that has applied `shows`.
fn lack(ours: &VersionVector, theirs: &VersionVector, shows: &VersionVector) -> Lack {
    let missing = theirs.iter().filter(|(replica, seq)| *seq > ours.get(replica));
    missing.fold(Lack::None, |lack, (replica, seq)| {
        if lack == Lack::Shown || seq <= shows.get(&replica) { Lack::Shown } else { Lack::Hidden }
    })
}
