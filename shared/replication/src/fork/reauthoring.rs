//! Reauthoring gives changes new dots and preserves their effects.

use core::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use tombolo_causality::{Dot, ReplicaId, VersionVector};
use tombolo_datatypes::{Path, Renaming, Reset, Tally};

use crate::{Body, Change, ItemDelta, ItemKey, TableId};

/// A rewriter of forked changes. It must receive all of the region's retained changes, in order.
#[derive(Clone, Debug)]
pub struct Reauthorer {
    incarnations: BTreeMap<ReplicaId, ForkedReplica>,
    /// Each incarnation's counter totals at its common point, as far as the retained changes reveal them.
    totals: BTreeMap<(ReplicaId, ItemKey), Tally>,
    /// The same for Redis keys, as the later changes reveal them.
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
    /// The change under its new dot. It has no effect if all of it is left over.
    pub change: Change,
    /// The parts that cannot be reauthored.
    pub left_over: Vec<LeftOver>,
}

/// A write after the fork that cannot be reauthored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeftOver {
    /// A table was defined, dropped or altered: the other history may have done otherwise.
    Table {
        /// The original change.
        dot: Dot,
    },
    /// A member was added or removed: the other history may have done otherwise.
    Members {
        /// The original change.
        dot: Dot,
    },
    /// An item of a table that only this history has.
    OfTable {
        /// The original change.
        dot: Dot,
        /// The item.
        item: ItemKey,
    },
    /// A counter whose total at the common point is no longer known.
    Total {
        /// The original change.
        dot: Dot,
        /// The item.
        item: ItemKey,
        /// The total that the change wrote.
        total: Tally,
    },
}

impl Reauthorer {
    /// Creates a rewriter that moves each incarnation's changes after its common point to its successor.
    pub fn new(incarnations: impl IntoIterator<Item = (ReplicaId, ForkedReplica)>) -> Self {
        Self {
            incarnations: incarnations.into_iter().collect(),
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
        let mut left_over = Vec::new();
        let body = match &change.body {
            Body::Items(items) => {
                let renamed = items.iter().filter_map(|item| {
                    let renamed = self.item(dot, item);
                    renamed.map_err(|left| left_over.push(*left)).ok()
                });
                let renamed: Vec<_> = renamed.collect();
                if renamed.is_empty() { Body::Stub(Vec::new()) } else { Body::Items(renamed) }
            }
            Body::Define(_)
            | Body::Redefine(_)
            | Body::RedefineMany(_)
            | Body::Drop(_)
            | Body::Install(_)
            | Body::DeleteFunction(_)
            | Body::Alter { .. } => {
                left_over.push(LeftOver::Table { dot });
                Body::Stub(Vec::new())
            }
            Body::Members(_) | Body::Spaces(_) => {
                left_over.push(LeftOver::Members { dot });
                Body::Stub(Vec::new())
            }
            // The other regions have agreed on their horizon and protocol without this change.
            // An announcement concerns states that stay behind in the old directory. The new stream has one start.
            Body::Collect(..) | Body::Upgrade(_) | Body::Announce(_) | Body::Start { .. } => {
                Body::Stub(Vec::new())
            }
            Body::Stub(tables) => Body::Stub(tables.clone()),
            Body::Loss(loss) => Body::Loss(*loss),
        };
        let mut deps = self.vector(&change.deps);
        deps.raise(dot.replica, common);
        let mut idempotency = change.idempotency.clone();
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
            // No cut names the new author, so the write merges.
            tentative: None,
        };
        Some(ReauthoredChange { change, left_over })
    }

    fn record_totals(&mut self, change: &Change) {
        let Body::Items(items) = &change.body else { return };
        for ItemDelta { table, key, delta } in items {
            let Some(total) = delta.tally(change.dot) else { continue };
            let item = ItemKey { table: *table, key: key.clone() };
            self.totals.insert((change.dot.replica, item), total);
        }
    }

    fn item(&self, dot: Dot, item: &ItemDelta) -> Result<ItemDelta, Box<LeftOver>> {
        let ItemDelta { table: TableId(table), key, delta } = item;
        let item_key = ItemKey { table: TableId(*table), key: key.clone() };
        if self.forked_author(table).is_some() {
            return Err(Box::new(LeftOver::OfTable { dot, item: item_key }));
        }
        match delta.renamed(dot.replica, &ItemRenaming { reauthorer: self, item: &item_key }) {
            Ok(delta) => Ok(ItemDelta { table: item_key.table, key: item_key.key, delta }),
            Err(total) => Err(Box::new(LeftOver::Total { dot, item: item_key, total })),
        }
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
        renamed.filter(|(_, seq)| *seq > 0).collect()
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
