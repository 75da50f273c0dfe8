//! A cut voids writes. The oracle's items leave them out, but a region shows them until it has the cut.

use std::collections::{BTreeMap, BTreeSet};

use tombolo_causality::{CollectFew as _, Dot, RegionId, VersionVector};
use tombolo_replication::tentative::CommittedWrites;
use tombolo_replication::{Body, Change, Holder, ItemKey, ReignEnd, TableDefinition, TableId};

use super::{ModelItem, Oracle, seen_by};
use crate::invariant::{Invariant, Violation};

#[derive(Debug, Default)]
pub(super) struct Cuts {
    /// The ends with a cut, by table and epoch, each with the change that made it.
    ends: BTreeMap<(TableId, u32), (ReignEnd, Dot)>,
    /// The items that have void writes.
    items: BTreeSet<ItemKey>,
    /// The steps of reigns from before the protocol in which a region notices a cut below its commit point.
    unguarded: BTreeSet<Dot>,
    /// The latest holder of each table's reign.
    holders: BTreeMap<TableId, Option<Holder>>,
    /// The changes of each table's reign, each with those that it has seen.
    steps: BTreeMap<TableId, BTreeMap<Dot, VersionVector>>,
}

impl Cuts {
    /// Returns the change that voids `change`, if there is one.
    pub(super) fn voided_by(&self, change: &Change) -> Option<Dot> {
        let (Body::Items(items), Some(_)) = (&change.body, &change.tentative) else { return None };
        let (end, by) = self.ends.get(&(items.first()?.table, change.stamp.epoch().reign))?;
        (end.replica == change.dot.replica && change.dot.seq > end.accepted).then_some(*by)
    }

    pub(super) fn note_void_write(&mut self, item: &ItemKey) {
        self.items.insert(item.clone());
    }
}

impl Oracle {
    /// Records a new version of `table`. No two steps of a reign may be concurrent.
    pub(super) fn learn_reign(
        &mut self,
        table: &TableDefinition,
        change: &Change,
    ) -> Result<(), Violation> {
        let by = change.dot;
        let seen = seen_by(change);
        if self.protocol_at(&seen) < CommittedWrites::PROTOCOL_MIN {
            self.cuts.unguarded.insert(by);
        }
        let steps = self.cuts.steps.entry(table.id).or_default();
        let rival = steps
            .iter()
            .find(|(dot, its)| **dot != by && !seen.contains(dot) && !its.contains(&by));
        if let Some((rival, _)) = rival {
            self.has_split_agreement = true;
            let detail = format!("{rival} and {by} both change the reign of {}", table.name);
            return Err(Invariant::I8.violated(detail));
        }
        if table.reign.epoch > 0 {
            steps.insert(by, seen);
        }
        self.learn_cuts(table, by);
        Ok(())
    }

    /// Takes back the step and the cuts of a change that is lost everywhere.
    pub(super) fn forget_reign(&mut self, lost: Dot) {
        for steps in self.cuts.steps.values_mut() {
            steps.remove(&lost);
        }
        if self.cuts.ends.extract_if(.., |_, (_, by)| *by == lost).count() > 0 {
            for item in self.cuts.items.clone() {
                self.rebuild_item(&item);
            }
        }
    }

    /// Records the new cuts of `table` as made by the change `by`, and takes their writes out of the items.
    fn learn_cuts(&mut self, table: &TableDefinition, by: Dot) {
        self.cuts.holders.insert(table.id, table.reign.holder);
        for end in table.reign.ends.iter().filter(|end| end.cut.is_some()) {
            if self.cuts.ends.contains_key(&(table.id, end.epoch)) {
                continue;
            }
            self.cuts.ends.insert((table.id, end.epoch), (*end, by));
            let changes = self.streams.get(&end.replica).into_iter().flatten();
            let void = changes.filter(|known| self.cuts.voided_by(&known.change) == Some(by));
            let writes = void.flat_map(|known| self.writes_of(&known.change.dot));
            for item in writes.map(|write| write.item.clone()).collect_few::<BTreeSet<_>>() {
                self.rebuild_item(&item);
            }
        }
    }

    /// Returns true if `region` is a `sync` or `semi_sync` home that has deposed all its followers.
    pub(crate) fn has_only_copy(&self, region: RegionId) -> bool {
        let mut holders = self.cuts.holders.values().flatten();
        holders.any(|it| {
            it.replica.region == region && it.survives_failover && it.redundancy.copies == 1
        })
    }

    /// Returns true if a write that had lost a copy was voided while a member ran an earlier release.
    pub(crate) fn has_unguarded_cut(&self) -> bool {
        let mut cuts = self.dropped_copies.iter().filter_map(|dot| self.cut_of(dot));
        cuts.any(|by| self.cuts.unguarded.contains(&by))
    }

    /// Returns true if the change `dot` is void.
    pub(super) fn is_void(&self, dot: &Dot) -> bool {
        self.cut_of(dot).is_some()
    }

    /// Returns the change that has voided the change `dot`, if one has.
    fn cut_of(&self, dot: &Dot) -> Option<Dot> {
        let index = usize::try_from(dot.seq - 1).ok()?;
        self.cuts.voided_by(&self.streams.get(&dot.replica)?.get(index)?.change)
    }

    /// Returns the model of `item` for a region that has applied void writes to it, and not their cuts.
    pub(crate) fn before_cuts(&self, item: &ItemKey, seen: &VersionVector) -> Option<ModelItem> {
        self.cuts.items.get(item)?;
        let mut changes = self.changes_of(item);
        changes.retain(|(change, _)| {
            seen.contains(&change.dot)
                && self.cuts.voided_by(change).is_none_or(|by| !seen.contains(&by))
        });
        changes.iter().find_map(|(change, _)| self.cuts.voided_by(change))?;
        let (data_type, resolver) = *self.tables.get(&item.table)?;
        let mut model = ModelItem::new(data_type, resolver);
        for (change, write) in &changes {
            model.apply(&self.context_of(change, write, resolver), &write.operation);
        }
        Some(model)
    }
}
