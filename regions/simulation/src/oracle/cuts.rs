//! A cut voids writes. The oracle's items leave them out, but a region shows them until it has the cut.

use std::collections::{BTreeMap, BTreeSet};

use tombolo_causality::{CollectFew as _, Dot, RegionId, VersionVector};
use tombolo_replication::{Body, Change, Holder, ItemKey, ReignEnd, TableDefinition, TableId};

use super::{ModelItem, Oracle};

#[derive(Debug, Default)]
pub(super) struct Cuts {
    /// The ends with a cut, by table and epoch, each with the change that made it.
    ends: BTreeMap<(TableId, u32), (ReignEnd, Dot)>,
    /// The items that have void writes.
    items: BTreeSet<ItemKey>,
    /// The latest holder of each table's reign.
    holders: BTreeMap<TableId, Option<Holder>>,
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
    /// Records the new cuts of `table` as made by the change `by`, and takes their writes out of the items.
    pub(super) fn learn_cuts(&mut self, table: &TableDefinition, by: Dot) {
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

    /// Returns true if the change `dot` is void.
    pub(super) fn is_void(&self, dot: &Dot) -> bool {
        let index = usize::try_from(dot.seq - 1).unwrap_or(usize::MAX);
        let known = self.streams.get(&dot.replica).and_then(|stream| stream.get(index));
        known.is_some_and(|known| self.cuts.voided_by(&known.change).is_some())
    }

    /// Returns the model of `item` for a region that has applied void writes to it, and not their cuts.
    pub(super) fn before_cuts(&self, item: &ItemKey, seen: &VersionVector) -> Option<ModelItem> {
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
