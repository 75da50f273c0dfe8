//! The oracle checks durability across restarts and tracks the changes that are lost everywhere.

use tombolo_causality::{Dot, VersionVector};
use tombolo_protocol::decode_change;
use tombolo_replication::TableId;

use super::{Oracle, RegionRecord};
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

impl Oracle {
    /// Records that a region started with `vector`. Changes may be missing only if its disk is `excused`: it
    /// lied, was restored from an old image, or was lost.
    pub(crate) fn recovered(
        &mut self,
        region: RegionIndex,
        vector: &VersionVector,
        excused: bool,
    ) -> Result<(), Violation> {
        let mut before = self.promised[region].vector.clone();
        before.join(&self.promised[region].acknowledged);
        let missing: Vec<_> =
            before.iter().filter(|(replica, seq)| vector.get(replica) < *seq).collect();
        if let (Some((replica, seq)), false) = (missing.first(), excused) {
            let found = vector.get(replica);
            let text = format!("{replica} had {seq} durable changes, but recovered {found}");
            return Err(Invariant::I1.violated(text));
        }
        // A copy of the directory can bring the change back before any peer has noticed its loss.
        let is_back = |dot: Dot| dot.replica.region == self.names[region] && vector.contains(&dot);
        if !missing.is_empty() || (excused && self.noticeable_loss.is_some_and(is_back)) {
            self.noticeable_loss = None;
        }
        for (replica, seq) in missing {
            for lost in vector.get(&replica) + 1..=seq {
                self.drop_holder(region, Dot::new(replica, lost));
            }
            let first = Dot::new(replica, vector.get(&replica) + 1);
            let is_own = replica.region == self.names[region] && !replica.is_agreed();
            let is_held = self.streams.get(&replica).is_some_and(|it| it.len() as u64 >= first.seq);
            if is_own && is_held {
                self.noticeable_loss = Some(first);
            }
        }
        // Changes that became durable without an acknowledgement are read from the journal later.
        self.promised[region].vector.meet(vector);
        let RegionRecord { vector, acknowledged, requests, epoch } = &mut self.promised[region];
        if excused {
            *epoch = 0;
        }
        requests.retain(|_, dot| vector.contains(dot));
        acknowledged.meet(vector);
        Ok(())
    }

    /// Records a change that became durable before `region` could report it.
    pub(crate) fn recovered_change(
        &mut self,
        region: RegionIndex,
        bytes: &[u8],
    ) -> Result<(), Violation> {
        let unreadable = |error| Invariant::I5.violated(format!("cannot decode a change: {error}"));
        let change = decode_change(bytes).map_err(unreadable)?;
        self.record_applied(region, change, bytes)
    }

    /// Returns true if a `sync` or `semi_sync` write had reached a follower, lost a copy, and is now void or lost.
    pub(crate) fn has_undone_copied_write(&self) -> bool {
        self.dropped_copies.iter().any(|dot| self.is_void(dot) || self.once_lost.contains(dot))
    }

    fn drop_holder(&mut self, region: RegionIndex, dot: Dot) {
        let Some(stream) = self.streams.get_mut(&dot.replica) else { return };
        let index = usize::try_from(dot.seq - 1).unwrap_or(usize::MAX);
        let Some(known) = stream.get_mut(index) else { return };
        known.holders.remove(&region);
        if known.has_spread && known.change.tentative.is_some() {
            self.dropped_copies.insert(dot);
        }
        let mut lost = Vec::new();
        // A stream is lost from its end, because a holder of a change holds all earlier ones.
        while let Some(last) = stream.last()
            && last.holders.is_empty()
        {
            let dot = last.change.dot;
            self.lost.insert(dot);
            self.once_lost.insert(dot);
            self.memberships.forget(dot);
            self.horizons.remove(&dot);
            // A lost table definition takes its items with it, and its id may be reused.
            if self.tables.contains_key(&TableId(dot)) {
                self.items.retain(|item, _| item.table != TableId(dot));
            }
            for write in self.submission_by_dot.get(&dot).into_iter().flat_map(|it| &it.writes) {
                if let Some(item) = self.items.get_mut(&write.item) {
                    item.forget(dot);
                }
            }
            self.lost_changes.extend(stream.pop().map(|known| (dot, known)));
            lost.push(dot);
        }
        for dot in lost {
            self.forget_reign(dot);
        }
    }
}
