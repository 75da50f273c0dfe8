//! Reauthoring gives changes new dots and preserves their effects.
//!
//! A change is reauthored whole or not at all, because the journal does not tell a transaction from a batch.

use core::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tombolo_causality::{Dot, ReplicaId, VersionVector};
use tombolo_datatypes::{Path, Renaming, Reset, Tally};

use super::{LeftOver, LeftOverCause};
use crate::{Body, Change, ItemDelta, ItemKey, TableId};

/// A rewriter of forked changes. It must receive all of the region's retained changes, in order.
#[derive(Clone, Debug)]
pub struct Reauthorer {
    incarnations: BTreeMap<ReplicaId, ForkedReplica>,
    /// The last sequence that stays, of each stream whose later changes were omitted.
    omitted_after: BTreeMap<ReplicaId, u64>,
    /// The items that have a write left over.
    left_over_items: BTreeSet<ItemKey>,
    /// Each incarnation's counter totals at its common point, as far as the retained changes reveal them.
    totals: BTreeMap<(ReplicaId, ItemKey), Tally>,
    /// Each incarnation's totals in Redis keys at its common point, as the later changes reveal them.
    shares: RefCell<BTreeMap<(ReplicaId, ItemKey, Path), Reset>>,
}

/// An incarnation whose later changes diverge from its peers' history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ForkedReplica {
    /// The last sequence shared with the peers.
    pub common: u64,
    /// The replica that becomes the author of the later changes.
    pub successor: ReplicaId,
    /// True if all changes up to the common point are supplied.
    pub has_full_history: bool,
}

/// The result of reauthoring one change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReauthoredChange {
    /// The change under its new dot. It has no effect if anything is left over.
    pub change: Change,
    /// The writes that are left over. If one write of the change cannot be reauthored, these are all of its writes.
    pub left_over: Vec<LeftOver>,
}

impl Reauthorer {
    /// Creates a rewriter that moves each incarnation's changes after its common point to its successor.
    pub fn new(incarnations: impl IntoIterator<Item = (ReplicaId, ForkedReplica)>) -> Self {
        Self {
            incarnations: incarnations.into_iter().collect(),
            omitted_after: BTreeMap::new(),
            left_over_items: BTreeSet::new(),
            totals: BTreeMap::new(),
            shares: RefCell::default(),
        }
    }

    /// Reauthors the next local change. Returns `None` if the change belongs to the shared history.
    pub fn reauthor(&mut self, change: &Change) -> Option<ReauthoredChange> {
        let dot = change.dot;
        let common = self.incarnations.get(&dot.replica)?.common;
        if dot.seq <= common {
            self.record_totals(change);
            return None;
        }
        let (body, left_over) = match self.body(change) {
            Ok(body) => (body, Vec::new()),
            Err(causes) => (Body::Stub(Vec::new()), self.leave_over(change, causes)),
        };
        let mut deps = self.vector(&change.deps);
        deps.raise(dot.replica, common);
        // A retry must not get the answer of a write that has no effect.
        let mut idempotency = change.idempotency.clone().filter(|_| left_over.is_empty());
        if let Some(record) = &mut idempotency {
            record.response.context = self.vector(&record.response.context);
        }
        let change = Change {
            dot: self.dot(dot),
            stamp: change.stamp,
            deps: Arc::new(deps),
            horizon: Arc::new(self.vector(&change.horizon)),
            body,
            idempotency,
            span: change.span,
            tentative: None,
        };
        Some(ReauthoredChange { change, left_over })
    }

    /// Gives up the next change without a new dot, and returns its writes. No reauthored change depends on it.
    pub fn omit(&mut self, change: &Change, cause: LeftOverCause) -> Vec<LeftOver> {
        self.omitted_after.entry(change.dot.replica).or_insert(change.dot.seq - 1);
        self.leave_over(change, vec![cause; change.deltas().len()])
    }

    /// Returns the new effect of `change`, or else a cause for each of its items.
    fn body(&self, change: &Change) -> Result<Body, Vec<LeftOverCause>> {
        match &change.body {
            Body::Items(items) if change.tentative.is_some() => {
                Err(vec![LeftOverCause::Tentative; items.len()])
            }
            Body::Items(items) => {
                let renamed: Vec<_> = items.iter().map(|it| self.item(change.dot, it)).collect();
                if renamed.iter().all(Result::is_ok) {
                    return Ok(Body::Items(renamed.into_iter().flatten().collect()));
                }
                let causes = renamed.into_iter().map(Result::err);
                Err(causes.map(|cause| cause.unwrap_or(LeftOverCause::SameChange)).collect())
            }
            Body::Stub(tables) => Ok(Body::Stub(tables.clone())),
            Body::Loss(loss) => Ok(Body::Loss(*loss)),
            body if LeftOverCause::of_catalog(body).is_some() => Err(Vec::new()),
            // The other regions have agreed on their horizon and protocol without this change.
            // An announcement concerns states that stay behind in the old directory. The new stream has one start.
            _ => Ok(Body::Stub(Vec::new())),
        }
    }

    /// Lists the writes of `change`. Each of its items has a cause.
    fn leave_over(&mut self, change: &Change, causes: Vec<LeftOverCause>) -> Vec<LeftOver> {
        let dot = change.dot;
        if let Some(cause) = LeftOverCause::of_catalog(&change.body) {
            return vec![LeftOver { dot, item: None, cause }];
        }
        let mut left_over = Vec::new();
        for (ItemDelta { table, key, .. }, cause) in change.deltas().iter().zip(causes) {
            let item = ItemKey { table: *table, key: key.clone() };
            self.left_over_items.insert(item.clone());
            left_over.push(LeftOver { dot, item: Some(item), cause });
        }
        left_over
    }

    fn record_totals(&mut self, change: &Change) {
        let Body::Items(items) = &change.body else { return };
        for ItemDelta { table, key, delta } in items {
            let Some(total) = delta.tally(change.dot) else { continue };
            let item = ItemKey { table: *table, key: key.clone() };
            self.totals.insert((change.dot.replica, item), total);
        }
    }

    fn item(&self, dot: Dot, write: &ItemDelta) -> Result<ItemDelta, LeftOverCause> {
        let TableId(defined_by) = write.table;
        let is_omitted =
            self.omitted_after.get(&defined_by.replica).is_some_and(|end| defined_by.seq > *end);
        if is_omitted || self.forked_author(&defined_by).is_some() {
            return Err(LeftOverCause::OfTable);
        }
        let item = ItemKey { table: write.table, key: write.key.clone() };
        let renaming = ItemRenaming { reauthorer: self, item: &item };
        let delta = write.delta.renamed(dot.replica, &renaming).map_err(LeftOverCause::Total)?;
        if self.left_over_items.contains(&item) {
            return Err(LeftOverCause::EarlierWrite);
        }
        Ok(ItemDelta { table: item.table, key: item.key, delta })
    }

    /// Returns the author of `dot` if the change follows its fork.
    fn forked_author(&self, dot: &Dot) -> Option<&ForkedReplica> {
        self.incarnations.get(&dot.replica).filter(|forked| dot.seq > forked.common)
    }

    fn dot(&self, dot: Dot) -> Dot {
        let forked = self.forked_author(&dot);
        forked.map_or(dot, |ForkedReplica { common, successor, .. }| {
            Dot::new(*successor, dot.seq - common)
        })
    }

    fn vector(&self, vector: &VersionVector) -> VersionVector {
        let renamed =
            vector.iter().flat_map(|(replica, seq)| match self.incarnations.get(&replica) {
                Some(ForkedReplica { common, successor, .. }) => {
                    [(replica, seq.min(*common)), (*successor, seq.saturating_sub(*common))]
                }
                None => [(replica, seq), (replica, 0)],
            });
        let mut renamed: VersionVector = renamed.filter(|(_, seq)| *seq > 0).collect();
        renamed.truncate(&self.omitted_after);
        renamed
    }
}

/// The new names as they apply to one item.
struct ItemRenaming<'a> {
    reauthorer: &'a Reauthorer,
    item: &'a ItemKey,
}

impl Renaming for ItemRenaming<'_> {
    fn dot(&self, dot: Dot) -> Dot {
        self.reauthorer.dot(dot)
    }

    fn vector(&self, vector: &VersionVector) -> VersionVector {
        self.reauthorer.vector(vector)
    }

    fn successor(&self, replica: ReplicaId) -> Option<ReplicaId> {
        self.reauthorer.incarnations.get(&replica).map(|forked| forked.successor)
    }

    fn share_at_fork(
        &self,
        path: &Path,
        replica: ReplicaId,
        found: Option<Reset>,
    ) -> Option<Reset> {
        let mut shares = self.reauthorer.shares.borrow_mut();
        let leaf = (replica, self.item.clone(), path.clone());
        match found {
            Some(found) => Some(*shares.entry(leaf).or_insert(found)),
            None => shares.get(&leaf).copied(),
        }
    }

    fn split(&self, replica: ReplicaId, total: Tally) -> Option<(Tally, Tally)> {
        let Reauthorer { incarnations, totals, .. } = self.reauthorer;
        let Some(ForkedReplica { common, has_full_history, .. }) = incarnations.get(&replica)
        else {
            return Some((total, Tally::default()));
        };
        if total.restarted_at > *common {
            // The total began after the fork, so renumber its first change.
            let restarted_at = total.restarted_at - common;
            return Some((Tally::default(), Tally { restarted_at, ..total }));
        }
        let known = totals.get(&(replica, self.item.clone())).copied();
        let base = known.or(has_full_history.then(Tally::default))?;
        Some((base, Tally { restarted_at: 0, ..total.since(base) }))
    }
}
