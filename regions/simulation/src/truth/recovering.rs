//! Durability over a restart: the changes that a region still has, and those that are lost everywhere.

use tombolo_causality::{Dot, VersionVector};
use tombolo_protocol::decode_change;
use tombolo_replication::TableId;

use super::{Promised, Truth};
use crate::invariant::{Invariant, Violation};
use crate::network::RegionIndex;

impl Truth {
    /// A region has started, and has `vector`. Where its disk is `excused` (it lied, an old image
    /// was put back, or it was lost) what is missing there may be gone.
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
            let text = format!("of {replica}, {seq} changes were durable, {found} are there");
            return Err(Invariant::I1.broken(text));
        }
        for (replica, seq) in missing {
            for lost in vector.get(&replica) + 1..=seq {
                self.drop_holder(region, Dot::new(replica, lost));
            }
        }
        // The journal tells later which changes became durable without an acknowledgement.
        self.promised[region].vector.meet(vector);
        let Promised { vector, acknowledged, requests, epoch } = &mut self.promised[region];
        if excused {
            *epoch = 0;
        }
        requests.retain(|_, dot| vector.contains(dot));
        acknowledged.meet(vector);
        Ok(())
    }

    /// The journal of `region` has a change that became durable before the region could say so.
    pub(crate) fn recovered_change(
        &mut self,
        region: RegionIndex,
        bytes: &[u8],
    ) -> Result<(), Violation> {
        let unreadable = |error| Invariant::I5.broken(format!("a change: {error}"));
        let change = decode_change(bytes).map_err(unreadable)?;
        self.shown(region, change, bytes)
    }

    fn drop_holder(&mut self, region: RegionIndex, dot: Dot) {
        let Some(stream) = self.streams.get_mut(&dot.replica) else { return };
        let place = usize::try_from(dot.seq - 1).unwrap_or(usize::MAX);
        let Some(known) = stream.get_mut(place) else { return };
        known.holders.remove(&region);
        // A stream is lost from its end: what comes before is held by whoever holds this.
        while let Some(last) = stream.last()
            && last.holders.is_empty()
        {
            let dot = last.change.dot;
            self.lost.insert(dot);
            self.lists.forget(dot);
            self.cuts.remove(&dot);
            // Of a table that nobody knows any more nothing is left, and its name may come to be that of
            // another.
            if self.tables.contains_key(&TableId(dot)) {
                self.items.retain(|item, _| item.table != TableId(dot));
            }
            if let Some(decision) = self.decisions.get(&dot)
                && let Some(item) = self.items.get_mut(&decision.item)
            {
                item.forget(dot);
            }
            self.gone.extend(stream.pop().map(|known| (dot, known)));
        }
    }
}
