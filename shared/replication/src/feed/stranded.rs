//! A consumer may have passed changes that only an unreachable, deposed home has. Its writes to other tables arrive
//! when that home returns, so their consumers need no new copy.
//!
//! For example, a position names `a:7`, and this region has `a:5`. The consumer goes on from `a:5`, and so gets the
//! changes 6 and 7 again. Skipping them would be wrong: it may meanwhile get a concurrent value that loses to them.
//!
//! The position keeps the tag of `a:7` until it has passed that change again. No request waits for such a tag, because
//! that would delay every page of the outage. The position expires if the change is lost, because no entry would take
//! its write out of the copy. A recorded loss does not prove that: a member that was away may still bring the change.

use std::collections::BTreeSet;

use tombolo_causality::{Dot, TaggedVector, VersionVector};

use super::FeedFilter;
use crate::read_router::{Hop, ReadRouter, RoutingContext};
use crate::{Catalog, StartRecords};

/// The first protocol whose regions read a position with tags beyond its vector.
const PROTOCOL_MIN: u8 = 6;

/// A region's answer to a position of which it lacks changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resumption {
    /// The consumer goes on from the position that [`take_back`] returns.
    GoesOn,
    /// The region lacks changes that are not stranded.
    Behind,
    /// One of the consumer's own tables has failed over, or an older member could not read the next position.
    ///
    /// Stranded writes to a table that has failed over may be void, and must not stay in a copy for a whole outage.
    /// An older member would answer 400, which ends a consumer, whereas every consumer handles 410.
    Expired,
}

impl Resumption {
    /// Judges `position` for a consumer of the tables in `filter`.
    pub fn of(
        position: &TaggedVector,
        filter: &FeedFilter,
        context: &RoutingContext<'_>,
        catalog: &Catalog,
    ) -> Self {
        let mut router = ReadRouter::new(position.vector.clone(), 0, Hop::Forwarded);
        if router.waive_stranded(context, catalog) && !catalog.gate().allows(PROTOCOL_MIN) {
            return Self::Expired;
        }
        let tagged = position.tags.iter().map(|tag| tag.dot);
        let remembered =
            tagged.filter(|dot| !position.vector.contains(dot) && !context.visible.contains(dot));
        let mut authors: BTreeSet<_> = remembered.map(|dot| dot.replica.region).collect();
        authors.extend(router.last_seqs().keys().map(|replica| replica.region));
        let mut tables = catalog.iter().filter(|table| filter.covers(&table.name));
        let has_failed_over = tables.any(|table| {
            authors.iter().any(|author| context.is_deposed_by(*author, &table.reign, catalog))
        });
        if has_failed_over {
            Self::Expired
        } else if router.has_required(context.visible) {
            Self::GoesOn
        } else {
            Self::Behind
        }
    }
}

/// Takes `position` back to the `applied` changes. The result has only the tags beyond its vector, so check the
/// others first. [`StartRecords::retag`] adds them to the consumer's next positions.
pub fn take_back(
    position: &TaggedVector,
    applied: &VersionVector,
    starts: &StartRecords,
) -> TaggedVector {
    let mut vector = position.vector.clone();
    vector.meet(applied);
    let is_tagged = |dot: &Dot| {
        position.tags.iter().any(|tag| tag.dot.replica == dot.replica && tag.dot.seq >= dot.seq)
    };
    let untagged = position.vector.dots().filter(|dot| !applied.contains(dot) && !is_tagged(dot));
    let tags = position.tags.iter().chain(untagged.map(|dot| starts.tag(dot)));
    // An agreed change writes no item.
    let tags = tags.filter(|tag| !vector.contains(&tag.dot) && !tag.dot.replica.is_agreed());
    TaggedVector { tags: tags.collect(), vector }
}

#[cfg(test)]
mod tests;
