//! A state transfer gives a region the effects of streams without their changes. The oracle records those
//! here.

use std::sync::Arc;

use tombolo_causality::Dot;
use tombolo_replication::{Change, ItemKey, Streams};
use tombolo_storage::View;

use super::{Oracle, SubmittedWrite, seen_by};
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

impl Oracle {
    /// Records that `region` durably adopted `streams`. It may be the only region that still has their
    /// effects.
    pub(crate) fn adopted(
        &mut self,
        region: RegionIndex,
        streams: &Streams,
        view: &View,
    ) -> Result<(), Violation> {
        // A restart shows the record of an earlier adoption again.
        if streams.iter().any(|(replica, at)| at.seq > self.promised[region].vector.get(&replica)) {
            self.note_transfer(region);
        }
        for (replica, at) in streams.iter() {
            let before = self.promised[region].vector.get(&replica);
            for seq in before + 1..=at.seq {
                let dot = Dot::new(replica, seq);
                let Some(change) = self.add_holder(region, dot, view)? else {
                    let detail =
                        format!("{dot} came with a snapshot, but was never durable in any region");
                    return Err(Invariant::I6.violated(detail));
                };
                self.count_request(region, &change)?;
            }
            self.promised[region].vector.raise(replica, at.seq);
        }
        Ok(())
    }

    /// Marks `region` as a holder of `dot`. Revives a lost change if its effect is present.
    fn add_holder(
        &mut self,
        region: RegionIndex,
        dot: Dot,
        view: &View,
    ) -> Result<Option<Arc<Change>>, Violation> {
        let index = usize::try_from(dot.seq - 1).unwrap_or(usize::MAX);
        let stream = self.streams.entry(dot.replica).or_default();
        if index == stream.len() {
            stream.extend(self.lost_changes.remove(&dot));
        }
        let Some(known) = stream.get_mut(index) else { return Ok(None) };
        known.holders.insert(region);
        let change = Arc::clone(&known.change);
        if !self.lost.contains(&dot) {
            return Ok(Some(change));
        }
        let Some(submission) = self.submission_by_dot.get(&dot) else {
            self.lost.remove(&dot);
            self.memberships.learn(&change)?;
            self.learn(&change)?;
            return Ok(Some(change));
        };
        // An item's context covers all earlier writes of each replica in it.
        let mut states =
            submission.writes.iter().filter_map(|it| view.get(&it.item).ok().flatten());
        // Every member had applied a change behind the horizon, and a collected deletion leaves no item.
        let is_collected = view.catalog().horizon().contains(&dot);
        if is_collected || states.any(|state| state.context().contains(&dot)) {
            self.lost.remove(&dot);
            self.revive(&change)?;
        }
        Ok(Some(change))
    }

    /// Restores the effect of a change that was counted as lost.
    pub(super) fn revive(&mut self, change: &Change) -> Result<(), Violation> {
        if !self.submission_by_dot.contains_key(&change.dot) {
            return self.learn(change);
        }
        for write in self.writes_of(&change.dot).to_vec() {
            self.rebuild_item(&write.item);
        }
        Ok(())
    }

    /// Rebuilds an item's model from scratch, because an earlier change has reappeared or is void.
    pub(super) fn rebuild_item(&mut self, item: &ItemKey) {
        self.items.remove(item);
        for (change, write) in self.changes_of(item) {
            self.learn_write(&change, &write);
        }
    }

    /// Returns the surviving changes of `item` with their writes to it, in causal order.
    pub(super) fn changes_of(&self, item: &ItemKey) -> Vec<(Arc<Change>, SubmittedWrite)> {
        let all = self.streams.values().flatten().map(|known| &known.change);
        let of_item = |change: &Arc<Change>| {
            let write = self.writes_of(&change.dot).iter().find(|write| write.item == *item)?;
            let counts = !self.lost.contains(&change.dot) && !self.forged.contains(&change.dot);
            counts.then(|| (Arc::clone(change), write.clone()))
        };
        let mut changes: Vec<_> = all.filter_map(of_item).collect();
        // Sort causally, regardless of stamps.
        let seen = |change: &Change| -> u128 {
            seen_by(change).iter().map(|(_, seq)| u128::from(seq)).sum()
        };
        changes.sort_by_cached_key(|(change, _)| (seen(change), change.dot));
        changes
    }

    /// Checks that a region which resumes serving has the dependencies of all its changes.
    pub(crate) fn check_dependencies(&self, region: RegionIndex) -> Result<(), Violation> {
        // A region gives up only the changes that its rows name. Their causes may be lost without a trace.
        if self.has_partial_streams {
            return Ok(());
        }
        let applied = &self.promised[region].vector;
        for (replica, seq) in applied.iter() {
            let index = usize::try_from(seq - 1).unwrap_or(usize::MAX);
            let last = self.streams.get(&replica).and_then(|stream| stream.get(index));
            // The dependencies of a stream's last change cover those of the earlier ones.
            if let Some(last) = last.filter(|last| !applied.descends(&last.change.deps)) {
                let dot = last.change.dot;
                let deps = &last.change.deps;
                let detail = format!("{dot} is visible without its dependencies {deps:?}");
                return Err(Invariant::I12.violated(detail));
            }
        }
        Ok(())
    }
}
