//! The oracle derives what the author of a change had seen, and what it meant to write.

use tombolo_causality::VersionVector;
use tombolo_replication::{Body, Change, ItemDelta, ItemKey};
use tombolo_resolvers::ResolverKind;

use super::item::WriteContext;
use super::{Oracle, SubmittedWrite};

impl Oracle {
    pub(super) fn context_of(
        &self,
        change: &Change,
        submission: &SubmittedWrite,
        resolver: ResolverKind,
    ) -> WriteContext {
        let seen = self.decided_on(change);
        let collected = self.horizon_at(&seen, resolver);
        let mut author = author(change, submission, (seen, collected));
        if self.renamed.contains_key(&change.dot) {
            author.arrival_horizon = self.horizon_at(&seen_by(change), resolver);
        }
        author
    }

    /// Returns the collection horizon of a region that has applied `seen`.
    pub(super) fn horizon_at(&self, seen: &VersionVector, resolver: ResolverKind) -> VersionVector {
        let mut collected = VersionVector::new();
        // The `max` and `min` resolvers keep their tombstones.
        let horizons =
            self.horizons.iter().filter(|(dot, _)| !resolver.ranks_values() && seen.contains(dot));
        horizons.for_each(|(_, horizon)| collected.join(horizon));
        collected
    }
}

/// Returns the vector that the author of `change` had applied.
pub(crate) fn seen_by(change: &Change) -> VersionVector {
    let mut seen = (*change.deps).clone();
    if change.dot.seq > 1 {
        seen.raise(change.dot.replica, change.dot.seq - 1);
    }
    seen
}

/// Returns the write that `change` stands for if a leader has rewritten a claim, which no client asks for.
pub(super) fn rewritten_claim(change: &Change) -> Option<SubmittedWrite> {
    let (Body::Items(items), 1..) = (&change.body, change.stamp.epoch().claim) else { return None };
    let ItemDelta { table, key, delta } = items.first()?;
    let (item, operation) = (ItemKey { table: *table, key: key.clone() }, delta.operation(None)?);
    Some(SubmittedWrite { item, operation, if_match: None, request: None, by: (usize::MAX, 0) })
}

fn author(
    change: &Change,
    submission: &SubmittedWrite,
    (seen, collected): (VersionVector, VersionVector),
) -> WriteContext {
    let dot = change.dot;
    let time = (change.stamp, dot.replica, dot.seq);
    let if_match = submission.if_match.clone().map(|versions| {
        let mut if_match = VersionVector::new();
        for version in &versions {
            if_match.join(version);
        }
        if_match
    });
    WriteContext {
        dot,
        time,
        seen,
        if_match,
        horizon: collected,
        arrival_horizon: VersionVector::new(),
    }
}
