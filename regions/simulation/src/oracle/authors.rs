//! The oracle derives what the author of a change had seen, and what it meant to write.

use std::collections::BTreeMap;

use tombolo_causality::{Dot, VersionVector};
use tombolo_datatypes::{DataType, Operation};
use tombolo_replication::idempotency::IdempotencyKeyHash;
use tombolo_replication::leader::Condition;
use tombolo_replication::request::ItemWrite;
use tombolo_replication::{Body, Change, ClaimTerm, ItemDelta, ItemKey, Key};
use tombolo_resolvers::ResolverKind;

use super::Oracle;
use super::item::WriteContext;

/// A client's write request.
#[derive(Clone, Debug)]
pub(crate) struct WriteRequestRecord<W = ItemWrite> {
    pub(crate) writes: Vec<W>,
    pub(crate) request: Option<IdempotencyKeyHash>,
    /// The client, and the number of its request.
    pub(crate) by: (usize, u64),
}

/// One item of a request that has become a change.
#[derive(Clone, Debug)]
pub(super) struct SubmittedWrite {
    pub(super) item: ItemKey,
    pub(super) operation: Operation,
    /// The versions in its condition.
    if_match: Option<Vec<VersionVector>>,
}

/// Returns the client and the number of the request that `change` names in its span.
pub(super) fn requested_by(change: &Change) -> Option<(usize, u64)> {
    let trace = change.span?.trace;
    let number =
        |bytes: &[u8]| bytes.iter().rev().fold(0, |number, byte| (number << 8) | u64::from(*byte));
    Some((usize::try_from(number(&trace[..8])).unwrap_or(usize::MAX), number(&trace[8..])))
}

impl Oracle {
    /// Counts the changes within `vector`, by the number of their request and the key of each item.
    pub(crate) fn calls_within(&self, vector: &VersionVector) -> BTreeMap<(u64, Key), usize> {
        let mut calls = BTreeMap::new();
        for change in self.known_changes().filter(|change| vector.contains(&change.dot)) {
            if let (Some((_, number)), Body::Items(items)) = (requested_by(change), &change.body) {
                for item in items {
                    *calls.entry((number, item.key.clone())).or_default() += 1;
                }
            }
        }
        calls
    }

    /// Pairs the items of `change` with those of its request. Returns `None` unless it has exactly those.
    pub(super) fn attribute(
        &self,
        change: &Change,
        submission: &WriteRequestRecord,
    ) -> Option<WriteRequestRecord<SubmittedWrite>> {
        let Body::Items(items) = &change.body else { return None };
        if !items.iter().map(|it| &it.key).eq(submission.writes.iter().map(|it| &it.key)) {
            return None;
        }
        let writes = items.iter().zip(&submission.writes).map(|(delta, write)| {
            let mut operation = write.operation.clone();
            if let Operation::Settle(settlement) = &mut operation {
                settlement.dot = self.translate_dot(&change.dot, settlement.dot);
            }
            let if_match = match &write.condition {
                Some(Condition::Versions(versions)) => Some(
                    versions
                        .iter()
                        .map(|it| self.translate_version(&change.dot, &it.vector))
                        .collect(),
                ),
                _ => None,
            };
            SubmittedWrite {
                item: ItemKey { table: delta.table, key: delta.key.clone() },
                operation,
                if_match,
            }
        });
        Some(WriteRequestRecord {
            writes: writes.collect(),
            request: submission.request,
            by: submission.by,
        })
    }

    /// Returns the write that `change` stands for if a leader has rewritten a claim, which no client asks for.
    ///
    /// A leader may do that only until it has applied the protocol that records the terms of claims.
    pub(super) fn rewritten_claim(
        &self,
        change: &Change,
    ) -> Option<WriteRequestRecord<SubmittedWrite>> {
        let (Body::Items(items), 1..) = (&change.body, change.stamp.epoch().claim) else {
            return None;
        };
        if self.known_changes().any(|it| {
            matches!(it.body, Body::Upgrade(ClaimTerm::PROTOCOL_MIN..))
                && change.deps.contains(&it.dot)
        }) {
            return None;
        }
        let ItemDelta { table, key, delta } = items.first()?;
        let item = ItemKey { table: *table, key: key.clone() };
        let operation = delta.operation(None)?;
        let writes = vec![SubmittedWrite { item, operation, if_match: None }];
        Some(WriteRequestRecord { writes, request: None, by: (usize::MAX, 0) })
    }

    /// Returns the writes of the change `dot`, if a client asked for it.
    pub(super) fn writes_of(&self, dot: &Dot) -> &[SubmittedWrite] {
        self.submission_by_dot.get(dot).map_or(&[], |submission| &submission.writes)
    }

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

    /// Returns all changes that are durable somewhere.
    pub(crate) fn known_changes(&self) -> impl Iterator<Item = &Change> {
        self.streams.values().flatten().map(|known| &*known.change)
    }

    /// Returns the change `dot`, if it is durable somewhere.
    pub(crate) fn change(&self, dot: &Dot) -> Option<&Change> {
        let index = usize::try_from(dot.seq.checked_sub(1)?).ok()?;
        Some(&self.streams.get(&dot.replica)?.get(index)?.change)
    }

    /// Returns the protocol that the author of `change` may use.
    pub(crate) fn protocol_of(&self, change: &Change) -> u8 {
        self.protocol_at(&seen_by(change))
    }

    /// Returns the protocol that a region which has applied `seen` may use, or 0 if none is recorded.
    pub(super) fn protocol_at(&self, seen: &VersionVector) -> u8 {
        let recorded = self.protocols.iter().filter(|(dot, _)| seen.contains(dot));
        recorded.map(|(_, protocol)| *protocol).max().unwrap_or(0)
    }

    /// Returns the collection horizon of a region that has applied `seen`.
    pub(super) fn horizon_at(&self, seen: &VersionVector, resolver: ResolverKind) -> VersionVector {
        let mut collected = VersionVector::new();
        // The `max` and `min` resolvers keep their tombstones. A flag has none: `false` is a value.
        let is_flag = ResolverKind::for_type(DataType::Flag).contains(&resolver);
        let collects = !resolver.ranks_values() && !is_flag;
        let horizons = self.horizons.iter().filter(|(dot, _)| collects && seen.contains(dot));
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

fn author(
    change: &Change,
    submission: &SubmittedWrite,
    (seen, collected): (VersionVector, VersionVector),
) -> WriteContext {
    let dot = change.dot;
    let item = &submission.item;
    let own = change.deltas().iter().find(|it| it.table == item.table && it.key == item.key);
    let stamp = own.map_or(change.stamp, |own| own.delta.stamp(change.stamp));
    let time = (stamp, dot.replica, dot.seq);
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
